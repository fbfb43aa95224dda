"""UCB-MaxN (Caron, Kveton, Lelarge and Bhagat, 2012): UCB-N that plays the best neighbour of the chosen arm.

Let I be the arm with the largest index of UCB-N. It plays the arm with the largest mean among those that I observes, I
itself first among equals, then the lowest. On undirected graphs with self-loops its regret is O(log T), with constants
no worse than UCB-N's ([1], Theorem 2).

**On other noise matrices the regret is linear in general.** The played arm can replace I because it observes I as well
as I observes it. Where it does not, nothing new is learned about I, its index never falls, and the same play is
repeated for ever: for instance where arm 0 observes all others and they observe only themselves. It is here as
published, as a baseline for symmetric matrices.

Differences from [1]: those of `ucb_n`; and if I observes no arm, its best observer is played.

References:
    [1] Caron, Kveton, Lelarge and Bhagat, "Leveraging Side Observations in Stochastic Bandits", UAI 2012.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem
from bandits.registry import register_agent

from .ucb_n import UCBN

__all__ = ["UCBMaxN"]


@kernel
def best_seen(mean: FloatArray, seen_by: BoolArray, best_observer: IntArray, chosen: IntArray) -> IntArray:
    """Replace each lane's arm by its out-neighbour of largest mean; seen_by (K, K) has a row for each arm seen."""
    action = np.empty_like(chosen)
    best = np.empty(chosen.size)
    for b in range(chosen.size):
        a = chosen[b]
        action[b] = a if seen_by[a, a] else best_observer[a]
        best[b] = mean[a, b] if seen_by[a, a] else -np.inf
    for k in range(mean.shape[0]):
        for b in range(chosen.size):
            better = seen_by[k, chosen[b]] and mean[k, b] > best[b]
            best[b] = mean[k, b] if better else best[b]
            action[b] = k if better else action[b]
    return action


@register_agent("ucb_max_n", source="Caron et al. (2012), UCB-MaxN")
class UCBMaxN(UCBN):
    """UCB-MaxN: UCB-N that plays the chosen arm's best neighbour; linear regret on asymmetric graphs."""

    def __init__(self, problem: Problem, streams: Streams, **shared: Any) -> None:
        super().__init__(problem, streams, **shared)
        self._any_blind = False  # its own rule takes the place of the one in pooled_ucb
        self._seen_by = np.ascontiguousarray(self.side.sees.T)

    def choose(self, t: int) -> IntArray:
        return best_seen(self.mean, self._seen_by, self.side.best_observer, super().choose(t))
