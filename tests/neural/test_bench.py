"""`bandits bench --neural`: the speed-up over one seed at a time, GPU utilisation, and the trial that is timed."""

from __future__ import annotations

import re
import time
from functools import partial

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc
import pytest
import torch

from bandits import trial
from bandits.cli.benchmark import neural as bench
from bandits.errors import UsageError
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.diffusion.models.data import load_digits
from bandits.neural.methods.diffusion.models.recipes import RECIPES
from bandits.neural.trials.job import TrialJob
from bandits.scheduler.jobs import Output
from bandits.text.installing import install_command


@pytest.mark.slow
def test_bench_reports_speed_ratio_and_agreement_of_logs(bandits):
    measured = bandits("bench", "--neural", "--device", "cpu", "--replications", 12, "--repeats", 1, "--json").json

    assert measured["ratio"] == pytest.approx(measured["seeds_per_s"] / measured["alone_seeds_per_s"], rel=0.01)
    assert measured["ratio"] > 1.5
    assert (measured["batch"], measured["steps"], measured["ratio_target"]) == (12, 20, 5.0)
    assert measured["largest_difference"] < 1e-5
    assert measured["gpu_busy"] is None
    assert "not trained" in measured["weights"]


def test_bench_table_shows_workload_target_and_gpu_note(bandits):
    printed = bandits("bench", "--neural", "--device", "cpu", "--replications", 2, "--repeats", 1).out

    assert all(fact in printed for fact in ("UNet", "float32", "20 steps"))
    assert "at least 5" in printed
    assert "not measured" in printed.strip().splitlines()[-1]


@pytest.fixture
def measure_with_fake_gpu(monkeypatch):
    """`measure_neural` with a fake GPU, and jobs that log the batch size."""

    class Job(TrialJob):
        def run(self, first, count):
            time.sleep(0.005)
            facts = {"device": self.device, "torch": "", "batches": [[0, self.batch]]}
            return Output(pa.table({"value": [float(self.batch)] * count}), facts=facts)

    monkeypatch.setattr(bench, "TrialJob", Job)
    monkeypatch.setattr(bench, "sample_utilisation", lambda work, read, seconds: read())
    monkeypatch.setattr("bandits.neural.devices.gpu_count", lambda: 1)
    return partial(bench.measure_neural, repeats=1)


@pytest.mark.parametrize("size", [1, 3])
def test_bench_detects_difference_between_batched_and_single_logs(measure_with_fake_gpu, size):
    assert measure_with_fake_gpu(replications=size)["largest_difference"] == size - 1


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (("--neural", "--only", "W1"), "--only .*--neural"),
        (("--neural", "--horizon", 100), "--horizon .*--neural"),
        (("--neural", "--device", "tpu"), "device .*'tpu'"),
        (("--device", "cpu"), "--device .*--neural"),
    ],
)
def test_invalid_bench_options_are_rejected(bandits, arguments, message):
    result = bandits("bench", *arguments)

    assert result.code == 2
    assert re.search(message, result.err)


def test_bench_without_torch_prints_install_command(bandits, monkeypatch):
    monkeypatch.setattr("bandits.neural.devices.has_torch", lambda: False)

    result = bandits("bench", "--neural")

    assert result.code == 2
    assert install_command("neural") in result.err


def test_bench_on_missing_gpu_is_rejected(monkeypatch):
    monkeypatch.setattr("bandits.neural.devices.gpu_count", lambda: 0)

    with pytest.raises(UsageError, match="no GPU is visible"):
        bench.measure_neural(device="cuda")


def test_gpu_utilisation_excludes_warm_up():
    start = time.perf_counter()

    def work():
        time.sleep(0.01)

    def read_busy_after_warm_up():
        return float(time.perf_counter() - start > 0.2)

    assert bench.sample_utilisation(work, read_busy_after_warm_up, 0.5, 0.01) == 1.0
    assert bench.sample_utilisation(work, lambda: 0.25, 0.1, 0.01) == 0.25


def test_gpu_utilisation_comes_from_driver_or_note_names_missing_library(measure_with_fake_gpu, monkeypatch):
    monkeypatch.setattr(torch.cuda, "utilization", lambda: 60)
    assert measure_with_fake_gpu()["gpu_busy"] == pytest.approx(0.6)

    def raise_missing_library():
        raise ModuleNotFoundError("nvidia-ml-py")

    monkeypatch.setattr(torch.cuda, "utilization", raise_missing_library)
    result = measure_with_fake_gpu()
    assert result["gpu_busy"] is None
    assert install_command("neural") in result["gpu_note"]


@pytest.mark.parametrize("network", ["unet_eps", "pix_eps"])
def test_digit_ddim_is_batch_independent_and_logs_distance_to_nearest_test_digit(network):
    cell = TrialCell(trial("digit_ddim", network=network, steps=5, eta=0.5, training=0.0), 3, 8, keep=8)

    whole, parts = (TrialJob(cell, batch=size).run(0, 8) for size in (8, 3))

    digits, split_digits = (np.stack(output.tensors["values"].to_pylist()) for output in (whole, parts))
    np.testing.assert_allclose(digits, split_digits, rtol=1e-5, atol=1e-5)

    test_images = load_digits().test.flatten(1).numpy()
    nearest = [min(np.sqrt(np.mean((digit - image) ** 2)) for image in test_images) for digit in digits]
    rows = whole.rows.filter(pc.equal(whole.rows["metric"], "nearest"))
    np.testing.assert_allclose(rows["value"].to_numpy(), nearest, rtol=1e-4)


def test_digit_ddim_trains_for_recipe_steps():
    for network in ("unet_eps", "pix_eps"):
        (need,) = trial("digit_ddim", network=network).build().needs()
        assert need.settings["steps"] == RECIPES[network].settings["steps"]

    assert trial("digit_ddim", training=0.0).build().needs() == []


def test_digit_ddim_uses_trained_weights(own_cache):
    output = TrialJob(TrialCell(trial("digit_ddim", network="pix_eps", steps=2, training=0.001), 1, 2)).run(0, 2)

    assert output.facts["weights"][0].startswith("pix_eps-")


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"network": "dit"}, "network .*unet_eps, pix_eps, got 'dit'"),
        ({"steps": 0}, "steps .*1 to 1,000"),
        ({"eta": 2.0}, r"eta must lie in \[0, 1\]"),
        ({"training": 1.5}, r"training must lie in \[0, 1\]"),
    ],
)
def test_digit_ddim_rejects_invalid_parameters(parameters, message):
    with pytest.raises(Exception, match=message):
        trial("digit_ddim", **parameters).build()
