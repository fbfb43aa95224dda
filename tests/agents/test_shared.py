"""What families of agents share: checks of parameters, and the help for them."""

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
def test_an_interval_has_the_ends_that_its_brackets_say(interval, inside):
    for value in (-0.5, 0, 0.5, 1, 1.5, math.nan):
        if value in inside:
            checks.within("delta", value, interval)
        else:
            with pytest.raises(ValueError, match=f"delta .*got {value}: why"):
                checks.within("delta", value, interval, "why")


@pytest.mark.parametrize("value", [-1.0, math.inf, math.nan])
def test_what_is_negative_or_not_finite_is_refused(value):
    with pytest.raises(ValueError, match=f"c .*got {value}"):
        checks.positive("c", value)
    with pytest.raises(ValueError, match=f"c .*got {value}"):
        checks.at_least("c", value, 0)


def test_a_subclass_explains_the_parameters_that_it_takes_and_its_own_words_come_first():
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


def test_a_subclass_that_passes_on_shared_parameters_has_them_with_their_defaults_and_types():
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
