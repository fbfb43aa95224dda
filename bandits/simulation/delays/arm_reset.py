"""Mortal arms: reset an agent's state for an arm that has been replaced by a new one.

What the agent keeps of this arm is put back to what it was before the first round. So it plays the new arm as one that
it has never played. This needs agents that keep what they know of each arm apart: ``changes_played_arm_only``, see
`bandits.protocol.Abilities`.
"""

from __future__ import annotations

from abc import abstractmethod
from typing import Protocol

import numpy as np

from ...errors import UnsupportedProblem
from ...interfaces import supports
from ...numerics.arrays import IntArray
from ...protocol import Abilities, Agent, Problem
from ..state import leaves, part


class SupportsInnerLearner(Protocol):
    """A wrapper that knows nothing of the arms itself."""

    @abstractmethod
    def _get_learner(self) -> Agent:
        """Return the agent inside."""


class ArmReset:
    """Stores an agent's initial state, and restores it for arms that are replaced.

    Args:
        agent: The agent, before the first round.
        problem: The problem that it plays.
        size: Number of replications B.

    Attributes:
        times: How often each arm was replaced, (K, B).

    Raises:
        UnsupportedProblem: The agent cannot forget an arm.
    """

    def __init__(self, agent: Agent, problem: Problem, size: int) -> None:
        if supports(agent, SupportsInnerLearner):
            agent = agent._get_learner()
        if not Abilities.of(agent).changes_played_arm_only:
            raise UnsupportedProblem("cannot reset its state for a replaced (mortal) arm: use ucb1 or thompson_beta")
        self.times = np.zeros((problem.n_arms, size), dtype=np.int64)
        self._new: list[IntArray] = []
        state = list(leaves(agent))
        self._arrays = [(leaf, leaf.value.copy()) for leaf in state if isinstance(leaf.value, np.ndarray)]
        self._numbers = [leaf for leaf in state if leaf.holder is agent and isinstance(leaf.value, int | float)]

    def replaced(self, arm: IntArray) -> None:
        """Note that an arm is new in each replication, none where ``arm`` (B,) is -1."""
        lanes = np.flatnonzero(arm >= 0)
        self.times[arm[lanes], lanes] += 1
        self._new.append(arm)

    def forget(self) -> None:
        """Let the agent forget the arms that were replaced."""
        for arm in self._new:
            self._forget(arm)
        self._new.clear()

    def _forget(self, arm: IntArray) -> None:
        lanes = np.flatnonzero(arm >= 0)
        for leaf in self._numbers:  # such as whether there are arms that were never played
            setattr(leaf.holder, leaf.name, leaf.value)
        for leaf, start in self._arrays:
            now = part(leaf.holder, leaf.name)
            if now.shape != start.shape or start.shape[-1:] != self.times.shape[1:]:
                continue
            if start.shape[-2:] == self.times.shape:
                now[..., arm[lanes], lanes] = start[..., arm[lanes], lanes]
            else:  # what is known of the arms together, such as which one leads
                now[..., lanes] = start[..., lanes]
