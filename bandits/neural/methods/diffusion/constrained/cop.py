"""COP: constrained optimisation around a given series (Coletta et al., NeurIPS 2023), a baseline of CPS.

    COP       minimise  -mean (x - seed)^2 - realism * critic(x)   over  x in C,   from a real series
    COP-FT    minimise  +mean (x - seed)^2 - realism * critic(x)   over  x in C,   from a generated one

So COP makes new series out of real ones by moving away from them (``away``), and COP-FT repairs generated ones. The
authors' critic is a discriminator that was trained with their generator. Without one, it is the model's own here: minus
how much its denoiser changes x at a low noise level, which leaves likely series alone.

Solved by projected gradient descent with Nesterov's momentum, restarted whenever it points uphill (O'Donoghue and
Candes, 2015), for each sample on its own.

References:
    [1] Coletta et al., "On the Constrained Time-Series Generation Problem", NeurIPS 2023.
    [2] ``constrained_optimization_for_ts_generation`` in constrained_synthesis_helper_functions.py,
        https://github.com/UTAustin-SwarmLab/TimeWeaver-CPS.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, TypeAlias

import torch
from torch import Tensor

from bandits import checks
from bandits.errors import BadParameter
from bandits.neural.errors import ShapeError
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule

from ..models.interfaces import EpsModel
from ..models.sampler import Restored, check_weights
from .common import begin, finish
from .projection import Constraints

Critic: TypeAlias = Callable[[Tensor], Tensor]  # series (B, ...) -> how real they look (B,)


def objective(x: Tensor, seeds: Tensor, liked: Tensor, realism: float, away: bool) -> Tensor:
    """The objective of the module's docstring, (B,); ``liked`` is the critic's score of x."""
    apart = (x - seeds).square().flatten(1).mean(1)
    return (-apart if away else apart) - realism * liked


def cop(
    model: EpsModel,
    constraints: Constraints,
    noise: Noise,
    schedule: Schedule,
    *,
    seeds: Tensor,
    away: bool = False,
    critic: Critic | None = None,
    realism: float = 1.0,
    level: int | None = None,
    rate: float = 0.2,
    iterations: int = 100,
    **sampler: Any,
) -> Restored:
    """Change series as little as the constraints and the model ask for.

    Args:
        model: Noise model of series, differentiable.
        constraints: What must hold.
        noise: One stream per sample; only its precision is used.
        schedule: Schedule of the model.
        seeds: Series to start from, (B, *shape).
        away: Move away from the seeds, instead of staying near.
        critic: Says how real series look; the model's denoiser if not given.
        realism: Weight of the critic.
        level: Index of the schedule at which the model denoises; a tenth of the schedule if not given.
        rate: Step size; too large a one diverges.
        iterations: Steps of the descent.
        sampler: cond, uncond, scale: see ``Diffusion``.
    """
    check_weights(realism=realism, rate=rate)
    checks.yes_or_no("away", away)
    checks.count("iterations", iterations, 1)
    if level is not None:
        checks.whole("level", level, 0, len(schedule) - 1, "an index of the schedule")
    if not isinstance(seeds, Tensor):
        raise BadParameter(f"seeds must be a tensor of series (B, *shape), got {seeds!r}")
    diffusion, first = begin(model, constraints, noise, schedule, steps=1, **sampler)
    if seeds.shape != first.shape:
        raise ShapeError(f"seeds have shape {tuple(seeds.shape)}, expected {tuple(first.shape)}")
    t = len(schedule) // 10 if level is None else level
    scale = math.sqrt(schedule.alpha(t))
    seeds = seeds.double()
    x = ahead = constraints.project(seeds)
    half = x[0].numel() / 2  # steps are as long as if squares were summed, and halved

    def liked(x: Tensor) -> Tensor:
        if critic is not None:
            return critic(x)
        return -(x - diffusion.denoise(scale * x, t)[1]).square().flatten(1).mean(1)

    momentum = torch.ones(len(x), dtype=x.dtype, device=x.device)
    for _ in range(iterations):
        ahead = ahead.detach().requires_grad_()
        gradient = diffusion.gradient(half * objective(ahead, seeds, liked(ahead), realism, away), ahead)
        new = constraints.project(ahead.detach() - rate * gradient)
        uphill = ((ahead.detach() - new) * (new - x)).flatten(1).sum(1) > 0
        momentum = torch.where(uphill, 1.0, momentum)
        later = (1 + (1 + 4 * momentum**2).sqrt()) / 2
        share = torch.where(uphill, 0.0, (momentum - 1) / later).reshape(-1, *[1] * (x.dim() - 1))
        ahead = new + share * (new - x)
        x = new
        momentum = later
    return finish(diffusion, x)
