"""Shared parts of environments in which several arms are played at once: as a slate, or by several players."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from bandits.numerics.streams import Stream, Streams
from bandits.protocol import Bound, Feedback, FloatArray, IntArray

from .._base import BaseEnvironment
from ..stochastic._means import build_means
from ..stochastic.bernoulli import PRIORS, bernoulli_lai_robbins, probabilities

__all__ = [
    "Lists",
    "at_places",
    "bernoulli_means",
    "information_terms",
    "multiple_plays_bound",
    "prices_of",
    "uniforms_of_places",
]


class Lists(BaseEnvironment):
    """An environment whose action is a slate of arms. Its constructor sets the best slate and its mean reward."""

    _best: IntArray  # (M, B)
    _most: FloatArray  # (B,)

    def best_action(self, t: int) -> IntArray:
        """For the oracle: the best list, (M, B)."""
        return self._best

    def _feedback(self, action: IntArray, mean: FloatArray, reward: FloatArray, shown: FloatArray) -> Feedback:
        """Of a list (M, B) with this mean reward (B,), whose places have ``shown`` this (M, B)."""
        shown[action < 0] = np.nan  # nobody sees an empty place
        return Feedback(reward, np.maximum(self._most - mean, 0.0), shown)  # rounding depends on the order


def bernoulli_means(
    streams: Streams, means: Sequence[float] | None, n_arms: int | None, prior: str | None, called: str = "means"
) -> FloatArray:
    """Probabilities (K, B) from a list, which errors know as ``called``, or from a prior of `bernoulli`."""
    values = probabilities(build_means(streams, PRIORS, means=means, n_arms=n_arms, prior=prior, list_name=called))
    return np.ascontiguousarray(np.broadcast_to(values, (len(values), streams.size)))


def at_places(values: FloatArray, action: IntArray) -> FloatArray:
    """The values (K, B) of the arms of a list (M, B), and 0 at empty places."""
    return np.where(action >= 0, np.take_along_axis(values, action, axis=0), 0.0)


def uniforms_of_places(stream: Stream, t: int, out: FloatArray) -> FloatArray:
    """Fill (n, B) with uniform numbers. The first row is that of a bandit which plays one arm."""
    out[0] = stream.uniform(t)
    if len(out) > 1:
        stream.uniforms(t, len(out) - 1, out[1:])
    return out


def information_terms(means: FloatArray, n_places: int) -> FloatArray:
    """``(worst - mean) / kl(mean, worst)`` of each arm outside the best list, (K - M,), against the worst in it."""
    falling = np.sort(means)[::-1]
    return bernoulli_lai_robbins(falling[n_places - 1 :, None])[1:, 0]


def multiple_plays_bound(means: FloatArray, n_places: int) -> Bound | None:
    """Each other arm against the worst of the M best; None if the means (K, B) differ between replications."""
    if (means != means[:, :1]).any():
        return None
    return Bound("Anantharam-Varaiya-Walrand bound", information_terms(means[:, 0], n_places).sum(keepdims=True))


def prices_of(prices: Sequence[float] | None, n_arms: int, arm: str = "arm") -> FloatArray:
    """The price of each arm, (K,), checked; 1 by default."""
    worth = np.ones(n_arms) if prices is None else np.array(prices, dtype=np.float64)
    if worth.shape != (n_arms,) or not ((worth > 0) & np.isfinite(worth)).all():
        raise ValueError(f"prices must be {n_arms} positive numbers, one for each {arm}, got {worth.tolist()}")
    return worth
