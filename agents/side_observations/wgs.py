"""A reconstruction after Wu, Gyorgy and Szepesvari (2015): LP tracking for Gaussian bandits with side observations.

With ``f(t) = 4 alpha log(t)`` the leader, the arm with the largest mean, is played if

    information[j] / f(t) >= 2 / gap[j]^2    for every other arm j, and for the leader with the smallest gap.

Otherwise an arm with too few observations is observed (forced exploration up to a n^b / K, with n counting the rounds
of exploration), or else an arm with fewer than ``allocation f(t)`` pulls is played. The asymptotic regret is at most
``4 alpha C log T`` with alpha > 2 and C the constant of the lower bound: within a factor of about 8.

Among the arms that are short of pulls, [1] leaves the choice free; this agent uses the rule of
`agents/side_observations/_tracking.py`, because other rules were measured to stall.

Provenance: written from general knowledge of [1], not from its text. The constants are this project's choices.

References:
    [1] Wu, Gyorgy and Szepesvari, "Online Learning with Gaussian Payoffs and Side Observations", NeurIPS 2015.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from bandits import checks, register_agent
from bandits.fast_paths import keeps_compiled_loop
from bandits.numerics.capture import evaluate, launch
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem

from ._program import logarithmic_budget
from ._tracking import TrackingPolicy

__all__ = ["WGS"]


@register_agent("wgs", source="Wu, Gyorgy and Szepesvari (2015), from memory", version=3)
@keeps_compiled_loop
class WGS(TrackingPolicy):
    """Wu-Gyorgy-Szepesvari: tracks the lower-bound linear program, at ``4 alpha`` times its rate.

    Args:
        alpha: Exploration constant; the proof needs more than 2.
    """

    def __init__(self, problem: Problem, streams: Streams, *, alpha: float = 2.01, **shared: Any) -> None:
        checks.positive("alpha", alpha, "the proof needs more than 2")
        super().__init__(problem, streams, **shared)
        self.alpha = alpha

    def budget(self, t: int) -> float:
        return evaluate(logarithmic_budget, t, 4.0 * self.alpha)

    def certify(self, budget: float, leader: IntArray, certain: BoolArray) -> None:
        launch(certify_by_information, budget, self.mean, self.width, leader, certain)


@kernel
def certify_by_information(
    budget: float, mean: FloatArray, width: FloatArray, leader: IntArray, certain: BoolArray
) -> None:
    """Write whether every arm, including the leader, has enough information for its gap, (B,)."""
    leader_mean = np.empty(leader.size)
    least_gap = np.full(leader.size, math.inf)
    certain.fill(True)
    for b in range(leader.size):
        leader_mean[b] = mean[leader[b], b]

    for j in range(mean.shape[0]):
        for b in range(leader.size):
            gap = leader_mean[b] - mean[j, b] if leader[b] != j else math.inf
            least_gap[b] = gap if gap < least_gap[b] else least_gap[b]
            certain[b] &= gap * gap >= 2.0 * budget * width[j, b] * width[j, b]

    for b in range(leader.size):
        width_b = width[leader[b], b]
        certain[b] &= least_gap[b] * least_gap[b] >= 2.0 * budget * width_b * width_b
