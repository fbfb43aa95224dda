"""Information-directed sampling (IDS) with side observations: the information gain counts every observed arm.

The method is that of `agents/stochastic/_information.py`, with the posteriors N(mean[j], 1 / information[j]) of
`agents/side_observations/_pooled.py`. Playing arm i observes arm j with noise ``sigma[i, j]``, and has the gain

    gain[i] = sum over j of spread[j] / sigma[i, j]^2

A suboptimal arm that is informative about the good ones is played as long as its gain outweighs its regret. Without
side information it is information-directed sampling for Gaussian rewards [1]; the sum over arms is this project's.

References:
    [1] Russo and Van Roy, "Learning to Optimize via Information-Directed Sampling", Operations Research 66 (2018).
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.streams import Streams
from bandits.protocol import IntArray, Problem
from bandits.registry import register_agent

from ..stochastic._information import directed
from ._pooled import PooledPolicy

__all__ = ["PooledIDS"]


@register_agent("pooled_ids", source="this project; without side information Russo and Van Roy (2018)")
class PooledIDS(PooledPolicy):
    """Information-directed sampling (IDS) with side observations."""

    def __init__(self, problem: Problem, streams: Streams) -> None:
        super().__init__(problem, streams)
        self._normal = np.zeros((2, *self.mean.shape))  # no parameters of Beta posteriors
        self._stream = streams.agent

    def choose(self, t: int) -> IntArray:
        directed(self.mean, self.width, self._normal, self.side.precision, self._stream.uniform(t), self._action)
        return self._action
