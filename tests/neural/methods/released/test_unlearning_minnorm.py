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
def unlearning_request(released):
    nets = Networks(lambda: nn.Sequential(nn.Linear(1, 8), nn.SiLU(), nn.Linear(8, 1)), Noise(0, [0], dtype=F64))
    kept = released.kept_x[None], released.kept_y[None]
    forgotten = released.forgotten_x[None], released.forgotten_y[None]
    request = Request(nets, kept, forgotten, Numbers(), Noise(0, [0], dtype=F64), steps=3)
    request.move_to(released.weights[None])
    return request


@pytest.mark.parametrize(
    ("version", "stale", "weight_decay"),
    [("released", True, 0.01), ("no_decay", True, 0.0), ("answers_anew", False, 0.0)],
)
def test_weights_and_gradients_match_the_released_code(released, unlearning_request, version, stale, weight_decay):
    recorded = []

    def record_gradients(request, t, **options):
        loss = minnorm_og(request, t, **options)
        gradients = torch.autograd.grad(loss.sum(), request.nets.parameters(), retain_graph=True)
        recorded.append(torch.cat([gradient.flatten() for gradient in gradients]))
        return loss

    settings = {"g": float(released.g), "decay": float(released.decay), "stale": stale, "weight_decay": weight_decay}

    unlearn(unlearning_request, record_gradients, lr=float(released.lr), **settings)

    expected_gradients = getattr(released, f"minnorm_{version}_gradients")
    expected_weights = getattr(released, f"minnorm_{version}_weights")[-1]
    torch.testing.assert_close(torch.stack(recorded), expected_gradients, rtol=0, atol=1e-10)
    torch.testing.assert_close(unlearning_request.theta()[0], expected_weights, rtol=0, atol=1e-10)


def test_projection_matches_the_released_code(released, unlearning_request):
    gradients = output_gradients(unlearning_request, unlearning_request.kept[0])

    ours = simplify(unlearning_request.theta().detach(), gradients, float(released.g))[0]

    torch.testing.assert_close(ours, released.projected_weights, rtol=0, atol=1e-11)
