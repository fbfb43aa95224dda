"""LoRA-ML on linear tasks and shallow networks beside jacob-block/peft-ml (bf9c67b)."""

from __future__ import annotations

import pytest
import torch
from neural_models import Drawn

from bandits.neural.methods.peft.linear_lora_ml import lora_ml
from bandits.neural.methods.peft.linear_tasks import Statistics
from bandits.neural.methods.peft.shallow import Samples, ShallowNet, retrain

FILE = "lora_ml"


def test_a_base_is_retrained_from_adapters_that_are_not_symmetric(released):
    r = released
    start = ShallowNet(r.A[None], r.shallow_c)
    data = Samples(r.shallow_x[None], r.shallow_y[None])
    drawn = Drawn(r.shallow_C.mT[None])  # B starts at 0
    ours = retrain(start, data, drawn, k=1, epochs=20, lr=float(r.shallow_lr), init=1.0, symmetric=False)
    torch.testing.assert_close(ours.A[0], r.shallow_run_A, rtol=0, atol=1e-12)
    torch.testing.assert_close(ours.c, r.shallow_run_c, rtol=0, atol=1e-12)


@pytest.mark.parametrize(("outer", "name"), [(1, "first"), (20, "twenty")])
def test_a_linear_base_is_retrained_as_in_the_released_code(released, outer, name):
    r = released
    samples = r.X.shape[-1]
    moments = r.X @ r.X.mT / samples, r.Y @ r.X.mT / samples, r.Y.square().sum(1).mean(-1)
    data = Statistics(*(one[None] for one in moments))
    rates = {"inner_lr": float(r.inner_lr), "outer_lr": float(r.outer_lr)}
    ours = lora_ml(data, Drawn(r.U[None, None]), k=1, outer=outer, init=1.0, **rates)
    torch.testing.assert_close(ours.A[0], getattr(r, f"linear_A_after_{name}"), rtol=0, atol=1e-12)
    torch.testing.assert_close(ours.U[0], getattr(r, f"linear_U_after_{name}"), rtol=0, atol=1e-12)
