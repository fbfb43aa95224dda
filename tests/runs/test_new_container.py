"""A new home folder has another signing key. Finished work is kept there, and a changed setting is still found."""

from __future__ import annotations

from pathlib import Path
from unittest import mock

import pytest
from snippets import as_a_new_process

from bandits import load
from bandits.runs.tracking.staleness import StalenessCheck
from bandits.scheduler.progress import SilentProgress

TOKEN = "not-a-real-token-0123456789"
SIMULATION = """
import os
from bandits import Experiment, register_environment

AT_IMPORT = {top}

@register_environment("service")
class Service:
    n_arms = 2
    reward_range = (0, 1)

    def __init__(self, rng):
        self.gap = {gap}

    def step(self, arm):
        return 0.0, self.gap

EXPERIMENT = Experiment(name="s", environments="service", agents=["uniform", "ucb1"], horizon=1, replications=4)
"""
TRIAL = """
import os
from bandits import NeuralExperiment, register_trial, trial

HEADER = "Bearer " + os.environ["HUB_TOKEN"]

@register_trial("long")
class Long:
    def run(self, batch):
        assert os.environ["HUB_TOKEN"] in HEADER
        if (half := batch.resume()) is None:
            batch.checkpoint(3.0)
            raise RuntimeError("pre-empted")
        batch.log(1, "loss", 2 * half)

EXPERIMENT = NeuralExperiment(name="long", trials=[trial("long")], replications=1)
"""
RANDOM_TRIAL = """
import os, time
from bandits import NeuralExperiment, register_trial, trial

AT_IMPORT = os.environ[{name!r}]

@register_trial("service")
class Service:
    def run(self, batch):
        batch.log(1, "loss", {secret} and time.time() % 1)

EXPERIMENT = NeuralExperiment(name="s", trials=[trial("service")], replications=1)
"""
slow = pytest.mark.slow


@pytest.fixture
def in_new_container(bandits, monkeypatch, tmp_path, tmp_path_factory):
    """Return a function that runs a command with a new home folder, and with some variables."""
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))
    monkeypatch.setenv("HUB_TOKEN", TOKEN)
    monkeypatch.delenv("XDG_STATE_HOME", raising=False)

    def run_command(*words, **variables):
        for name, value in {"HOME": str(tmp_path_factory.mktemp("home")), **variables}.items():
            monkeypatch.setenv(name, value)
        with as_a_new_process():
            return bandits(*words, "--backend", "serial")

    return run_command


def write_study(gap, top=None):
    Path("study.py").write_text(SIMULATION.format(gap=gap, top=top))


def stamp_parts(folder):
    return {(path.name, path.stat().st_mtime_ns) for path in Path(folder).glob("*/*/*.parquet")}


@pytest.mark.parametrize(
    "command", ["run study.py --out moved", pytest.param("resume moved --plugin study.py", marks=slow)]
)
def test_interrupted_simulation_and_trial_continue_in_a_moved_folder(in_new_container, monkeypatch, command):
    write_study('len(AT_IMPORT + os.environ["HUB_TOKEN"])', top='os.environ["HUB_TOKEN"]')
    monkeypatch.delattr(StalenessCheck, "_reproduces_log")  # nothing may be replayed in full
    monkeypatch.delattr(StalenessCheck, "_has_other_results")
    with mock.patch.object(SilentProgress, "advance", side_effect=KeyboardInterrupt):
        assert in_new_container("run", "study.py", "--out", "first", "--quiet").code != 0
    n_finished = len(load("first").to_pandas())
    finished = stamp_parts("first")
    Path("first").rename("moved")

    continued = in_new_container(*command.split(), "--replications", 5)  # so that a cell is half finished

    assert 0 < n_finished < len(load("moved").to_pandas()) == 10
    assert set() < finished < stamp_parts("moved")
    assert continued.err.count("signing key") == 1

    Path("moved").rename("simulation")
    Path("study.py").write_text(TRIAL)
    assert in_new_container("run", "study.py", "--out", "first").code != 0
    Path("first").rename("moved")

    continued = in_new_container(*command.split())

    assert load("moved").to_pandas()["value"].tolist() == [6.0]
    assert continued.err.count("signing key") == 1


@slow
@pytest.mark.parametrize("name", ["HUB_TOKEN", "DB_PASS"])
@pytest.mark.parametrize("secret", ["AT_IMPORT", "os.environ[{name!r}]"])
def test_service_with_random_answers_is_kept(in_new_container, name, secret):
    Path("study.py").write_text(RANDOM_TRIAL.format(name=name, secret=secret.format(name=name)))
    in_new_container("run", "study.py", "--out", "run", DB_PASS="4711")

    assert "kept 1 cell" in in_new_container("run", "study.py", "--out", "run").err


@pytest.mark.parametrize(
    ("name", "gap", "top"),
    [
        ("SORT_KEY", 'float(os.environ["SORT_KEY"])', None),
        pytest.param("SORT_KEY", "float(AT_IMPORT)", 'os.environ["SORT_KEY"]', marks=slow),
        pytest.param("NUM_PASSES", 'float(os.environ["NUM_PASSES"])', None, marks=slow),
        pytest.param("GAP", "float(AT_IMPORT[:4])", 'os.environ["GAP"] + os.environ["HUB_TOKEN"]', marks=slow),
    ],
)
def test_changed_setting_is_found(in_new_container, name, gap, top):
    write_study(gap, top)
    for value in ("3000", "7000"):
        in_new_container("run", "study.py", "--out", "run", **{name: value})

    assert load("run").summary()["regret"].tolist() == [7000, 7000]


@slow
@pytest.mark.parametrize(("gap", "said"), [("len(AT_IMPORT)  # note", "kept 2"), ("2 * len(AT_IMPORT)", "2 stale")])
def test_code_that_holds_a_token_is_compared(in_new_container, gap, said):
    write_study("len(AT_IMPORT)", top='os.environ["HUB_TOKEN"]')
    in_new_container("run", "study.py", "--out", "run")
    write_study(gap, top='os.environ["HUB_TOKEN"]')

    assert said in in_new_container("run", "study.py", "--out", "run").err


@pytest.mark.parametrize(
    "value",
    [
        "clicks/2026/shop/{}.csv",
        pytest.param("clicks/20260501120000/shop/{}", marks=slow),
        pytest.param("s3://bucket/clicks/{}/", marks=slow),
        pytest.param("clicks_2026_online_shop_{}", marks=slow),
    ],
)
def test_long_name_of_data_is_no_credential(in_new_container, value):
    write_study('0.75 if "june" in os.environ["DATA_KEY"] else 0.25')
    for month in ("may", "june"):
        in_new_container("run", "study.py", "--out", "run", DATA_KEY=value.format(month))

    assert load("run").summary()["regret"].tolist() == [0.75, 0.75]
