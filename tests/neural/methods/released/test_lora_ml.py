"""LoRA-ML on linear tasks and shallow networks beside jacob-block/peft-ml (bf9c67b)."""

from __future__ import annotations

import pytest
import torch
from neural_models import Drawn

from bandits.neural.methods.peft.linear_lora_ml import lora_ml
from bandits.neural.methods.peft.linear_tasks import Statistics
from bandits.neural.methods.peft.shallow import Samples, ShallowNet, retrain

FILE = "lora_ml"


def test_shallow_retraining_with_asymmetric_adapters_matches_the_released_code(released):
    start = ShallowNet(released.A[None], released.shallow_c)
    data = Samples(released.shallow_x[None], released.shallow_y[None])
    drawn = Drawn(released.shallow_C.mT[None])  # B starts at 0

    ours = retrain(start, data, drawn, k=1, epochs=20, lr=float(released.shallow_lr), init=1.0, symmetric=False)

    torch.testing.assert_close(ours.A[0], released.shallow_run_A, rtol=0, atol=1e-12)
    torch.testing.assert_close(ours.c, released.shallow_run_c, rtol=0, atol=1e-12)


@pytest.mark.parametrize(("outer", "name"), [(1, "first"), (20, "twenty")])
def test_linear_retraining_matches_the_released_code(released, outer, name):
    n_samples = released.X.shape[-1]
    X = released.X
    Y = released.Y
    moments = X @ X.mT / n_samples, Y @ X.mT / n_samples, Y.square().sum(1).mean(-1)
    data = Statistics(*(moment[None] for moment in moments))
    rates = {"inner_lr": float(released.inner_lr), "outer_lr": float(released.outer_lr)}

    ours = lora_ml(data, Drawn(released.U[None, None]), k=1, outer=outer, init=1.0, **rates)

    torch.testing.assert_close(ours.A[0], getattr(released, f"linear_A_after_{name}"), rtol=0, atol=1e-12)
    torch.testing.assert_close(ours.U[0], getattr(released, f"linear_U_after_{name}"), rtol=0, atol=1e-12)
