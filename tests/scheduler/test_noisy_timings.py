"""One stalled timing does not cut a cell into tasks that are each as slow as the whole. Timings are injected."""

from itertools import chain, repeat

import pytest

from bandits import Experiment, agent, environment
from bandits.scheduler.task_queue import TaskQueue
from bandits.scheduler.tasks import Result
from bandits.simulation.job import SimulationJob

HORIZON, REPLICATIONS = 10**6, 200
COINS = environment("bernoulli", means=[0.6, 0.5])
STUDY = Experiment(name="n", environments=[COINS], agents=[agent("ucb1")], horizon=HORIZON, replications=REPLICATIONS)


def tasks(monkeypatch, per_round, per_lane, stalls):
    """Seconds of each task of a serial run, if the first timings are too long by the factors ``stalls``."""
    factors = chain(stalls, repeat(1))

    def paced(job, lanes, recorded, horizon):
        pace = (per_round + per_lane * lanes) * next(factors)
        return pace * horizon, pace, {}

    monkeypatch.setattr(SimulationJob, "_paced", paced)
    monkeypatch.setattr(SimulationJob, "prepare", lambda job: None)
    job, seconds = SimulationJob(*STUDY.cells()), []
    queue = TaskQueue([(job, [(0, REPLICATIONS)])])
    queue.settle(Result(queue.next(1), None, estimate=job.estimate()))
    while task := queue.next(1):
        seconds.append((per_round + per_lane * task.count) * HORIZON)
        queue.settle(Result(task, b"rows", seconds=seconds[-1]))
    return seconds


@pytest.mark.parametrize("stalls", [(), (8,), (35,), (1000,), (1, 35), (1000, 1, 35)])
def test_a_cell_whose_rounds_cost_the_same_for_any_batch_stays_whole(monkeypatch, stalls):
    assert tasks(monkeypatch, 48e-6, 1e-8, stalls) == [pytest.approx(50.0)]


@pytest.mark.parametrize("stalls", [(), (35,), (1, 1, 35)])
def test_a_cell_whose_replications_are_costly_is_still_cut(monkeypatch, stalls):
    seconds = tasks(monkeypatch, 1e-6, 1e-6, stalls)
    assert len(seconds) >= 10
    assert sum(seconds) <= 1.25 * 201
