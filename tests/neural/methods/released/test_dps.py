"""DPS beside DPS2022/diffusion-posterior-sampling (effbde7) on a Gaussian whose noise prediction is exact."""

from __future__ import annotations

import pytest
import torch
from neural_models import Begun, Drawn

from bandits.experiments.diffusion.restoration_arms import declare_published
from bandits.neural.methods.diffusion.inverse.dps import dps
from bandits.neural.methods.diffusion.inverse.operators import Inpainting, Matrix
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.pipelines.schedule import Schedule

FILE = "dps"
SHAPE = (3, 8, 8)


def load_measurement(task, arrays):
    """Return the operator and the measurement of a task."""
    y = getattr(arrays, f"{task}_y")
    if task == "inpainting":
        return Inpainting(arrays.mask.expand(1, *SHAPE), SHAPE), y
    matrix = getattr(arrays, f"{task}_matrix")  # of one colour
    return Matrix(torch.kron(torch.eye(3, dtype=matrix.dtype), matrix), SHAPE), y.flatten(1)


@pytest.mark.parametrize("part", ["first", "end"])
@pytest.mark.parametrize(
    ("task", "omega", "clip"),
    [("inpainting", 0.5, True), ("super_resolution", 0.3, True), ("gaussian_deblur", 0.3, True),
     ("inpainting", 0.5, False)],
)  # fmt: skip  # a table
def test_dps_images_match_the_released_code(released, task, omega, clip, part):
    schedule = (Begun if part == "first" else Schedule)(tuple(released.alphas.tolist()))
    covariance = torch.kron(released.covariance_colours, torch.kron(released.covariance_side, released.covariance_side))
    model = GaussianEps(released.data_mean.flatten(), covariance, Schedule(schedule.alphas))

    class ImageModel:
        def eps(self, z, t, cond=None):
            return model.eps(z.flatten(1), t).reshape(z.shape)

    noise = Drawn(*released.noise[:, None])
    options = {"omega": omega, "eta_d": 1.0, "steps": 25, "init": released.start, "clip": clip}

    ours = dps(ImageModel(), *load_measurement(task, released), noise, schedule, **options)

    expected = getattr(released, f"{task}_{part}" + ("" if clip else "_unclipped"))
    torch.testing.assert_close(ours.x, expected, rtol=0, atol=1e-11)


def test_published_weights_match_the_released_settings(released):
    weights = dict(zip(released.published_tasks.tolist(), released.published_weights.tolist(), strict=True))
    task_of_operator = {
        "random": "inpainting",
        "box": "inpainting",
        "pool": "super_resolution",
        "gaussian_blur": "gaussian_deblur",
    }

    for operator, task in task_of_operator.items():
        assert declare_published("DPS", operator).parameters["options"]["omega"] == weights[task]
