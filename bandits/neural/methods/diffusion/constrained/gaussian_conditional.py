"""The exact conditional law of a Gaussian prior under linear constraints: what CPS approximates, as a control.

Only where the prior is Gaussian and the constraints are linear. Equalities condition the Gaussian; inequalities
truncate what is left, and are kept by a Markov chain whose law is exact
(`bandits.neural.methods.diffusion.constrained.truncated_gaussian`). A measure on which a method beats this control,
such as the distance to one reference, rewards something else than sampling, or punishes the prior.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
import torch
from scipy.optimize import linprog
from torch import Tensor

from bandits import checks
from bandits.errors import BadParameter
from bandits.neural.errors import InfeasibleError
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule
from bandits.protocol import FloatArray

from ..models.analytic import GaussianEps
from ..models.interfaces import EpsModel
from ..models.sampler import Restored
from .projection import Constraints
from .truncated_gaussian import bounce

_NO_WALL = 1e-9  # norm of a row below which equalities alone decide it


def gaussian_conditional(
    model: EpsModel,
    constraints: Constraints,
    noise: Noise,
    schedule: Schedule,
    *,
    trajectories: int = 50,
    **sampler: Any,
) -> Restored:
    """Draw from the prior given the constraints: float64, (B, *shape).

    Args:
        model: Must be a ``GaussianEps``; its law is used, and no noise is predicted.
        constraints: They must be linear.
        noise: One stream per sample.
        schedule: Not used.
        trajectories: Quarter periods of the chain from the middle of the constraints on.
        sampler: Not used.

    Raises:
        BadParameter: The model is not Gaussian, or a constraint is not linear.
    """
    if not isinstance(model, GaussianEps) or constraints.program is not None:
        raise BadParameter("the exact conditional distribution needs a Gaussian prior and linear constraints")
    checks.count("trajectories", trajectories, 1)
    constraints.require_batch(len(noise))
    constraints.require_feasible()
    draws = noise.normal(trajectories, constraints.size).double().cpu().numpy()
    mean, covariance = (part[0].double().cpu().numpy() for part in (model.law.means, model.law.covariances))
    rows = constraints.rows.cpu().numpy()
    bounds = constraints.bounds.cpu().numpy()
    equal = constraints.equal.cpu().numpy()
    root = np.linalg.cholesky(covariance)
    x = np.empty((len(noise), constraints.size))
    own = len(rows) > 1 or len(bounds) > 1
    for lane in range(len(noise)):
        if own or not lane:
            a, b = (part[lane if len(part) > 1 else 0] for part in (rows, bounds))
            room = _feasible_set(mean, root, (a[equal], b[equal]), (a[~equal], b[~equal]))
        x[lane] = mean + root @ room.draw(draws[lane])
    drawn: Tensor = torch.from_numpy(x).reshape(-1, *constraints.shape).to(constraints.device)
    return Restored(drawn, drawn)


@dataclass(frozen=True)
class _FeasibleSet:
    """The feasible set of z in ``mean + root @ (start + z)``: the null space of the equalities, within walls.

    Attributes:
        start: The least point that satisfies the equalities, (n,).
        within: Projection on their null space, (n, n).
        walls, bounds: ``walls @ z <= bounds``.
        middle: A z far from all walls, (n,).
    """

    start: FloatArray
    within: FloatArray
    walls: FloatArray
    bounds: FloatArray
    middle: FloatArray

    def draw(self, draws: FloatArray) -> FloatArray:
        """``start + z`` for a standard normal z, after one quarter period for each row of draws."""
        z = self.middle.copy()
        bounce(self.walls, self.bounds, z, np.ascontiguousarray(draws @ self.within))
        point: FloatArray = self.start + z
        return point


def _feasible_set(
    mean: FloatArray,
    root: FloatArray,
    equalities: tuple[FloatArray, FloatArray],
    inequalities: tuple[FloatArray, FloatArray],
) -> _FeasibleSet:
    rows = equalities[0] @ root
    inverse = np.linalg.pinv(rows, rcond=1e-10)
    within = np.eye(len(mean)) - inverse @ rows
    start = inverse @ (equalities[1] - equalities[0] @ mean)
    walls = inequalities[0] @ root @ within
    bounds = inequalities[1] - inequalities[0] @ (mean + root @ start)
    real = np.linalg.norm(walls, axis=1) > _NO_WALL
    walls, bounds = walls[real], bounds[real]
    return _FeasibleSet(start, within, np.ascontiguousarray(walls), bounds, within @ _middle(walls, bounds))


def _middle(walls: FloatArray, bounds: FloatArray) -> FloatArray:
    """Centre of a largest ball within the walls, of radius 1 at most."""
    n = walls.shape[1]
    if not len(walls):
        return np.zeros(n)
    norms = np.linalg.norm(walls, axis=1, keepdims=True)
    limits = [(None, None)] * n + [(0, 1)]
    solution = linprog([0.0] * n + [-1.0], np.hstack([walls, norms]), bounds, bounds=limits, method="highs")
    if solution.status != 0 or solution.x[-1] <= 0:
        raise InfeasibleError(
            "the feasible set has no interior: the conditional distribution has no density to draw from"
        )
    middle: FloatArray = solution.x[:n]
    return middle
