"""Compiled allocation LPs with many arms: a revised simplex method that keeps only the small part of the basis.

The LP has a variable for the plays of each of K arms. Few variables are basic, say k: about 20 of 200 on a dense graph.
So in place of a K x K tableau, a lane keeps the k x k inverse of the matrix at (tight constraints, basic variables),
and a pivot costs O(k K).

The program and its dual are treated alike, as *sides* 0 and 1 of every array:

    side 0:  minimise  cost . c   subject to   matrix c    >= need,   c >= 0
    side 1:  maximise  need . y   subject to   matrix^T y  <= cost,   y >= 0

The basic variables of one side are the tight constraints of the other. New estimates change needs and costs together.
The costs are updated first and then the needs, so that one side is always feasible while `repair` fixes the other.

Sums have a fixed order and each lane is solved by itself, so bits depend on neither batch nor machine. Every solution
is checked against its dual. `simplex_batch` takes over the lanes that fail, and the exact program of a leader that does
not observe itself.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from ..numerics.arrays import FloatArray, IntArray
from ..numerics.kernels import kernel, lean_kernel
from .simplex import FAILED, RESTARTED, SOLVED, LabelArray
from .simplex_batch import Block, Program, prepare

_TOLERANCE = 1e-9  # of the certificate, relative
_ROUNDING = 1e-11  # a violation that is this small relative to its bound does not count
_SMALLEST_PIVOT = 1e-9  # the matrix is scaled so that its entries are about 1
_CANCELLED = 1e-12  # an entry that a step leaves this much smaller than the step's term is rounding: it becomes 0


class Bases(NamedTuple):
    """State of B lanes between solves, by side; of ``basic`` and ``inverse`` only the first k entries count."""

    bound: FloatArray  # the needs and costs of the last program, (B, 2, K)
    basic: LabelArray  # the variables that are not 0, (B, 2, K)
    inverse: FloatArray  # maps the bounds of the tight constraints to the basic variables' values, (B, 2, K, K)
    size: IntArray  # k, (B,)
    exchanges: IntArray  # so far, (B,)


class Lane(NamedTuple):
    """The program and the basis of one lane, as in `Bases`, and the arrays in which it is solved."""

    matrix: FloatArray  # [s, i] is what variable i of side s adds to each of its constraints, (2, K, K)
    bound: FloatArray
    basic: LabelArray
    inverse: FloatArray
    value: FloatArray  # of the basic variables, (2, K)
    slack: FloatArray  # of all constraints, (2, K)
    scratch: FloatArray  # (4, K)


def new_bases(n_arms: int, size: int) -> Bases:
    """Create the initial state of the lanes, in which no play is basic."""
    shape = (size, 2, n_arms)
    counts = np.zeros((2, size), dtype=np.int64)
    return Bases(np.zeros(shape), np.zeros(shape, np.uint32), np.zeros((*shape, n_arms)), counts[0], counts[1])


@lean_kernel
def write_loads(lane: Lane, s: int, k: int, values: FloatArray, out: FloatArray) -> None:
    """Write what these values (k,) of the basic variables of side s add to each constraint, (K,)."""
    for j in range(out.size):
        out[j] = 0.0
    for i in range(k):
        value = values[i]
        row = lane.matrix[s, lane.basic[s, i]]
        if value != 0.0:
            for j in range(out.size):
                out[j] += value * row[j]


@lean_kernel
def write_values(lane: Lane, s: int, k: int, loads: FloatArray, out: FloatArray) -> None:
    """Write the values (k,) of the basic variables of side s that give its tight constraints these loads (K,)."""
    for j in range(k):
        out[j] = 0.0
    for i in range(k):
        load = loads[lane.basic[1 - s, i]]
        row = lane.inverse[s, i]
        if load != 0.0:
            for j in range(k):
                out[j] += load * row[j]


@lean_kernel
def evaluate(lane: Lane, s: int, k: int) -> None:
    """Write the basic solution of side s, and the slack of its constraints."""
    slack = lane.slack[s]
    bound = lane.bound[s]
    sign = 1.0 - 2.0 * s
    write_values(lane, s, k, bound, lane.value[s])
    write_loads(lane, s, k, lane.value[s], slack)
    for j in range(slack.size):
        slack[j] = sign * (slack[j] - bound[j])
    for i in range(k):
        slack[lane.basic[1 - s, i]] = 0.0


@lean_kernel
def worst_violation(lane: Lane, s: int, k: int) -> tuple[int, int]:
    """Return (position, -1) for the most negative variable of side s, or else (-1, the most violated constraint)."""
    value = lane.value[s]
    slack = lane.slack[s]
    bound = lane.bound[s]
    position = -1
    constraint = -1
    worst = 0.0
    for i in range(k):
        if value[i] < worst and value[i] < -_ROUNDING * abs(bound[lane.basic[s, i]]):
            position = i
            worst = value[i]
    if position >= 0:
        return position, constraint

    for j in range(slack.size):
        if slack[j] < worst and slack[j] < -_ROUNDING * abs(bound[j]):
            constraint = j
            worst = slack[j]
    return position, constraint


@lean_kernel
def move(lane: Lane, s: int, k: int, value_rate: FloatArray, slack_rate: FloatArray) -> tuple[int, int, float]:
    """Ratio test: lower the values and slacks of side s at the given rates, as far as side s stays feasible.

    Returns:
        The position of the variable that reaches 0, or the constraint that becomes tight, the other being -1; and the
        length of the step, infinite if nothing stops it.
    """
    value, slack = lane.value[s], lane.slack[s]
    position = -1
    constraint = -1
    length = np.inf
    for j in range(slack.size):
        if (slack_rate[j] > _SMALLEST_PIVOT) & (slack[j] < length * slack_rate[j]):
            constraint = j
            length = max(slack[j], 0.0) / slack_rate[j]
    for i in range(k):
        if (value_rate[i] > _SMALLEST_PIVOT) & (value[i] < length * value_rate[i]):
            position = i
            constraint = -1
            length = max(value[i], 0.0) / value_rate[i]

    for j in range(slack.size):
        slack[j] -= length * slack_rate[j]
    for i in range(k):
        value[i] -= length * value_rate[i]
    return position, constraint, length


@lean_kernel
def subtract_outer(inverse: FloatArray, left: FloatArray, right: FloatArray, k: int) -> None:
    """Compute ``inverse -= outer(left, right)`` in the first k rows and columns."""
    for i in range(k):
        if left[i] != 0.0:
            for j in range(k):
                term = left[i] * right[j]
                entry = inverse[i, j] - term
                inverse[i, j] = entry if abs(entry) > _CANCELLED * abs(term) else 0.0


@lean_kernel
def exchange(lane: Lane, s: int, k: int, leaving: int, tightening: int) -> int:
    """Take a dual simplex step for side s: the variable at position ``leaving`` drops out, or a constraint tightens.

    The other side moves until one of its variables drops out or one of its constraints tightens. So the basis shrinks,
    grows, or swaps a row or a column: each is an update of rank one of the inverses.

    Returns:
        The new k, or -1 if the other side is unbounded.
    """
    o = 1 - s
    sign = 2.0 * s - 1.0
    basic = lane.basic
    inverse = lane.inverse
    value_rate = lane.scratch[0]
    column = lane.scratch[1]
    slack_rate = lane.scratch[2]
    row = lane.scratch[3]

    if tightening >= 0:
        write_values(lane, o, k, lane.matrix[o, tightening], value_rate)
    else:
        for j in range(k):
            value_rate[j] = -sign * inverse[o, leaving, j]
    write_loads(lane, o, k, value_rate, slack_rate)
    for j in range(slack_rate.size):
        tightened = lane.matrix[o, tightening, j] if tightening >= 0 else 0.0
        slack_rate[j] = sign * (slack_rate[j] - tightened)
    for j in range(k):
        slack_rate[basic[s, j]] = lane.slack[o, basic[s, j]] = 0.0
    other_leaving, entering, length = move(lane, o, k, value_rate, slack_rate)
    if length == np.inf:
        return -1

    # The positions that change in the two bases; k is a new one at the end.
    i = leaving if leaving >= 0 else k
    r = other_leaving if other_leaving >= 0 else k
    grows = tightening >= 0 and entering >= 0
    if entering >= 0:
        write_values(lane, s, k, lane.matrix[s, entering], column)
    else:
        for j in range(k):
            column[j] = inverse[s, r, j]
    if leaving >= 0:
        lane.slack[o, basic[s, i]] = length
        for j in range(k):
            value_rate[j] = inverse[o, i, j]

    if grows:
        pivot = -sign * slack_rate[entering]
    elif entering < 0:
        pivot = value_rate[r]
    else:
        pivot = column[i]
    divisor = -pivot if grows else pivot
    for j in range(k):
        row[j] = value_rate[j] / divisor
    subtract_outer(inverse[o], column, row, k)
    subtract_outer(inverse[s], row, column, k)

    if entering >= 0:
        basic[s, i] = entering
        for j in range(k):
            inverse[o, i, j] = inverse[s, j, i] = row[j]
    if tightening >= 0:
        basic[o, r] = tightening
        lane.value[o, r] = length
        for j in range(k):
            inverse[o, j, r] = inverse[s, r, j] = column[j] / divisor

    if grows:
        inverse[o, k, k] = inverse[s, k, k] = 1.0 / pivot
        return k + 1
    if leaving >= 0 and other_leaving >= 0:  # the last variables fill the vacated positions
        k -= 1
        basic[s, i], basic[o, r], lane.value[o, r] = basic[s, k], basic[o, k], lane.value[o, k]
        for j in range(k + 1):
            inverse[o, i, j] = inverse[s, j, i] = inverse[o, k, j]
        for j in range(k):
            inverse[o, j, r] = inverse[s, r, j] = inverse[o, j, k]
    return k


@lean_kernel
def repair(lane: Lane, s: int, k: int) -> tuple[int, int]:
    """Pivot until side s is feasible, keeping the other side feasible. Return k (-1 on failure) and the step count."""
    limit = 4 * lane.bound.shape[1]
    for step in range(limit):
        if k < 0:
            return k, step
        evaluate(lane, s, k)
        leaving, tightening = worst_violation(lane, s, k)
        if leaving < 0 and tightening < 0:
            return k, step
        if step == 0:
            evaluate(lane, 1 - s, k)
        k = exchange(lane, s, k, leaving, tightening)
    return -1, limit


@lean_kernel
def certify_solution(lane: Lane, k: int) -> bool:
    """Check against the original matrix that both sides are feasible and have equal objective values."""
    load = lane.scratch[0]
    feasible = True
    gap = 0.0
    objective_sum = 0.0
    write_values(lane, 1, k, lane.bound[1], lane.value[1])

    for s in range(2):
        value = lane.value[s]
        bound = lane.bound[s]
        sign = 1.0 - 2.0 * s
        for i in range(k):
            value[i] = max(value[i], 0.0)
            term = value[i] * lane.bound[1 - s, lane.basic[s, i]]
            gap = gap + sign * term
            objective_sum = objective_sum + term
        write_loads(lane, s, k, value, load)
        for j in range(load.size):
            feasible &= sign * (load[j] - bound[j]) >= -_TOLERANCE * abs(bound[j])
    return feasible and abs(gap) <= 0.5 * _TOLERANCE * objective_sum


@lean_kernel
def write_bound(program: Program, block: Block, s: int, bound: FloatArray) -> None:
    """Write the needs (side 0) or the costs (side 1) of a block of one lane.

    An arm that the leader observes gets a negative need, which never binds. So the leader need not have the cost 0.
    """
    n_arms = bound.size
    for j in range(n_arms):
        if s == 1:
            bound[j] = block.gap[j, 0] * program.column_scale[j]
        else:
            bound[j] = block.lower[n_arms + j, 0] if block.lower[n_arms + j, 0] > 0.0 else -1.0


@kernel
def solve_by_bases(
    program: Program, matrix: FloatArray, bases: Bases, block: Block,
    means: FloatArray, lanes: IntArray, allocation: FloatArray, status: IntArray,
) -> int:  # fmt: skip  # arguments in rows that belong together
    """Solve the listed lanes with the matrix of both sides (2, K, K), as `simplex_batch.solve_listed` does."""
    n_arms = means.shape[0]
    worst = SOLVED
    value = np.empty((2, n_arms))
    slack = np.empty((2, n_arms))
    scratch = np.empty((4, n_arms))

    for n in range(lanes.size):
        b = lanes[n]
        status[n] = SOLVED
        if b < 0:
            continue

        finite = True
        for j in range(n_arms):
            block.mean[j, 0] = means[j, b]
            finite &= abs(means[j, b]) < np.inf
        prepare(program, block)
        blind = program.exact and program.unseen[block.leader[0], block.leader[0]] > 0.0
        lane = Lane(matrix, bases.bound[b], bases.basic[b], bases.inverse[b], value, slack, scratch)

        status[n] = FAILED
        attempts = 2 if finite and not blind else 0  # the second starts from an empty basis
        for attempt in range(attempts):
            k = bases.size[b]
            for s in range(1, -1, -1):
                write_bound(program, block, s, lane.bound[s])
                k, steps = repair(lane, s, k)
                bases.exchanges[b] += steps
            if k >= 0 and certify_solution(lane, k):
                bases.size[b] = k
                status[n] = RESTARTED if attempt else SOLVED
                for j in range(n_arms):
                    allocation[j, b] = 0.0
                for i in range(k):
                    allocation[lane.basic[0, i], b] = value[0, i] * program.column_scale[lane.basic[0, i]]
                break
            bases.size[b] = 0
        worst = max(worst, status[n])
    return worst
