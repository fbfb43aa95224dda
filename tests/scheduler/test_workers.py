"""Worker processes: when they are started, what they find there, and when they are ended."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from bandits import Experiment, agent, environment
from bandits.io.store.run_folder import RunFolder
from bandits.runs import start
from bandits.scheduler import processes, worker
from bandits.scheduler.settings import Settings

SMALL = Experiment(
    name="small",
    environments=[environment("bernoulli", means=[0.9, 0.8])],
    agents=[agent("ucb1"), agent("uniform")],
    horizon=30,
    replications=4,
)

ENVIRONMENT = """
import os
import numpy as np
from bandits import Experiment, agent, environment, register_agent

@register_agent("reader")
class Reader:
    "Plays the arm that an environment variable names."
    def __init__(self, problem, streams):
        self.action = np.full(streams.size, int(os.environ["BANDITS_TEST_ARM"]), dtype=np.int64)
    def act(self, t, context=None):
        return self.action
    def update(self, t, action, feedback):
        pass

EXPERIMENT = Experiment(name="reader", environments=[environment("bernoulli", means=[0.9, 0.1])], horizon=10,
    replications=2, agents=[agent("reader")], extras="pulls")
"""


def test_a_short_run_of_built_in_agents_starts_no_process(tmp_path, monkeypatch):
    start(SMALL, tmp_path / "first", Settings("serial"))  # compiles, which may take long enough for a pool
    monkeypatch.setattr("bandits.scheduler.processes.start_process", pytest.fail)
    monkeypatch.setattr("bandits.scheduler.worker.start_process", pytest.fail)
    assert start(SMALL, tmp_path / "run").failures == []
    assert RunFolder.open(tmp_path / "run").facts()["backend"] == "serial"


def test_idle_workers_go_on_in_the_next_run(tmp_path, monkeypatch):
    """They have imported and loaded what trials need."""
    begun, begin = [], worker.start_process
    monkeypatch.setattr(worker, "start_process", lambda *how, **there: begun.append(begin(*how, **there)) or begun[-1])
    with worker.IdleWorkers() as idle:
        for place in ("first", "second"):
            assert start(SMALL, tmp_path / place, Settings("pool", workers=1, crew=idle)).failures == []
        ((process, _),) = begun
        assert process.is_alive()
    assert not process.is_alive()


def test_a_time_limit_holds_for_built_in_agents_too(tmp_path):
    """Nothing can end what plays in this process."""
    run = start(SMALL, tmp_path / "run", Settings("serial", task_timeout=1e-6))
    assert len(run.failures) == 2
    assert all(re.search("0-3: .* 1e-06 s.*--task-timeout", failure.cause) for failure in run.failures)


@pytest.mark.parametrize("seconds", ["0", "-1", "nan"])
def test_a_time_limit_is_a_number_of_seconds(bandits, seconds):
    reply = bandits("run", "quickstart", "--task-timeout", seconds)
    assert (reply.code, reply.err.count("\n")) == (2, 1)
    assert "--task-timeout" in reply.err


def test_a_worker_has_the_environment_that_its_driver_has_now(bandits, plugin, monkeypatch):
    for arm in (0, 1):  # both workers come from one server, started with the first
        monkeypatch.setenv("BANDITS_TEST_ARM", str(arm))
        assert bandits("run", plugin(ENVIRONMENT), "--out", f"r{arm}", "--quiet").code == 0
        assert bandits("show", f"r{arm}", "--json").json[0]["regret"] == pytest.approx(8.0 * arm)


LOCKED = """
import threading
import numpy as np
from bandits import Experiment, agent, environment, register_agent
from bandits.runs import start

lock = threading.Lock()

@register_agent("locked")
class Locked:
    def __init__(self, problem, streams): self.size = streams.size
    def act(self, t, context=None):
        with lock: return np.zeros(self.size, dtype=np.int64)
    def update(self, t, action, feedback): pass

run = start(Experiment(name="n", environments=[environment("bernoulli", means=[0.9])], agents=[agent("locked")],
                       horizon=5, replications=2), "run")
print(run.failures)
"""


@pytest.mark.slow
def test_an_agent_that_no_other_process_can_have_plays_in_this_one(tmp_path):
    done = subprocess.run([sys.executable], input=LOCKED, capture_output=True, text=True, cwd=tmp_path, check=True)
    assert done.stdout.strip() == "[]"


@pytest.mark.slow
def test_a_script_without_the_line_that_keeps_workers_out_is_told_so(tmp_path):
    (tmp_path / "script.py").write_text(LOCKED.replace("threading.Lock()", "None"))
    done = subprocess.run([sys.executable, "script.py"], capture_output=True, text=True, cwd=tmp_path)
    assert done.stderr.count("Traceback") == 1
    assert 'if __name__ == "__main__":' in done.stderr.splitlines()[-1]


def command_of(process: psutil.Process) -> str:
    """Its command line; empty if it has ended."""
    with suppress(psutil.Error):
        return " ".join(process.cmdline())
    return ""


@pytest.mark.slow
def test_ctrl_c_while_processes_start_is_no_traceback(tmp_path):
    """A terminal sends it to all processes."""
    command = [sys.executable, "-m", "bandits", "run", "quickstart", "--backend", "pool", "--out", "r"]
    process = subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True, start_new_session=True)
    driver, deadline = psutil.Process(process.pid), time.monotonic() + 60
    while not any("bandits.simulation.warm" in command_of(child) for child in driver.children()):
        assert time.monotonic() < deadline
        time.sleep(0.01)
    os.killpg(process.pid, signal.SIGINT)
    _, err = process.communicate(timeout=60)
    assert process.returncode == 130
    assert "Traceback" not in err
    assert "bandits resume r" in err


@pytest.mark.slow
def test_workers_run_nothing_from_the_working_directory(tmp_path):
    """By default the server that they are forked from looks for modules there first."""
    (tmp_path / "numpy.py").write_text("import pathlib; pathlib.Path('was_run').touch()")
    command = [Path(sys.executable).parent / "bandits", "run", "quickstart", "--smoke", "--only", "uniform"]
    elsewhere = os.environ | {"PYTHONPATH": str(Path(__file__).parents[2])}
    done = subprocess.run(
        [*command, "--backend", "pool", "--workers", "1", "--out", "r"],
        cwd=tmp_path,
        env=elsewhere,
        capture_output=True,
        text=True,
    )
    assert done.returncode == 0, done.stderr
    assert not (tmp_path / "was_run").exists()


def test_processes_begin_with_what_was_prepared(tmp_path):
    (tmp_path / "slow_to_import.py").write_text("")
    (tmp_path / "script.py").write_text(
        "import sys\n"
        "from bandits.scheduler.processes import prepare_processes, start_process\n"
        "def tell(connection):\n"
        "    connection.send('slow_to_import' in sys.modules)\n"
        "if __name__ == '__main__':\n"
        "    prepare_processes({'slow_to_import'})\n"
        "    process, connection = start_process(tell)\n"
        "    print(connection.recv())\n"
    )
    done = subprocess.run([sys.executable, tmp_path / "script.py"], capture_output=True, text=True, check=True)
    assert done.stdout == "True\n"


def test_runs_that_start_in_threads_leave_the_environment_as_it_was(monkeypatch):
    monkeypatch.setattr(processes.forkserver, "ensure_running", lambda: time.sleep(0.02))
    monkeypatch.setattr(os, "environ", dict(os.environ))
    monkeypatch.setattr(processes.resource_tracker, "ensure_running", lambda: None)
    before = dict(os.environ)
    with ThreadPoolExecutor() as threads:
        list(threads.map(processes.prepare_processes, [{processes.PRELOADED}] * 4))
    assert os.environ == before
