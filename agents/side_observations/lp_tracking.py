"""LP tracking: an asymptotically optimal agent for Gaussian bandits with side observations.

Once every arm has been observed, with the exploration level

    f(t) = log(t) + c log(max(log(t), 1))

1. the leader i, the arm with the largest mean, is played if a likelihood-ratio test separates it from every other arm,

       gap[j]^2 / 2 * information[j] information[i] / (information[j] + information[i]) >= f(t)    for all j;

2. otherwise an arm with too few observations, whatever the estimates, is observed (forced exploration);
3. otherwise the linear program of the lower bound is solved at the estimates, and of the leader and the arms with
   fewer than ``allocation f(t)`` pulls the one with the fewest pulls is played.

With c >= 3 and a best arm that is unique and observes itself, ``limsup regret / log T`` is at most the constant of the
lower bound, and ``pulls / log T`` tends to its allocation where that is unique. If the leader does not observe itself,
the exact Graves-Lai program replaces the linear one. Steps 2 and 3 are in `agents/side_observations/_tracking.py`.

Provenance: the algorithm and its guarantee, with the exact constant, are this project's own derivation, which has not
been reviewed. From [1] come the setting and the lower bound. The algorithm of [1], as recalled, is `atsidakou`; its
guarantee is a multiple of the bound.

References:
    [1] Atsidakou, Papadigenopoulos, Caramanis, Sanghavi and Shakkottai, "Asymptotically-Optimal Gaussian Bandits with
        Side Observations", ICML 2022 (the setting and the lower bound).
    [2] Combes, Magureanu and Proutiere, "Minimal Exploration in Structured Stochastic Bandits", NeurIPS 2017 (tracking
        the program's solution).
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits import checks
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem
from bandits.registry import former_version, register_agent

from ..stochastic.kl_ucb import common_budget
from ._tracking import TrackingPolicy

__all__ = ["LPTracking"]


@kernel
def separated(budget: float, mean: FloatArray, width: FloatArray, leader: IntArray, certain: BoolArray) -> None:
    """Likelihood-ratio test of each lane's leader against every other arm: write whether it passes all, (B,)."""
    leader_mean = np.empty(leader.size)
    leader_variance = np.empty(leader.size)
    certain.fill(True)
    for b in range(leader.size):
        root = width[leader[b], b]
        leader_mean[b] = mean[leader[b], b]
        leader_variance[b] = root * root
    for j in range(mean.shape[0]):
        for b in range(leader.size):
            gap = leader_mean[b] - mean[j, b]
            variance = width[j, b] * width[j, b] + leader_variance[b]
            certain[b] &= (gap * gap >= 2.0 * budget * variance) | (leader[b] == j)


@register_agent("lp_tracking", source="this project (derived)", version=2)
class LPTracking(TrackingPolicy):
    """LP tracking: follows the lower-bound linear program; asymptotically optimal with c >= 3.

    Args:
        c: Weight of ``log(log(t))`` in the exploration level f(t); 0 in practice, 3 in proofs.
        always_solve: Solve the linear program in every round, even where it is not used, to measure its cost.
    """

    def __init__(
        self, problem: Problem, streams: Streams, *, c: float = 0.0, always_solve: bool = False, **shared: Any
    ) -> None:
        checks.at_least("c", c, 0, "it adds exploration")
        super().__init__(problem, streams, **shared)
        self.c = c
        self.always_solve = always_solve

    def budget(self, t: int) -> float:
        """Evidence asked for in round t, and pulls per unit of the allocation."""
        return common_budget(t, self.c)

    def certify(self, budget: float, leader: IntArray, certain: BoolArray) -> None:
        separated(budget, self.mean, self.width, leader, certain)


@former_version(1)
class _Version1(LPTracking):
    """For stored runs and policies: the opening rounds depend on the numbering of the arms."""

    _version = 1
