"""ADLM's training loss beside the released code (2549ef0), and MDLM's bound beside kuleshov-group/mdlm (c112c52)."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.methods.language.anchored import anchored_loss, rare_tokens, warm_up_gamma

FILE = "adlm"


def loss(released, gamma):
    r = released
    weight = r.time_weight[:, None] * (r.hidden == int(r.mask))
    anchors = rare_tokens(r.texts, int(r.most))
    assert torch.equal(anchors.long(), r.anchors.long())
    how = {"hidden_only": False, "text_weight": r.time_weight}
    return anchored_loss(r.denoiser_logits, r.anchor_logits, r.texts, weight, anchors, gamma, **how)


def test_the_loss_counts_anchors_that_can_be_seen(released):
    torch.testing.assert_close(loss(released, float(released.gamma)), released.loss)
    for bound in (released.nelbo, released.mdlm_nelbo_per_token.mean()):
        torch.testing.assert_close(loss(released, 0.0), bound)


def test_gamma_grows_at_first(released):
    for step, gamma, expected in zip(released.steps, released.gamma_at_steps, released.loss_at_steps, strict=True):
        ours = warm_up_gamma(float(released.gamma), int(step), int(released.max_steps))
        assert ours == pytest.approx(float(gamma))
        torch.testing.assert_close(loss(released, ours), expected)
