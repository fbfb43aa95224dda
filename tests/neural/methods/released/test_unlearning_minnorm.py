"""MinNorm-OG beside jacob-block/overparameterized-unlearning (cff65b2) on a small regression."""

from __future__ import annotations

import pytest
import torch
from neural_models import F64
from torch import nn

from bandits.neural.methods.unlearning.minnorm_og import minnorm_og, output_gradients, simplify
from bandits.neural.methods.unlearning.request import Numbers, Request, unlearn
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks

FILE = "unlearning_minnorm"


@pytest.fixture
def request_(released):
    r = released
    nets = Networks(lambda: nn.Sequential(nn.Linear(1, 8), nn.SiLU(), nn.Linear(8, 1)), Noise(0, [0], dtype=F64))
    samples = (r.kept_x[None], r.kept_y[None]), (r.forgotten_x[None], r.forgotten_y[None])
    request = Request(nets, *samples, Numbers(), Noise(0, [0], dtype=F64), steps=3)
    request.move_to(r.weights[None])
    return request


@pytest.mark.parametrize(
    ("version", "stale", "weight_decay"),
    [("released", True, 0.01), ("no_decay", True, 0.0), ("answers_anew", False, 0.0)],
)
def test_weights_and_gradients_are_those_of_the_released_code(released, request_, version, stale, weight_decay):
    seen = []

    def followed(request, t, **options):
        loss = minnorm_og(request, t, **options)
        gradients = torch.autograd.grad(loss.sum(), request.nets.parameters(), retain_graph=True)
        seen.append(torch.cat([one.flatten() for one in gradients]))
        return loss

    how = {"g": float(released.g), "decay": float(released.decay), "stale": stale, "weight_decay": weight_decay}
    unlearn(request_, followed, lr=float(released.lr), **how)
    close = {"rtol": 0, "atol": 1e-10}
    torch.testing.assert_close(torch.stack(seen), getattr(released, f"minnorm_{version}_gradients"), **close)
    torch.testing.assert_close(request_.theta()[0], getattr(released, f"minnorm_{version}_weights")[-1], **close)


def test_the_projection_is_that_of_the_released_code(released, request_):
    gradients = output_gradients(request_, request_.kept[0])
    ours = simplify(request_.theta().detach(), gradients, float(released.g))[0]
    torch.testing.assert_close(ours, released.projected_weights, rtol=0, atol=1e-11)
