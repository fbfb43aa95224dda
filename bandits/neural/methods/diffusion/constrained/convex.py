"""Projection on any convex set with cvxpy, sample by sample, and diagnosis of infeasible constraints.

One parametrised problem serves a whole structure: the point and the numbers that differ between samples are parameters
(disciplined parametrised programming), so that cvxpy compiles it once. CLARABEL solves; what it does not bring to
``optimal`` goes to OSQP and then to SCS. A solution counts only if it satisfies the constraints within 1e-6.
"""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

import cvxpy
import numpy as np
import torch
from scipy.sparse import csr_array
from torch import Tensor

from bandits.neural.errors import ConstraintError, InfeasibleError, ProjectionError

if TYPE_CHECKING:
    from .constraints import Convex, System


cp: Any = cvxpy  # most of its functions are not declared for type checkers

_TOLERANCE = 1e-6
_TIGHT = 1e-10
SOLVERS: list[tuple[str, dict[str, Any]]] = [
    ("CLARABEL", {"tol_gap_abs": _TIGHT, "tol_gap_rel": _TIGHT, "tol_feas": _TIGHT}),
    ("OSQP", {"eps_abs": _TIGHT, "eps_rel": _TIGHT, "max_iter": 100_000}),
    ("SCS", {"eps_abs": 1e-9, "eps_rel": 1e-9, "max_iters": 100_000}),
]


class ConvexProgram:
    """Projection on one set of constraints, for each sample in turn.

    Args:
        constraints: The convex set to project on.

    Raises:
        ConstraintError: A member is not convex by the rules of disciplined convex programming.
    """

    def __init__(self, constraints: System) -> None:
        self._owner = constraints
        self._x = cp.Variable(constraints.shape)
        flat = cp.vec(self._x, order="C")
        m = len(constraints.equal)
        shared = len(constraints.rows) == 1
        self._rows = None if shared or m == 0 else cp.Parameter((m, constraints.size))
        self._bounds = cp.Parameter(m) if m else None
        self._balls = [(cp.Parameter(constraints.size), cp.Parameter(nonneg=True)) for _ in constraints.balls]
        hold: list[Any] = []
        if m:
            rows = csr_array(constraints.rows[0].cpu().numpy()) if self._rows is None else self._rows
            excess = rows @ flat - self._bounds
            equal = constraints.equal.cpu().numpy()
            for which in (equal.nonzero()[0], (~equal).nonzero()[0]):
                if len(which):
                    part = excess[which]
                    hold.append(part == 0 if equal[which[0]] else part <= 0)
        for centre, radius in self._balls:
            hold.append(cp.norm(flat - centre) <= radius)
        self._built = [_build(member, self._x) for member in constraints.convex]
        self._hold = hold + [constraint for built in self._built for constraint in built]
        self._point = cp.Parameter(constraints.size)
        self._problem = cp.Problem(cp.Minimize(cp.sum_squares(flat - self._point)), self._hold)
        assert self._problem.is_dcp(dpp=True), "compiled once for all samples"

    def solve(self, flat: Tensor, lanes: Sequence[int] | None = None) -> Tensor:
        """Nearest points of some samples of a batch, all by default: (B', n) of ``flat`` (B, n).

        Args:
            flat: Points, in the order of the batch that the constraints are for.
            lanes: Positions in the batch of the samples to project.

        Raises:
            InfeasibleError: A sample has no point to be projected on.
            ProjectionError: No solver answered.
        """
        points = flat.detach().cpu().numpy()
        solutions = []
        for lane in range(len(points)) if lanes is None else lanes:
            if not np.isfinite(points[lane]).all():
                solutions.append(points[lane])
                continue
            self._set(lane)
            self._point.value = points[lane]
            status = _run(self._problem, self._excess)
            if status != cp.OPTIMAL:
                if conflict := explain_conflict(self._owner, lane):
                    raise InfeasibleError(conflict)
                tried = ", ".join(name for name, _ in SOLVERS)
                raise ProjectionError(
                    f"sample {lane}: none of {tried} solved the projection; the last status was '{status}'"
                )
            solutions.append(np.asarray(self._x.value).reshape(-1))
        return torch.from_numpy(np.array(solutions).reshape(-1, points.shape[1])).to(flat.device)

    def violations(self, flat: Tensor) -> Tensor:
        """Violation of each convex member, by cvxpy's measure: (B, number of convex members)."""
        points = flat.detach().cpu().numpy()
        table = np.zeros((len(points), len(self._built)))
        for lane, point in enumerate(points):
            self._x.value = point.reshape(self._owner.shape)
            for column, built in enumerate(self._built):
                table[lane, column] = max(float(np.max(constraint.violation())) for constraint in built)
        return torch.from_numpy(table).to(flat.device)

    def _set(self, lane: int) -> None:
        """Give the parameters what belongs to one sample."""
        owner = self._owner
        if self._rows is not None:
            self._rows.value = owner.rows[lane].cpu().numpy()
        if self._bounds is not None:
            self._bounds.value = owner.bounds[lane if len(owner.bounds) > 1 else 0].cpu().numpy()
        for (centre, radius), ball in zip(self._balls, owner.balls, strict=True):
            centre.value = (ball.centre[lane] if ball.centre.dim() == 2 else ball.centre).numpy()
            radius.value = float(ball.radius[lane] if ball.radius.dim() == 1 else ball.radius)

    def _excess(self) -> float:
        """Largest violation of the solution that a solver left."""
        return max(float(np.max(constraint.violation())) for constraint in self._hold)


def explain_conflict(constraints: System, lane: int) -> str | None:
    """Say which constraints of a sample exclude each other, and by how much they must be broken together at least.

    The sum of the violations is minimised; constraints without a multiplier there take no part. What is left is thinned
    out one by one while it still has no common point, so that leaving out any of those named would let the rest hold.

    Returns:
        The message; None if the constraints can hold together.
    """
    phase_one = _PhaseOne(constraints, lane)
    everything = list(range(len(constraints.names)))
    total, pulling = phase_one.least_violation(everything)
    if total <= _TOLERANCE:
        return None
    subset = pulling if phase_one.least_violation(pulling)[0] > _TOLERANCE else everything
    for item in list(subset):
        rest = [other for other in subset if other != item]
        if rest and phase_one.least_violation(rest)[0] > _TOLERANCE:
            subset = rest
    names = "; ".join(constraints.names[item] for item in subset)
    return (
        f"sample {lane}: no point satisfies all constraints; these exclude each other: {names}. "
        f"They must be violated by at least {total:.3g} in total: relax one of them"
    )


class _PhaseOne:
    """Least total violation of any choice of the constraints of one sample."""

    def __init__(self, constraints: System, lane: int) -> None:
        self._m = len(constraints.equal)
        self._x = cp.Variable(constraints.shape)
        flat = cp.vec(self._x, order="C")
        rows = constraints.rows[lane if len(constraints.rows) > 1 else 0].cpu().numpy()
        bounds = constraints.bounds[lane if len(constraints.bounds) > 1 else 0].cpu().numpy()
        equal = constraints.equal.cpu().numpy()
        self._excesses = []
        for row, bound, two_sided in zip(rows, bounds, equal, strict=True):
            excess = row @ flat - bound
            self._excesses.append([cp.abs(excess) if two_sided else excess])
        for ball in constraints.balls:
            centre = (ball.centre[lane] if ball.centre.dim() == 2 else ball.centre).numpy()
            radius = float(ball.radius[lane] if ball.radius.dim() == 1 else ball.radius)
            self._excesses.append([cp.norm(flat - centre) - radius])
        for member in constraints.convex:
            self._excesses.append([_excess_of(constraint) for constraint in _build(member, self._x)])

    def least_violation(self, items: Sequence[int]) -> tuple[float, list[int]]:
        """Least sum of violations of some constraints, and those of them that pull at the solution."""
        slack = cp.Variable(len(items), nonneg=True)
        bounds = [[excess <= slack[k] for excess in self._excesses[item]] for k, item in enumerate(items)]
        problem = cp.Problem(cp.Minimize(cp.sum(slack)), [bound for group in bounds for bound in group])
        if _run(problem, lambda: 0.0) != cp.OPTIMAL:
            return math.inf, list(items)
        pulling = [
            item
            for item, group in zip(items, bounds, strict=True)
            if max(float(np.max(np.abs(bound.dual_value))) for bound in group) > _TOLERANCE
        ]
        return float(problem.value), pulling


def _build(member: Convex, x: Any) -> list[Any]:
    """Constraints of a member on the variable."""
    built = member.build(x)
    constraints = list(built) if isinstance(built, list | tuple) else [built]
    for constraint in constraints:
        if not isinstance(constraint, cp.constraints.constraint.Constraint):
            raise ConstraintError(
                f"{member.name}: {constraint!r} is not a cvxpy constraint; write one with <=, >= or =="
            )
        if not constraint.is_dcp():
            raise ConstraintError(
                f"{member.name}: not convex by the rules of cvxpy (DCP): {constraint}. Linearise it, or fix what is "
                "discrete in it (the position of a maximum, say) so that linear inequalities remain"
            )
    if not constraints:
        raise ConstraintError(f"{member.name}: no constraint was returned")
    return constraints


def _excess_of(constraint: Any) -> Any:
    """The expression by which a constraint of cvxpy is violated, entry by entry."""
    if isinstance(constraint, cp.constraints.Inequality):
        return cp.pos(constraint.expr)
    if isinstance(constraint, cp.constraints.Equality | cp.constraints.Zero):
        return cp.abs(constraint.expr)
    raise ConstraintError(
        f"no solver satisfied all constraints; conflicts can be diagnosed only for <=, >= and ==, not for {constraint}"
    )


def _run(problem: Any, excess: Callable[[], float]) -> str:
    """Solve with each solver until one decides: ``optimal``, ``infeasible``, or what the last one said."""
    status = "not tried"
    for name, options in SOLVERS:
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")
                problem.solve(solver=name, **options)
        except (cp.SolverError, ValueError) as error:
            status = str(error)
            continue
        status = str(problem.status)
        if status in (cp.OPTIMAL, cp.OPTIMAL_INACCURATE) and excess() < _TOLERANCE:
            return str(cp.OPTIMAL)
        if status == cp.INFEASIBLE:
            return status
    return status if status != cp.OPTIMAL else "a solution that violates the constraints"
