"""What MinNorm-OG is compared with, beside jacob-block/overparameterized-unlearning (cff65b2)."""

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
def test_weights_are_those_of_the_released_code(released, method, version, weight_decay):
    r = released
    nets = Networks(lambda: nn.Sequential(nn.Linear(2, 5), nn.SiLU(), nn.Linear(5, 3)), Noise(0, [0], dtype=F64))
    kept, forgotten = (r.kept_x[None], r.kept_y[None, :, None]), (r.forgotten_x[None], r.forgotten_y[None, :, None])
    given = kept, forgotten, Labels(3), Noise(0, [0], dtype=F64)
    Request(nets, *given, steps=3).move_to(r.weights[None])
    request = Request(nets, *given, steps=3)  # which takes these weights for those before unlearning
    options = {name: float(getattr(r, f"{method}_{name}")) for name in OPTIONS[method]}
    unlearn(request, getattr(baselines, method), lr=float(r.lr), weight_decay=weight_decay, **options)
    torch.testing.assert_close(request.theta()[0], getattr(r, f"{method}_{version}_weights")[-1], rtol=0, atol=1e-12)
