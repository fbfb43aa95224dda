"""A test set that may be asked again and again (Dwork et al., 2015).

Who looks at the same test set after each change chooses, in the end, what happens to suit it. So do not look at it. Ask
for a value, such as an accuracy, and get that of the training data, as long as the test set agrees:

    |training - test| < T + N(0, s):  the value on the training data
    else:                             the value on the test data + N(0, s)

with T = 4 / sqrt(n) and s = 1 / sqrt(n) for a test set of n rows. What is only true of the training data is found out,
and little is learnt about the test set by asking.

References:
    Dwork, Feldman, Hardt, Pitassi, Reingold and Roth, "The reusable holdout: Preserving validity in adaptive data
        analysis", Science 349 (2015). The rule is that of its experiments, as in https://github.com/andyljones/thresholdout.
"""

from __future__ import annotations

import numpy as np
from numpy.typing import ArrayLike

from ...errors import BadParameter
from ...numerics.arrays import FloatArray

__all__ = ["Holdout"]


class Holdout:
    """Answers questions about a test set without giving it away.

    Args:
        rows: Number of rows n of the test set.
        threshold: T, in units of 1 / sqrt(n).
        noise: s, in units of 1 / sqrt(n).
        seed: Seed of the noise.
    """

    def __init__(self, rows: int, *, threshold: float = 4.0, noise: float = 1.0, seed: int = 0) -> None:
        if rows < 1 or threshold < 0 or noise < 0:
            raise BadParameter(f"expected rows, and no negative number, got {rows}, {threshold} and {noise}")
        self._threshold, self._noise = threshold / np.sqrt(rows), noise / np.sqrt(rows)
        self._draw = np.random.default_rng(seed)

    def ask(self, training: ArrayLike, test: ArrayLike) -> FloatArray:
        """What may be known of values on the test set, given the same on the training data: any shape."""
        known, hidden = np.asarray(training, dtype=np.float64), np.asarray(test, dtype=np.float64)
        first, second = self._noise * self._draw.standard_normal((2, *np.broadcast(known, hidden).shape))
        reply: FloatArray = np.where(np.abs(known - hidden) < self._threshold + first, known, hidden + second)
        return reply
