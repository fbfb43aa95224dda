"""Multi-player bandits with collisions: players choose among the same arms, as radios choose among channels.

N players choose at the same time, and cannot communicate. A player that is alone on arm k gets reward 1 with
probability ``means[k]``. Two or more players on one arm collide: all get 0 and observe the collision, as a 1 in
``observations`` (N, B). A player that sits out a round, with the arm -1, gets 0 and collides with nobody.

Regret is measured against the N best arms with one player on each. Each player is compared with 1 / N of these arms'
total mean, so the regret of one player can be negative, but the sum cannot.

A single-learner agent plays as N independent copies, which see a collision only as a reward of 0 ("selfish" in [1]).
Copies of a deterministic agent choose alike and collide in every round: give an index policy ``tie="random"``.

References:
    [1] Besson and Kaufmann, "Multi-Player Bandits Revisited", ALT 2018.
"""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from bandits import checks, register_environment
from bandits.environment_facts import Facts
from bandits.numerics.arrays import empty
from bandits.numerics.streams import Streams
from bandits.protocol import Bound, Feedback, FloatArray, IntArray, Problem

from .._base import BaseEnvironment
from .._labels import Axes, resolve_labels
from ..combinatorial._places import build_bernoulli_means, compute_multiple_plays_bound, draw_position_uniforms

__all__ = ["Channels"]


@register_environment("channels", source="Besson and Kaufmann (2018)")
class Channels(BaseEnvironment):
    """Multi-player bandit with collisions: players who choose the same arm get no reward.

    Args:
        n_players: Number of players N.
        means: Success probability of each arm, without a collision.
        n_arms: Number of arms K, with ``prior``.
        prior: Draw the means of each replication, as in `bernoulli`.
    """

    _facts = Facts(has_collisions=True)
    regret_is_gap = False  # only the sum of regrets over players is a gap
    examples = (
        {"n_players": 2, "means": [0.9, 0.8, 0.7]},
        {"n_players": 3, "n_arms": 5, "prior": "uniform:0.1,0.9"},
    )
    _parameter_axes = Axes(means="arm")
    resolve = resolve_labels

    def __init__(
        self,
        streams: Streams,
        *,
        n_players: int = 2,
        means: Sequence[float] | None = None,
        n_arms: int | None = None,
        prior: str | None = None,
    ) -> None:
        self.means = build_bernoulli_means(streams, means, n_arms, prior)
        checks.whole("n_players", n_players, 1, len(self.means), "each player needs an arm of its own")
        self._optimal_mean = np.sort(self.means, axis=0)[::-1][:n_players].sum(axis=0) / n_players
        self._noise = streams.reward
        self._draws = empty((n_players, streams.size))
        self.collisions = np.zeros((n_players, streams.size))
        self.problem = Problem(n_arms=len(self.means), n_learners=n_players, reward_range=(0.0, 1.0), allows_idle=True)

    def step(self, t: int, action: IntArray) -> Feedback:
        """Play the arms (N, B) of all players; ``observations`` is 1 where a player has collided."""
        is_idle = action < 0
        collided = ((action[:, None] == action).sum(axis=1) > 1) & ~is_idle
        mean = np.where(collided | is_idle, 0.0, np.take_along_axis(self.means, action, axis=0))
        success = draw_position_uniforms(self._noise, t, self._draws) < mean
        self.collisions += collided
        return Feedback(success.astype(np.float64), self._optimal_mean - mean, collided.astype(np.float64))

    def gap_of(self, t: int, action: IntArray) -> FloatArray:
        """Return each player's share of the gap of a recommended assignment (N, B), whose order does not matter."""
        is_alone = (action[:, None] == action).sum(axis=1) == 1
        means = np.sort(is_alone * np.take_along_axis(self.means, action, axis=0), axis=0)
        shortfall = np.sort(self.means, axis=0)[-len(action) :] - means
        return np.broadcast_to(shortfall.mean(axis=0), action.shape)

    def best_action(self, t: int) -> IntArray:
        """Return the N best arms, one for each player: int64 (N, B)."""
        best = np.argsort(-self.means, axis=0, kind="stable")[: len(self.collisions)]
        return np.broadcast_to(best, self.collisions.shape).copy()

    def log(self, t: int) -> dict[str, FloatArray]:
        """Return the column ``collisions``: the number of collisions of each player so far."""
        return {"collisions": self.collisions}

    def bound(self) -> Bound | None:
        """Return the lower bound of a centralised policy that plays and observes N arms; None for drawn means."""
        return compute_multiple_plays_bound(self.means, len(self.collisions))
