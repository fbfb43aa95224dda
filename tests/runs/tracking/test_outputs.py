"""Checks and replays leave the files of a user's class as its last play has written them."""

from pathlib import Path

import pytest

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

    assert "kept 1 cell" in bandits(*RUN).err
    verified = bandits("verify", "run")

    assert read_files() == saved != {}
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
