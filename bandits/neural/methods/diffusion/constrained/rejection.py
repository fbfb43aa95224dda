"""Rejection sampling: draw unconstrained samples until the constraints hold. It is exact, but rarely succeeds.

A set with an equality is met with probability zero, so that only a tolerance makes acceptance possible; the share of
accepted draws is what this baseline is for.
"""

from __future__ import annotations

from typing import Any

import torch

from bandits import checks
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule

from ..models.interfaces import EpsModel
from ..models.sampler import Restored
from .projection import Constraints
from .unconstrained import unconstrained


def rejection(
    model: EpsModel,
    constraints: Constraints,
    noise: Noise,
    schedule: Schedule,
    *,
    tries: int = 10,
    tolerance: float = 1e-6,
    **sampler: Any,
) -> Restored:
    """Sample freely up to ``tries`` times, and keep each sample's first draw within the tolerance.

    Args:
        model: Noise model of series.
        constraints: What must hold.
        noise: One stream per sample.
        schedule: Schedule of the model.
        tries: Draws of each sample.
        tolerance: Largest violation that is accepted.
        sampler: steps, eta_d, ...: see `unconstrained`.

    Returns:
        The kept draws, or the one that breaks the constraints least where none was accepted. Flags: ``accepted`` (B,)
        and ``draws`` (B,), how many were accepted of the ``tries`` of each sample.
    """
    checks.count("tries", tries, 1)
    checks.at_least("tolerance", tolerance, 0, most=checks.FLOAT32_MAX)
    first = unconstrained(model, constraints, noise, schedule, **sampler)
    best = first.x
    least = constraints.largest_violation(first.x)
    forward = first.forward
    draws = (least <= tolerance).long()
    for _ in range(tries - 1):
        drawn = unconstrained(model, constraints, noise, schedule, **sampler)
        forward += drawn.forward
        violation = constraints.largest_violation(drawn.x)
        better = (least > tolerance) & (violation < least)
        best = torch.where(better.reshape(-1, *[1] * (best.dim() - 1)), drawn.x, best)
        least = torch.where(better, violation, least)
        draws = draws + (violation <= tolerance)
    return Restored(best, best, forward, 0, {"accepted": least <= tolerance, "draws": draws})
