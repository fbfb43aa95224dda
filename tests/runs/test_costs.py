"""What a run will cost is said before it starts."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from bandits import Experiment, agent, environment
from bandits.runs import costs, start
from bandits.scheduler.settings import Settings

STUDY = Experiment(
    name="coins",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("ucb1"), agent("ucb1_numpy")],
    horizon=3000,
    replications=400,
)
ONE = Settings(backend="serial", workers=1)


def test_the_prediction_is_that_of_the_run(tmp_path):
    predicted = costs.predict(STUDY, ONE)
    assert (predicted.cells, predicted.measured, predicted.replications, predicted.workers) == (2, 2, 800, 1)
    begun = time.process_time()
    run = start(STUDY, tmp_path / "run", ONE)
    spent = time.process_time() - begun
    files = list(Path(run.place).glob("log/*/*.parquet"))
    assert predicted.core_seconds == pytest.approx(spent, rel=0.5)
    assert predicted.log_bytes == pytest.approx(sum(file.stat().st_size for file in files), rel=0.1)
    assert predicted.tasks == len(files)


def test_more_cores_than_tasks_save_no_time():
    """A single replication cannot be cut."""
    long = STUDY.replace(agents=[agent("ucb1_numpy")], horizon=10**7, replications=1)
    predicted = costs.predict(long, Settings(workers=64))
    assert (predicted.tasks, predicted.workers) == (1, 64)
    assert predicted.wall_s == pytest.approx(predicted.core_seconds, rel=0.05)


def test_a_part_costs_its_share():
    part = costs.predict(STUDY, Settings(part=(2, 4)))
    assert part.replications == 200


def test_of_many_cells_some_stand_for_the_others(monkeypatch):
    monkeypatch.setattr(costs, "MOST_MEASURED", 4)
    swept = STUDY.replace(horizon=100).sweep("ucb1.c", [i / 10 for i in range(1, 21)])
    predicted = costs.predict(swept, ONE)
    assert (predicted.cells, predicted.measured, predicted.replications) == (21, 3, 21 * 400)


def test_a_dry_run_writes_nothing(bandits, tmp_path):
    reply = bandits("run", "quickstart", "--smoke", "--only", "ucb1", "--dry-run", "--quiet")
    first, core, wall, log = reply.out.splitlines()
    assert all(fact in first for fact in ("2 cells", "40 replications", "500 rounds"))
    assert core.startswith("core time ") and wall.endswith(" on 1 core") and log.endswith(" kB in 2 files")
    assert not list(tmp_path.iterdir())


def test_an_agent_that_stops_costs_the_same_however_far_away_the_horizon_is():
    stops = STUDY.replace(agents=[agent("lucb")], environments=[environment("bernoulli", means=[0.9, 0.1])])
    assert costs.predict(stops.replace(horizon=10**9), ONE).core_seconds < 1000  # to the horizon: half a day
