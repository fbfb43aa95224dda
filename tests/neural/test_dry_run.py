"""What a neural run will cost is measured on a batch of each variant."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from bandits import NeuralExperiment, register_trial, trial
from bandits.neural.experiment import Training
from bandits.neural.training.trained import is_trained, trained
from bandits.neural.trials import job as trial_job
from bandits.runs import costs
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.usefixtures("own_cache", "no_workers")
ONE = Settings(backend="serial", workers=1)


def test_a_batch_stands_for_those_of_all_tasks_and_loading_counts_once(monkeypatch):
    clock, batches = SimpleNamespace(now=0.0), []
    monkeypatch.setattr(trial_job, "time", SimpleNamespace(perf_counter=lambda: clock.now))

    @register_trial("timed")
    class Timed:
        at_once, task = 4, ("image",)

        def __init__(self, *, steps: int = 1, image: int = 0):
            self.steps = steps

        def run(self, batch):
            clock.now += self.steps + (0 if batches else 100)
            batches.append(self.steps)
            batch.log(0, "loss", 1.0)

    trials = [trial("timed", steps=steps, image=image) for steps in (10, 30) for image in range(3)]
    predicted = costs.predict(NeuralExperiment(name="timed", trials=trials, replications=20), ONE)
    assert batches == [10, 10, 30]
    assert (predicted.cells, predicted.measured, predicted.replications, predicted.tasks) == (6, 2, 120, 30)
    assert predicted.core_seconds == pytest.approx(100 + 3 * 5 * (10 + 30), abs=5)


@pytest.mark.slow
def test_only_the_models_of_measured_trials_are_trained_and_the_others_cost_as_much():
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
    costs.predict(study, ONE)
    assert [is_trained("ae16", seed, **small) for seed in range(3)] == [True, False, False]
    seconds = trained("ae16", 0, **small).facts["seconds"]
    left = costs.predict(study, ONE).core_seconds - costs.START_S - costs.TORCH_S
    assert left == pytest.approx(2 * seconds + 6 * costs.CELL_S, abs=0.1)


def test_the_size_of_the_log_is_that_of_the_run(walks, bandits, tmp_path):
    options = "run", "walks", "--plugin", walks, "--replications", "40", "--backend", "serial", "--quiet"
    predicted = bandits(*options, "--dry-run", "--json").json
    assert not (tmp_path / "results").exists()
    bandits(*options, "--out", "real")
    size = sum(file.stat().st_size for file in (tmp_path / "real").glob("*/*/*.parquet"))
    assert 1 / 1.5 < predicted["log_bytes"] / size < 1.5


def test_a_dry_run_that_would_be_most_of_the_run_is_refused(walks, bandits):
    reply = bandits("run", "walks", "--plugin", walks, "--replications", "4", "--dry-run")
    assert reply.code == 2 and "2 of the 2 batches" in reply.err


def test_a_trial_that_breaks_is_named(walks, bandits):
    reply = bandits("run", "walks", "--plugin", walks, "--set", "*.breaks_at=1", "--dry-run")
    assert reply.code == 1 and "walk(breaks_at=1): replications 0-3: RuntimeError: the walk fell" in reply.err
