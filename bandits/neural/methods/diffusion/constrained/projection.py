"""An intersection of constraint sets: the violation of a sample, and its projection on the intersection.

The nearest point of one ball, box or bar of prices, or of equalities alone, is a formula in torch. Any other set of
linear rows goes to the library daqp, whose dual active-set method is exact to rounding and solves each sample on its
own. What is not linear, and what daqp does not solve, goes to cvxpy. All arithmetic is float64, whatever the samples
came in.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import fields, replace
from functools import cached_property

import daqp
import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from bandits.neural.errors import InfeasibleError, ShapeError
from bandits.numerics.arrays import FloatArray

from .....numerics.arrays import BoolArray
from .closed_forms import nearest_bar, nearest_in_ball, nearest_on_plane
from .constraints import Ball, Box, Convex, LinearConstraint, Member, Ohlc
from .convex import ConvexProgram, explain_conflict
from .penalties import groups_of, nearest_penalised, penalised_in_box, penalised_on_planes

HARD = 1e6  # a weight from which on the penalised problem is replaced by the projection
_FEASIBLE = 1e-6  # largest violation of what counts as projected
_EXACT = 1e-12  # the same where daqp projects, relative to the size of the sample
_MOST_WAYS = 30  # each is some 1e-15 as long as the one before
_BATCHED = {"rows": 3, "bounds": 2, "low": 2, "high": 2, "centre": 2, "radius": 1}  # dimensions if one per sample


class Constraints:
    """The samples that lie in every member.

    Args:
        shape: Shape of one sample.
        members: From `constraints`; none leaves every sample as it is.
        device: Where the samples live.
    """

    def __init__(self, shape: Sequence[int], members: Sequence[Member], device: torch.device | str = "cpu") -> None:
        self.shape = tuple(shape)
        self.members = tuple(members)
        self.device = torch.device(device)
        self.size = math.prod(self.shape)
        self.linear = [member for member in members if isinstance(member, LinearConstraint)]
        self.balls = [member for member in members if isinstance(member, Ball)]
        self.convex = [member for member in members if isinstance(member, Convex)]
        self.batch = self._common_batch()
        self.rows, self.bounds = self._stack_rows()
        flags = [member.equality for member in self.linear for _ in range(member.bounds.shape[-1])]
        self.equal = torch.tensor(flags, dtype=torch.bool, device=self.device)
        self._all_equal = all(flags)
        self._consistent = False  # not known yet
        self.program = ConvexProgram(self) if len(self.linear) < len(self.members) else None

    @property
    def names(self) -> list[str]:
        """Name of each constraint, in the order of `violations`."""
        names = []
        for member in self.linear:
            m = member.bounds.shape[-1]
            names += [member.name if m == 1 else f"{member.name}, row {i + 1} of {m}" for i in range(m)]
        return names + [ball.name for ball in self.balls] + [member.name for member in self.convex]

    def take(self, samples: Sequence[int]) -> Constraints:
        """The constraints of some samples of the batch."""
        if self.batch is None:
            return self
        taken = []
        for member in self.members:
            changes = {
                field.name: getattr(member, field.name)[list(samples)]
                for field in fields(member)
                if field.name in _BATCHED and getattr(member, field.name).dim() == _BATCHED[field.name]
            }
            taken.append(replace(member, **changes))
        return Constraints(self.shape, taken, self.device)

    def require_batch(self, size: int) -> None:
        """Refuse a batch of another size than the one that the constraints are for."""
        if self.batch not in (None, size):
            raise ShapeError(f"the constraints are for {self.batch} samples, got a batch of {size}")

    def violations(self, x: Tensor) -> Tensor:
        """Violation of each constraint, in its own units: (B, M), zero where it holds."""
        flat = self._flatten(x)
        excess = self._apply(self.rows, flat) - self.bounds
        parts = [torch.where(self.equal, excess.abs(), excess.clamp_min(0))]
        for ball in self._moved_balls:
            distance = torch.linalg.vector_norm(flat - ball.centre, dim=-1)
            parts.append((distance - ball.radius).clamp_min(0).unsqueeze(-1))
        if self.program is not None and self.convex:
            parts.append(self.program.violations(flat))
        return torch.cat(parts, -1)

    def largest_violation(self, x: Tensor) -> Tensor:
        """Largest entry of `violations` for each sample: (B,)."""
        violations = self.violations(x)
        return violations.amax(-1) if violations.shape[-1] else violations.new_zeros(len(violations))

    def misfit(self, x: Tensor) -> Tensor:
        """Differentiable penalty of samples (B, ...): squared for equalities, plain for inequalities, (B,).

        With a ball or a convex set it is the squared distance to the nearest sample that satisfies all.
        """
        if self.program is not None:
            return (x - self.project(x.detach())).square().flatten(1).sum(1)
        excess = self._apply(self.rows, self._flatten(x)) - self.bounds
        return torch.where(self.equal, excess.square(), excess.clamp_min(0)).sum(1)

    def with_known_values(self, x: Tensor) -> Tensor:
        """Samples (B, ...) with the entries that an equality names alone."""
        named = self.rows != 0  # (G, m, n)
        named &= (self.equal & (named.sum(-1) == 1)).unsqueeze(-1)
        values = torch.where(named, self.bounds.unsqueeze(-1) / torch.where(named, self.rows, 1.0), 0.0)
        times = named.sum(1)  # an entry may be named twice, with the same value
        return torch.where(times > 0, values.sum(1) / times.clamp_min(1), self._flatten(x)).reshape(x.shape)

    def require_feasible(self) -> None:
        """Check once, before anything is sampled, that every sample can satisfy its constraints.

        Raises:
            InfeasibleError: Some sample cannot; the message names constraints that exclude each other.
        """
        self.project(torch.zeros(self.batch or 1, *self.shape, device=self.device))

    def project(self, x: Tensor) -> Tensor:
        """Nearest points that satisfy all constraints: float64, shape of ``x``; NaN or infinity stays in its sample.

        Raises:
            InfeasibleError: There is none.
            ProjectionError: No solver found it.
        """
        flat = self._flatten(x)
        only = self.members[0] if len(self.members) == 1 else None
        if not self.members:
            nearest = flat
        elif self.program is not None:
            ball = self._moved_balls[0] if isinstance(only, Ball) else None
            nearest = nearest_in_ball(flat, ball.centre, ball.radius) if ball else self.program.solve(flat)
        elif isinstance(only, Box):
            nearest = flat.clamp(*self._sides)
        elif isinstance(only, Ohlc):
            nearest = flat.reshape(len(flat), *self.shape).clone()
            bars = nearest_bar(torch.stack([nearest[..., channel] for channel in only.channels], -1))
            for channel, entry in zip(only.channels, bars.unbind(-1), strict=True):
                nearest[..., channel] = entry
        elif self._all_equal:
            self._require_consistent()
            nearest = flat
            for _ in range(2):  # the first is exact to the size of its input
                nearest = nearest_on_plane(nearest, self.rows, self._inverse, self.bounds)
        else:
            nearest = self._solve_each(flat)
        return nearest.reshape(x.shape)

    def penalised(self, x: Tensor, gamma: float) -> Tensor:
        """``argmin_w |w - x|^2 + gamma * violations of w``, see `penalties`; from `HARD` on the projection.

        Balls and convex sets have no such price: with one of them it is the projection for any gamma above 0.
        """
        if not gamma >= 0:
            raise ValueError(f"gamma must not be negative, got {gamma}")
        if gamma == 0 or not self.members:
            return x.double()
        if gamma >= HARD or self.program is not None:
            return self.project(x)
        flat = self._flatten(x)
        if len(self.members) == 1 and isinstance(self.members[0], Box):
            return penalised_in_box(flat, *self._sides, gamma).reshape(x.shape)
        if self._all_equal and self._orthogonal:
            return penalised_on_planes(flat, self.rows, self.bounds, gamma).reshape(x.shape)
        rows, bounds, equal, groups = self._priced_rows
        points = flat.cpu().numpy().copy()
        for lane in np.isfinite(points).all(1).nonzero()[0].tolist():  # modulo: rows are one for all, or each its own
            own = rows[lane % len(rows)], bounds[lane % len(bounds)]
            points[lane] = nearest_penalised(*own, equal, groups, points[lane], gamma)
        return torch.from_numpy(points).to(flat.device).reshape(x.shape)

    def _solve_each(self, flat: Tensor) -> Tensor:
        """Nearest points within the rows, sample by sample."""
        rows, bounds, equal = self._unit_rows
        points = flat.cpu().numpy().copy()
        unsolved = []
        for lane in np.isfinite(points).all(1).nonzero()[0].tolist():  # modulo: rows are one for all, or each its own
            point = _nearest_within(rows[lane % len(rows)], bounds[lane % len(bounds)], equal, points[lane])
            if point is None:
                unsolved.append(lane)
            else:
                points[lane] = point
        nearest = torch.from_numpy(points).to(flat.device)
        if unsolved:  # as a rule because there is no such point, and then this says why
            nearest[unsolved] = ConvexProgram(self).solve(flat, unsolved)
        return nearest

    def _require_consistent(self) -> None:
        """Refuse equalities that exclude each other, which has nothing to do with what is projected: asked once."""
        if self._consistent:
            return
        origin = self.rows.new_zeros(self.batch or 1, self.size)
        nearest = nearest_on_plane(origin, self.rows, self._inverse, self.bounds)
        excess = (self._apply(self.rows, nearest) - self.bounds).abs()
        broken = excess > _FEASIBLE * (1 + self.bounds.abs() + nearest.abs().amax(-1, keepdim=True))
        for lane in broken.any(-1).nonzero().flatten().tolist():
            if conflict := explain_conflict(self, lane):
                raise InfeasibleError(conflict)
        self._consistent = True

    @cached_property
    def _sides(self) -> tuple[Tensor, Tensor]:
        """The sides of the only member, a box, where the samples live."""
        (box,) = self.members
        assert isinstance(box, Box)
        return box.low.to(self.device), box.high.to(self.device)

    @cached_property
    def _orthogonal(self) -> bool:
        """Whether all rows are orthogonal to each other."""
        unit = self.rows / torch.linalg.vector_norm(self.rows, dim=-1, keepdim=True)
        return bool(((unit @ unit.mT).abs().sum(-1) < 1 + 1e-12).all())

    @cached_property
    def _priced_rows(self) -> tuple[FloatArray, FloatArray, BoolArray, NDArray[np.int64]]:
        """Rows, their bounds, which are equalities, and which violation each belongs to."""
        rows, bounds, equal = (part.cpu().numpy() for part in (self.rows, self.bounds, self.equal))
        return rows, bounds, equal, groups_of(self.linear)

    @cached_property
    def _unit_rows(self) -> tuple[FloatArray, FloatArray, BoolArray]:
        """Rows scaled to norm 1, their bounds, and which are equalities."""
        norms = torch.linalg.vector_norm(self.rows, dim=-1)
        rows = self.rows / norms.unsqueeze(-1)
        bounds = self.bounds / norms
        return rows.cpu().contiguous().numpy(), bounds.cpu().numpy(), self.equal.cpu().numpy()

    @cached_property
    def _inverse(self) -> Tensor:
        inverse: Tensor = torch.linalg.pinv(self.rows)
        return inverse

    def _stack_rows(self) -> tuple[Tensor, Tensor]:
        """All linear rows (G, m, n) and their bounds (G', m), where G and G' are 1 or B."""
        rows = [member.rows if member.rows.dim() == 3 else member.rows[None] for member in self.linear]
        bounds = [member.bounds if member.bounds.dim() == 2 else member.bounds[None] for member in self.linear]
        rows.append(torch.zeros(1, 0, self.size, dtype=torch.float64, device="cpu"))
        bounds.append(torch.zeros(1, 0, dtype=torch.float64, device="cpu"))
        stacked = []
        for parts in (rows, bounds):
            batch = max(len(part) for part in parts)
            stacked.append(torch.cat([part.expand(batch, *part.shape[1:]) for part in parts], 1).to(self.device))
        return stacked[0], stacked[1]

    def _common_batch(self) -> int | None:
        """B of the members that differ between samples; None where none does."""
        sizes: dict[int, str] = {}
        for member in self.members:
            for name, dims in _BATCHED.items():
                value = getattr(member, name, None)
                if value is not None and value.dim() == dims:
                    sizes.setdefault(len(value), member.name)
            n = getattr(member, "rows", getattr(member, "centre", None))
            if n is not None and n.shape[-1] != self.size:
                raise ShapeError(f"{member.name}: made for samples of {n.shape[-1]} entries, not of shape {self.shape}")
        if len(sizes) > 1:
            raise ShapeError(
                "constraints for batches of different sizes: " + "; ".join(f"{name}: {b}" for b, name in sizes.items())
            )
        return next(iter(sizes), None)

    @cached_property
    def _moved_balls(self) -> list[Ball]:
        return [Ball(b.name, b.centre.to(self.device), b.radius.to(self.device)) for b in self.balls]

    def _flatten(self, x: Tensor) -> Tensor:
        if tuple(x.shape[1:]) != self.shape or (self.batch is not None and len(x) != self.batch):
            batch = "any" if self.batch is None else self.batch
            raise ShapeError(
                f"samples of shape {tuple(x.shape)}; the constraints are for {self.shape}, in batches of {batch}"
            )
        return x.double().reshape(len(x), self.size)

    @staticmethod
    def _apply(rows: Tensor, flat: Tensor) -> Tensor:
        """``A x`` for each sample: (B, m)."""
        return flat @ rows[0].T if len(rows) == 1 else (rows @ flat.unsqueeze(-1)).squeeze(-1)


def _nearest_within(rows: FloatArray, bounds: FloatArray, equal: BoolArray, point: FloatArray) -> FloatArray | None:
    """Nearest point w with ``rows @ w <= bounds``, or ``=`` where ``equal``; None if daqp finds none.

    Rows have norm 1. daqp is asked for the way from the point to w, in units of the greatest violation, and asked again
    where the way was so long that its rounding still breaks a row.
    """
    sense = np.where(equal, 5, 0).astype(np.intc)  # 5: holds with equality from the start, and for good
    for _ in range(_MOST_WAYS):
        excess = rows @ point - bounds
        broken = np.where(equal, np.abs(excess), excess).max()
        if broken <= _EXACT * max(1.0, np.abs(point).max()):
            return point
        upper = -excess / broken
        lower = np.where(equal, upper, -1e30)  # which daqp takes for minus infinity
        way, _, status, _ = daqp.solve(
            np.eye(len(point)), np.zeros(len(point)), rows, upper, lower, sense, primal_tol=_EXACT
        )
        if status != 1:
            return None
        point = point + broken * way
    return None
