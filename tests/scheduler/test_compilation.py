"""Compilation during a run: left out of timings, reported while it happens, and shared among the cores."""

from __future__ import annotations

import threading
import time
from contextlib import contextmanager

import pytest
from numba.core import event
from small_study import STUDY

from bandits import agent, environment, load
from bandits.agents.contextual._regression import packed
from bandits.numerics.jit.compile_clock import exclude_compilation, watch_compilation
from bandits.numerics.kernels import kernel
from bandits.runs import start
from bandits.scheduler import backends, run_jobs
from bandits.scheduler.settings import Settings
from bandits.scheduler.task_queue import TaskQueue
from bandits.scheduler.tasks import Task
from bandits.simulation.job import SimulationJob

UNCACHED = """
import numba
import numpy as np
from bandits import Experiment, environment, register_agent

@numba.njit
def first_arm():
    return 0

@register_agent("uncached")
class Uncached:
    "Compiles a helper in every process, in a round that no warm-up reaches."
    def __init__(self, problem, streams):
        self.size = streams.size
    def act(self, t, context=None):
        return np.full(self.size, first_arm() if t == 400 else 0)
    def update(self, t, action, feedback):
        pass

EXPERIMENT = Experiment(name="uncached", environments=[environment("bernoulli", means=[0.9, 0.1])], horizon=400,
    replications=2, agents=["uncached"])
"""


@pytest.fixture
def compiling(monkeypatch):
    """A context manager that sends numba's events of a compilation, in which the clock jumps by 1000 seconds."""
    jumps = []
    clock = time.perf_counter
    monkeypatch.setattr(time, "perf_counter", lambda: clock() + sum(jumps))

    @contextmanager
    def send_events():
        with event.trigger_event("numba:compiler_lock"), event.trigger_event("numba:compile"):
            jumps.append(1000.0)
            yield

    return send_events


def test_nested_compilations_count_once_and_other_threads_not_at_all(compiling):
    def compile_with_callee():
        with compiling(), compiling():
            pass

    with exclude_compilation(time.perf_counter) as clock:
        before = clock()
        compile_with_callee()
        assert clock() - before == pytest.approx(0, abs=500)

        thread = threading.Thread(target=compile_with_callee)
        thread.start()
        thread.join()
        assert clock() - before == pytest.approx(2000, abs=500)


def test_compilation_in_the_middle_of_a_task_is_not_in_its_seconds(compiling, monkeypatch):
    def run(job, first, count):
        with compiling():
            pass
        return job.rows(first, count)

    monkeypatch.setattr(SimulationJob, "run", run)

    result = Task(SimulationJob(STUDY.cells()[0]), 0, 2).execute()

    assert 0 < result.seconds < 1000 <= result.compile_seconds


def test_slow_task_is_reported_as_compiling_only_while_it_compiles(compiling, monkeypatch):
    job = SimulationJob(STUDY.cells()[0])
    queue = TaskQueue([(job, [(0, 2)])])
    reports = []

    def look():
        reports.append([line for line in run_jobs._describe_waits(queue, 0.0) if "compiling" in line])

    def estimate(job):
        look()
        with compiling():
            look()
        look()

    monkeypatch.setattr(SimulationJob, "estimate", estimate)
    monkeypatch.setattr(run_jobs, "_SHORT_WAIT_S", -1.0)

    next(backends.run_tasks(queue, Settings("serial"), 0.0, False, print))

    assert reports == [[], [f"compiling {job.label}"], []]


@pytest.mark.parametrize(
    ("settings", "n_agents", "moves"),
    [
        pytest.param(Settings(workers=2), 2, True, marks=pytest.mark.slow),
        (Settings(workers=2), 1, False),
        (Settings(workers=1), 2, False),
        (Settings("serial", workers=2), 2, False),
    ],
)
def test_run_moves_to_a_pool_between_two_kernels(compiling, monkeypatch, tmp_path, settings, n_agents, moves):
    study = STUDY.replace(environments=STUDY.environments[:1], agents=[agent("ucb1"), agent("uniform")][:n_agents])
    expected = load(start(study, tmp_path / "warm", Settings("serial")).place).to_pandas()
    compiled_here = []

    def prepare(job):
        for name in ("first", "second"):
            with compiling():
                compiled_here.append(name)

    monkeypatch.setattr(SimulationJob, "prepare", prepare)

    run = start(study, tmp_path / "cold", settings)

    assert (compiled_here == ["first"]) == moves
    assert load(run.place).to_pandas().equals(expected)


@pytest.mark.slow
def test_timing_a_wide_batch_needs_no_kernel_for_few_lanes(monkeypatch):
    (cell,) = STUDY.replace(environments=[environment("wheel")], agents=["linucb_disjoint"]).cells()
    monkeypatch.delattr(packed, "write_squares_of_few")

    assert SimulationJob(cell).estimate().chunk == 60


def triple(x):
    return 3 * x


@pytest.mark.slow
def test_loading_a_kernel_from_disk_is_no_compilation(tmp_path, monkeypatch):
    monkeypatch.setattr("numba.config.CACHE_DIR", str(tmp_path))
    calls = []

    with watch_compilation(calls.append):
        assert kernel(triple)(2) == kernel(triple)(2) == 6

    assert calls == [True, False]


@pytest.mark.slow
def test_worker_of_a_pool_reports_a_late_compilation(bandits, plugin, monkeypatch):
    path = plugin(UNCACHED)
    bandits("run", path, "--backend", "pool", "--workers", 1, "--out", "first")  # fills the cache
    reports = []
    monkeypatch.setattr(TaskQueue, "note_compiling", lambda queue, task, is_on: reports.append((task.measure, is_on)))

    result = bandits("run", path, "--backend", "pool", "--workers", 1, "--out", "second")

    assert result.code == 0, result.err
    assert reports == [(False, True), (False, False)]
