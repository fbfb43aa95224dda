"""Unlearning baselines against jacob-block/overparameterized-unlearning (cff65b2)."""

from __future__ import annotations

import pytest
import torch
from neural_models import F64
from torch import nn

from bandits.neural.methods.unlearning import baselines
from bandits.neural.methods.unlearning.request import Labels, Request, unlearn
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks

FILE = "unlearning_baselines"
OPTIONS = {
    "neg_grad_plus": ["weight"], "ridge": ["weight", "decay"], "l1_sparse": ["weight"], "scrub": ["weight", "near"],
    "npo": ["beta"],
}  # fmt: skip  # a table


@pytest.mark.parametrize(("version", "weight_decay"), [("released", 0.01), ("no_decay", 0.0)])
@pytest.mark.parametrize("method", OPTIONS)
def test_unlearnt_weights_match_the_released_code(released, method, version, weight_decay):
    nets = Networks(lambda: nn.Sequential(nn.Linear(2, 5), nn.SiLU(), nn.Linear(5, 3)), Noise(0, [0], dtype=F64))
    kept = (released.kept_x[None], released.kept_y[None, :, None])
    forgotten = (released.forgotten_x[None], released.forgotten_y[None, :, None])
    arguments = kept, forgotten, Labels(3), Noise(0, [0], dtype=F64)
    Request(nets, *arguments, steps=3).move_to(released.weights[None])
    request = Request(nets, *arguments, steps=3)  # a new request takes the moved weights as the originals
    options = {name: float(getattr(released, f"{method}_{name}")) for name in OPTIONS[method]}

    unlearn(request, getattr(baselines, method), lr=float(released.lr), weight_decay=weight_decay, **options)

    expected = getattr(released, f"{method}_{version}_weights")[-1]
    torch.testing.assert_close(request.theta()[0], expected, rtol=0, atol=1e-12)
