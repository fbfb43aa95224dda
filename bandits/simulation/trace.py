"""The trace of a batch (``extras="trace"``): the action of each recorded round, and its propensity."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numpy as np

from ..interfaces import SupportsPropensities, SupportsRecommendation, supports
from ..numerics.arrays import FloatArray, IntArray
from ..protocol import Abilities, Agent, Problem
from .delays.agent import DelayedAgent
from .state import is_deterministic
from .validation import RoundValidator
from .wrappers.observation_updates import ObservationUpdates
from .wrappers.shuffled_arms import Shuffled


class Traced:
    """Wraps an agent, and keeps its actions in the recorded rounds.

    Args:
        agent: The agent, with its other wrappers.
        problem: The problem that it plays.
        checkpoints: The recorded rounds.
        size: Number of replications B.
        first: Number of the first replication, for messages.
    """

    def __init__(self, agent: Agent, problem: Problem, checkpoints: tuple[int, ...], size: int, first: int) -> None:
        self._agent = agent
        self._validator = RoundValidator(problem, size, first)
        self._mask_idle = problem.mask_idle
        self.update = agent.update
        self.answer = agent.answer if supports(agent, SupportsRecommendation) else None
        self._positions = {t: j for j, t in enumerate(checkpoints)}
        several = problem.n_places or problem.n_learners
        action_shape = (several, size) if several else (size,)
        self._actions = np.full((len(checkpoints), *action_shape), -1, dtype=np.int32)
        self._propensities = np.full((len(checkpoints), size), np.nan)
        self._propensity = _propensity_of(agent, single_arm=not several)

    def act(self, t: int, context: Any = None) -> IntArray:
        """Choose as the agent does. Where an environment refuses actions, the last of a round stands."""
        action = self._validator.action(self._agent.act(t, context))
        if (j := self._positions.get(t)) is not None:
            self._actions[j] = self._mask_idle(t, action)
            self._propensities[j] = self._propensity(t, action)
        return action

    def added_to(self, log: dict[str, Any]) -> dict[str, Any]:
        """The log of the batch with ``action`` and ``propensity``, which are -1 and NaN after an agent has stopped."""
        actions, propensities = self._actions, self._propensities
        if self.answer is not None:
            stopped = log["samples"] < np.array(list(self._positions))[:, None]
            propensities = np.where(stopped, np.nan, propensities)
            if actions.ndim == 3:  # a slate
                stopped = stopped[:, None]
            actions = np.where(stopped, np.int32(-1), actions)
        if log["reward"].ndim == 3:  # a row for each learner
            propensities = np.broadcast_to(propensities[:, None], log["reward"].shape)
        return log | {"action": actions, "propensity": propensities}


def _propensity_of(agent: Any, *, single_arm: bool) -> Callable[[int, IntArray], FloatArray | float]:
    """The probability of the action that an agent has just chosen, (B,); NaN unless it is known exactly."""
    if isinstance(agent, DelayedAgent | ObservationUpdates):
        return _propensity_of(agent.agent, single_arm=single_arm)
    if isinstance(agent, Shuffled):
        inner = _propensity_of(agent.agent, single_arm=single_arm)
        return lambda t, action: inner(t, agent.own(action))
    distribution = _distribution_of(agent)
    if distribution is None or not single_arm:
        known = 1.0 if is_deterministic(agent) else np.nan
        return lambda t, action: known

    def of_action(t: int, action: IntArray) -> FloatArray:
        p = distribution(t)
        share: FloatArray = p[action, np.arange(action.size)] / p.sum(axis=0)
        return share

    return of_action


def _distribution_of(agent: Any) -> Callable[[int], FloatArray] | None:
    """Return a function for the probabilities (K, B) of round t, whether the agent stores or computes them."""
    if name := Abilities.of(agent).drawn_from:
        return lambda t: getattr(agent, name)
    if supports(agent, SupportsPropensities):
        return agent.propensities
    return None
