"""The trace of a batch (``extras="trace"``): the action of each recorded round, and its propensity."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from ...interfaces import SupportsPropensities, SupportsRecommendation, supports
from ...numerics.arrays import FloatArray, IntArray
from ...protocol import Abilities, Agent, Problem
from ..checking.validation import RoundValidator
from ..delays.agent import DelayedAgent
from ..state import is_deterministic
from ..wrappers.estimates import Estimated
from ..wrappers.observation_updates import ObservationUpdates
from ..wrappers.rescaling import Rescaled
from ..wrappers.shuffled_arms import Shuffled


class Traced:
    """Wraps an agent, and keeps its actions in the recorded rounds.

    Args:
        agent: The agent, with its other wrappers.
        problem: The agent's problem.
        checkpoints: The recorded rounds.
        size: Number of replications B.
        first: Number of the first replication, for messages.
    """

    def __init__(self, agent: Agent, problem: Problem, checkpoints: tuple[int, ...], size: int, first: int) -> None:
        self._agent = agent
        self._validator = RoundValidator(problem, size, first)
        self._mask_idle = problem.mask_idle
        self.update = agent.update
        self.answer = None
        if supports(agent, SupportsRecommendation):
            self.answer = agent.answer

        self._positions = {t: row for row, t in enumerate(checkpoints)}
        arms_per_round = problem.n_places or problem.n_learners
        action_shape = (arms_per_round, size) if arms_per_round else (size,)
        self._actions = np.full((len(checkpoints), *action_shape), -1, dtype=np.int32)
        self._propensities = np.full((len(checkpoints), size), np.nan)
        self._propensity = _make_propensity_function(agent, single_arm=not arms_per_round)

    def act(self, t: int, context: Any = None) -> IntArray:
        """Choose as the agent does. Where an environment refuses actions, the round's last action is kept."""
        action = self._validator.action(self._agent.act(t, context))
        if (row := self._positions.get(t)) is not None:
            self._actions[row] = self._mask_idle(t, action)
            self._propensities[row] = self._propensity(t, action)
        return action

    def add_columns(self, log: dict[str, Any]) -> dict[str, Any]:
        """Return the log with ``action`` and ``propensity``, which are -1 and NaN after an agent has stopped."""
        actions, propensities = self._actions, self._propensities
        if self.answer is not None:
            rounds = log.get("rounds", log["samples"]) if actions.ndim == 3 else log["samples"]
            if rounds.ndim == 3:  # each learner's row has the same value
                rounds = rounds[:, 0]
            stopped = rounds < np.array(list(self._positions))[:, None]
            propensities = np.where(stopped, np.nan, propensities)
            if actions.ndim == 3:  # a slate, or learners
                stopped = stopped[:, None]
            actions = np.where(stopped, np.int32(-1), actions)
        if log["reward"].ndim == 3:  # a row for each learner
            propensities = np.broadcast_to(propensities[:, None], log["reward"].shape)
        return log | {"action": actions, "propensity": propensities}


def _make_propensity_function(agent: Agent, *, single_arm: bool) -> Callable[[int, IntArray], FloatArray | float]:
    """Return a function for the probability of the latest action, (B,), which is NaN unless known exactly."""
    if isinstance(agent, DelayedAgent | Estimated | ObservationUpdates | Rescaled):
        return _make_propensity_function(agent.agent, single_arm=single_arm)
    if isinstance(agent, Shuffled):
        inner = _make_propensity_function(agent.agent, single_arm=single_arm)
        return lambda t, action: inner(t, agent.own(action))

    distribution = _find_action_distribution(agent)
    if distribution is None or not single_arm:
        constant = 1.0 if is_deterministic(agent) else np.nan
        return lambda t, action: constant

    def compute_propensity(t: int, action: IntArray) -> FloatArray:
        weights = distribution(t)
        propensity: FloatArray = weights[action, np.arange(action.size)] / weights.sum(axis=0)
        return propensity

    return compute_propensity


def _find_action_distribution(agent: Agent) -> Callable[[int], FloatArray] | None:
    """Return a function for the probabilities (K, B) of round t, whether the agent stores or computes them."""
    if name := Abilities.of(agent).drawn_from:
        return lambda t: getattr(agent, name)
    if supports(agent, SupportsPropensities):
        return agent.propensities
    return None
