"""Tasks on Ray: a job is sent once, GPU tasks are worth their process, and never wait for a simulation."""

from __future__ import annotations

import heapq
import pickle
import threading
import time
from contextlib import closing
from dataclasses import dataclass, replace
from types import SimpleNamespace

import pyarrow as pa
import pytest
from ray_nodes import QUIET, Nodes

from bandits.plugins.user_code import NOTHING
from bandits.scheduler import ray_relay
from bandits.scheduler.backends import _choose_ray_task, run_tasks
from bandits.scheduler.gpu_state import time_loading
from bandits.scheduler.jobs import Estimate, Job
from bandits.scheduler.ray_jobs import JobPacker
from bandits.scheduler.settings import Settings
from bandits.scheduler.task_queue import TaskQueue
from bandits.scheduler.tasks import Result, Task
from bandits.system.version import __version__


@dataclass(frozen=True)
class Nap(Job):
    """Sleeps instead of playing."""

    key: str = "nap"
    replications: int = 200
    seconds: float = 2.5
    gpus: float = 1.0
    built_in: bool = True
    loading: float = 0.0
    instance: bytes = b""
    label = "a nap"
    block = 1

    def prepare(self):
        pass

    def replay(self, *arguments):
        raise NotImplementedError

    def estimate(self):
        return Estimate(self.seconds, rows=1)

    def run(self, first, count):
        with time_loading():
            time.sleep(self.loading)
        time.sleep(self.seconds * count)
        return pa.table({"x": [1.0]})


def test_job_is_sent_once_and_dropped_after_its_last_task():
    sent = []
    packer = JobPacker(sent.append)
    job = Nap(instance=bytes(10**6))

    first, second = (packer.pack(Task(job, number, 1)) for number in range(2))
    returned = [packer.unpack(pickle.loads(pickle.dumps(task))) for task in (first, second)]
    third = packer.pack(Task(job, 2, 1))
    packer.drop_idle_jobs()

    assert [(task.job is job, task.first) for task in returned] == [(True, 0), (True, 1)]
    assert len(pickle.dumps(third)) < 1000
    assert [pickle.loads(message.data)[0] for message in sent] == [job]

    packer.unpack(third)
    packer.drop_idle_jobs()
    assert sent[1:] == [(sent[0].number, None)]


def test_another_job_of_the_same_cell_is_sent_too():
    """A search continues a stopped trial in this way."""
    sent = []
    packer = JobPacker(sent.append)

    for seconds in (1.0, 2.0):
        packer.pack(Task(Nap(seconds=seconds), 0, 1))

    assert [pickle.loads(message.data)[0].seconds for message in sent] == [1.0, 2.0]


def list_task_sizes(job, estimate=None, *, start_seconds=8.0, kept_bytes=0, time_limit=None) -> list[int]:
    """Play a job on paper, one task at a time."""

    class Kept(bytes):
        def __len__(self):
            return kept_bytes * sizes[-1]

    queue = TaskQueue([(job, [(0, job.replications)])], time_limit)
    queue.settle(Result(queue.next(4), None, estimate=estimate or job.estimate(), start_seconds=start_seconds))
    sizes = []
    while task := queue.next(4):
        sizes.append(task.count)
        queue.settle(Result(task, b"", job.seconds * task.count, tensors=Kept(), start_seconds=start_seconds))
    assert sum(sizes) == job.replications
    return sizes


def test_starting_takes_at_most_a_tenth_of_a_task():
    sizes = list_task_sizes(Nap())

    assert len(sizes) == 6
    assert max(8 / (8 + 2.5 * size) for size in sizes) <= 0.1


def test_task_in_a_reused_worker_stays_short():
    assert set(list_task_sizes(Nap(), start_seconds=0.0)) == {1}


def test_longer_tasks_keep_whole_batches():
    assert list_task_sizes(Nap(), Estimate(2.5, rows=1, chunk=12, grain=12)) == [36] * 5 + [20]


def test_guessed_time_does_not_lengthen_a_task():
    """The replications turn out to take an hour each."""
    sizes = list_task_sizes(Nap(seconds=3600.0), Estimate(1.0, rows=1, measured=False))

    assert (sizes[0], set(sizes[1:])) == (2, {1})


def test_users_trial_shows_the_size_of_its_files_first():
    sizes = list_task_sizes(Nap(built_in=False), kept_bytes=50 * 2**20)

    assert (sizes[0], max(sizes)) == (1, 6)


def test_longer_tasks_stay_within_the_time_limit():
    assert 1 < max(list_task_sizes(Nap(), time_limit=60.0)) < (60 - 8) / 2.5 / 2


def play_on_gpus(jobs, gpus: int, start: float, *, is_start_reported: bool = True) -> tuple[float, int]:
    """Play jobs on paper, each task in a new process. Return the time of the run, and the number of its tasks."""
    queue = TaskQueue([(job, [(0, job.replications)]) for job in jobs])
    ray = SimpleNamespace(gpus=gpus, cores=8 * gpus)
    now = 0.0
    n_tasks = 0
    waiting, running = [], []
    while queue:
        waiting += iter(lambda: _choose_ray_task(queue, ray.cores, ray), None)
        while waiting and len(running) < gpus / jobs[0].gpus:
            task = waiting.pop(0)
            n_tasks += 1
            heapq.heappush(running, (now + start + (not task.measure) * task.job.seconds * task.count, n_tasks, task))

        now, _, task = heapq.heappop(running)
        result = Result(task, b"", task.job.seconds * task.count)
        if task.measure:
            result = Result(task, None, estimate=task.job.estimate())
        queue.settle(replace(result, start_seconds=start if is_start_reported else 0.0))
    return now, n_tasks


@pytest.mark.parametrize("start", [3.0, 30.0])
@pytest.mark.parametrize(("gpus", "share"), [(2, 1.0), (3, 1.0), (8, 1.0), (2, 0.25)])
@pytest.mark.parametrize(("replications", "seconds"), [(10, 20.0), (21, 10.0), (100, 3.0)])
def test_no_gpu_idles_while_another_has_a_long_task(replications, seconds, gpus, share, start):
    jobs = [Nap(replications=replications, seconds=seconds, gpus=share)]

    grouped, _ = play_on_gpus(jobs, gpus, start)
    ungrouped, _ = play_on_gpus(jobs, gpus, start, is_start_reported=False)

    assert grouped <= 1.1 * ungrouped


def test_trial_stays_whole_while_other_trials_keep_the_gpus_busy():
    jobs = [Nap(f"trial {number}", replications=8, seconds=5.0) for number in range(30)]

    _, n_tasks = play_on_gpus(jobs, 3, 9.0)

    assert 2 * len(jobs) < n_tasks <= 2 * len(jobs) + 6, "a measurement and a task each; only the last trials are split"


def test_loading_a_model_counts_as_starting():
    job = Nap(seconds=0.0, loading=0.2)

    result, _ = ray_relay.execute_in_new_worker(
        Task(job, 0, 1), (NOTHING, None), __version__, pickle.dumps((job, None)), {}
    )

    assert result.start_seconds >= ray_relay._HANDOVER_S + ray_relay._import_s + 0.2


def test_gpu_tasks_come_first_until_one_waits():
    jobs = Nap("simulation", gpus=0.0), Nap("trial", gpus=0.5)
    queue = TaskQueue([(job, [(0, job.replications)]) for job in jobs])
    for task in (queue.next(4), queue.next(4)):
        queue.settle(Result(task, None, estimate=task.job.estimate()))

    tasks = [_choose_ray_task(queue, 4, SimpleNamespace(gpus=1.0, cores=4)) for _ in range(5)]

    assert [task.job.key for task in tasks] == ["trial"] * 3 + ["simulation"] * 2
    assert _choose_ray_task(queue, 4, SimpleNamespace(gpus=8.0, cores=3)).job.key == "simulation"


@pytest.mark.parametrize("cores", [1, 64, 512])
def test_simulation_leaves_room_for_gpu_tasks_and_not_for_more_of_its_own(cores):
    left = cores - cores * ray_relay._request(0.0)["num_cpus"]

    assert cores * ray_relay._request(0.5)["num_cpus"] <= left < ray_relay._request(0.0)["num_cpus"]


@pytest.mark.slow
def test_trial_plays_while_a_simulation_has_the_only_core(monkeypatch):
    pytest.importorskip("ray")
    cloudpickle = pytest.importorskip("cloudpickle")
    monkeypatch.setattr(cloudpickle.cloudpickle, "_PICKLE_BY_VALUE_MODULES", {__name__})
    for name, value in QUIET.items():
        monkeypatch.setenv(name, value)
    simulation = Nap("simulation", replications=60, seconds=2.0, gpus=0.0, instance=bytes(10**6))
    finished = []

    def play(job):
        queue = TaskQueue([(job, [(0, job.replications)])])
        with closing(
            run_tasks(queue, Settings(workers=1, ray_address=nodes.address), job.gpus, False, print)
        ) as results:
            for _, result in results:
                queue.settle(result)
                finished.append((job.key, result.task.count if result.data else result.cause))
                if ("trial", 4) in finished:
                    return

    with Nodes(head_gpus=1) as nodes:
        thread = threading.Thread(target=play, args=(simulation,))
        thread.start()
        while thread.is_alive() and not finished:
            time.sleep(0.1)
        play(replace(simulation, key="trial", replications=4, gpus=1.0))
        thread.join()

    assert [count for key, count in finished if key == "trial"] == [None, 4], "measured, and played in one process"
    assert finished.count(("simulation", 1)) < simulation.replications
