"""Parameter checks and inherited parameter documentation of agent families."""

from __future__ import annotations

import inspect
import math

import numpy as np
import pytest

from bandits import Context, Policy, Problem, agent, checks, register_agent
from bandits.agents import LinUCB
from bandits.errors import BadParameter


@pytest.mark.parametrize(
    ("interval", "inside"), [("(0, 1)", [0.5]), ("[0, 1)", [0, 0.5]), ("(0, 1]", [0.5, 1]), ("[0, 1]", [0, 0.5, 1])]
)
def test_interval_check_respects_open_and_closed_ends(interval, inside):
    for value in (-0.5, 0, 0.5, 1, 1.5, math.nan):
        if value in inside:
            checks.within("delta", value, interval)
        else:
            with pytest.raises(ValueError, match=f"delta .*got {value}: why"):
                checks.within("delta", value, interval, "why")


@pytest.mark.parametrize("value", [-1.0, math.inf, math.nan])
def test_negative_or_non_finite_value_is_rejected(value):
    with pytest.raises(ValueError, match=f"c .*got {value}"):
        checks.positive("c", value)
    with pytest.raises(ValueError, match=f"c .*got {value}"):
        checks.at_least("c", value, 0)


def test_subclass_docstring_inherits_only_missing_parameters():
    class Mine(LinUCB):
        """My agent.

        Args:
            alpha: In my words,
                on two lines.

        Attributes:
            mine: Something.
        """

        def __init__(self, problem, streams, *, alpha=1.0, ridge=1.0):
            super().__init__(problem, streams, alpha=alpha, ridge=ridge)

    description, args, attributes = inspect.getdoc(Mine).split("\n\n")

    assert (description, attributes) == ("My agent.", "Attributes:\n    mine: Something.")
    assert args.startswith("Args:\n    alpha: In my words,\n        on two lines.\n    ridge: Ridge regularisation")
    assert "delta:" not in args


def test_subclass_inherits_defaults_and_types_of_shared_parameters():
    @register_agent("mine")
    class Mine(LinUCB):
        """My agent."""

        def __init__(self, problem, streams, *, more: int = 1, delta: float = 0.5, **shared):
            super().__init__(problem, streams, delta=delta, **shared)

    assert agent("mine", ridge=2).parameters == {"more": 1, "delta": 0.5, "alpha": None, "ridge": 2.0, "tie": "first"}

    with pytest.raises(BadParameter, match="tie must be"):
        _ = agent("mine", tie="last").parameters


@pytest.mark.parametrize(("name", "exact"), [("oful", True), ("pooled_ucb", True), ("gp_ucb", True), ("lin_ts", False)])
def test_probabilities_are_exact_for_the_agents_of_a_family_that_draw_nothing(name, exact):
    context = Context(n_features=2, per_arm=False)
    problem = Problem(n_arms=2, noise_sd=np.ones(2), reward_range=(0.0, 1.0), context=context)

    assert Policy(agent(name), problem).exact == exact
