"""What `bandits bench --neural` measures: the ratio to one seed at a time, and how busy a GPU is."""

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
def test_it_states_the_ratio_of_its_two_speeds_and_that_both_log_the_same(bandits):
    measured = bandits("bench", "--neural", "--device", "cpu", "--replications", 12, "--repeats", 1, "--json").json
    assert measured["ratio"] == pytest.approx(measured["seeds_per_s"] / measured["alone_seeds_per_s"], rel=0.01)
    assert measured["ratio"] > 1.5
    assert (measured["batch"], measured["steps"], measured["ratio_target"]) == (12, 20, 5.0)
    assert measured["largest_difference"] < 1e-5
    assert measured["gpu_busy"] is None
    assert "not trained" in measured["weights"]


def test_the_table_has_the_ratio_the_target_and_a_line_on_the_gpu(bandits):
    printed = bandits("bench", "--neural", "--device", "cpu", "--replications", 2, "--repeats", 1).out
    assert all(fact in printed for fact in ("UNet", "float32", "20 steps"))
    assert "at least 5" in printed
    assert "not measured" in printed.strip().splitlines()[-1]


@pytest.fixture
def scripted(monkeypatch):
    """`measure_neural` with a GPU that is none, and jobs that log the size of their batches."""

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
def test_what_differs_is_seen(scripted, size):
    assert scripted(replications=size)["largest_difference"] == size - 1


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (("--neural", "--only", "W1"), "--only .*--neural"),
        (("--neural", "--horizon", 100), "--horizon .*--neural"),
        (("--neural", "--device", "tpu"), "device .*'tpu'"),
        (("--device", "cpu"), "--device .*--neural"),
    ],
)
def test_wrong_requests_are_refused(bandits, arguments, says):
    ran = bandits("bench", *arguments)
    assert ran.code == 2
    assert re.search(says, ran.err)


def test_without_torch_it_says_what_installs_it(bandits, monkeypatch):
    monkeypatch.setattr("bandits.neural.devices.has_torch", lambda: False)
    ran = bandits("bench", "--neural")
    assert ran.code == 2
    assert install_command("neural") in ran.err


def test_a_gpu_that_is_not_there_is_not_measured(monkeypatch):
    monkeypatch.setattr("bandits.neural.devices.gpu_count", lambda: 0)
    with pytest.raises(UsageError, match="no GPU is visible"):
        bench.measure_neural(device="cuda")


def test_the_busy_share_is_that_of_the_time_after_warming_up():
    start = time.perf_counter()
    share = bench.sample_utilisation(
        lambda: time.sleep(0.01), lambda: float(time.perf_counter() - start > 0.2), 0.5, 0.01
    )
    assert share == 1.0
    assert bench.sample_utilisation(lambda: time.sleep(0.01), lambda: 0.25, 0.1, 0.01) == 0.25


def test_the_busy_share_comes_from_the_driver_or_a_line_says_why_not(scripted, monkeypatch):
    monkeypatch.setattr(torch.cuda, "utilization", lambda: 60)
    assert scripted()["gpu_busy"] == pytest.approx(0.6)

    def missing():
        raise ModuleNotFoundError("nvidia-ml-py")

    monkeypatch.setattr(torch.cuda, "utilization", missing)
    result = scripted()
    assert result["gpu_busy"] is None
    assert install_command("neural") in result["gpu_note"]


@pytest.mark.parametrize("network", ["unet_eps", "pix_eps"])
def test_digits_do_not_depend_on_the_batch_and_are_judged_by_the_nearest_one(network):
    cell = TrialCell(trial("digit_ddim", network=network, steps=5, eta=0.5, training=0.0), 3, 8, keep=8)
    whole, parts = (TrialJob(cell, batch=size).run(0, 8) for size in (8, 3))
    digits, again = (np.stack(output.tensors["values"].to_pylist()) for output in (whole, parts))
    np.testing.assert_allclose(digits, again, rtol=1e-5, atol=1e-5)
    test = load_digits().test.flatten(1).numpy()
    nearest = [min(np.sqrt(np.mean((digit - image) ** 2)) for image in test) for digit in digits]
    rows = whole.rows.filter(pc.equal(whole.rows["metric"], "nearest"))
    np.testing.assert_allclose(rows["value"].to_numpy(), nearest, rtol=1e-4)


def test_its_networks_are_trained_as_their_recipes_say():
    for network in ("unet_eps", "pix_eps"):
        (need,) = trial("digit_ddim", network=network).build().needs()
        assert need.settings["steps"] == RECIPES[network].settings["steps"]
    assert trial("digit_ddim", training=0.0).build().needs() == []


def test_a_network_that_was_trained_is_used(own_cache):
    output = TrialJob(TrialCell(trial("digit_ddim", network="pix_eps", steps=2, training=0.001), 1, 2)).run(0, 2)
    assert output.facts["weights"][0].startswith("pix_eps-")


@pytest.mark.parametrize(
    ("parameters", "says"),
    [
        ({"network": "dit"}, "network .*unet_eps, pix_eps, got 'dit'"),
        ({"steps": 0}, "steps .*1 to 1,000"),
        ({"eta": 2.0}, r"eta must lie in \[0, 1\]"),
        ({"training": 1.5}, r"training must lie in \[0, 1\]"),
    ],
)
def test_bad_parameters_are_refused(parameters, says):
    with pytest.raises(Exception, match=says):
        trial("digit_ddim", **parameters).build()
