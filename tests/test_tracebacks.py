"""An error of usage shows the user's frames, and the engine's only on request."""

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
    done = subprocess.run(command, capture_output=True, text=True, env=os.environ | variables, check=False)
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
