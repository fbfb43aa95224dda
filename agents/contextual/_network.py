"""One-hidden-layer ReLU networks, one in every lane, with one prediction for each model.

    units = max(0, W x)            prediction[m] = V[m]' units

A step of learning follows the gradient of the squared error of one observation. It goes so far that, to first order,
the prediction makes the share ``rate`` of its way to the reward. Rewards should be of the order of 1: with much larger
ones, both layers change so much in a step that it goes too far.
"""

from __future__ import annotations

import math
from typing import NamedTuple

import numpy as np

from bandits.numerics.arrays import empty
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Stream
from bandits.protocol import FloatArray, IntArray

__all__ = ["Network", "first_network"]


@kernel
def activate(inner: FloatArray, x: FloatArray, out: FloatArray) -> None:
    """Hidden units ``max(0, W x)``: inner is W (h, d, B), x (d, n, B), out (h, n, B)."""
    for j in range(out.shape[0]):
        for a in range(out.shape[1]):
            for b in range(out.shape[2]):
                out[j, a, b] = 0.0
            for i in range(x.shape[0]):
                for b in range(out.shape[2]):
                    out[j, a, b] += inner[j, i, b] * x[i, a, b]
            for b in range(out.shape[2]):
                out[j, a, b] = out[j, a, b] if out[j, a, b] > 0.0 else 0.0


@kernel
def descend(
    inner: FloatArray, outer: FloatArray, x: FloatArray, model: IntArray, reward: FloatArray, rate: float
) -> None:
    """Take a step on each observation: x is (d, n, B), model and reward (n, B)."""
    size = x.shape[2]
    units, square, step = np.empty((inner.shape[0], size)), np.empty(size), np.empty(size)
    for at in range(x.shape[1]):
        for b in range(size):
            square[b] = 0.0
        for i in range(x.shape[0]):
            for b in range(size):
                square[b] += x[i, at, b] * x[i, at, b]
        for j in range(units.shape[0]):
            for b in range(size):
                units[j, b] = 0.0
            for i in range(x.shape[0]):
                for b in range(size):
                    units[j, b] += inner[j, i, b] * x[i, at, b]
        for b in range(size):
            prediction, slope = 0.0, 1e-12  # the slope is the squared length of the gradient
            for j in range(units.shape[0]):
                unit, weight = units[j, b] if units[j, b] > 0.0 else 0.0, outer[j, model[at, b], b]
                prediction += unit * weight
                slope += unit * unit + (weight * weight * square[b] if unit > 0.0 else 0.0)
            step[b] = rate * (reward[at, b] - prediction) / slope
        for j in range(units.shape[0]):
            for b in range(size):
                m, unit = model[at, b], units[j, b] if units[j, b] > 0.0 else 0.0
                square[b] = step[b] * outer[j, m, b] if unit > 0.0 else 0.0
                outer[j, m, b] += step[b] * unit
            for i in range(x.shape[0]):
                for b in range(size):
                    inner[j, i, b] += square[b] * x[i, at, b]


class Network(NamedTuple):
    """A network in each of B lanes.

    Attributes:
        inner: W, shape (h, d, B).
        outer: V, shape (h, M, B).
    """

    inner: FloatArray
    outer: FloatArray

    def units(self, x: FloatArray) -> FloatArray:
        """Hidden units (h, n, B) of features (d, n, B)."""
        out = empty((len(self.inner), *x.shape[1:]))
        activate(self.inner, x, out)
        return out

    def learn(self, x: FloatArray, model: IntArray, reward: FloatArray, rate: float) -> None:
        """Go once through n observations in each lane: x is (d, n, B), model and reward are (n, B)."""
        descend(self.inner, self.outer, x, model, reward, rate)


def first_network(n_features: int, length: float, n_models: int, n_units: int, stream: Stream) -> Network:
    """Draw the weights for d features, M predictions and h hidden units.

    They are normal, and such that the units are about 1 for features of the usual ``length``.
    """
    normals = stream.normals(0, n_units * (n_features + n_models))
    inner = math.sqrt(2.0) / length * normals[: n_units * n_features]
    outer = 0.3 / math.sqrt(n_units) * normals[n_units * n_features :]
    return Network(inner.reshape(n_units, -1, stream.size), outer.reshape(n_units, -1, stream.size))
