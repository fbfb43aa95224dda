"""``--model`` and the smoke size, applied to a user's experiment file."""

from __future__ import annotations

import pytest

from bandits import NeuralExperiment, load_plugin, trial
from bandits.cli.experiments import apply_changes
from bandits.cli.options import Changes
from bandits.errors import BadParameter
from bandits.scheduler.settings import Settings

PLUGIN = """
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
def user_experiment(plugin):
    return load_plugin(plugin(PLUGIN)).EXPERIMENT


def apply_options(experiment, **options):
    return apply_changes(experiment, Changes(**options), Settings(device="cpu"))


def test_model_option_sets_parameter_of_every_trial(user_experiment, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "folder").mkdir()

    for typed, expected in {"org/other": "org/other", "folder": str(tmp_path / "folder")}.items():
        trials = apply_options(user_experiment, model=typed)[0].trials
        models_and_ranks = [(spec.parameters["model"], spec.parameters["rank"]) for spec in trials]
        assert models_and_ranks == [(expected, 1), (expected, 4)]

    with pytest.raises(BadParameter, match=r"no model at './foldr'"):
        apply_options(user_experiment, model="./foldr")


def test_model_option_is_rejected_for_experiment_with_several_models(user_experiment):
    several = NeuralExperiment(name="two", trials=[trial("adapter", model=name) for name in "ab"], replications=2)

    with pytest.raises(BadParameter, match=r"compares several models: --sweep"):
        apply_options(several, model="org/other")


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
def test_size_notice_lists_reduced_settings(user_experiment, smoke, options, size):
    _, notices = apply_options(user_experiment.replace(smoke=smoke), **options)

    assert notices == [f"mine runs on the CPU at {size}"]
