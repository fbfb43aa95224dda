"""Lazy evaluation of indices: find the arm with the largest index without computing every index in every round.

Between the largest and the second largest index lies a mark, and the leader is played while its index stays above the
mark and all others below. Indices of KL-UCB and Bayes-UCB grow with the round, and are concave functions of a *level*,
about log(t). So the tangent at an arm's last index bounds its later ones until the arm is played again. When the mark
fails, only arms whose bound is the largest need a closer look.

In each round the mark fails in a few replications. These are searched together, step by step: one alone would wait for
each logarithm before it could start the next.

The leader's record is also kept beside its mark, in rows that a vectorised loop updates. In the compiled loop, the
agent's arrays of all arms get it only when the mark fails, and after the last round. There the tangent at the failed
mark bounds the old leader, which saves a comparison.
"""

from __future__ import annotations

from functools import partial
from typing import Any, NamedTuple

import numpy as np

from bandits.numerics.arrays import zeros
from bandits.numerics.kernels import HUGE, inline, lane_of, lean_kernel, unsigned
from bandits.problem import GrowingArms
from bandits.protocol import BoolArray, FloatArray, IntArray, Problem

from ._index import add_reward

__all__ = [
    "MARGIN",
    "Known",
    "Leaders",
    "Unnamed",
    "forget",
    "kernels_of",
    "nothing_known",
    "start_anew",
    "top_two",
]

MARGIN = 1e-13  # more than the rounding of a bound
_UNPLAYED = 3.0  # above every index
_PLAYED = 2.0  # an arm whose record has changed: nothing is known of its index
_ABSENT = -1.0  # below every index
_MARK = 0.25  # where the mark lies between the second largest index and the largest
_COMPARISONS = 4  # with marks, before indices are computed
_VECTOR = 8  # comparisons are made in multiples of this: a vectorised loop would take the rest one by one
_MEMO = 64  # indices that lanes share in a round: early on, their arms have few different records


Unnamed = tuple[Any, ...]  # of named tuples, numba takes microseconds in each call to find out the type


class Known(NamedTuple):
    """Bounds on the index of every arm that hold until it is played again, shapes (B, K).

    Attributes:
        least: The index when it was last computed: it grows with the level.
        anchor: With ``slope``, the upper bound ``anchor + slope * level``.
        slope: See ``anchor``.
    """

    least: FloatArray
    anchor: FloatArray
    slope: FloatArray


def nothing_known(n_arms: int, size: int) -> Unnamed:
    """`Known` as agents keep it, (K, B), of arms that were never played: above all others, and all the same."""
    unplayed = np.full((size, n_arms), _UNPLAYED)
    flat = np.zeros((size, n_arms))
    return unplayed.T, unplayed.copy().T, flat.T


class Leaders:
    """The marks of a batch, and work arrays for a search.

    Args:
        lead_type: See `kernels_of`.
        n_arms: Number of arms K.
        size: Number of replications B.

    Attributes:
        scratch: Where marks fail, the numbers of these lanes, the bounds of one, rows, and indices that they share.
    """

    def __init__(self, lead_type: Any, n_arms: int, size: int) -> None:
        self._lead = zeros((len(lead_type._fields), 1, size))  # the engine would take the rows of a matrix for arms
        self._limit = lead_type._fields.index("limit")
        self._lead[self._limit] = -HUGE
        self._behind = zeros(1, np.int64)
        rows = zeros((11, size + -size % _VECTOR))
        self.scratch = zeros(size, np.int8), zeros(size, np.int64), zeros(n_arms), rows, zeros((6, _MEMO))

    def follow_arms(self, problem: Problem, known: Unnamed) -> bool:
        """Keep absent arms below all others, if the set of arms only grows; return whether it does."""
        if isinstance(problem.absent, GrowingArms):
            problem.absent.subscribe(partial(self._admit, Known(*known)))
        return isinstance(problem.absent, GrowingArms)

    def _admit(self, known: Known, absent: BoolArray, added: BoolArray) -> None:
        for bound in (known.least, known.anchor):
            bound[absent] = _ABSENT
            bound[added] = _UNPLAYED
        self._lead[self._limit, 0, added.any(axis=0)] = -HUGE

    def state(self, agent: Any) -> Unnamed:
        """The arguments that both kernels begin with."""
        least, anchor, slope = agent.known  # their own type changes with one arm or lane, which would compile again
        return (agent.mean, agent.pulls, agent.reward_sum), (least.T, anchor.T, slope.T), self._lead, self._behind


@inline
def _note(known: Known, a: int, b: int, least: float, anchor: float, slope: float) -> None:
    known.least[b, a] = least
    known.anchor[b, a] = anchor
    known.slope[b, a] = slope


@inline
def forget(known: Known, a: int, b: int) -> None:
    """Arm a of lane b was played. Mostly it was in the round before, too: to see that costs less than to write."""
    if known.anchor[b, a] != _PLAYED:
        _note(known, a, b, 0.0, _PLAYED, 0.0)


@inline
def start_anew(known: Known, a: int, b: int) -> None:
    """Arm a of lane b counts as never played."""
    _note(known, a, b, _UNPLAYED, _UNPLAYED, 0.0)


@inline
def top_two(bound: FloatArray) -> tuple[int, float]:
    """Find the arm with the largest bound, the lowest of equals, and the second largest bound."""
    a = 0
    first = bound[0]
    second = 0.0
    for k in range(1, bound.size):
        value = bound[k]
        better = value > first
        rest = first if better else value
        second = rest if rest > second else second
        first = value if better else first
        a = k if better else a
    return a, second


@inline
def _others_stay_below(known: Known, mark: float, leader: int, b: int) -> float:
    """Level up to which the bounds of the other arms stay below the mark. Those of the leader are forgotten."""
    level, known.anchor[b, leader], known.slope[b, leader] = np.inf, -1.0, 0.0  # it never reaches the mark
    for k in range(known.slope.shape[1]):
        reached = (mark - known.anchor[b, k]) / known.slope[b, k]
        level = reached if reached < level else level
    forget(known, leader, b)
    return level


@inline
def _catch_up(record: Unnamed, known: Known, a: int, b: int, total: float, n: float) -> None:
    """Arm a of lane b was played: n times in all, for this sum of rewards."""
    mean, pulls, reward_sum = record
    mean[a, b] = total / n
    pulls[a, b] = n
    reward_sum[a, b] = total
    forget(known, a, b)


def kernels_of(
    lead_type: Any, level_of: Any, holds: Any, follow: Any,
    near: Any, compare: Any, index_of: Any, begin_lead: Any, end_lead: Any,
) -> tuple[Any, Any]:  # fmt: skip  # arguments in rows that belong together
    """Make the kernels ``act`` and ``learn`` of an agent, from compiled functions about one lane.

    One comparison says whether an index exceeds a mark, and bounds it if it does not. The index itself takes several,
    and is computed only where that does not tell the largest ones apart. Below, ``total`` is the sum of an arm's
    rewards, and ``own`` is its level: the common one and its offset.

    Args:
        lead_type: Named tuple of six or seven rows (B,) that say why the leader leads. It has ``mark``, ``total``,
            ``pulls``, ``limit`` (the level up to which the other indices stay below the mark, -HUGE if there is none),
            and ``offset`` if arms have one.
        level_of: ``(t, parameter)`` returns the common level.
        holds: ``(lead, b, level)`` says whether the leader of lane b is still above its mark.
        follow: ``(lead, b, reward)`` absorbs a reward of the leader.
        near: ``(total, pulls, own)`` returns about the index.
        compare: ``(total, pulls, mark)`` returns the mark, which it may move, the level at which the index reaches it,
            how wrong that level and the logarithm of the slope may be, the slope of the index there, and a ``proof``. A
            negative slope says that the index is above the mark at every level, and NaN that the comparison has failed.
        index_of: ``(total, pulls, own)`` returns the index, and a tangent: its value at that level, and its slope.
        begin_lead: ``(lead, b, proof, error, slope)`` notes why an arm is above its mark.
        end_lead: ``(lead, b, level)`` returns ``anchor`` and ``slope`` of the leader, if the slope is positive.
    """
    n_rows = len(lead_type._fields)

    @inline
    def named(rows: FloatArray) -> Any:
        """One array is passed faster than seven."""
        each = rows[0, 0], rows[1, 0], rows[2, 0], rows[3, 0], rows[4, 0], rows[5, 0], rows[n_rows - 1, 0]
        return lead_type(*each[:n_rows])

    @lean_kernel
    def settle(
        record: Unnamed, offset: FloatArray | None, known: Known, bound: FloatArray, memo: FloatArray,
        level: float, b: int,
    ) -> tuple[int, float]:  # fmt: skip  # arguments in rows that belong together
        """`top_two` of the bounds of lane b, once the largest is an index."""
        _, pulls, reward_sum = record
        while True:
            a, second = top_two(bound)
            if known.least[b, a] == bound[a]:
                return a, second
            total = reward_sum[a, b]
            n = pulls[a, b]
            own = level if offset is None else level + offset[a, b]
            j = int(11.0 * n + total) % _MEMO
            if memo[0, j] != n or memo[1, j] != total or memo[2, j] != own:
                memo[0, j] = n
                memo[1, j] = total
                memo[2, j] = own
                memo[3, j], memo[4, j], memo[5, j] = index_of(total, n, own)
            index = memo[3, j]
            tangent = memo[4, j]
            rise = memo[5, j]
            for k in range(bound.size):  # all with this record: often many, where there are many arms
                if k == a or (pulls[k, b] == n and reward_sum[k, b] == total):  # the total may be NaN
                    bound[k] = index
                    _note(known, k, b, index, tangent + MARGIN - rise * level, rise)

    @lean_kernel
    def act(
        record: Unnamed, known: Unnamed, leads: FloatArray, behind: IntArray,
        offset: FloatArray | None, scratch: Unnamed, parameter: Any, t: int, action: IntArray,
    ) -> None:  # fmt: skip  # arguments in rows that belong together
        """Replace the leaders ``action`` (B,) whose marks fail by the arm with the largest index, the lowest of equals.

        ``record`` is mean, pulls and sum of every arm; ``behind[0]`` says that it lacks rewards of the leaders.
        """
        known = Known(*known)
        lead = named(leads)
        level = level_of(t, parameter)
        _, pulls, reward_sum = record
        failed, lanes, bound, rows, memo = scratch
        if offset is not None and not behind[0]:
            for b in range(action.size):
                lead.offset[b] = offset[unsigned(action[b]), b]
        for b in range(action.size):
            failed[b] = not (holds(lead, b, level) & (level < lead.limit[b]))
        m = 0
        for b in range(action.size):  # without a branch, which nobody could predict
            lanes[unsigned(m)] = b
            m += failed[b]
        if not m:
            return
        for j in range(_MEMO):  # the engine may have reset some of its numbers, for an arm that was replaced
            memo[0, j] = 0.0
        tries = rows[0]
        total = rows[1]
        n = rows[2]
        own = rows[3]
        largest = rows[4]
        second = rows[5]
        mark = rows[6]
        needed = rows[7]
        error = rows[8]
        slope = rows[9]
        proof = rows[10]
        for i in range(m):
            lane = unsigned(lanes[i])
            a = unsigned(action[lane])
            if behind[0]:  # not in a service: a policy saves no marks, so the bounds that it saves must not use them
                _catch_up(record, known, a, lane, lead.total[lane], lead.pulls[lane])
                anchor, rise = end_lead(lead, lane, level)
                if lead.limit[lane] > -HUGE and 0.0 < rise < HUGE:
                    _note(known, a, lane, 0.0, anchor + MARGIN, rise)
            lead.limit[lane] = -HUGE
            tries[i] = 0.0
        while m:
            for i in range(m):
                lane = unsigned(lanes[i])
                for k in range(bound.size):
                    bound[k] = known.anchor[lane, k] + known.slope[lane, k] * level
                top, below = top_two(bound)
                if tries[i] >= _COMPARISONS or bound[unsigned(top)] == below < 1.0:
                    top, below = settle(record, offset, known, bound, memo, level, lane)
                action[lane] = top
                largest[i] = bound[unsigned(top)]
                second[i] = below
            for i in range(m):
                lane = unsigned(lanes[i])
                a = unsigned(action[lane])
                total[i], n[i] = lead.total[lane], lead.pulls[lane] = reward_sum[a, lane], pulls[a, lane]
                own[i] = level if offset is None else level + offset[a, lane]
                if offset is not None:
                    lead.offset[lane] = offset[a, lane]
                high = largest[i] if largest[i] < 1.0 or n[i] == 0.0 else near(total[i], n[i], own[i])
                mark[i] = min(high, second[i] + _MARK * (high - second[i]))
            for i in range(m + -m % _VECTOR):
                mark[i], needed[i], error[i], slope[i], proof[i] = compare(total[i], n[i], mark[i])
            undecided = 0
            for i in range(m):
                lane = unsigned(lanes[i])
                a = unsigned(action[lane])
                above = second[i] + MARGIN
                is_index = known.least[lane, a] == largest[i]
                if is_index and not above < largest[i] < 1.0:  # as large as another, or never played
                    continue
                if mark[i] > above and (slope[i] < 0.0 or (slope[i] > 0.0 and needed[i] + error[i] < own[i])):
                    lead.mark[lane], lead.limit[lane] = mark[i], _others_stay_below(known, mark[i], a, lane)
                    begin_lead(lead, lane, proof[i], error[i], slope[i])
                elif not is_index:
                    bounded = own[i] > 0.0 and 0.0 < slope[i] < HUGE
                    if bounded:
                        excess = own[i] - needed[i] + error[i]
                        rise = slope[i] * (1.0 + error[i])
                        now = mark[i] + (excess + abs(excess) * error[i]) * slope[i]
                        _note(known, a, lane, 0.0, now + MARGIN - rise * level, rise)
                    lanes[undecided] = lane
                    tries[undecided] = tries[i] + 1.0 if bounded else _COMPARISONS
                    undecided += 1
            m = undecided

    @lean_kernel
    def learn(
        record: Unnamed, known: Unnamed, leads: FloatArray, behind: IntArray, leader: IntArray, last: int,
        t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None,
    ) -> None:  # fmt: skip  # arguments in rows that belong together
        """Absorb rewards. If the leaders are played up to a round ``last``, the record can wait until then.

        Else ``last`` is 0, and a reward of another arm ends the mark. A leader with a mark has no bounds to lose.
        """
        known = Known(*known)
        lead = named(leads)
        behind[0] = t < last
        for i in range(action.size):
            follow(lead, lane_of(i, lanes), reward[i])
        if t >= last:
            for i in range(action.size):
                a = unsigned(action[i])
                b = lane_of(i, lanes)
                if last:
                    _catch_up(record, known, a, b, lead.total[b], lead.pulls[b])
                    continue
                add_reward(record[0], record[1], record[2], a, b, reward[i])
                if action[i] != leader[b] or lead.limit[b] == -HUGE:
                    forget(known, a, b)
                    lead.limit[b] = -HUGE

    return act, learn
