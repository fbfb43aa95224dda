"""Pooled UCB for side observations (UCB-SO): UCB1 on estimates that use every observation.

Once every arm has been observed, it plays the arm with the largest index

    mean[j] + sqrt(2 f(t) / information[j]),    f(t) = log(t) + c log(log(t))

where mean is the precision-weighted mean of all observations of arm j, and information the sum of their precisions.
For Gaussian noise this is KL-UCB's index, too. With side information it is a natural baseline, not the algorithm of
a paper: nothing makes it play an arm for its side observations, so its regret may stay far above the constant of the
lower bound. Without, it is Gaussian KL-UCB, with O(sum sd^2 / gap * log T) regret.

An arm that does not observe itself is played only if it is certainly the best,

    mean[j] - r[j] >= max of mean[k] + r[k] over the others,    r = sqrt(2 f(t) / information)

and otherwise the agent plays the best observer of that arm or of its strongest rival, whichever is estimated less
precisely. That rule is this project's own. Observing the arm alone is not enough: its rival would stay uncertain, and
the regret would grow linearly.

References:
    [1] Caron, Kveton, Lelarge and Bhagat, "Leveraging Side Observations in Stochastic Bandits", UAI 2012 (UCB-N: the
        same for one noise level).
    [2] Cappe, Garivier, Maillard, Munos and Stoltz, "Kullback-Leibler Upper Confidence Bounds for Optimal Sequential
        Allocation", Annals of Statistics 41 (2013).
"""

from __future__ import annotations

import math

import numpy as np

from bandits import checks
from bandits.numerics.arrays import empty
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem
from bandits.registry import register_agent

from .._policy import Tie
from ..stochastic import ucb1
from ..stochastic.kl_ucb import common_budget
from ._pooled import PooledPolicy

__all__ = ["PooledUCB"]


@kernel
def ask_observers(
    index: FloatArray,
    mean: FloatArray,
    width: FloatArray,
    blind: BoolArray,
    best_observer: IntArray,
    action: IntArray,
) -> None:
    """Replace an uncertain arm without a self-loop by the best observer of it, or of its strongest rival."""
    for b in range(action.size):
        a = action[b]
        rival = -1
        if not blind[a]:
            continue
        for k in range(index.shape[0]):
            if k != a and (rival < 0 or index[k, b] > index[rival, b]):
                rival = k
        if 2.0 * mean[a, b] - index[a, b] < index[rival, b]:
            less_known = rival if width[rival, b] > width[a, b] else a
            action[b] = best_observer[less_known]


@register_agent("pooled_ucb", source="this project; for one noise level Caron et al. (2012)")
class PooledUCB(PooledPolicy):
    """Pooled UCB: upper confidence bounds on precision-weighted means of all side observations.

    Args:
        c: Weight of ``log(log(t))``; 0 in practice, 3 in proofs.
    """

    def __init__(self, problem: Problem, streams: Streams, *, c: float = 0.0, tie: Tie = "first") -> None:
        checks.at_least("c", c, 0, "it adds exploration")
        super().__init__(problem, streams, tie=tie)
        self.c = c
        self._index = empty(self.mean.shape)
        self._ones = np.ones(self.n_arms)
        self._any_blind = bool(self.side.blind.any())

    def index(self, t: int, out: FloatArray) -> None:
        """Write every arm's index for round t, shape (K, B)."""
        ucb1.write_index(self.mean, self.width, self._ones, self._factor(t), out)

    def choose(self, t: int) -> IntArray:
        if self._tie is None and not self._any_blind:
            ucb1.choose(self.mean, self.width, self._ones, self._factor(t), self._action, self._best)
            return self._action
        self.index(t, self._index)
        action = self.largest(t, self._index)
        if self._any_blind:
            side = self.side
            ask_observers(self._index, self.mean, self.width, side.blind, side.best_observer, action)
        return action

    def _factor(self, t: int) -> float:
        return math.sqrt(2.0 * common_budget(t, self.c))
