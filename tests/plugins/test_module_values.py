"""Workers play the driver's values of the variables in the user's modules, or the cell fails."""

import importlib
import sys
from pathlib import Path

import numpy as np
import pytest

from bandits import Experiment, environment, load, run
from bandits.errors import FailureWarning
from bandits.plugins import module_values
from bandits.plugins.fingerprint import fingerprint, fingerprint_code
from bandits.scheduler import Settings

CONFIG = """
import argparse, tempfile
import numpy as np

parser = argparse.ArgumentParser()
parser.add_argument("--arm", type=int, default=0)
ARGS, _ = parser.parse_known_args()
ARM = 0
TABLE = np.zeros(1000, int)
SETTINGS = {"arm": 0, "job": 0}

def choose():
    return 0

class Fixed:
    arm = 0

    def __init__(self, n_arms):
        pass

    def select_arm(self):
        return ARGS.arm + ARM + TABLE[0] + SETTINGS["arm"] + choose() + self.arm

    def update(self, arm, reward):
        pass
"""


@pytest.fixture
def config(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path)
    Path("lab_config.py").write_text(CONFIG)
    yield importlib.import_module("lab_config")
    del sys.modules["lab_config"]


def play(config):
    arms = environment("bernoulli", means=[0.0, 1.0])
    study = Experiment(name="s", environments=[arms], agents=[config.Fixed], horizon=10, replications=2)
    run(study, "out", settings=Settings("serial"))
    return load("out").summary()["regret"].item()


@pytest.mark.slow
@pytest.mark.parametrize(
    "assignment",
    ["ARM = 1", "ARGS.arm = 1", "SETTINGS['arm'] = 1", "TABLE[0] = 1", "Fixed.arm = 1", "choose = lambda: 1"],
)
def test_assigned_value_is_played_and_makes_the_cell_stale(config, assignment, capsys):
    if assignment == "ARM = 1":
        assert play(config) == 10
    exec(f"config.{assignment}", {"config": config, "__name__": "__main__"})

    assert play(config) == 0
    assert "warning" not in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(("assignment", "name"), [("TABLE[0] = 1", "TABLE"), ("Fixed.arm = [0] * 1000", "Fixed.arm")])
def test_other_value_that_cannot_be_sent_fails_the_cell(config, monkeypatch, capsys, assignment, name):
    monkeypatch.setattr(module_values, "MAX_BYTES", 1000)
    exec(assignment, vars(config))

    with pytest.warns(FailureWarning, match=f"{name} in lab_config.py has another value in a worker"):
        assert np.isnan(play(config))
    assert "differs from its file" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("statement", "is_edit"),
    [
        ("TABLE = None", False),
        ("Fixed.arm = np.random.default_rng()", False),
        ("def choose(): return 1", True),
        ("Fixed.update = property(choose)", True),
    ],
)
def test_only_code_counts_as_an_edit_of_a_module(config, statement, is_edit):
    before = fingerprint_code(config.Fixed)
    exec(statement, vars(config))

    assert (fingerprint_code(config.Fixed) != before) == is_edit


def test_option_that_the_class_does_not_read_changes_no_fingerprint(config):
    before = fingerprint(config.Fixed).digest
    config.ARGS.job = config.SETTINGS["job"] = 7

    assert fingerprint(config.Fixed).digest == before


def test_worker_keeps_what_belongs_to_its_machine(config, monkeypatch):
    monkeypatch.setenv("HOME", "/home/driver")
    config.ARM, config.TABLE, config.choose = Path("/home/driver/data"), "cpu", np.random.default_rng(1)
    values = module_values.ModuleValues([config.Fixed])
    values.__getstate__()

    monkeypatch.setenv("HOME", "/home/node")
    own = config.ARM, config.TABLE, config.choose = Path("/home/node/data"), "cuda:1", np.random.default_rng(2)
    values.assign()

    assert own == (config.ARM, config.TABLE, config.choose)
