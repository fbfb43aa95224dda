"""Base of adversarial agents on feedback graphs: importance-weighted loss estimates, and numbers of the graph.

An arm is drawn from p. For every arm j that it observes, the loss ``1 - reward`` is estimated by

    loss[j] / P[j],    P[j] = sum of p[i] over the arms i that observe j,

and by 0 for the other arms. P[j] is the probability of observing j, so the estimate is unbiased.

The guarantees need rewards in [0, 1]. Gaussian side observations are taken as they are, without clipping and without a
guarantee. A problem without side observations counts as a graph with only self-loops.
"""

from __future__ import annotations

from functools import cache

import numpy as np

from bandits.numerics.kernels import kernel, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem

from ..adversarial._adversarial import DrawnArm, add_estimate
from ..stochastic._rewards import need_unit_interval

__all__ = ["GraphLossEstimator", "dominating_set", "independence_number"]


_EXACT = 32  # arms up to which the search for an independent set is exhaustive


@kernel
def add_estimates(seen_by: BoolArray, p: FloatArray, action: IntArray, seen: FloatArray, loss_sum: FloatArray) -> None:
    """Add the estimates of one round; seen_by (K, K) has a row for each arm that is seen, the others are (K, B)."""
    n_arms, size = p.shape
    observed = np.empty(size)
    for j in range(n_arms):
        observed.fill(0.0)
        for i in range(n_arms):
            if seen_by[j, i]:
                for b in range(size):
                    observed[b] += p[i, b]
        for b in range(size):
            if seen_by[j, unsigned(action[b])]:
                loss_sum[j, b] += (1.0 - seen[j, b]) / observed[b]


class GraphLossEstimator(DrawnArm):
    """Choose ``p`` by losses that are estimated from all observations.

    Attributes:
        loss_sum: Estimated cumulative losses, shape (K, B).
    """

    learns_from = ("reward", "observations")
    uses_horizon = True

    def __init__(self, problem: Problem, streams: Streams) -> None:
        if problem.observation_sd is None:
            need_unit_interval(problem)
            self._sees = np.eye(problem.n_arms, dtype=np.bool_)
        else:
            self._sees = np.isfinite(problem.observation_sd)
        super().__init__(problem, streams)
        self.loss_sum = np.zeros(self.p.shape)
        self._seen_by = np.ascontiguousarray(self._sees.T)

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        if feedback.observations is None:
            add_estimate(self.loss_sum, self.p, 0.0, action, feedback.reward)
        else:
            add_estimates(self._seen_by, self.p, action, feedback.observations, self.loss_sum)


def independence_number(sees: BoolArray) -> int:
    """Size of the largest set of arms of which none observes another.

    The problem is NP-hard. While more than 32 arms are left, one of least degree is taken without a search, so on
    large graphs the result may be too small.
    """
    joined = sees | sees.T | np.eye(len(sees), dtype=np.bool_)
    taken = 0
    while len(joined) > _EXACT:
        left = ~joined[joined.sum(axis=1).argmin()]
        joined = joined[np.ix_(left, left)]
        taken = taken + 1
    near = [frozenset(np.flatnonzero(row).tolist()) for row in joined]

    @cache
    def largest(arms: frozenset[int]) -> int:
        """Branch on the arm of least degree: every maximal independent set has it or one of its neighbours."""
        choices = min((near[arm] & arms for arm in arms), key=len, default=())
        return max((1 + largest(arms - near[arm]) for arm in choices), default=0)

    return taken + largest(frozenset(range(len(joined))))


def dominating_set(sees: BoolArray, targets: BoolArray) -> list[int]:
    """Arms that together observe the targets (K,), chosen greedily: at most ``1 + ln K`` times the fewest."""
    chosen = []
    left = targets.copy()
    while left.any():
        chosen.append(int(sees[:, left].sum(axis=1).argmax()))
        left &= ~sees[chosen[-1]]
    return chosen
