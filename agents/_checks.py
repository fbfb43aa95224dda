"""Validation of an agent's parameters, and of the horizon and contexts that it requires.

A parameter that is None was left out, and passes. NaN never passes. ``why`` ends the message: what the parameter means,
or what to do.
"""

from __future__ import annotations

import math

from bandits.errors import UnsupportedProblem
from bandits.protocol import Context, Problem

__all__ = ["check_at_least", "check_positive", "check_within", "known_context", "known_horizon", "scalar_context"]


def check_positive(name: str, value: float | None, why: str = "") -> None:
    """Refuse a value that is not positive and finite."""
    if value is not None and not 0 < value < math.inf:
        raise _refusal(name, "be positive and finite", value, why)


def check_at_least(name: str, value: float | None, least: float, why: str = "") -> None:
    """Refuse a value that is below ``least``, or not finite."""
    if value is not None and not least <= value < math.inf:
        finite = " and finite" if value == math.inf else ""
        raise _refusal(name, f"be at least {least:g}{finite}", value, why)


def check_within(name: str, value: float | None, interval: str, why: str = "") -> None:
    """Refuse a value outside an interval that is written as in a paper: "(0, 1]" has 1, and not 0."""
    if value is None:
        return
    low, high = map(float, interval[1:-1].split(","))
    at_closed_end = (value == low and interval[0] == "[") or (value == high and interval[-1] == "]")
    if not (low < value < high or at_closed_end):
        raise _refusal(name, f"lie in {interval}", value, why)


def _refusal(name: str, rule: str, value: float, why: str) -> ValueError:
    return ValueError(f"{name} must {rule}, got {value}" + (f": {why}" if why else ""))


def known_horizon(problem: Problem, purpose: str, remedy: str) -> int:
    """The horizon T, which the agent needs for a purpose, such as "to choose the window".

    Raises:
        UnsupportedProblem: It is not known.
    """
    if problem.horizon is None:
        raise UnsupportedProblem(f"needs the horizon {purpose}, got none: {remedy}")
    return problem.horizon


def known_context(problem: Problem) -> Context:
    """What is known of the contexts.

    Raises:
        UnsupportedProblem: The environment shows none.
    """
    if problem.context is None:
        raise UnsupportedProblem(
            "needs a context, got none: use a contextual environment, such as linear or classification"
        )
    return problem.context


def scalar_context(problem: Problem) -> tuple[float, float]:
    """The interval of a context that is one number, shared by the arms.

    Raises:
        UnsupportedProblem: There is no context, it is no such number, or its interval is unknown.
    """
    context = known_context(problem)
    if context.n_features != 1 or context.per_arm or context.feature_range is None:
        raise UnsupportedProblem(
            "needs a scalar context in a known interval, shared by all arms: use the environment relaxation"
        )
    low, high = context.feature_range
    if not low < high:
        raise UnsupportedProblem(f"needs a context interval of positive length, got [{low:g}, {high:g}]")
    return low, high
