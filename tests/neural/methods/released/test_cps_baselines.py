"""DiffTime and COP beside UTAustin-SwarmLab/TimeWeaver-CPS (ce8adb5)."""

from __future__ import annotations

import pytest
import torch
from neural_models import Begun, Drawn

from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.cop import objective
from bandits.neural.methods.diffusion.constrained.diff_time import diff_time
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.pipelines.schedule import Schedule

FILE = "cps_baselines"
SHAPE = (12, 2)  # moments, channels; the arrays have them the other way round


def asked(reference) -> Constraints:
    """What series (B, 2, 12) say of themselves, in each channel; two constraints ask for the place of an extreme."""
    members = []
    for channel in range(2):
        x = reference[:, channel]
        for extreme, position in ((x.max(1), sets.argmax_at), (x.min(1), sets.argmin_at)):
            members += [position(SHAPE, extreme.indices, channel)] * 2
            members.append(sets.value_at(SHAPE, extreme.indices, extreme.values, channel))
        members.append(sets.mean(SHAPE, x.mean(1), channel))
        members.append(sets.mean_change(SHAPE, (x[:, -1] - x[:, 0]) / 11, channel))
        members += [sets.value_at(SHAPE, moment, x[:, moment], channel) for moment in (0, 5, 11)]
    return Constraints(SHAPE, members)


@pytest.mark.parametrize("part", ["first", "end"])
@pytest.mark.parametrize("name", ["published", "stronger", "free", "off"])
def test_guidance_is_that_of_the_released_code_with_its_sign(released, name, part):
    r = released
    alphas = tuple(r.alphas.tolist())
    law = GaussianEps(r.data_mean.mT.flatten(), r.data_covariance.permute(1, 0, 3, 2).reshape(24, 24), Schedule(alphas))

    class OfSeries:
        def eps(self, z, t, cond=None):
            return law.eps(z.flatten(1), t).reshape(z.shape)

    schedule = (Begun if part == "first" else Schedule)(alphas)
    rho = -float(r.difftime_weights[["published", "stronger", "free", "off"].index(name)])
    how = {"steps": 20, "rho": rho, "known": name in ("published", "stronger")}
    ours = diff_time(OfSeries(), asked(r.reference), Drawn(r.start.mT), schedule, **how).x.mT
    torch.testing.assert_close(ours, getattr(r, f"difftime_{name}_{part}"), rtol=0, atol=1e-6)


@pytest.mark.parametrize(("name", "away"), [("cop", True), ("cop_ft", False)])
def test_what_cop_minimises_is_that_of_the_released_code(released, name, away):
    x = released.cop_series.clone().requires_grad_()
    liked = (released.cop_discriminator * x).flatten(1).sum(1) + released.cop_offset
    ours = objective(x, released.cop_seed, liked, float(released.cop_weight), away)
    torch.testing.assert_close(ours.detach(), getattr(released, f"{name}_objective"))
    (gradient,) = torch.autograd.grad(ours.sum(), x)
    torch.testing.assert_close(gradient, getattr(released, f"{name}_gradient"))
