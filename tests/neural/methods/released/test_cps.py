"""CPS beside UTAustin-SwarmLab/TimeWeaver-CPS (ce8adb5) on series of a Gaussian whose noise prediction is exact."""

from __future__ import annotations

import pytest
import torch
from neural_models import Drawn

from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.cps import cps, gamma_weights
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.pipelines.schedule import Schedule, linear

FILE = "cps"
SHAPE = (12, 2)  # time steps, channels; the stored arrays are transposed
GAMMAS = {"exp": "exp", "lin": "linear_k", "quad": "quadratic"}


def extract_constraints(reference) -> Constraints:
    """Return constraints on the extremes, mean, mean change and three values of each channel of series (B, 2, 12)."""
    members = []
    for channel in range(2):
        x = reference[:, channel]
        for extreme, position in ((x.max(1), sets.argmax_at), (x.min(1), sets.argmin_at)):
            members.append(position(SHAPE, extreme.indices, channel))
            members.append(sets.value_at(SHAPE, extreme.indices, extreme.values, channel))
        members.append(sets.mean(SHAPE, x.mean(1), channel))
        members.append(sets.mean_change(SHAPE, (x[:, -1] - x[:, 0]) / 11, channel))
        members += [sets.value_at(SHAPE, time, x[:, time], channel) for time in (0, 5, 11)]
    return Constraints(SHAPE, members)


def test_estimates_are_projected_as_in_the_released_code(released):
    constraints = extract_constraints(released.reference)

    for weight, expected in zip(released.projection_weights.tolist(), released.projected, strict=True):
        ours = constraints.penalised(released.estimate.mT, weight).mT
        torch.testing.assert_close(ours, expected, rtol=0, atol=2e-9)


@pytest.mark.parametrize("name", GAMMAS)
def test_penalty_weights_match_the_released_code(released, name):
    stored_schedule = Schedule(tuple(released.alphas.tolist()))

    for schedule, prefix in ((stored_schedule, "weights"), (linear(200, 1e-4, 0.1), "published_weights")):
        ours = gamma_weights(GAMMAS[name], schedule, schedule.steps(len(schedule)), exact=False)
        torch.testing.assert_close(torch.tensor(ours, dtype=torch.float64), getattr(released, f"{prefix}_{name}"))


def test_sampled_series_match_the_released_code(released):
    schedule = Schedule(tuple(released.alphas.tolist()))
    mean = released.data_mean.mT
    covariance = released.data_covariance.permute(1, 0, 3, 2)
    law = GaussianEps(mean.flatten(), covariance.reshape(24, 24), schedule)

    class SeriesModel:
        def eps(self, z, t, cond=None):
            return law.eps(z.flatten(1), t).reshape(z.shape)

    noise = Drawn(released.start.mT, *released.noise.mT)

    ours = cps(SeriesModel(), extract_constraints(released.reference), noise, schedule, steps=20, exact=False).x.mT

    torch.testing.assert_close(ours, released.end, rtol=0, atol=1e-7)
