"""Sticky sets: the arms that each learner never drops, assigned before the run.

- "oracle": the learners of a bandit, ranked q = 0, 1, .., get consecutive blocks of ``S = ceil(K / N_m)`` arms, N_m
  learners in the smallest group: every arm is certain to be held by some learner of every bandit.
- "random": independent uniform subsets of ``S = ceil(K / N_m * log(M / gamma))`` arms: some bandit's best arm is held
  by none of its learners with probability at most ``sum over m of (1 - S / K)^N_m``, which is at most gamma.
- "global": blocks of ``S = ceil(K / N)`` arms over all learners, whatever they learn. Right for one bandit; with
  several, most best arms are held by a learner of another bandit, so it is a control that should fail.
"""

from __future__ import annotations

import math
from typing import Literal

import numpy as np

from bandits.network import Design
from bandits.numerics.streams import Streams
from bandits.protocol import IntArray

from .._checks import check_within

__all__ = ["Sticky", "active_lists", "miss_probability", "sticky_size_of"]

Sticky = Literal["oracle", "random", "global"]


def sticky_size_of(design: Design, n_arms: int, sticky: Sticky, size: int | None, gamma: float) -> int:
    """Arms in each sticky set, S: the ``size`` that was given, or as many as ``sticky`` needs."""
    check_within("gamma", gamma, "(0, 1)", "it is a probability of failure")
    if size is not None:
        if not 1 <= size <= n_arms:
            raise ValueError(f"sticky_size must lie in 1..{n_arms}, got {size}")
        return size
    if sticky == "global":
        return math.ceil(n_arms / design.rank.size)
    share = n_arms / int(design.group_size.min())
    if sticky == "random":
        share = max(share * math.log(design.n_bandits / gamma), 1.0)
    return min(n_arms, math.ceil(share))


def miss_probability(design: Design, n_arms: int, size: int) -> float:
    """Bound on the probability that random sets of ``size`` miss some bandit's best arm: union over bandits."""
    return float(((1.0 - size / n_arms) ** design.group_size / design.group_size).sum())


def active_lists(
    design: Design, streams: Streams, n_arms: int, sticky: Sticky, size: int | None, gamma: float, dynamic: int
) -> tuple[IntArray, int]:
    """First lists of active arms: a sticky set, then ``dynamic`` arms that follow its block, those present skipped.

    Returns:
        The lists, shape (N, S + dynamic), or (N, S + dynamic, B) where they differ by replication, and S. Where they
        would have more than K arms: all arms in order, all of them sticky.
    """
    wanted = sticky_size_of(design, n_arms, sticky, size, gamma)
    n_learners = design.rank.size
    if wanted + dynamic > n_arms:
        return np.broadcast_to(np.arange(n_arms, dtype=np.int64), (n_learners, n_arms)), n_arms
    rank = np.arange(n_learners) if sticky == "global" else design.rank
    start = rank * wanted
    if sticky != "random":
        block = (start[:, None] + np.arange(wanted + dynamic)) % n_arms
        return block.astype(np.int64), wanted
    lists = np.empty((n_learners, wanted + dynamic, streams.size), dtype=np.int64)
    held = np.empty((n_arms, streams.size), dtype=np.bool_)
    for i in range(n_learners):
        lists[i, :wanted] = np.sort(streams.agent.permutation(i, n_arms)[:wanted], axis=0)
        held.fill(False)
        np.put_along_axis(held, lists[i, :wanted], True, axis=0)
        candidates = (start[i] + wanted + np.arange(n_arms)) % n_arms
        lists[i, wanted:] = candidates[np.argsort(held[candidates], axis=0, kind="stable")[:dynamic]]
    return lists, wanted
