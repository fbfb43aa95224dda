"""A search over a command or a function as a run: on the scheduler, and in a folder that all commands open."""

from __future__ import annotations

import sys
import threading
from pathlib import Path

import pytest

from bandits import load, search
from bandits.errors import BadParameter, RunFolderError
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="needs sh")
RANDOM = ("--by", "random_search", "--goal", "min", "--quiet", "--out", "run")


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def noisy(n, seed):
    return 12 / n + seed % 3


def test_the_log_has_the_means_and_the_winner_of_the_search(bandits):
    found = search(noisy, {"n": (0, 3)}, tries=16, by="ucb1", goal="max", at_once=3, out="run")
    rows = bandits("show", "run", "--json").json
    means = {row["trial"]: (pytest.approx(row["mean"]), row["replications"]) for row in rows}
    assert means == {one.label: (one.value, one.n) for one in found.ranking}
    assert bandits("show", "run").out.startswith("Best settings: n=1\n")
    assert "n=1," in bandits("export", "run").out
    assert "repeat its command" in bandits("resume", "run").err


def test_a_smaller_or_a_refused_budget_keeps_the_winner():
    search(noisy, {"n": (1, 4)}, tries=16, by="sequential_halving", out="run")
    before = Path("run/run.json").read_text()
    for tries in (8, 40):
        with pytest.raises(RunFolderError, match="different points"):
            search(noisy, {"n": (1, 4)}, tries=tries, by="sequential_halving", out="run")
    assert Path("run/run.json").read_text() == before

    for tries in (8, 1):
        search(noisy, {"n": (1, 40)}, tries=tries, by="random_search", out="random")
    assert load("random").search["note"].startswith("Best of 8 tries")


def test_a_damaged_try_runs_again_with_its_seed():
    how = {"settings": {"n": (1, 3)}, "tries": 6, "by": "random_search", "at_once": 3, "out": "run"}
    first = search(noisy, **how)
    min(Path("run/log").glob("*/*")).write_bytes(b"torn")
    with pytest.warns(UserWarning, match="set aside"):
        assert [one.value for one in search(noisy, **how).tries] == [one.value for one in first.tries]


def test_a_search_in_which_nothing_worked_begins_again(bandits):
    tune = ("tune", "sh t.sh {x}", "--sweep", "x=1..3", "--budget", 3, *RANDOM)
    assert bandits(*tune).code == 1
    assert "failed" in bandits("show", "run").out
    Path("t.sh").write_text("echo $1")
    assert bandits(*tune, "--json").json["best"]["value"] == 1


def test_an_objective_that_cannot_travel_is_refused_before_anything_is_written():
    lock = threading.Lock()
    with pytest.raises(BadParameter, match="cannot be sent to a worker"):
        search(lambda n: lock.locked(), {"n": (1, 3)}, tries=2, by="random_search", out="run", execution=Settings())
    assert not Path("run").exists()


@pytest.mark.slow
@pytest.mark.parametrize("backend", ["pool", "ray"])
def test_workers_give_the_search_of_threads(backend):
    def find(**how):
        objective = lambda n, seed: 12 / n + seed % 3
        found = search(objective, {"n": (0, 3)}, tries=12, by="ucb1", at_once=2, **how)
        return [(one.label, one.error or one.value) for one in found.tries], found.again

    assert find(execution=Settings(backend=backend)) == find()


@pytest.mark.slow
@pytest.mark.parametrize(("share", "seen"), [(0.5, ["3", "3", "5", "5"]), (2, ["3,5"] * 4)])
def test_a_command_sees_its_own_gpus(bandits, monkeypatch, share, seen):
    monkeypatch.setattr("bandits.scheduler.gpus.gpu_count", lambda: 0)  # as without torch
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "3,5")
    Path("t.sh").write_text("echo $CUDA_VISIBLE_DEVICES >> seen; echo $1")
    tune = ("tune", "sh t.sh {x}", "--sweep", "x=1..9", *RANDOM)
    assert "this machine has 2" in bandits(*tune, "--budget", 4, "--gpus-per-job", 3).err
    assert bandits(*tune, "--budget", 4, "--gpus-per-job", share).code == 0
    assert sorted(Path("seen").read_text().split()) == seen
    assert bandits(*tune, "--budget", 5, "--json").json["tries"] == 5


@pytest.mark.slow
def test_a_crash_costs_one_try_and_units_are_compared_across_workers(bandits, plugin):
    file = plugin("import os\ndef loss(x):\n    return x or os._exit(3)\n")
    how = ("--budget", 2, "--backend", "pool", *RANDOM)
    assert "x=1, with 1." in bandits("tune", f"{file}:loss", "--sweep", "x=0..1", *how).out
    assert "exit status 3" in Path("run/tries.csv").read_text()
    bandits("tune", "echo {t}", "--sweep", "t=[900ms,2s]", *how, "--out", "units")
    assert "print one unit" in Path("units/tries.csv").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(("metric", "said"), [("loss", "Best settings: x=1"), ("loss,accuracy", "(3) loss 3")])
def test_a_search_has_a_report(bandits, metric, said):
    how = ("--sweep", "x=1..3", "--metric", metric, "--budget", 9, "--by", "random_search", "--out", "run", "--report")
    assert bandits("tune", "echo loss: {x} accuracy: {x} seed: {seed}", *how).code == 0
    assert said in Path("run/report.html").read_text()
