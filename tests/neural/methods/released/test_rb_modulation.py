"""Attention feature aggregation beside google/RB-Modulation (c0c1f41)."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.methods.diffusion.styles.aggregation import aggregate, together

FILE = "rb_afa"


@pytest.mark.parametrize("with_content", [False, True])
def test_attention_is_aggregated_as_in_the_released_code(released, with_content):
    heads = torch.nn.MultiheadAttention(8, int(released.heads), batch_first=True, dtype=torch.float64)
    weights = {name: getattr(released, name) for name in ("in_proj_weight", "in_proj_bias")}
    weights |= {"out_proj.weight": released.out_proj_weight, "out_proj.bias": released.out_proj_bias}
    heads.load_state_dict(weights)
    image_tokens = released.queries.flatten(2).mT

    def attend(tokens):
        return heads(image_tokens, tokens, tokens, need_weights=False)[0].mT.reshape(released.queries.shape)

    name = "content_style" if with_content else "style"
    content = released.content if with_content else None

    ours = aggregate(attend, image_tokens, released.text, released.style, content, released.pooled_text)

    torch.testing.assert_close(ours, getattr(released, f"{name}_output"), rtol=0, atol=1e-12)

    reference_tokens = torch.cat([released.style, released.content], 1) if with_content else released.style
    single_attention = together(
        attend, image_tokens, torch.cat([released.text, released.pooled_text], 1), reference_tokens
    )
    torch.testing.assert_close(single_attention, getattr(released, f"one_attention_{name}"), rtol=0, atol=1e-12)
