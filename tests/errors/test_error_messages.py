"""Error messages truncate long values, and suggest only similar names."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import agent, environment, simulate
from bandits.errors import BadParameter, UsageError, find_nearest_name, in_one_line

KNOWN_NAMES = ["c", "tie", "sd", "slate_size", "n_arms", "gamma", "delta", "kl_ucb", "ucb1", "epsilon_greedy", "x.gap"]
ARRAY = np.linspace(0, 1, 1000)


@pytest.mark.parametrize(
    ("typed", "meant"),
    {
        "cc": "c", "ubc1": "ucb1", "UCB": "ucb1", "KL-UCB": "kl_ucb", "klucb": "kl_ucb", "arms": "n_arms",
        "eps_greedy": "epsilon_greedy", "epsilon_gredi": "epsilon_greedy", "gama": "gamma", "x.gpa": "x.gap",
    }.items(),
)  # fmt: skip  # cases in rows
def test_typo_or_abbreviation_gets_a_suggestion(typed, meant):
    assert find_nearest_name(typed, KNOWN_NAMES) == meant


@pytest.mark.parametrize("typed", ["sigma", "beta", "k", "id", "n_items", "seed", "x.tau", "", "_"])
def test_unrelated_word_gets_no_suggestion(typed):
    assert find_nearest_name(typed, KNOWN_NAMES) is None


def test_commands_and_options_are_suggested_alike(bandits):
    assert "--seed" not in bandits("run", "quickstart", "--size", 3).err
    assert "--horizon" in bandits("run", "quickstart", "--horizn", 3).err
    assert "Did you mean" not in bandits("check").err
    assert "Did you mean 'resume'?" in bandits("resmue").err


@pytest.mark.parametrize(
    "value",
    [ARRAY, ARRAY[:200], ARRAY.tolist(), tuple(ARRAY), ARRAY.reshape(40, 25), ARRAY.reshape(10, 10, 10).tolist(),
     [f"arm {i}" for i in range(1000)], dict(enumerate(ARRAY.tolist()))],
)  # fmt: skip  # cases in rows
@pytest.mark.parametrize("form", [str, repr])
def test_long_value_is_cut_and_the_remedy_stays(value, form):
    message = f"got {form(value)}: give one number"

    for shortened in (str(BadParameter(message)), in_one_line(ValueError(message))):
        assert len(shortened) < 200
        assert "\n" not in shortened
        assert shortened.endswith(": give one number")


def test_truncated_list_reports_the_omitted_count():
    assert str(BadParameter(f"got {list(range(100, 200))}")) == "got [100, 101, 102, 103, 104, 105, 106, ... 93 more]"


@pytest.mark.parametrize(
    "message",
    ["got [0.1, 0.2, 0.3] in (0, 1]", f"It has: {[f'metric_{i}' for i in range(20)]}", f"({'a long remark, ' * 60})"],
)
def test_short_lists_choices_and_prose_stay(message):
    assert str(BadParameter(message)) == message


def test_wrong_parameter_is_not_printed_whole():
    with pytest.raises(UsageError, match=r"c must be a number, got \[0.0, .* more\]$") as refused:
        simulate(environment("bernoulli", means=[0.3, 0.6]), agent("ucb1", c=ARRAY), horizon=5)
    assert len(str(refused.value)) < 150
