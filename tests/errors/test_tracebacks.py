"""Wrong input, or a bug in a user's class, shows the user's frames, and the engine's only on request."""

import os
import re
import subprocess
import sys

import pytest

from bandits import simulate
from bandits.errors import BadParameter

BAD_MEAN = """\
from bandits import environment, simulate

def study():
    simulate(environment("bernoulli", means=[0.2, 1.5]), ["ucb1"], horizon=10, replications=2)

study()
"""
BAD_PLUGIN = """\
from bandits import errors

def read_gap():
    return float("wide")

try:
    read_gap()
except ValueError as error:
    raise errors.PluginError("no gap") from error
"""


def run_script(folder, text, **variables):
    (folder / "mine.py").write_text(text)
    command = [sys.executable, str(folder / "mine.py")]
    done = subprocess.run(command, capture_output=True, text=True, env=os.environ | variables, cwd=folder, check=False)
    assert done.returncode == 1
    return done.stderr


def list_frames(printed):
    return re.findall(r'(\w+\.py)", line (\d+)', printed)


def test_bad_mean_shows_only_the_users_lines(tmp_path):
    printed = run_script(tmp_path, BAD_MEAN)

    assert list_frames(printed) == [("mine.py", "6"), ("mine.py", "4")]
    assert "BANDITS_TRACEBACK=1" in printed.splitlines()[0]
    assert re.match(r"bandits.errors.BadParameter: .*1\.5", printed.splitlines()[-1])


@pytest.mark.slow
def test_variable_shows_the_engines_frames(tmp_path):
    printed = run_script(tmp_path, BAD_MEAN, BANDITS_TRACEBACK="1")

    assert "in_process.py" in dict(list_frames(printed))
    assert "hidden" not in printed


def test_cause_in_the_users_code_stays(tmp_path):
    printed = run_script(tmp_path, BAD_PLUGIN)

    assert list_frames(printed) == [("mine.py", "7"), ("mine.py", "4"), ("mine.py", "9")]


def test_other_errors_keep_their_frames(tmp_path):
    printed = run_script(tmp_path, "from bandits.errors import did_you_mean\ndid_you_mean(None, [])")

    assert "errors.py" in dict(list_frames(printed))
    assert "hidden" not in printed


def test_earlier_hook_still_gets_the_error(tmp_path):
    hook = "import sys\nsys.excepthook = lambda kind, *_: print('mine:', kind.__name__, file=sys.stderr)\n"

    assert run_script(tmp_path, hook + BAD_PLUGIN).endswith("mine: PluginError\n")


def test_caught_error_keeps_all_frames_until_a_notebook_prints_it():
    with pytest.raises(BadParameter) as caught:
        simulate("bernoulli", "ucb1", horizon=None)

    assert len(caught.traceback) > 1
    assert [file for file, _ in list_frames("\n".join(caught.value._render_traceback_()))] == ["test_tracebacks.py"]


LAB = """\
import statistics

def estimate(rewards):
    return statistics.mean(rewards)

class Agent:
    def select_arm(self):
        return estimate([])

    def update(self, arm, reward):
        pass

class Arms:
    n_arms = 2

    def __init__(self, rng):
        estimate([])

    def step(self, arm):
        return 0.0, 0.0
"""
STUDY = """\
import lab
from bandits import Experiment, environment, run, simulate, step_through

coins = environment("bernoulli", means=[0.2, 0.6])
if __name__ == "__main__":
    {call}
"""
RUN = "run(Experiment(name='x', environments=[{}], agents=[{}], horizon=5, replications=2), 'run')"


def run_study(folder, call, lab_folder):
    (folder / lab_folder).mkdir(exist_ok=True)
    (folder / lab_folder / "lab.py").write_text(LAB)
    path = os.pathsep.join([str(folder / lab_folder), *sys.path])
    return run_script(folder, STUDY.format(call=call), PYTHONPATH=path)


@pytest.mark.parametrize(
    ("call", "lab_folder", "line"),
    [
        ("simulate(coins, lab.Agent, horizon=5)", "site-packages", "8"),
        ("simulate(lab.Arms, 'uniform', horizon=5)", "site-packages", "17"),
        ("list(step_through(coins, lab.Agent, horizon=5))", ".", "8"),
        pytest.param("simulate(coins, lab.Agent, horizon=5)", ".", "8", marks=pytest.mark.slow),
        pytest.param(RUN.format("lab.Arms", "'uniform'"), ".", "17", marks=pytest.mark.slow),
    ],
)
def test_bug_in_a_class_shows_all_of_the_users_frames_and_none_of_the_engines(tmp_path, call, lab_folder, line):
    printed = run_study(tmp_path, call, lab_folder)

    frames = [frame for frame in list_frames(printed) if frame[0] != "statistics.py"]
    assert sorted(frames) == sorted([("mine.py", "6"), ("lab.py", line), ("lab.py", "4")])
    assert printed.count("Traceback (most recent call last)") <= 2
    assert "step_through" in call or "(lab.py:4, in estimate)" in printed.splitlines()[-1]


@pytest.mark.slow
def test_failed_cell_records_the_users_frames(tmp_path):
    call = f"raise SystemExit({RUN.format('coins', 'lab.Agent')}.folder.read_record().failures[0]['details'])"

    assert list_frames(run_study(tmp_path, call, "."))[:-1] == [("lab.py", "8"), ("lab.py", "4")]
