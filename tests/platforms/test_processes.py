"""Worker processes, killed runs, memory and redirected output."""

from __future__ import annotations

import csv
import runpy
import subprocess
import sys
import time
from pathlib import Path

import numpy as np
import psutil
import pytest

from bandits import Experiment, agent, environment, load
from bandits.runs import start
from bandits.scheduler import Settings, processes
from bandits.store.run_folder import RunFolder
from bandits.system.memory import memory, memory_left

SPAWN = 'from bandits.scheduler import processes\nprocesses.START_METHOD = "spawn"\n'
STUDY = """
from bandits import Experiment, agent, environment
from bandits.runs import start
from bandits.scheduler import Settings

coins = environment("bernoulli", means=[0.3, 0.55, 0.5])
STUDY = Experiment(name="s", environments=[coins], agents=[agent("ucb1")], horizon=200, replications=40)
"""
WAITS_AFTER_FIRST_PART = """
import time
from bandits.scheduler import task_queue
from bandits.scheduler.progress import SilentProgress

class Waiting(SilentProgress):
    def advance(self, key, count, seconds):
        open("waiting", "w").close()
        time.sleep(300)

if __name__ == "__main__":
    task_queue.MAX_ROWS = 500
    start(STUDY, "run", Settings("pool", workers=2), Waiting())
"""
REPORTS_THREAD_LIMIT = """
import os
AT_IMPORT = os.environ.get("OMP_NUM_THREADS")

def report(connection):
    connection.send(AT_IMPORT)

if __name__ == "__main__":
    process, connection = processes.start_process(report)
    print(connection.recv(), os.environ.get("OMP_NUM_THREADS"))
"""
UNGUARDED_WITH_LARGE_ARGUMENT = """
process, connection = processes.start_process(print, bytes(1_000_000))
try:
    connection.recv()
except (EOFError, OSError):
    process.join()
    print(process.exitcode)
"""


def wait_until(condition, seconds=240):
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.1)


@pytest.mark.slow
def test_killed_run_of_two_workers_resumes_to_the_serial_log(bandits):
    Path("study.py").write_text(SPAWN + STUDY + WAITS_AFTER_FIRST_PART)
    coins = environment("bernoulli", means=[0.3, 0.55, 0.5])
    study = Experiment(name="s", environments=[coins], agents=[agent("ucb1")], horizon=200, replications=40)
    start(study, "serial", Settings("serial"))

    with subprocess.Popen([sys.executable, "study.py"], stderr=subprocess.PIPE) as driver:
        try:
            wait_until(lambda: Path("waiting").exists() or driver.poll() is not None)
            second_writer = bandits("resume", "run")
        finally:
            driver.kill()
        _, errors = driver.communicate(timeout=120)  # the pipe closes once the workers have ended, too
    wait_until(RunFolder("run").is_abandoned)
    finished_before = load("run").to_pandas().replication.nunique()
    resumed = bandits("resume", "run", "--backend", "pool", "--workers", 2)

    assert "another process is writing" in second_writer.err, errors.decode()
    assert 0 < finished_before < 40
    assert resumed.code == 0, resumed.err
    assert load("run").to_pandas().equals(load("serial").to_pandas())


@pytest.mark.parametrize(("platform", "method"), [("darwin", "spawn"), ("win32", "spawn"), ("linux", "forkserver")])
def test_only_linux_forks_workers(platform, method, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", platform)
        module = runpy.run_path(processes.__file__, run_name="bandits.scheduler.copy_of_processes")

    assert module["START_METHOD"] == method


@pytest.mark.parametrize(("given", "expected"), [(None, "1"), ("3", "3")])
def test_spawned_worker_has_the_thread_limit_before_any_import(given, expected, python, monkeypatch):
    monkeypatch.delenv("OMP_NUM_THREADS", raising=False)
    if given:
        monkeypatch.setenv("OMP_NUM_THREADS", given)
    Path("script.py").write_text(SPAWN + REPORTS_THREAD_LIMIT)

    in_worker, in_driver = python("script.py").stdout.split()

    assert (in_worker, in_driver) == (expected, str(given))


def test_driver_notices_a_spawned_worker_that_ends_in_the_main_script(python):
    Path("script.py").write_text(SPAWN + UNGUARDED_WITH_LARGE_ARGUMENT)

    assert int(python("script.py").stdout) == processes.UNGUARDED_SCRIPT


@pytest.mark.slow
def test_script_without_main_guard_is_told_to_add_the_guard(python):
    Path("script.py").write_text(SPAWN + STUDY + 'print(start(STUDY, None, Settings("pool", workers=1)).failures)')

    assert "put that code under" in python("script.py").stdout


def test_memory_is_finite_and_shrinks_with_use():
    before = memory_left()

    array = np.ones(25_000_000)

    assert memory() <= psutil.virtual_memory().total
    assert before - memory_left() == pytest.approx(array.nbytes, rel=0.3)


def test_redirected_export_is_utf8(python, monkeypatch):
    agents = [agent("ucb1").named("UCB α"), agent("ucb1", scale=0.5).named("UCB β")]
    coins = environment("bernoulli", means=[0.3, 0.5])
    study = Experiment(name="s", environments=[coins], agents=agents, horizon=5, replications=2)
    start(study, "run", Settings("serial"))
    monkeypatch.setenv("PYTHONIOENCODING", "cp1252")

    table = python("-m", "bandits", "export", "run").stdout

    assert sorted(row["agent"] for row in csv.DictReader(table.splitlines())) == ["UCB α", "UCB β"]
