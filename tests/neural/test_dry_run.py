"""Dry runs of neural experiments: the cost is predicted from one batch of each variant."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import pytest

from bandits import NeuralExperiment, register_trial, trial
from bandits.neural.experiment import Training
from bandits.neural.training.trained import is_trained, trained
from bandits.neural.trials import job as trial_job
from bandits.runs import costs
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.usefixtures("own_cache", "no_workers")
SERIAL = Settings(backend="serial", workers=1)


def test_dry_run_extrapolates_batch_to_all_tasks_and_counts_loading_once(monkeypatch):
    clock = SimpleNamespace(now=0.0)
    batches = []
    monkeypatch.setattr(trial_job, "time", SimpleNamespace(perf_counter=lambda: clock.now))

    @register_trial("timed")
    class Timed:
        at_once = 4
        task = ("image",)

        def __init__(self, *, steps: int = 1, image: int = 0):
            self.steps = steps

        def run(self, batch):
            clock.now += self.steps + (0 if batches else 100)  # the first batch also loads for 100 s
            batches.append(self.steps)
            batch.log(0, "loss", 1.0)

    trials = [trial("timed", steps=steps, image=image) for steps in (10, 30) for image in range(3)]

    predicted = costs.predict(NeuralExperiment(name="timed", trials=trials, replications=20), SERIAL)

    assert batches == [10, 10, 30]
    assert (predicted.cells, predicted.measured, predicted.replications, predicted.tasks) == (6, 2, 120, 30)
    assert predicted.core_seconds == pytest.approx(100 + 3 * 5 * (10 + 30), abs=5)  # 3 images, 5 batches each


@pytest.mark.slow
def test_dry_run_trains_only_measured_model_and_extrapolates_training_time(monkeypatch):
    ticks = itertools.count(step=1e-6)  # the trials take next to no time, also on a busy machine
    monkeypatch.setattr(trial_job, "time", SimpleNamespace(perf_counter=lambda: next(ticks)))
    small = {"steps": 40, "width": 32}

    @register_trial("with_model")
    class WithModel:
        pooled = ("model_seed",)

        def __init__(self, *, model_seed: int = 0):
            self.seed = model_seed

        def needs(self):
            return [Training("ae16", self.seed, small)]

        def run(self, batch):
            batch.log(0, "loss", 1.0)

    trials = [trial("with_model", model_seed=seed) for seed in range(3)]
    study = NeuralExperiment(name="models", trials=trials, replications=2)

    costs.predict(study, SERIAL)

    assert [is_trained("ae16", seed, **small) for seed in range(3)] == [True, False, False]

    seconds = trained("ae16", 0, **small).facts["seconds"]
    remaining_seconds = costs.predict(study, SERIAL).core_seconds - costs.START_S - costs.TORCH_S
    assert remaining_seconds == pytest.approx(2 * seconds + 6 * costs.CELL_S, abs=0.01)


def test_predicted_log_size_is_close_to_actual_size(walks, bandits, tmp_path):
    options = "run", "walks", "--plugin", walks, "--replications", "40", "--backend", "serial", "--quiet"

    predicted = bandits(*options, "--dry-run", "--json").json
    assert not (tmp_path / "results").exists()

    bandits(*options, "--out", "real")
    size = sum(file.stat().st_size for file in (tmp_path / "real").glob("*/*/*.parquet"))
    assert 1 / 1.5 < predicted["log_bytes"] / size < 1.5


def test_dry_run_that_would_be_most_of_the_run_is_rejected(walks, bandits):
    result = bandits("run", "walks", "--plugin", walks, "--replications", "4", "--dry-run")

    assert result.code == 2
    assert "2 of the 2 batches" in result.err


def test_dry_run_names_failing_trial(walks, bandits):
    result = bandits("run", "walks", "--plugin", walks, "--set", "*.breaks_at=1", "--dry-run")

    assert result.code == 1
    assert "walk(breaks_at=1): replications 0-3: RuntimeError: the walk fell" in result.err
