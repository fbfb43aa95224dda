"""ADLM, the anchored diffusion language model: it first predicts the tokens that decide the rest (Rout et al. 2025).

Two networks stand one behind the other. The *anchor network* y reads the text with its masks; the *denoiser* x reads
nothing but the logits of y. Important words, the anchors A(x), are rare ones: they stand in their text at most tau
times. The anchor network is told to find them:

    ANELBO(x) = NELBO(x) + gamma E[ sum over hidden anchors l of -log y_l(x_l | z_t) ],     gamma = 0.003, tau = 5

Training minimises it. It is no bound that one could report: the likelihood is still bounded by the NELBO alone.

References:
    [1] Rout, Caramanis and Shakkottai, "Anchored Diffusion Language Model", NeurIPS 2025. The released code counts
        anchors that are not hidden, too (``hidden_only=False``), and lets gamma grow at first (`warmed`).
"""

from __future__ import annotations

from typing import Any

import torch
from torch import Tensor, nn

from .masked_diffusion import surprise, without_mask
from .transformer import Blocks


class Anchored(nn.Module):
    """Anchor network and denoiser.

    Args:
        tokens: How many there are, K, with the mask.
        length: Tokens of a text, L.
        width: Of the stream between blocks.
        first, second: Blocks of the anchor network and of the denoiser.
        attention: For `Blocks`.
    """

    def __init__(self, tokens: int, length: int, width: int, first: int, second: int, **attention: Any) -> None:
        super().__init__()
        self.words = nn.Embedding(tokens, width)
        self.anchor = Blocks(length, width, first, tokens, **attention)
        self.between = nn.Linear(tokens, width)
        self.denoiser = Blocks(length, width, second, tokens, **attention)

    def forward(self, z: Tensor) -> tuple[Tensor, Tensor]:
        """Logits of the denoiser and of the anchor network, each (N, L, K), for texts z (N, L)."""
        y = self.anchor(self.words(z))
        return self.denoiser(self.between(y)), y


def rare_tokens(x: Tensor, most: int) -> Tensor:
    """The anchors A(x): which tokens stand at most so many times in their text x (..., L)."""
    return (x[..., :, None] == x[..., None, :]).sum(-1) <= most


def anchored_loss(
    logits: Tensor,
    y: Tensor,
    x: Tensor,
    weight: Tensor,
    anchors: Tensor,
    gamma: float,
    *,
    hidden_only: bool = True,
    text_weight: Tensor | None = None,
) -> Tensor:
    """ANELBO of texts x (N, L), by token.

    Args:
        logits: Of the denoiser, for the texts with some tokens hidden.
        y: Logits of the anchor network.
        x: The texts.
        weight: Of each token, from `hide`.
        anchors: Which tokens the anchor network is to find, (N, L).
        gamma: Weight of that.
        hidden_only: Only where they are hidden, as in the paper; its code also counts the others.
        text_weight: Weight of the others, (N,); by default that of the tokens that are hidden in their text.
    """
    denoising = (surprise(without_mask(logits), x) * weight).sum(-1)
    if gamma == 0:
        return denoising.mean() / x.shape[-1]
    if hidden_only:
        counted = weight
    elif text_weight is None:
        counted = weight.amax(-1)[..., None]
    else:
        counted = text_weight[..., None]
    anchoring = (surprise(y.log_softmax(-1), x) * counted * anchors).sum(-1)
    return torch.mean(denoising + gamma * anchoring) / x.shape[-1]


def warmed(gamma: float, step: int, steps: int) -> float:
    """Gamma in a step of the released training, which counts from 0: at most the share of the steps that are done."""
    return min(gamma, step / steps)
