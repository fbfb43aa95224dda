"""Centralised control by any single-learner agent: one copy for each bandit plays for all its learners.

The n learners of a bandit take turns within a round, in the order of their numbers:

    in round t, for q = 1, .., n:
        the copy chooses the arm of learner q, as its own round (t - 1) n + q, and learns from the reward at once

So the group regret of a bandit after T rounds is that of ``learner`` alone after n T rounds. With an asymptotically
optimal learner it matches the lower bound of `collaborative` to first order. It is a reference, not an algorithm for
the setting: it knows who shares a bandit, and sends no messages, so network faults do not affect it.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, IntArray, Problem
from bandits.registry import register_agent
from bandits.simulation.pairing import copies_of
from bandits.simulation.specs import Spec

from ._population import required

__all__ = ["Centralised"]


@register_agent("centralised", source="this project")
class Centralised:
    """Centralised reference with any agent as the learner: one copy for each bandit learns from all its rewards.

    Args:
        learner: The agent that plays each bandit, by name or as ``agent(...)``.
    """

    plays_population = True
    knows_bandits = True
    plays_in_turn = True
    shares_outside_network = True
    uses_horizon = True  # only for a learner that declares it, too

    def __init__(self, problem: Problem, streams: Streams, *, learner: Spec | str = "imed") -> None:
        bandit = required(problem.bandit, "bandit")
        self._play = required(problem.play_in_turn, "play_in_turn")
        members = [np.flatnonzero(bandit == m) for m in np.unique(bandit)]
        self._teams = []  # bandits with equally many learners count rounds alike, so their copies are one batch
        for n in sorted({len(group) for group in members}):
            turns = np.column_stack([group for group in members if len(group) == n])  # (n, bandits)
            longer = replace(problem, horizon=problem.horizon and n * problem.horizon)
            self._teams.append((copies_of(learner, longer, streams, turns.shape[1], family=n), turns))
        self._action = np.empty((bandit.size, streams.size), dtype=np.int64)
        self._regret = np.full(streams.size, np.nan)  # hidden from agents
        self._round = 0

    def act(self, t: int, context: Any = None) -> IntArray:
        if t == self._round:  # asked again: every learner has played
            return self._action
        self._round = t
        for copies, turns in self._teams:
            for own_round, learners in enumerate(turns, start=(t - 1) * len(turns) + 1):
                arm = self._action[learners] = copies.act(own_round, context)
                copies.update(own_round, arm, Feedback(self._play(t, learners, arm), self._regret))
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Nothing is left to learn: the copies got their rewards in turn."""

    def holds(self, arm: IntArray) -> BoolArray:
        """Every learner may play every arm: shape (N, B)."""
        return np.ones(self._action.shape, dtype=np.bool_)
