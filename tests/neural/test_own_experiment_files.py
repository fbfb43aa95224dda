"""What the command line does with an experiment file of one's own: ``--model``, and the smoke size."""

from __future__ import annotations

import pytest

from bandits import NeuralExperiment, load_plugin, trial
from bandits.cli.experiments import apply_changes
from bandits.cli.options import Changes
from bandits.errors import BadParameter
from bandits.scheduler.settings import Settings

MINE = """
from bandits import NeuralExperiment, register_trial, trial

@register_trial("adapter")
class Adapter:
    \"\"\"Would load its model.\"\"\"

    gpus = 1.0

    def __init__(self, *, model: str = "org/base", rank: int = 4, steps: int = 200, size: int = 512):
        pass

EXPERIMENT = NeuralExperiment(name="mine", trials=[trial("adapter", rank=r) for r in (1, 4)], replications=8)
"""


@pytest.fixture
def mine(plugin):
    return load_plugin(plugin(MINE)).EXPERIMENT


def changed(experiment, **options):
    return apply_changes(experiment, Changes(**options), Settings(device="cpu"))


def test_the_model_becomes_a_parameter_of_every_trial(mine, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "folder").mkdir()
    for typed, given in {"org/other": "org/other", "folder": str(tmp_path / "folder")}.items():
        trials = changed(mine, model=typed)[0].trials
        assert [(spec.parameters["model"], spec.parameters["rank"]) for spec in trials] == [(given, 1), (given, 4)]
    with pytest.raises(BadParameter, match=r"no model at './foldr'"):
        changed(mine, model="./foldr")


def test_one_model_does_not_replace_several(mine):
    several = NeuralExperiment(name="two", trials=[trial("adapter", model=name) for name in "ab"], replications=2)
    with pytest.raises(BadParameter, match=r"compares several models: --sweep"):
        changed(several, model="org/other")


@pytest.mark.parametrize(
    ("smoke", "options", "size"),
    [
        ({}, {}, "its smoke size: 2 replications instead of 8 (--full for the full size)"),
        ({}, {"replications": 3}, "full size"),
        (
            {"replications": 1, "*.steps": 5},
            {"smoke": True},
            "its smoke size: 1 replication instead of 8, steps=5 instead of 200",
        ),
        ({"replications": 8, "*.steps": 5}, {"set_": ["*.steps=50"]}, "full size"),
        ({"trials": [trial("adapter")]}, {"smoke": True}, "its smoke size: 1 trial instead of 2"),
    ],
)
def test_the_notice_says_what_is_smaller_than_what_was_asked_for(mine, smoke, options, size):
    assert changed(mine.replace(smoke=smoke), **options)[1] == [f"mine runs on the CPU at {size}"]
