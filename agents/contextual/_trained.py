"""A neural network in every lane, trained repeatedly on the observations of that lane.

It is trained whenever there are a tenth more observations, on the last ones that fit its memory. The largest reward
counts as 1 while it learns: see `_network`.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from bandits.numerics.arrays import full, zeros
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import Context, FloatArray, IntArray

from .._checks import check_at_least, check_within
from ._network import Network, first_network
from ._ridge import Posterior

__all__ = ["Lesson", "TrainedNetwork"]

_LEAST = 20  # observations between two trainings, at least
_TOGETHER = 32  # replications that are trained at once: the units of all their observations take memory


@kernel
def add_observations(gram: FloatArray, moment: FloatArray, x: FloatArray, model: IntArray, reward: FloatArray) -> None:
    """Add ``x x'`` to gram (M, n, B) and ``r x`` to moment (d, M, B): x is (d, N, B), model and reward are (N, B)."""
    for at in range(x.shape[1]):
        p = 0
        for i in range(x.shape[0]):
            for b in range(x.shape[2]):
                moment[i, model[at, b], b] += reward[at, b] * x[i, at, b]
            for j in range(i + 1):
                for b in range(x.shape[2]):
                    gram[model[at, b], p, b] += x[i, at, b] * x[j, at, b]
                p += 1


class Lesson(NamedTuple):
    """What some lanes were just trained on: n observations each.

    Attributes:
        lanes: Which, (L,).
        network: Theirs.
        x: Features, (d, n, L).
        model: Which prediction was wanted, (n, L).
        reward: What it should have been, (n, L).
    """

    lanes: IntArray
    network: Network
    x: FloatArray
    model: IntArray
    reward: FloatArray

    def regression(self, n_models: int, ridge: float) -> Posterior:
        """Regress the rewards on the hidden units."""
        posterior = Posterior(n_models, len(self.network.inner), self.lanes.size, ridge)
        add_observations(posterior.gram, posterior.moment, self.network.units(self.x), self.model, self.reward)
        for m in range(n_models):
            posterior.factorise(np.full(self.lanes.size, m))
        return posterior


class TrainedNetwork:
    """A network, and what it learns from.

    Args:
        context: What is known of the features.
        n_models: Number of predictions.
        streams: Random streams of the batch; the first weights are drawn from ``agent``.
        units: Number of hidden units.
        passes: How often each training goes through the observations.
        rate: Share of its error that a step takes away.
        memory: How many of the last observations are kept.

    Attributes:
        network: It predicts rewards in units of ``unit``.
        unit: A power of two for each lane, (B,), at least 1 and the largest reward so far.
    """

    def __init__(
        self, context: Context, n_models: int, streams: Streams, *, units: int, passes: int, rate: float, memory: int
    ) -> None:
        check_at_least("units", units, 1)
        check_at_least("passes", passes, 1)
        check_at_least("memory", memory, 1)
        check_within("rate", rate, "(0, 2)", "it is the share of its error that a step takes away")
        length = context.feature_norm or math.sqrt(context.n_features)
        self._one = length / math.sqrt(context.n_features)  # a constant feature, as large as the others
        d, size = context.n_features + 1, streams.size
        self.network, self.unit = first_network(d, length, n_models, units, streams.agent), np.ones(size)
        self._passes, self._rate = passes, rate
        self.seen: tuple[Any, Any, Any] = (  # features, models and rewards
            np.zeros((d, memory, size)), np.zeros((memory, size), np.int64), np.zeros((memory, size))
        )  # fmt: skip  # not filled, so that memory is taken as it is needed
        self.count, self.next = zeros(size, np.int64), full(size, _LEAST, np.int64)

    def with_constant(self, x: FloatArray) -> FloatArray:
        """Features (d, n, B) with a constant as the last one."""
        return np.concatenate([x, np.full((1, *x.shape[1:]), self._one)])

    def see(self, x: FloatArray, model: IntArray, reward: FloatArray, seen: NDArray[np.bool_]) -> Iterator[Lesson]:
        """Remember an observation where ``seen`` is true, and train the networks for which it is time.

        Args:
            x: Features with the constant, (d, B).
            model: Which prediction it belongs to, (B,).
            reward: The reward, (B,).
            seen: Where there is one, (B,).

        Yields:
            What was trained on what.
        """
        lanes = np.flatnonzero(seen)
        features, models, rewards = self.seen
        at = self.count[lanes] % len(rewards)
        features[:, at, lanes], models[at, lanes], rewards[at, lanes] = x[:, lanes], model[lanes], reward[lanes]
        self.count[lanes] += 1
        due = lanes[self.count[lanes] == self.next[lanes]]
        for count in np.unique(self.count[due]):
            alike = due[self.count[due] == count]
            for start in range(0, alike.size, _TOGETHER):
                yield self._train(alike[start : start + _TOGETHER], int(count))

    def _train(self, lanes: IntArray, count: int) -> Lesson:
        """Train the networks of replications with equally many observations."""
        self.next[lanes] += max(_LEAST, count // 10)
        network = Network(*(np.take(table, lanes, axis=-1) for table in self.network))
        x, model, reward = (np.take(table[..., :count, :], lanes, axis=-1) for table in self.seen)
        unit = np.maximum(self.unit[lanes], power_of_two(np.abs(reward).max(axis=0)))
        network.outer[:] *= self.unit[lanes] / unit
        self.unit[lanes] = unit
        for _ in range(self._passes):
            network.learn(x, model, reward / unit, self._rate)
        for table, values in zip(self.network, network, strict=True):
            table[..., lanes] = values
        return Lesson(lanes, network, x, model, reward)


def power_of_two(x: FloatArray) -> FloatArray:
    """The least one that is not below x > 0: dividing by it changes no digit."""
    fraction, exponent = np.frexp(x)
    power: FloatArray = np.ldexp(1.0, exponent - (fraction == 0.5))
    return power
