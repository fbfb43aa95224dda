"""ADLM's training loss beside the released code (2549ef0), and MDLM's bound beside kuleshov-group/mdlm (c112c52)."""

from __future__ import annotations

import pytest
import torch

from bandits.neural.methods.language.anchored import anchored_loss, rare_tokens, warm_up_gamma

FILE = "adlm"


def compute_loss(released, gamma):
    weight = released.time_weight[:, None] * (released.hidden == int(released.mask))
    anchors = rare_tokens(released.texts, int(released.most))
    assert torch.equal(anchors.long(), released.anchors.long())

    options = {"hidden_only": False, "text_weight": released.time_weight}
    return anchored_loss(
        released.denoiser_logits, released.anchor_logits, released.texts, weight, anchors, gamma, **options
    )


def test_loss_with_visible_anchors_matches_the_released_code(released):
    torch.testing.assert_close(compute_loss(released, float(released.gamma)), released.loss)
    for bound in (released.nelbo, released.mdlm_nelbo_per_token.mean()):
        torch.testing.assert_close(compute_loss(released, 0.0), bound)


def test_gamma_warm_up_matches_the_released_code(released):
    for step, gamma, expected in zip(released.steps, released.gamma_at_steps, released.loss_at_steps, strict=True):
        ours = warm_up_gamma(float(released.gamma), int(step), int(released.max_steps))
        assert ours == pytest.approx(float(gamma))
        torch.testing.assert_close(compute_loss(released, ours), expected)
