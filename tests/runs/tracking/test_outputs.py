"""The engine writes no file of the user's, and constructs a class that has written files only to play it."""

import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from bandits import load
from bandits.runs.tracking import staleness
from bandits.store.run_folder import RunFolder

SAVER = """
import os
from pathlib import Path
from bandits import register_agent

@register_agent("saver")
class Saver:
    def __init__(self):
        self.rounds = 0

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        self.rounds += 1
        {save}
"""
WRITE = 'Path("model.txt").write_text(str(self.rounds))'
RUN = ["run", "--plugin", "mine.py", "--environment", "bernoulli(means=[0,1])", "--agents", "saver", "--horizon", 150]
RUN += ["--replications", 1, "--backend", "serial", "--out", "run"]


def read_files():
    return {path.name: path.read_bytes() for path in Path().glob("model*")}


@pytest.mark.parametrize(
    "save",
    [
        WRITE,
        *(
            pytest.param(save, marks=pytest.mark.slow)
            for save in [
                'Path("new").write_text(str(self.rounds)); os.replace("new", "model.txt")',
                'if self.rounds % 50 == 0: print(self.rounds, file=open("model.txt", "a"), flush=True)',
                'if self.rounds % 50 == 0: os.system(f"echo {self.rounds} > model.log")',
                'import torch; torch.save(self.rounds, f"model{self.rounds * 0}")',
            ]
        ),
    ],
)
def test_update_and_verify_leave_the_saved_model(bandits, plugin, save):
    if "torch" in save:
        pytest.importorskip("torch")
    plugin(SAVER.format(save=save))
    assert bandits(*RUN).code == 0
    saved = read_files()

    updated = bandits(*RUN)
    verified = bandits("verify", "run")

    assert read_files() == saved != {}
    assert "kept 1 cell" in updated.err and "are kept without a replay" in updated.err
    assert verified.code == 1 and "not verified" in verified.out and "--allow-writes" in verified.out


STUDY = """
from pathlib import Path
from bandits import Experiment, agent, environment, register_agent, register_environment

def note(name):
    with open("built.log", "a") as log:
        print(name, file=log)

@register_environment("shop")
class Shop:
    n_arms = 2

    def __init__(self, *, gap=1.0):
        self.gap = gap
        note(f"shop {gap}")
        self.plays = open(f"plays-{gap}.csv", "w", buffering=1)

    def step(self, arm):
        print(arm, file=self.plays)
        return self.gap * arm, self.gap * (1 - arm)

@register_agent("saver")
class Saver:
    def __init__(self):
        self.rounds = 0
        note("saver")

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        self.rounds += 1
        Path("model.txt").write_text(str(self.rounds))

environments = [environment("shop"), environment("bernoulli", means=[0, 1])]
agents = ["saver", "uniform", "linucb_auto"]  # the last is left out
EXPERIMENT = Experiment(name="study", environments=environments, agents=agents, horizon=20, replications=1)
"""
UPDATE = ["run", "study.py", "--backend", "serial", "--out", "run"]


def read_user_folder():
    files = [path for path in Path().iterdir() if path.is_file()]
    return {path.name: (path.read_bytes(), path.stat().st_mtime_ns) for path in files}


def read_cells(folder="run"):
    return repr(RunFolder(folder).cells().to_pylist())  # a bound may hold NaN


def edit_study(old, new):
    Path("study.py").write_text(Path("study.py").read_text().replace(old, new))


@pytest.fixture
def finished(bandits):
    """Play the study, and return what the command has printed."""
    Path("study.py").write_text(STUDY)
    played = bandits(*UPDATE)
    assert played.code == 0
    return played


def test_finished_study_leaves_the_users_folder_byte_for_byte(bandits, finished):
    files = read_user_folder()
    cells = read_cells()

    updated = bandits(*UPDATE)
    previewed = bandits(*UPDATE, "--dry-run")
    longer = bandits(*UPDATE, "--dry-run", "--horizon", 30)
    resumed = bandits("resume", "run")
    verified = bandits("verify", "run")

    assert read_user_folder() == files and files["model.txt"][0] == b"20"
    assert read_cells() == cells and len(RunFolder("run").read_record().left_out) == 2
    assert [answer.code for answer in (updated, previewed, longer, resumed, verified)] == [0, 0, 0, 0, 1]
    assert "kept 4 cells" in updated.err and "kept 4 cells" in previewed.out
    assert "does not time 3 cells" in longer.err and "1 cell, 1 replication" in longer.out
    assert verified.out.count("not verified") == 3 and "DAMAGED" not in verified.out
    assert [finished.err.count(f"{name} during a check") for name in ("built.log", "model.txt")] == [1, 1]
    assert "during a check" not in updated.err


def test_update_constructs_only_the_new_cells_and_describes_them_as_a_new_run_does(bandits, finished):
    edit_study('[environment("shop"), ', '[environment("shop"), environment("shop", gap=2.0), ')
    edit_study('"bernoulli", means=[0, 1])', '"bernoulli", means=[0, 1]).named("coins")')
    Path("built.log").unlink()
    plays = read_user_folder()["plays-1.0.csv"]

    assert "kept 4 cells" in bandits(*UPDATE).err

    assert read_user_folder()["plays-1.0.csv"] == plays
    assert set(Path("built.log").read_text().splitlines()) == {"shop 2.0", "saver"}
    bandits(*UPDATE[:-1], "fresh")
    assert read_cells() == read_cells("fresh")


@pytest.mark.slow
def test_cells_from_replaced_results_get_their_own_rows_without_a_check(bandits, finished):
    cells = read_cells()
    edit_study("n_arms = 2", "n_arms = 3")
    assert "2 stale" in bandits(*UPDATE).err and read_cells() != cells
    edit_study("n_arms = 3", "n_arms = 2")
    files = read_user_folder()

    assert "2 from replaced results" in bandits(*UPDATE).err
    assert read_user_folder() == files and read_cells() == cells


def test_upgrade_keeps_the_saved_model_and_stores_a_warning(bandits, plugin, monkeypatch):
    plugin(SAVER.format(save=WRITE))
    bandits(*RUN)
    files = read_user_folder()
    monkeypatch.setattr(staleness, "is_same_engine", lambda record: False)

    assert "kept 1 cell" in bandits(*RUN).err
    assert read_user_folder() == files
    assert "no replay has compared them" in bandits("show", "run").out


def test_edited_class_is_replayed_only_with_the_flag_of_verify(bandits, plugin):
    plugin(SAVER.format(save=WRITE))
    bandits(*RUN)
    assert bandits("verify", "run", "--allow-writes").code == 0
    plugin(SAVER.format(save=WRITE).replace("return 0", "return 1"))
    files = read_user_folder()

    assert "writes files such as" in bandits("resume", "run", "--replications", 2).err
    assert read_user_folder() == files
    assert "DIFFERS" in bandits("verify", "run", "--allow-writes").out


@pytest.mark.slow
def test_class_that_no_longer_writes_is_verified_again(bandits, plugin):
    for save in (WRITE, "pass"):
        plugin(SAVER.format(save=save))
        bandits(*RUN)

    assert bandits("verify", "run").code == 0


@pytest.mark.parametrize(("statement", "is_written"), [("table[0]", False), ("table[0] += 1; table.flush()", True)])
def test_mapped_table_counts_as_written_only_if_it_has_changed(bandits, plugin, statement, is_written):
    np.zeros(2).tofile("table.bin")
    plugin("import numpy as np" + SAVER.format(save=f'table = np.memmap("table.bin", dtype=float); {statement}'))
    before = read_user_folder()["table.bin"]

    assert ("table.bin" in bandits(*RUN).err) == is_written
    assert bandits("verify", "run").code == is_written
    assert (read_user_folder()["table.bin"] != before) == is_written


TRIAL = """
from pathlib import Path
from bandits import NeuralExperiment, register_trial, trial

@register_trial("logger")
class Logger:
    headline = ("loss",)

    def __init__(self):
        Path("train.log").write_text("")

    def run(self, batch):
        Path("train.log").write_text("trained")
        batch.log(1, "loss", float(batch.replications[0]))

EXPERIMENT = NeuralExperiment(name="study", trials=[trial("logger")], replications=2)
"""


@pytest.mark.slow
def test_finished_trial_that_writes_files_is_not_constructed(bandits):
    pytest.importorskip("torch")
    Path("study.py").write_text(TRIAL)
    assert bandits(*UPDATE).code == 0
    files = read_user_folder()
    cells = read_cells()

    answers = [bandits(*UPDATE), bandits(*UPDATE, "--dry-run"), bandits("resume", "run"), bandits("verify", "run")]

    assert [answer.code for answer in answers] == [0, 0, 0, 1]
    assert read_user_folder() == files and read_cells() == cells


@pytest.mark.slow
def test_class_with_a_scratch_file_is_still_verified(bandits, plugin):
    plugin(SAVER.format(save=f'{WRITE}; os.remove("model.txt")'))
    bandits(*RUN)

    assert bandits("verify", "run").out.startswith("same")


SIMULATOR = """
import subprocess, time
from bandits import register_environment

@register_environment("simulator")
class Simulator:
    n_arms = 2

    def __init__(self):
        self.regret = float(subprocess.check_output("cat regret.txt", shell=True))
        print("ready", flush=True)
        time.sleep(0.05)  # for tee to write that line

    def step(self, arm):
        return 0.0, self.regret
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs tee")
def test_log_of_tee_is_no_output_of_a_subprocess(tmp_path):
    (tmp_path / "mine.py").write_text(SIMULATOR)
    options = "--plugin mine.py --environment simulator --agents uniform --horizon 10 --replications 1 --out run"
    command = f'"{sys.executable}" -m bandits run {options} 2>&1 | tee console.log'

    for regret in "12":
        (tmp_path / "regret.txt").write_text(regret)
        subprocess.run(command, shell=True, cwd=tmp_path, check=True, capture_output=True)

    assert load(tmp_path / "run").summary()["regret"].tolist() == [20]


LISTENED = """
from bandits import NeuralExperiment, register_listener, register_trial, trial

@register_listener("scribe")
def scribe(batch, step, metric, values):
    with open("heard.txt", "a") as file:
        print(metric, file=file)

@register_trial("quiet")
class Quiet:
    def run(self, batch):
        batch.log(0, "loss", batch.seed32 / 2**32)

EXPERIMENT = NeuralExperiment(name="study", trials=[trial("quiet")], replications=2)
"""


def test_file_of_a_listener_does_not_keep_a_trial_from_being_verified(bandits):
    Path("study.py").write_text(LISTENED)
    assert bandits("run", "study.py", "--out", "run", "--backend", "serial").code == 0

    assert bandits("verify", "run").code == 0
    assert Path("heard.txt").read_text() == "loss\nloss\n"
