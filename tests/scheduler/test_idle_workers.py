"""A batch is split beyond its efficient size only for workers that would be idle. Estimates are injected."""

from dataclasses import replace

import pytest

from bandits import Experiment, agent, environment
from bandits.scheduler.jobs import Estimate
from bandits.scheduler.task_queue import MAX_ROWS, TaskQueue
from bandits.scheduler.tasks import Result
from bandits.simulation.job import SimulationJob

COINS = environment("bernoulli", means=[0.6, 0.5])


def list_task_sizes(seconds, workers, replications=30, least_if_idle=3, ray_cores=0, at_once=0, **costs):
    """Return the sizes of the tasks of cells whose replications take these seconds. The oldest task ends first."""
    agents = [agent("ucb1", c=1.0 + number) for number in range(len(seconds))]
    study = Experiment(name="n", environments=[COINS], agents=agents, horizon=100, replications=replications)
    queue = TaskQueue([(SimulationJob(cell), [(0, replications)]) for cell in study.cells()])
    queue.ray_size = (0.0, ray_cores)
    for task, each in [(queue.next(workers), each) for each in seconds]:
        estimate = Estimate(each, rows=1, chunk=replications, least=replications, least_if_idle=least_if_idle)
        queue.settle(Result(task, None, estimate=replace(estimate, **costs)))

    sizes = []
    while task := queue.next(workers):
        sizes.append(task.count)
        if len(queue.running) == (at_once or ray_cores or workers):
            oldest, _ = next(iter(queue.running.values()))
            queue.settle(Result(oldest, b"rows", seconds=oldest.count * queue.forecast.seconds[oldest.job.key]))
    return sizes


def test_each_worker_gets_one_piece_of_a_lone_cell():
    assert list_task_sizes([7.3], workers=8) == [4] * 6 + [3] * 2
    assert list_task_sizes([7.3], workers=2, replications=31) == [16, 15]
    assert list_task_sizes([7.3], workers=1) == [30]


def test_rest_of_a_divided_cell_is_not_divided_again():
    assert list_task_sizes([7.3], workers=3, replications=36, at_once=1) == [12] * 3


def test_long_cell_is_split_beside_short_cells():
    assert sorted(list_task_sizes([7.3, 0.1, 0.2], workers=4, replications=32))[-3:] == [8, 32, 32]


def test_pieces_are_neither_mostly_overhead_nor_short():
    assert list_task_sizes([7.3], workers=8, least_if_idle=9) == [10] * 3
    assert list_task_sizes([7.3], workers=8, least_if_idle=16) == [30]
    assert list_task_sizes([0.08], workers=8) == [30]


@pytest.mark.parametrize(("cells", "workers"), [(2, 2), (8, 8), (24, 8)])
def test_cells_that_occupy_all_workers_stay_whole(cells, workers):
    assert list_task_sizes([7.3] * cells, workers) == [30] * cells


@pytest.mark.parametrize("workers", [1, 64])
def test_pieces_follow_the_cores_of_a_cluster(workers):
    assert list_task_sizes([7.3], workers, ray_cores=3) == [10] * 3


@pytest.mark.parametrize(
    ("replications", "workers", "sizes"),
    [(30, 2, [16, 14]), (30, 4, [8, 8, 8, 6]), (100, 2, [48, 52]), (100, 7, [16] * 4 + [12] * 3)],
)
def test_pieces_are_whole_vectors(replications, workers, sizes):
    assert list_task_sizes([7.3], workers, replications) == sizes


def test_pieces_that_follow_from_the_time_of_a_task_are_whole_vectors():
    assert list_task_sizes([0.13], workers=1, replications=60, least=4, chunk=15) == [15] * 4  # full batches
    assert list_task_sizes([0.5], workers=1, replications=45, least=4) == [24, 21]


@pytest.mark.parametrize("replications", [21, 30, 50, 100, 1000])
@pytest.mark.parametrize("workers", [2, 3, 4, 7])
def test_whole_vectors_leave_no_worker_idle(replications, workers):
    sizes = list_task_sizes([7.3], workers, replications, least_if_idle=1)

    even = -(-replications // workers)
    assert sum(sizes) == replications
    assert len(sizes) == workers
    assert max(sizes) <= min(even + -even % 4, 1.25 * even)


def test_pieces_stay_even_if_lanes_play_one_by_one():
    assert list_task_sizes([7.3], workers=2, least=1, least_if_idle=1) == [1] * 30
    assert list_task_sizes([0.14], workers=1, replications=42, least=1) == [14] * 3


def test_whole_vectors_do_not_exceed_the_memory_of_a_task():
    assert list_task_sizes([7.3], workers=2, rows=MAX_ROWS // 15) == [15, 15]
