"""LP-Thompson: posterior sampling decides when to explore, and the lower-bound linear program (LP) decides how.

Once every arm has been observed, let i be the leader, the arm with the largest mean, and a the arm with the largest
sample of the posteriors ``N(mean, 1 / information)``.

1. If a is i, play i.
2. Otherwise the doubtful arm is a; or i, if i does not observe itself and is estimated less precisely than a. The LP is
   solved at the estimates.
   - If i observes the doubtful arm, that information is free: play i, unless the LP allocates plays to a anyway. Where
     i observes it with seven times the noise of another arm, and all rounds so far would not have been enough to tell
     the two apart, play a.
   - If not, of the arms that have a positive allocation and observe the doubtful arm, play the one whose pulls are
     fewest in proportion to its allocation.

Without side information only a observes a: this is Gaussian Thompson sampling. Under full feedback all information is
free: this is greedy play. In between, exploration fades as the posterior concentrates, without a stopping test. Unlike
Thompson sampling, the agent explores with the arms that the LP finds cheapest.

No guarantee is proved. On each of the 18 worked instances its mean regret is within 10 % of the better of LP tracking
and pooled Thompson sampling at T = 1e3, 1e4 and 1e5: at worst 1.10 times it (a star whose best arm is a leaf, at 1e3),
mostly below both. The experiment ``worked_instances`` measures that.

Provenance: this project's own algorithm.

References:
    [1] Combes, Magureanu and Proutiere, "Minimal Exploration in Structured Stochastic Bandits", NeurIPS 2017 (tracking
        the program's solution).
    [2] Korda, Kaufmann and Munos, "Thompson Sampling for 1-Dimensional Exponential Family Bandits", NIPS 2013.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits.numerics.kernels import argmax, kernel, log
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem
from bandits.registry import register_agent

from ..stochastic import thompson_gaussian
from ._program import ProgramPolicy

__all__ = ["LPThompson"]


@kernel
def resolve_doubts(
    lanes: IntArray,
    allocation: FloatArray,
    pulls: IntArray,
    sees: BoolArray,
    blind: BoolArray,
    best_observer: IntArray,
    precision: FloatArray,
    mean: FloatArray,
    width: FloatArray,
    t: int,
    leader: IntArray,
    action: IntArray,
) -> None:
    """Replace the sampled arm in ``action`` by the play that shows the doubtful arm."""
    needed = 2.0 * log(t) / t
    for s in range(lanes.size):
        b = lanes[s]
        lead, sampled = leader[b], action[b]
        doubt = sampled
        if blind[lead] and width[lead, b] > width[sampled, b]:  # a leader that does not see itself may be less known
            doubt = lead
        if sees[lead, doubt]:
            shown = precision[lead, doubt]
            gap = mean[lead, b] - mean[doubt, b]
            dim = shown < 0.02 * precision[best_observer[doubt], doubt] and shown * gap * gap < needed
            action[b] = sampled if dim or allocation[sampled, b] > 0.0 else lead
            continue
        observer = best_observer[doubt]
        least = np.inf
        for i in range(pulls.shape[0]):
            plays = allocation[i, b]
            if plays > 0.0 and sees[i, doubt]:
                share = pulls[i, b] / plays
                if share < least:
                    observer, least = i, share
        action[b] = observer


@register_agent("lp_thompson", source="this project")
class LPThompson(ProgramPolicy):
    """LP-Thompson: Thompson sampling that explores as the lower-bound linear program allocates."""

    def __init__(self, problem: Problem, streams: Streams, **shared: Any) -> None:
        super().__init__(problem, streams, **shared)
        self._key = streams.agent.key
        self._normals = np.empty((2, streams.size))
        self._leader = np.empty(streams.size, dtype=np.int64)

    def choose(self, t: int) -> IntArray:
        side = self.side
        action = self._action
        leader = self._leader
        argmax(self.mean, leader, self._best)
        thompson_gaussian.choose(self._key, self.mean, self.width, self._normals, self._best, t, action)
        lanes = np.flatnonzero(action != leader)
        if lanes.size:
            self.solve(lanes)
            graph = side.sees, side.blind, side.best_observer, side.precision
            resolve_doubts(lanes, self.allocation, self.pulls, *graph, self.mean, self.width, t, leader, action)
        return action
