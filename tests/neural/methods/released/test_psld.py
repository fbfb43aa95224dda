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


class Played(Schedule):
    """Plays the steps of the released run."""

    times = ()

    def steps(self, count, offset=0):
        return list(zip(self.times, (*self.times[1:], -1), strict=True))[:count]


def measured(task, arrays):
    """Operator and measurement; where A has no inverse, ``pinv`` is what the released code puts in its place.

    Inpainting is a matrix, too: hidden pixels have noise there, as in the released code, and none with `Inpainting`.
    """
    y, pixels = getattr(arrays, f"{task}_y"), torch.eye(36, dtype=torch.float64)
    colours = torch.eye(3, dtype=y.dtype)
    matrix = arrays.mask.flatten() * pixels if task == "inpainting" else getattr(arrays, f"{task}_matrix")
    operator = Matrix(torch.kron(colours, matrix), SHAPE)
    back = torch.kron(colours, getattr(arrays, f"{task}_back", pixels))
    operator.pinv = lambda y: (y @ back.mT).reshape(-1, *SHAPE)
    return operator, y.flatten(1)


@pytest.mark.parametrize("noise", ["plain", "renoised"])
@pytest.mark.parametrize("task", ["inpainting", "super_resolution", "gaussian_deblur"])
@pytest.mark.parametrize(("part", "steps"), [("first", 1), ("end", 10)])
def test_latents_are_those_of_the_released_code(released, task, noise, part, steps):
    r = released
    schedule = Played(tuple(r.alphas.tolist()), float(r.alphas[0]))
    object.__setattr__(schedule, "times", tuple(r.times.sort(descending=True).values.tolist()))
    law = GaussianEps(r.data_mean.flatten(), r.data_covariance, schedule)
    model = SimpleNamespace(eps=lambda z, t, cond=None: law.eps(z.flatten(1), t).reshape(z.shape))
    codec = SimpleNamespace(
        decode=lambda z: (z.flatten(1) @ r.decoder.mT + r.decoder_bias).reshape(-1, *SHAPE),
        encode=lambda x: (x.flatten(1) @ r.encoder.mT + r.encoder_bias).reshape(-1, 4, 3, 3),
    )
    operator, y = measured(task, r)
    extra = getattr(r, f"{task}_extra_noise")
    drawn = Drawn(*(one.reshape(1, *y.shape[1:]) for one in extra))
    how = {"omega": float(r.omega), "gamma": float(r.gamma), "projection": "pinv", "steps": steps, "init": r.start}
    how |= {"renoise_prediction": noise == "renoised", "sigma_y": float(r.sigma_y)}
    ours = psld(model, codec, operator, y, drawn, schedule, **how)
    torch.testing.assert_close(ours.z, getattr(r, f"{task}_{noise}_{part}"), rtol=0, atol=1e-11)
