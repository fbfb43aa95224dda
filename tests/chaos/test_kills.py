"""Processes killed at random moments: finished parts are kept, and ``resume`` gives the same bits."""

from __future__ import annotations

import multiprocessing
import random
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

import psutil
import pyarrow as pa
import pytest
from ray_nodes import QUIET, Nodes

from bandits import agent, load_plugin
from bandits.cli.experiments import find_experiment
from bandits.errors import FailureWarning
from bandits.runs import resume, start
from bandits.scheduler import task_queue
from bandits.scheduler.progress import SilentProgress
from bandits.scheduler.settings import Settings
from bandits.simulation.job import SimulationJob
from bandits.store.run_folder import RunFolder

pytestmark = pytest.mark.slow

STUDY = '''
"""Tasks of some milliseconds, so that a kill always meets some of them."""
from bandits import Experiment, agent, environment
from bandits.scheduler import task_queue

task_queue.TASK_SECONDS = 0.02
EXPERIMENT = Experiment(
    name="kills",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("ucb1"), agent("uniform")],
    horizon=400,
    replications=20_000,
    checkpoints=3,
    seed=7,
)
'''


@pytest.fixture
def study(tmp_path, monkeypatch):
    """The path of the study's file, and the experiment."""
    monkeypatch.setattr(task_queue, "TASK_SECONDS", task_queue.TASK_SECONDS)  # the file changes it
    path = tmp_path / "study.py"
    path.write_text(STUDY)
    return path, find_experiment(str(path))


def read_logs(place, experiment) -> list[pa.Table]:
    """The log of each cell, as one table."""
    folder = RunFolder.open(place)
    cells = [cell.key for cell in experiment.cells()]
    return [pa.concat_tables(map(folder.read_part, folder.parts(key))).combine_chunks() for key in cells]


class KillWorkers(SilentProgress):
    """Kills a worker process now and then, but leaves its task the time to be tried again."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.next = 0.0
        self.killed = 0
        self.parts = 1 + seed % 20  # the first run may be the only one, and have few parts on a fast machine

    def advance(self, key, count, seconds):
        self.parts -= 1
        if self.parts < 0 and time.monotonic() > self.next and (workers := multiprocessing.active_children()):
            self.next = time.monotonic() + self.random.uniform(1, 3)
            self.killed += 1
            self.random.choice(workers).kill()


def test_killed_workers_are_replaced_and_nothing_is_lost(study, tmp_path, tries, tally):
    _, experiment = study

    assert start(experiment, tmp_path / "whole", Settings("serial")).failures == []
    killed = 0
    for seed in range(tries(1, 30)):
        killer = KillWorkers(seed)
        run = start(experiment, tmp_path / f"run{seed}", Settings("pool", 2), killer)
        same = not run.failures and read_logs(run.place, experiment) == read_logs(tmp_path / "whole", experiment)
        for _ in range(killer.killed):
            tally("worker killed", same)
        killed += killer.killed  # a run may be faster
        assert same, run.failures

    assert killed


class ClusterChanges(SilentProgress):
    """Applies the next change to a cluster after every third part."""

    def __init__(self, *steps) -> None:
        self.steps = list(steps)
        self.parts = 0

    def advance(self, key, count, seconds):
        self.parts += 1
        if self.parts % 3 == 0 and self.steps:
            self.steps.pop(0)()


@pytest.mark.parametrize("mode", ["disabled", "token"])
def test_run_survives_nodes_that_join_leave_or_die(study, tmp_path, tries, tally, monkeypatch, mode):
    """This machine has a token, as Ray leaves one: a cluster may ask for it, or refuse it."""
    if not tries(0, 1):
        pytest.skip("takes a minute: make chaos")

    for name, value in (QUIET | {"RAY_AUTH_TOKEN": "0" * 64}).items():
        monkeypatch.setenv(name, value)
    monkeypatch.delenv("RAY_AUTH_MODE", raising=False)
    experiment = study[1].replace(replications=100_000)
    start(experiment, tmp_path / "whole", Settings("serial"))

    with Nodes(RAY_AUTH_MODE=mode) as nodes:
        nodes.add()
        settings = Settings(ray_address=nodes.address)
        node_changes = ClusterChanges(nodes.add, lambda: nodes.kill(1), nodes.add, lambda: nodes.stop(2))
        run = start(experiment, tmp_path / "moving", settings, node_changes)
        same = not run.failures and read_logs(run.place, experiment) == read_logs(tmp_path / "whole", experiment)
        tally("node lost", same)
        assert (same, node_changes.steps) == (True, []), (run.failures, node_changes.parts)

        # workers play on for a moment without a head, which may be enough for so short a run
        lose_head = ClusterChanges(lambda: nodes.kill(0), lambda: time.sleep(5))
        with pytest.warns(FailureWarning, match="bandits resume"):
            headless_run = start(experiment, tmp_path / "beheaded", settings, lose_head)
    assert (headless_run.interrupted, headless_run.failures) == (True, [])

    resume(headless_run.place, Settings("serial"))
    same = read_logs(headless_run.place, experiment) == read_logs(tmp_path / "whole", experiment)
    tally("head lost", same)
    assert same


RANDOM_AGENT = """
import numpy as np
from bandits import register_agent

@register_agent("NAME")
class Mine:
    def __init__(self, problem, streams): self.random = streams.agent
    def act(self, t, context=None): return (self.random.uniform(t) < SHARE).astype(np.int64)
    def update(self, t, action, feedback): pass
"""


def test_plugin_and_notebook_agents_play_on_nodes_without_the_source_files(study, tmp_path, tries, monkeypatch):
    if not tries(0, 1):
        pytest.skip("starts a cluster: make chaos")
    for name, value in QUIET.items():
        monkeypatch.setenv(name, value)
    files = tmp_path / "only here"
    files.mkdir()
    (files / "share.py").write_text("SHARE = 0.3")
    (files / "mine.py").write_text("from share import SHARE" + RANDOM_AGENT.replace("NAME", "of_a_file"))
    load_plugin(files / "mine.py")
    exec(RANDOM_AGENT.replace("NAME", "of_a_cell"), {"__name__": "__main__", "SHARE": 0.6})
    shutil.rmtree(files)
    experiment = study[1].replace(agents=[agent("of_a_file"), agent("of_a_cell")], replications=2000)

    with Nodes() as nodes:
        nodes.add()
        run = start(experiment, tmp_path / "cluster", Settings(ray_address=nodes.address))

    assert run.failures == []
    assert read_logs(run.place, experiment) == [SimulationJob(cell).run(0, 2000) for cell in experiment.cells()]


RAY_PARTS = {"Ray's worker": "ray::execute", "Ray's node": "raylet/raylet", "Ray's head": "gcs/gcs_server"}
LOCAL = [("SIGKILL", "pool"), ("SIGTERM", "pool"), ("SIGINT", "pool"), ("SIGKILL", "serial"), ("SIGTERM", "serial")]
ON_RAY = [(fault, "ray") for fault in ("SIGKILL", "SIGTERM", "SIGINT", *RAY_PARTS)]


def inject_fault(process: subprocess.Popen, fault: str) -> None:
    """Send a signal to the driver, or kill a process of Ray that it started."""
    if fault in signal.Signals.__members__:
        process.send_signal(signal.Signals[fault])
        return
    for part in psutil.Process(process.pid).children(recursive=True):
        with suppress(psutil.Error):  # some end by themselves
            if RAY_PARTS[fault] in " ".join(part.cmdline()):
                part.kill()
                return


def test_run_killed_at_a_random_moment_ends_cleanly_and_resumes(study, tmp_path, tries, tally):
    path, experiment = study
    start(experiment, tmp_path / "whole", Settings("serial"))
    faults = tries(1, 0) * [("SIGTERM", "pool")] or 8 * LOCAL + 3 * ON_RAY

    for seed, (fault, backend) in enumerate(faults):
        place = tmp_path / f"run{seed}"
        options = ["--backend", backend, "--workers", "2", "--out", str(place)]
        command = [sys.executable, "-m", "bandits", "run", str(path), *options]
        process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

        wait_for_a_part(place)
        time.sleep(random.Random(seed).uniform(0, 0.5))
        inject_fault(process, fault)
        out, err = process.communicate(timeout=120)

        clean = "Traceback" not in out + err
        complete = RunFolder.open(place).facts()["status"] == "complete"
        has_remedy = fault == "SIGKILL" or complete or f"bandits resume {place}" in err
        finished = resume(place, Settings("serial"))
        same = not finished.failures and read_logs(place, experiment) == read_logs(tmp_path / "whole", experiment)
        tally(f"{fault}, {backend}", clean and has_remedy and same)
        assert (clean, has_remedy, same) == (True, True, True), err


def wait_for_a_part(place: Path) -> None:
    deadline = time.monotonic() + 120
    while not list(place.glob("log/*/*.parquet")):
        assert time.monotonic() < deadline, "no part was written"
        time.sleep(0.01)
