"""Wrong input, or a bug in a user's class, shows the user's frames, and the engine's only on request."""

import inspect
import io
import os
import pdb
import pickle
import re
import subprocess
import sys
import traceback

import pytest

import bandits
from bandits import Experiment, Policy, Problem, agent, environment, simulate
from bandits.errors import PlayError, UsageError
from bandits.errors.tracebacks import strip_trimming
from bandits.plugins.fingerprint import fingerprint

COINS = environment("bernoulli", means=[0.2, 0.6])
BAD_MEAN = """\
from bandits import environment, simulate

def study():
    simulate(environment("bernoulli", means=[0.2, 1.5]), ["ucb1"], horizon=10, replications=2)

study()
"""
IMPORTS = """\
import sys, warnings

def note_editor(edit):
    def noted(*arguments, **keywords):
        if sys._getframe(1).f_globals["__name__"].startswith("bandits"):
            sys.exit(f"{sys._getframe(1)} edits the filters")
        return edit(*arguments, **keywords)
    return noted

def read_hooks():
    return sys.excepthook, sys.unraisablehook, warnings.showwarning, warnings.formatwarning

hooks, filters = read_hooks(), list(warnings.filters)
import bandits
assert warnings.filters == filters

for name in ("filterwarnings", "simplefilter", "resetwarnings"):  # NumPy and SciPy add filters of their own
    setattr(warnings, name, note_editor(getattr(warnings, name)))
import bandits.cli, bandits.agents, bandits.environments
for name in set(bandits.__all__) - {"NeuralExperiment", "trial"}:
    getattr(bandits, name)
assert read_hooks() == hooks
sys.exit("unchanged")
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
    assert "BANDITS_TRACEBACK=1" in printed.splitlines()[-2]
    assert re.match(r"bandits.errors.BadParameter: .*1\.5", printed.splitlines()[-1])


@pytest.mark.slow
def test_variable_shows_the_engines_frames(tmp_path):
    printed = run_script(tmp_path, BAD_MEAN, BANDITS_TRACEBACK="1")

    assert "in_process.py" in dict(list_frames(printed))
    assert "hidden" not in printed


@pytest.mark.slow
def test_import_changes_no_hook_and_no_filter(tmp_path):
    assert run_script(tmp_path, IMPORTS) == "unchanged\n"


def list_files(error):
    return {file for file, _ in list_frames("".join(traceback.format_exception(error)))}


@pytest.mark.parametrize(
    "call",
    [
        lambda: simulate(COINS, "no_such_agent", horizon=5),
        lambda: COINS.named(""),
        lambda: simulate(COINS, "ucb1", horizon=None),
        lambda: simulate(COINS, "ucb1", horizon=5, replications=2).summary(at=99),
        lambda: Experiment(name="study", environments=[COINS], agents=["ucb1"], horizon=-1, replications=2),
        lambda: bandits.load("no_such_folder"),
        lambda: bandits.run(None),
        lambda: Policy.load("no_such_file"),
        lambda: Policy(agent("ucb1"), Problem(n_arms=2, reward_range=(0.0, 1.0))).act(absent=[7]),
        lambda: Policy(agent("ucb1"), Problem(n_arms=2, reward_range=(0.0, 1.0))).update(7, 1.0),
    ],
)
def test_wrong_input_leaves_a_public_function_without_the_engines_frames(call):
    with pytest.raises(UsageError) as caught:
        call()

    assert list_files(caught.value) == {"test_tracebacks.py"}
    assert "BANDITS_TRACEBACK=1" in traceback.format_tb(caught.tb)[-1]


def test_error_of_the_engine_keeps_its_frames(monkeypatch):
    monkeypatch.setattr("bandits.runs.in_process.make_jobs", None)
    with pytest.raises(TypeError) as caught:
        simulate(COINS, "ucb1", horizon=5)

    assert "in_process.py" in list_files(caught.value)


class Loads:
    def select_arm(self):
        return bandits.load("no_such_folder")

    def update(self, arm, reward):
        pass


def test_debugger_finds_the_variables_of_the_users_class():
    class Divides(Loads):
        def select_arm(self):
            pulls = 0
            return 1 // pulls

    with pytest.raises(PlayError) as caught:
        simulate(COINS, Divides, horizon=5)
    printed = io.StringIO()
    debugger = pdb.Pdb(stdin=io.StringIO("p pulls + 42\nq\n"), stdout=printed, readrc=False)
    debugger.reset()
    debugger.interaction(None, caught.value.__cause__.__traceback__)

    assert "(Pdb) 42" in printed.getvalue()


def test_public_function_inside_a_class_leaves_the_trimming_to_the_outer_call():
    with pytest.raises(PlayError, match=r"test_tracebacks.py:\d+, in select_arm") as caught:
        simulate(COINS, Loads, horizon=5)

    assert "".join(traceback.format_exception(caught.value)).count("BANDITS_TRACEBACK") == 1


@pytest.mark.parametrize("function", [agent, simulate, Policy.save])
def test_trimming_keeps_signature_pickle_and_fingerprint(function):
    plain = strip_trimming(function)
    assert plain is not function
    assert (inspect.signature(function), function.__doc__) == (inspect.signature(plain), plain.__doc__)
    assert pickle.loads(pickle.dumps(function)) is function
    assert fingerprint(function).digest == fingerprint(plain).digest


def test_fingerprint_of_a_public_method_follows_its_object():
    assert fingerprint(COINS.named).digest != fingerprint(COINS.with_parameters(means=[0.1, 0.6]).named).digest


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
