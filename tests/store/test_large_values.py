"""A large parameter is stored once for a run, and every reader gets it back."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest

from bandits import Experiment, agent, environment, load, load_plugin, run
from bandits.errors import RunFolderError
from bandits.scheduler import Settings

TABLE = np.random.default_rng(0).random((1000, 2))
CLASSES = """
from bandits import register_agent, register_environment

@register_environment("rows")
class Rows:
    n_arms = 2
    reward_range = (0, 1)

    def __init__(self, rng, *, rewards, shift=0):
        self.rng, self.rewards = rng, rewards

    def step(self, arm):
        return self.rewards[self.rng.integers(len(self.rewards)), arm]

@register_agent("first")
class First:
    def __init__(self, n_arms, *, prior):
        self.arm = int(prior[0].argmax())

    def select_arm(self):
        return self.arm

    def update(self, arm, reward):
        pass
"""


def play(out, seed=0, agents=("uniform", "ucb1")):
    study = Experiment(
        name="rows",
        environments=[environment("rows", rewards=TABLE, shift=shift) for shift in (0, 1)],
        agents=[agent("first", prior=TABLE), *agents],
        horizon=5,
        replications=2,
        seed=seed,
    )
    return run(study, out, settings=Settings(backend="serial"))


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch, plugin):
    load_plugin(plugin(CLASSES))
    monkeypatch.chdir(tmp_path)


@pytest.mark.slow
def test_array_of_several_environments_and_agents_is_stored_once():
    log = play("run")

    (file,) = Path("run/values").iterdir()
    assert max(Path("run", name).stat().st_size for name in ("run.json", "cells.parquet")) < file.stat().st_size / 2
    assert all(cell.environment_parameters["rewards"] == TABLE.tolist() for cell in log.cells)
    assert log.cells[0].environment_parameters["rewards"] is log.cells[1].environment_parameters["rewards"]
    assert log.cells[0].agent_parameters["prior"] == TABLE.tolist()

    file.write_text(json.dumps(TABLE.tolist(), indent=2) + "\n")  # as a formatter leaves the file
    assert load("run").cells[0].agent_parameters["prior"] == TABLE.tolist()

    file.write_text("[]")
    with pytest.raises(RunFolderError, match=f"values/{file.name} .it was changed"):
        load("run")


@pytest.mark.slow
def test_array_survives_resume_verify_merge_and_update(bandits):
    play("a")
    play("b", seed=1)

    assert bandits("resume", "a", "--replications", 3, "--backend", "serial").code == 0
    assert bandits("verify", "a", "--sample", 1).code == 0
    assert bandits("merge", "a", "b", "--out", "both").code == 0
    play("b", seed=1, agents=["uniform"])

    for folder in ("a", "both", "b", "b/replaced/1"):
        assert load(folder).cells[0].environment_parameters["rewards"] == TABLE.tolist()
