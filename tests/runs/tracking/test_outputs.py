"""Checks and replays leave the files of a user's class as its last play has written them."""

import subprocess
import sys
from pathlib import Path

import pytest

from bandits import load
from bandits.runs.tracking import staleness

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
    assert verified.code == 0 and "not replayed, because it writes files" in verified.out


def test_replay_of_a_part_without_a_record_of_outputs_leaves_the_saved_model(bandits, plugin, monkeypatch):
    plugin(SAVER.format(save=WRITE))
    bandits(*RUN)
    monkeypatch.setattr(staleness, "find_output", lambda folder, key: None)  # as in a run of 0.20.0

    assert "kept 1 cell" in bandits(*RUN).err
    assert read_files() == {"model.txt": b"150"}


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
