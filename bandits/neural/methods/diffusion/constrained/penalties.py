"""Penalised projection: the step of CPS, with its authors' penalty on constraint violation.

    argmin_w  |w - x|^2 + weight * sum of violations

An equality is broken by how far it is off, less a tolerance. Rows of inequalities that say one thing, such as the place
of an extreme, are broken together by the largest excess of any. It is a quadratic program in w and one slack for each
violation, which the library daqp solves for each sample on its own, on the CPU. For one box, and for equalities that
are orthogonal to each other, a formula solves it for the whole batch, on any device.
"""

from __future__ import annotations

from collections.abc import Sequence

import daqp
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from bandits.neural.errors import ProjectionError
from bandits.numerics.arrays import FloatArray

from .....numerics.arrays import BoolArray
from .constraints import LinearConstraint, Ohlc

TOLERANCE = 0.005  # by which an equality may be off, of the authors
_CURVED = (1e-8, 1e-6, 1e-4)  # of the slacks, relative to the weight: daqp wants a strictly convex program


def groups_of(members: Sequence[LinearConstraint]) -> NDArray[np.int64]:
    """The index of the violation that each row belongs to: (m,)."""
    groups: list[int] = []
    for member in members:
        first = max(groups, default=-1) + 1
        rows = member.rows.shape[-2]
        if member.equality:
            groups += range(first, first + rows)
        elif isinstance(member, Ohlc):  # four orders at each moment
            groups += [first + row % 4 for row in range(rows)]
        else:
            groups += [first] * rows
    return np.array(groups, dtype=np.int64)


def nearest_penalised(
    rows: FloatArray, bounds: FloatArray, equal: BoolArray, groups: NDArray[np.int64], point: FloatArray,
    weight: float,
) -> FloatArray:  # fmt: skip  # arguments in rows that belong together
    """The minimiser for one sample.

    Args:
        rows: (m, n), of norm 1 or not: violations are in their units.
        bounds: (m,).
        equal: Whether a row is an equality, (m,).
        groups: See `groups_of`, (m,).
        point: x, (n,).
        weight: Weight of the violations.
    """
    n = len(point)
    count = int(groups.max()) + 1
    excess = rows @ point - bounds
    slack = -np.eye(count)[groups]
    tolerance = np.where(equal, TOLERANCE, 0.0)
    sides = np.vstack([np.hstack([rows, slack]), np.hstack([-rows, slack])[equal], np.eye(n + count)[n:] * -1.0])
    upper = np.concatenate([tolerance - excess, (tolerance + excess)[equal], np.zeros(count)])
    price = np.repeat([0.0, weight], [n, count])
    lower, sense = np.full(len(upper), -1e30), np.zeros(len(upper), dtype=np.intc)  # which daqp takes for infinity
    for curved in _CURVED:
        curvature = np.diag(np.repeat([2.0, curved * weight], [n, count]))
        way, _, status, _ = daqp.solve(curvature, price, sides, upper, lower, sense, primal_tol=1e-12)
        if status == 1:
            nearest: FloatArray = point + way[:n]
            return nearest
    raise ProjectionError(f"daqp failed to solve the penalised projection with weight {weight:g}: status {status}")


def penalised_in_box(x: Tensor, low: Tensor, high: Tensor, weight: float) -> Tensor:
    """The minimisers for points (B, n) and one box, whose sides are (n,) or (B, n).

    Every entry keeps an excess of at most s. What is cut off the excesses sums to half the weight, or s is 0:
    ``s = max_k (sum of the k largest excesses - weight / 2) / k``.
    """
    excess = torch.maximum(low - x, x - high).clamp_min(0)
    sums = excess.sort(-1, descending=True).values.cumsum(-1)
    counts = torch.arange(1, x.shape[-1] + 1, dtype=x.dtype, device=x.device)
    level = ((sums - weight / 2) / counts).amax(-1, keepdim=True).clamp_min(0)
    return x.clamp(low - level, high + level)


def penalised_on_planes(x: Tensor, rows: Tensor, values: Tensor, weight: float) -> Tensor:
    """The minimisers for points (B, n) and equalities that are orthogonal to each other.

    Each is then a problem of its own: the point moves along the row by half the weight, or until it is near enough.

    Args:
        x: Points.
        rows: (G, m, n), G being 1 or B.
        values: (G, m).
        weight: Weight of the violations.
    """
    sizes = rows.square().sum(-1)
    excess = (rows @ x.unsqueeze(-1)).squeeze(-1) - values
    way = excess.sign() * ((excess.abs() - TOLERANCE).clamp_min(0) / sizes).clamp_max(weight / 2)
    return x - (way.unsqueeze(-2) @ rows).squeeze(-2)
