"""Attention feature aggregation beside google/RB-Modulation (c0c1f41)."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.methods.diffusion.styles.aggregation import aggregate, together

FILE = "rb_afa"


@pytest.mark.parametrize("with_content", [False, True])
def test_attention_is_aggregated_as_in_the_released_code(released, with_content):
    r = released
    heads = torch.nn.MultiheadAttention(8, int(r.heads), batch_first=True, dtype=torch.float64)
    weights = {name: getattr(r, name) for name in ("in_proj_weight", "in_proj_bias")}
    heads.load_state_dict(weights | {"out_proj.weight": r.out_proj_weight, "out_proj.bias": r.out_proj_bias})
    own = r.queries.flatten(2).mT

    def attend(tokens):
        return heads(own, tokens, tokens, need_weights=False)[0].mT.reshape(r.queries.shape)

    name = "content_style" if with_content else "style"
    content = r.content if with_content else None
    ours = aggregate(attend, own, r.text, r.style, content, r.pooled_text)
    torch.testing.assert_close(ours, getattr(r, f"{name}_output"), rtol=0, atol=1e-12)
    every = torch.cat([r.style, r.content], 1) if with_content else r.style
    at_once = together(attend, own, torch.cat([r.text, r.pooled_text], 1), every)
    torch.testing.assert_close(at_once, getattr(r, f"one_attention_{name}"), rtol=0, atol=1e-12)
