"""How the arm with the largest index is found without computing the index of every arm in every round.

Between the largest and the second largest index lies a mark, and the leader is played while its index stays above the
mark and all others below. Indices of KL-UCB and Bayes-UCB grow with the round, and are concave functions of a *level*,
about log(t). So the tangent at an arm's last index bounds its later ones until the arm is played again. When the mark
fails, only arms whose bound is the largest need their index.

In each round the mark fails in a few replications. These are searched together, step by step: one alone would wait for
each logarithm before it could start the next.
"""

from __future__ import annotations

from typing import Any, NamedTuple

import numpy as np

from bandits.numerics.kernels import HUGE, inline, lane_of, unsigned
from bandits.protocol import FloatArray, IntArray

from ._index import add_reward

__all__ = [
    "MARGIN",
    "Known",
    "Unnamed",
    "add_rewards",
    "forget",
    "mark_between",
    "nothing_known",
    "scratch_for",
    "search_with",
    "start_anew",
    "top_two",
]

MARGIN = 1e-13  # more than the rounding of a bound
_UNPLAYED = 3.0  # above every index
_PLAYED = 2.0  # an arm whose record has changed: nothing is known of its index
_MARK = 0.25  # where the mark lies between the second largest index and the largest
_COMPARISONS = 3  # with marks, before indices are computed


Unnamed = tuple[Any, ...]  # of named tuples, numba takes microseconds in each call to find out the type


class Known(NamedTuple):
    """Bounds on the index of every arm that hold until it is played again, shapes (K, B), one replication's together.

    Attributes:
        least: The index when it was last computed: it grows with the level.
        anchor: With ``slope``, the upper bound ``anchor + slope * level``.
        slope: See ``anchor``.
    """

    least: FloatArray
    anchor: FloatArray
    slope: FloatArray


def nothing_known(n_arms: int, size: int) -> Unnamed:
    """`Known` of arms that were never played: above all others, and all the same."""
    unplayed, flat = np.full((size, n_arms), _UNPLAYED), np.zeros((size, n_arms))
    return unplayed.T, unplayed.copy().T, flat.T


def scratch_for(n_arms: int, size: int) -> Unnamed:
    """Room for a search in every lane: their numbers, (B,), their bounds, (B, K), and nine more numbers of each."""
    return np.zeros(size, dtype=np.int64), np.zeros((size, n_arms)), *np.zeros((9, size))


@inline
def forget(known: Known, a: int, b: int) -> None:
    """Arm a of lane b was played. Mostly it was in the round before, too: to see that costs less than to write."""
    if known.anchor[a, b] != _PLAYED:
        known.least[a, b], known.anchor[a, b], known.slope[a, b] = 0.0, _PLAYED, 0.0


@inline
def start_anew(known: Known, a: int, b: int) -> None:
    """Arm a of lane b counts as never played."""
    known.least[a, b], known.anchor[a, b], known.slope[a, b] = _UNPLAYED, _UNPLAYED, 0.0


@inline
def top_two(bound: FloatArray) -> tuple[int, float]:
    """Find the arm with the largest bound, the lowest of equals, and the second largest bound."""
    a, first, second = 0, bound[0], 0.0
    for k in range(1, bound.size):
        value = bound[k]
        better = value > first
        rest = first if better else value
        second = rest if rest > second else second
        first = value if better else first
        a = k if better else a
    return a, second


@inline
def mark_between(second: float, largest: float) -> float:
    """Choose a point that the largest index exceeds, and no other; the largest itself if it has no lead."""
    return second + _MARK * (largest - second) if largest > second else largest


@inline
def others_stay_below(known: Known, mark: float, leader: int, b: int) -> float:
    """Level up to which the bounds of the other arms stay below the mark."""
    level = np.inf
    for k in range(known.slope.shape[0]):
        reached = (mark - known.anchor[k, b]) / known.slope[k, b]
        level = reached if reached < level and k != leader else level
    return level


@inline
def add_rewards(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, known: Known, limit: FloatArray,
    leader: IntArray, action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Absorb rewards. That of another arm than the leader ends the mark; a leader with a mark has no bounds to lose."""
    for i in range(action.size):
        a, b = unsigned(action[i]), lane_of(i, lanes)
        add_reward(mean, pulls, reward_sum, a, b, reward[i])
        if action[i] != leader[b] or limit[b] == -HUGE:
            forget(known, a, b)
            limit[b] = -HUGE


def search_with(compare: Any, index_of: Any, begin_lead: Any) -> Any:
    """Make the kernel that finds the arm with the largest index, the lowest of equals, and a mark that says why.

    One comparison says whether an index exceeds a mark, and bounds it if it does not. The index itself takes several,
    and is computed only where that does not tell the largest ones apart. The three functions are compiled, and take an
    arm's *record* first: the sum of its rewards, its pulls, its level (the common one and its offset), and ``hint``.

    Args:
        compare: ``(*record, largest, second)``, with the two largest bounds, returns a mark, the level at which the
            index reaches it, how wrong that level may be, and the slope of the index there. A negative slope says that
            the index is above the mark at every level, and NaN that the comparison has failed.
        index_of: ``(*record)`` returns the index, and a tangent: its value at the arm's level, and its slope.
        begin_lead: ``(lead, b, sum, pulls, *what compare returned)`` notes why an arm leads in lane b.
    """

    @inline
    def search(
        reward_sum: FloatArray, pulls: FloatArray, offset: FloatArray | None, known: Known, lead: Any,
        level: float, hint: float, expiry: float, scratch: Unnamed, m: int, action: IntArray,
    ) -> None:  # fmt: skip  # arguments in rows that belong together
        """Write the leaders of the first m lanes of the scratch; their marks end at the level ``expiry``."""
        lanes, bounds, total, n, own, largest, second, mark, needed, error, slope = scratch
        n_arms = len(pulls)
        for i in range(m):
            b = unsigned(lanes[i])
            lead.limit[b] = -HUGE
            for k in range(n_arms):
                bounds[i, k] = known.anchor[k, b] + known.slope[k, b] * level
        comparisons = 0
        while m:
            for i in range(m):
                b = unsigned(lanes[i])
                action[b], second[i] = top_two(bounds[i])
                a = unsigned(action[b])
                total[i], n[i], largest[i] = reward_sum[a, b], pulls[a, b], bounds[i, a]
                own[i] = level if offset is None else level + offset[a, b]
            for i in range(m):
                mark[i], needed[i], error[i], slope[i] = compare(total[i], n[i], own[i], hint, largest[i], second[i])
            undecided = 0
            for i in range(m):
                b = unsigned(lanes[i])
                a, above = unsigned(action[b]), second[i] + MARGIN
                is_index = known.least[a, b] == largest[i]
                if is_index and not above < largest[i] < 1.0:  # as large as another, or never played
                    continue
                if mark[i] > above and (slope[i] < 0.0 or (slope[i] > 0.0 and needed[i] + error[i] < own[i])):
                    begin_lead(lead, b, total[i], n[i], mark[i], needed[i], error[i], slope[i])
                    lead.limit[b] = min(others_stay_below(known, mark[i], a, b), expiry)
                    forget(known, a, b)
                    continue
                if is_index:
                    continue
                if comparisons < _COMPARISONS and own[i] > 0.0 and 0.0 < slope[i] < HUGE:
                    bounds[i, a] = mark[i] + (own[i] - needed[i] + error[i]) * slope[i] + MARGIN
                    _note(known, a, b, 0.0, bounds[i, a], slope[i], level)
                else:
                    index, tangent, rise = index_of(total[i], n[i], own[i], hint)
                    for k in range(n_arms):  # all with this record: often many, where there are many arms
                        if pulls[k, b] == n[i] and reward_sum[k, b] == total[i]:
                            bounds[i, k] = index
                            _note(known, k, b, index, tangent + MARGIN, rise, level)
                lanes[undecided] = b
                for k in range(n_arms):
                    bounds[undecided, k] = bounds[i, k]
                undecided += 1
            m, comparisons = undecided, comparisons + 1

    return search


@inline
def _note(known: Known, a: int, b: int, least: float, most: float, slope: float, level: float) -> None:
    """The index of arm a in lane b lies between two numbers at this level, and grows with this slope at most."""
    known.least[a, b], known.anchor[a, b], known.slope[a, b] = least, most - slope * level, slope
