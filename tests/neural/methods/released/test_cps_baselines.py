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
SHAPE = (12, 2)  # time steps, channels; the stored arrays are transposed


def extract_constraints(reference) -> Constraints:
    """Return constraints on features of each channel of series (B, 2, 12). Positions of extremes count twice."""
    members = []
    for channel in range(2):
        x = reference[:, channel]
        for extreme, position in ((x.max(1), sets.argmax_at), (x.min(1), sets.argmin_at)):
            members += [position(SHAPE, extreme.indices, channel)] * 2
            members.append(sets.value_at(SHAPE, extreme.indices, extreme.values, channel))
        members.append(sets.mean(SHAPE, x.mean(1), channel))
        members.append(sets.mean_change(SHAPE, (x[:, -1] - x[:, 0]) / 11, channel))
        members += [sets.value_at(SHAPE, time, x[:, time], channel) for time in (0, 5, 11)]
    return Constraints(SHAPE, members)


@pytest.mark.parametrize("part", ["first", "end"])
@pytest.mark.parametrize("name", ["published", "stronger", "free", "off"])
def test_diff_time_matches_the_released_code_with_the_sign_of_rho_flipped(released, name, part):
    alphas = tuple(released.alphas.tolist())
    covariance = released.data_covariance.permute(1, 0, 3, 2).reshape(24, 24)
    law = GaussianEps(released.data_mean.mT.flatten(), covariance, Schedule(alphas))

    class SeriesModel:
        def eps(self, z, t, cond=None):
            return law.eps(z.flatten(1), t).reshape(z.shape)

    schedule = (Begun if part == "first" else Schedule)(alphas)
    rho = -float(released.difftime_weights[["published", "stronger", "free", "off"].index(name)])
    options = {"steps": 20, "rho": rho, "known": name in ("published", "stronger")}

    ours = diff_time(
        SeriesModel(), extract_constraints(released.reference), Drawn(released.start.mT), schedule, **options
    ).x.mT

    torch.testing.assert_close(ours, getattr(released, f"difftime_{name}_{part}"), rtol=0, atol=1e-6)


@pytest.mark.parametrize(("name", "away"), [("cop", True), ("cop_ft", False)])
def test_cop_objective_and_gradient_match_the_released_code(released, name, away):
    x = released.cop_series.clone().requires_grad_()
    realism = (released.cop_discriminator * x).flatten(1).sum(1) + released.cop_offset

    ours = objective(x, released.cop_seed, realism, float(released.cop_weight), away)

    torch.testing.assert_close(ours.detach(), getattr(released, f"{name}_objective"))

    (gradient,) = torch.autograd.grad(ours.sum(), x)
    torch.testing.assert_close(gradient, getattr(released, f"{name}_gradient"))
