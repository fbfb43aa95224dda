"""A check that the state of a user's environment follows the rewards that a feedback graph logs."""

from __future__ import annotations

import numpy as np

from bandits.interfaces import SupportsBegin, supports
from bandits.numerics.streams import Streams
from bandits.protocol import Traits, method
from bandits.simulation.checking.state_changes import Snapshot
from bandits.simulation.outcomes import find_outcomes
from bandits.simulation.plain.environment import is_plain_environment
from bandits.simulation.specs import Spec

__all__ = ["warn_of_second_draw"]

_ROUNDS = 32
_LANES = 8
_MAX_NUMBERS = 200_000  # compared in all rounds together: a class with a large table plays fewer rounds


def warn_of_second_draw(of: Spec) -> list[str]:
    """Return a warning if, in a test copy, ``step`` changes the state and returns other rewards than ``outcomes``."""
    environment = of.build(Streams(size=_LANES))
    outcomes = find_outcomes(environment, of.label, _LANES)
    rounds = min(_ROUNDS, Traits.of(environment).most_rounds or _ROUNDS)
    rounds = min(rounds, 1 + _MAX_NUMBERS // (1 + Snapshot(environment).count_numbers()))
    if supports(environment, SupportsBegin):
        environment.begin(_ROUNDS)

    lanes = np.arange(_LANES)
    for t in range(1, rounds + 1):
        if observe := method(environment, "observe"):
            observe(t)
        means, rewards = outcomes(t)
        if absent := environment.problem.absent:
            means = np.where(absent(t), -np.inf, means)
        arm = means.argmax(axis=0)
        logged = rewards[arm, lanes]

        snapshot = Snapshot(environment)
        feedback = environment.step(t, arm)
        if np.allclose(feedback.reward, logged):
            continue
        for leaf, _ in snapshot.list_changes():
            if leaf.value is not feedback.reward and leaf.value is not feedback.regret:
                name = next(name for name in reversed(leaf.path) if isinstance(name, str))
                return [_describe_second_draw(name, is_plain_environment(type(environment)))]
    return []


def _describe_second_draw(name: str, is_plain: bool) -> str:
    remedy = "write step(arm, reward), which gets the logged reward" if is_plain else "let step call outcomes(t)"
    return (
        f"step draws a reward of its own and changes '{name}', but the log has the reward from outcomes. If the state "
        f"depends on the reward, the results are wrong: {remedy}"
    )
