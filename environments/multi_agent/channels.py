"""Players who collide: several radios choose among the same channels, and two on one disturb each other.

N players choose at once. Alone on an arm, a player gets its reward, 1 with probability ``means[k]``. Two or more get
nothing, and are told that they met: ``observations`` (N, B) is 1 there. Players cannot talk to each other.

Regret is measured against the N best arms with a player on each. Every player is given an N-th part of their value, so
the regret of one of them can be negative, and their sum is not.

References:
    [1] Besson and Kaufmann, "Multi-Player Bandits Revisited", ALT 2018.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from bandits.numerics.arrays import empty
from bandits.numerics.streams import Streams
from bandits.protocol import Bound, Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_environment

from .._base import BaseEnvironment
from .._checks import within
from ..combinatorial._places import bernoulli_means, multiple_plays_bound, uniforms_of_places

__all__ = ["Channels"]


@register_environment("channels", source="Besson and Kaufmann (2018)")
class Channels(BaseEnvironment):
    """Players who get nothing where they meet, such as radios that share channels.

    Args:
        n_players: Number of players N.
        means: Probability that each arm pays a player who is alone on it.
        n_arms: Number of arms K, with ``prior``.
        prior: Draw the means of each replication, as in `bernoulli`.
    """

    examples = (
        {"n_players": 2, "means": [0.9, 0.8, 0.7]},
        {"n_players": 3, "n_arms": 5, "prior": "uniform:0.1,0.9"},
    )

    def __init__(
        self,
        streams: Streams,
        *,
        n_players: int = 2,
        means: Sequence[float] | None = None,
        n_arms: int | None = None,
        prior: str | None = None,
    ) -> None:
        self.means = bernoulli_means(streams, means, n_arms, prior)
        within("n_players", n_players, 1, len(self.means), "each needs an arm of its own")
        self._share = np.sort(self.means, axis=0)[::-1][:n_players].sum(axis=0) / n_players
        self._noise, self._draws = streams.reward, empty((n_players, streams.size))
        self.collisions = np.zeros((n_players, streams.size))
        self.problem = Problem(n_arms=len(self.means), n_learners=n_players, reward_range=(0.0, 1.0))

    def step(self, t: int, action: IntArray) -> Feedback:
        """Play the arms (N, B) of all players; ``observations`` is 1 where one has met another."""
        met = (action[:, None] == action).sum(axis=1) > 1
        mean = np.where(met, 0.0, np.take_along_axis(self.means, action, axis=0))
        paid = uniforms_of_places(self._noise, t, self._draws) < mean
        self.collisions += met
        return Feedback(paid.astype(np.float64), self._share - mean, met.astype(np.float64))

    def log(self, t: int) -> dict[str, FloatArray]:
        """How often players have met."""
        return {"collisions": self.collisions}

    def bound(self) -> Bound | None:
        """That of somebody who plays N arms at once and sees all rewards; None for drawn means."""
        return multiple_plays_bound(self.means, len(self.collisions))
