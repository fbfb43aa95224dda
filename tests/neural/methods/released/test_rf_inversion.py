"""RF-Inversion beside the pipeline that its authors point to, in huggingface/diffusers, on independent normal data."""

from __future__ import annotations

import pytest
import torch
from neural_models import Drawn

from bandits.experiments.diffusion.edit_photographs import EditPhotographs
from bandits.neural.methods.diffusion.flows.flow import Flow
from bandits.neural.methods.diffusion.flows.rf_inversion import edit, invert
from bandits.neural.methods.diffusion.models.analytic import GaussianFlow

FILE = "rf_inversion"


@pytest.fixture
def flow(released):
    empty = GaussianFlow(released.empty_mean, released.empty_variance)
    conditioned = GaussianFlow(released.told_mean, released.told_variance)

    class Prompted:
        def u(self, y, t, cond):
            return (conditioned if cond else empty).u(y, t)

    return Flow(Prompted(), released.grid.tolist(), cond="a prompt")


def test_image_is_inverted_as_in_the_released_code(released, flow):
    ours = invert(flow, released.image, released.target_noise, gamma=float(released.gamma), grid="official")

    torch.testing.assert_close(ours, released.inverted, rtol=0, atol=1e-7)  # the library's times are float32


@pytest.mark.parametrize(("name", "decay"), [("edited", 0.0), ("decayed", 1.0)])
def test_image_is_edited_as_in_the_released_code(released, flow, name, decay):
    options = {"eta": float(released.eta), "start": float(released.start), "stop": float(released.stop), "decay": decay}

    ours = edit(flow, released.inverted, released.image, Drawn(), **options)

    torch.testing.assert_close(ours, getattr(released, name), rtol=0, atol=1e-7)


def test_photographs_are_inverted_on_the_released_grid_by_default():
    assert EditPhotographs(model="a folder").options["grid"] == "official"
    assert EditPhotographs(model="a folder", options={"grid": "exact"}).options["grid"] == "exact"
