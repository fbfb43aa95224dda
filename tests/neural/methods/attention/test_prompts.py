"""GPT-2 on the contexts of the attention studies."""

from __future__ import annotations

import pytest
import torch
from torch.optim import Adam

from bandits.neural.methods.attention.contexts import draw_contexts
from bandits.neural.methods.attention.prompts import Prompted, small_gpt2, tokens
from bandits.neural.methods.attention.window import attend
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks, descend

transformers = pytest.importorskip("transformers", reason="transformers is not installed: the extra neural has it")

D = 3
EXAMPLES = 6


def make_contexts(count=4):
    basis = torch.eye(D)[None]
    parameters = {"function": "affine", "examples": EXAMPLES, "basis": basis, "lipschitz": 1.0, "noise_std": 0.1}
    return draw_contexts(Noise(0, [0]), count, **parameters)


def test_prediction_uses_every_example_and_no_query_label():
    x, y, q, _ = (part[0] for part in make_contexts())
    model = Prompted(small_gpt2(), D)

    prediction = model(x, y, q)

    assert prediction.shape == (4,)
    for example in range(EXAMPLES):
        changed_labels = y.clone()
        changed_labels[:, example] += 1
        assert ((model(x, changed_labels, q) - prediction).abs() > 1e-6).all()
    assert (tokens(x, y, q)[:, -1, D:] == 0).all()


def test_one_head_with_keys_x_and_values_y_is_softmax_attention():
    """The last entry of a token flags examples, so that attention can skip the query token."""
    x, y, q, _ = (part[0] for part in make_contexts())
    width = D + 2
    M = torch.randn(D, D, generator=torch.Generator().manual_seed(0))
    layer = small_gpt2(width, layers=1, heads=1).h[0].attn

    query, key, value = torch.zeros(3, width, width)
    query[:D, :D] = M.T * width**0.5  # attention divides by the root of the width
    key[: D + 2, : D + 2] = torch.diag(torch.tensor([1.0] * D + [0.0, 1.0]))
    value[D, 0] = 1
    bias = torch.zeros(3 * width)
    bias[D + 1] = 100.0  # attends only to tokens that are examples

    with torch.no_grad():
        layer.c_attn.weight.copy_(torch.cat([query, key, value], 1))
        layer.c_attn.bias.copy_(bias)
        layer.c_proj.weight.copy_(torch.eye(width))
        predicted = layer(tokens(x, y, q))[0][:, -1, 0]

    assert torch.allclose(predicted, attend(x, y, q @ M.T), atol=1e-5)


def test_frozen_model_from_a_folder_learns_in_context(tmp_path):
    small_gpt2().save_pretrained(tmp_path)
    body = transformers.AutoModel.from_pretrained(tmp_path).requires_grad_(False)
    networks = Networks(lambda: Prompted(body, D), Noise(0, range(2)))
    x, y, q, target = (part.expand(2, *part.shape[1:]) for part in make_contexts(16))

    def loss():
        return networks.each(lambda net, x, y, q, target: (net(x, y, q) - target).square().mean(), x, y, q, target)

    initial_loss = loss().detach()

    final_loss = descend(loss, Adam(networks.parameters(), lr=0.02), 30)

    assert (final_loss < 0.7 * initial_loss).all()
