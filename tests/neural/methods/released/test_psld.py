"""PSLD beside LituRout/PSLD (d734647) on Gaussian latents and an affine codec."""

from __future__ import annotations

from types import SimpleNamespace

import pytest
import torch
from neural_models import Drawn

from bandits.neural.methods.diffusion.inverse.operators import Matrix
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.pipelines.schedule import Schedule

FILE = "psld"
SHAPE = (3, 6, 6)


class RecordedSchedule(Schedule):
    """A schedule with the time steps of the released run."""

    times = ()

    def steps(self, count, offset=0):
        return list(zip(self.times, (*self.times[1:], -1), strict=True))[:count]


def load_measurement(task, arrays):
    """Return the operator and the measurement of a task. ``pinv`` is the back-projection of the released code.

    Inpainting is a matrix, too: hidden pixels have noise there, as in the released code, and none with `Inpainting`.
    """
    y = getattr(arrays, f"{task}_y")
    pixels = torch.eye(36, dtype=torch.float64)
    colours = torch.eye(3, dtype=y.dtype)
    matrix = arrays.mask.flatten() * pixels if task == "inpainting" else getattr(arrays, f"{task}_matrix")
    operator = Matrix(torch.kron(colours, matrix), SHAPE)
    back_projection = torch.kron(colours, getattr(arrays, f"{task}_back", pixels))
    operator.pinv = lambda y: (y @ back_projection.mT).reshape(-1, *SHAPE)
    return operator, y.flatten(1)


@pytest.mark.parametrize("noise", ["plain", "renoised"])
@pytest.mark.parametrize("task", ["inpainting", "super_resolution", "gaussian_deblur"])
@pytest.mark.parametrize(("part", "steps"), [("first", 1), ("end", 10)])
def test_psld_latents_match_the_released_code(released, task, noise, part, steps):
    schedule = RecordedSchedule(tuple(released.alphas.tolist()), float(released.alphas[0]))
    object.__setattr__(schedule, "times", tuple(released.times.sort(descending=True).values.tolist()))
    law = GaussianEps(released.data_mean.flatten(), released.data_covariance, schedule)
    model = SimpleNamespace(eps=lambda z, t, cond=None: law.eps(z.flatten(1), t).reshape(z.shape))
    codec = SimpleNamespace(
        decode=lambda z: (z.flatten(1) @ released.decoder.mT + released.decoder_bias).reshape(-1, *SHAPE),
        encode=lambda x: (x.flatten(1) @ released.encoder.mT + released.encoder_bias).reshape(-1, 4, 3, 3),
    )

    operator, y = load_measurement(task, released)
    extra_noise = getattr(released, f"{task}_extra_noise")
    drawn = Drawn(*(draw.reshape(1, *y.shape[1:]) for draw in extra_noise))
    options = {
        "omega": float(released.omega),
        "gamma": float(released.gamma),
        "projection": "pinv",
        "steps": steps,
        "init": released.start,
        "renoise_prediction": noise == "renoised",
        "sigma_y": float(released.sigma_y),
    }

    ours = psld(model, codec, operator, y, drawn, schedule, **options)

    torch.testing.assert_close(ours.z, getattr(released, f"{task}_{noise}_{part}"), rtol=0, atol=1e-11)
