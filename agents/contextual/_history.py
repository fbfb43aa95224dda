"""The observations of an agent that keeps them all, in arrays that grow with the rounds."""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from bandits import checks
from bandits.numerics.arrays import zeros
from bandits.protocol import BoolArray, FloatArray, IntArray


def choose_capacity(n_observations: int, limit: int | None) -> int:
    """Return the number of rows for n observations: a quarter more, so that arrays are rarely copied."""
    capacity = n_observations + n_observations // 4 + 32
    return min(capacity, limit or capacity)


def enlarge(array: NDArray[Any], *lengths: int) -> NDArray[Any]:
    """Pad an array with zeros, so that the axes after the lane have at least these lengths."""
    shape = (len(array), *lengths, *array.shape[1 + len(lengths) :])
    if shape == array.shape:
        return array
    enlarged = zeros(shape, array.dtype)
    enlarged[tuple(map(slice, array.shape))] = array
    return enlarged


class History:
    """The first ``limit`` observations of each of B lanes. Kernels go lane by lane, so the lane is the first axis.

    Attributes:
        count: Number of observations, (B,).
        features: The features of the played arms, (B, capacity, d).
        reward, model: The reward of each observation, and the model that it belongs to, (B, capacity).
    """

    def __init__(self, n_features: int, size: int, limit: int | None) -> None:
        self._limit = limit if limit is None else checks.count("max_observations", limit, 1)
        self.count = zeros(size, np.int64)
        self.features = zeros((size, 0, n_features))
        self.reward = zeros((size, 0))
        self.model = zeros((size, 0), np.int64)

    def append(self, model: IntArray, x: FloatArray, reward: FloatArray, seen: BoolArray) -> IntArray:
        """Store x (d, B) and the reward in the lanes that are ``seen`` and have room, and return these lanes."""
        if self._limit is not None:
            seen = seen & (self.count < self._limit)
        lanes = np.flatnonzero(seen)
        rows = self.count[lanes]

        if (rows == self.reward.shape[1]).any():
            capacity = choose_capacity(self.reward.shape[1], self._limit)
            self.features = enlarge(self.features, capacity)
            self.reward = enlarge(self.reward, capacity)
            self.model = enlarge(self.model, capacity)

        self.features[lanes, rows] = x.T[lanes]
        self.reward[lanes, rows] = reward[lanes]
        self.model[lanes, rows] = model[lanes]
        self.count[lanes] += 1
        return lanes
