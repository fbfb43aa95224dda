"""Attention feature aggregation (AFA): separate attention to a prompt and a reference, so that neither dominates.

Where all tokens stand in one row, those of a reference image bring its content along with its style. The mean of
several attentions, each with some of the groups, leaves the prompt a voice of its own (Rout et al., ICLR 2025), and of
the reference only the mean of its tokens is shown, which holds no positions. As its authors released it, with p for the
pooled text and m for that mean, all of them with the image's own tokens and the text:

    style alone          [p], [p, m], [m]
    style and content    [p], [p, content], [p, content, m], [p, m]

The formula in the paper's text leaves the text out of some of these, and shows the reference's tokens as they are.

References:
    [1] Rout et al., "RB-Modulation: Training-Free Stylization using Reference-Based Modulation", ICLR 2025.
    [2] github.com/google/RB-Modulation, ``utils.py``, ``Attention2D.forward``.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch import Tensor

from bandits import checks
from bandits.errors import BadParameter

Attend = Callable[[Tensor], Tensor]  # attention of fixed queries to some tokens (B, tokens, width)
Mix = Callable[[Attend, Tensor, Tensor, Tensor], Tensor]  # (attend, own, text, style), such as `aggregate`


def together(attend: Attend, own: Tensor, text: Tensor, style: Tensor) -> Tensor:
    """One attention to all tokens in a row: what `aggregate` is compared with, and how networks are trained."""
    return attend(torch.cat([own, text, style], 1))


def aggregate(
    attend: Callable[[Tensor], Tensor],
    own: Tensor,
    text: Tensor,
    style: Tensor,
    content: Tensor | None = None,
    pooled: Tensor | None = None,
) -> Tensor:
    """Mean of attentions to groups of tokens, each (B, tokens, width).

    Args:
        attend: Attention of fixed queries to some tokens.
        own: Tokens of the image itself; none of them, (B, 0, width), where a network attends to conditions alone.
        text: Of the prompt.
        style: Of the reference for the style.
        content: Of the reference for the content, if there is one.
        pooled: Of the whole prompt in few words, if the network has them.
    """
    p, m = text[:, :0] if pooled is None else pooled, style.mean(1, keepdim=True).expand_as(style)
    groups: list[tuple[Tensor, ...]] = [(p,), (p, m), (m,)]
    if content is not None:
        groups = [(p,), (p, content), (p, content, m), (p, m)]
    return torch.stack([attend(torch.cat([own, text, *group], 1)) for group in groups]).mean(0)


class Aggregated:
    """An attention processor of diffusers that aggregates what another one attends to.

    It takes the tokens in the order of Stable Cascade: the image's own, one for each query, then text, pooled text,
    style, content.
    What follows attention in the library's processors is linear, so the mean of their results is that of attentions.

    Args:
        inner: The processor that attends.
        style: Tokens of the reference for the style.
        content: Tokens of the reference for the content.
        active: Without it all tokens are attended to at once, as if this processor were not there.
        pooled: Tokens of the pooled text.
    """

    def __init__(self, inner: Any, style: int, content: int = 0, *, active: bool = True, pooled: int = 4) -> None:
        checks.count("style", style, 1)
        checks.count("content", content, 0)
        checks.count("pooled", pooled, 0)
        self.inner, self.style, self.content, self.active, self.pooled = inner, style, content, active, pooled

    def __call__(self, attn: Any, hidden_states: Tensor, encoder_hidden_states: Tensor, **more: Any) -> Tensor:
        """Attention of ``hidden_states`` (B, C, H, W) to tokens (B, N, width)."""

        def attend(tokens: Tensor) -> Tensor:
            attended: Tensor = self.inner(attn, hidden_states, encoder_hidden_states=tokens, **more)
            return attended

        if not self.active:
            return attend(encoder_hidden_states)
        own = hidden_states.shape[2:].numel()
        text = encoder_hidden_states.shape[1] - own - self.pooled - self.style - self.content
        if text < 1:
            raise BadParameter(
                f"{encoder_hidden_states.shape[1]} tokens are too few: {own} are the image's own, {self.style} of the "
                f"style, {self.content} of the content, {self.pooled} of the pooled text, and at least one must be of "
                f"the text"
            )
        parts = torch.split(encoder_hidden_states, [own, text, self.pooled, self.style, self.content], 1)
        return aggregate(attend, parts[0], parts[1], parts[3], parts[4] if self.content else None, parts[2])


def install(network: Any, style: int, content: int = 0, *, active: bool = True) -> int:
    """Put `Aggregated` on every attention of a ``StableCascadeUNet``; returns how many there are."""
    blocks = [module for module in network.modules() if type(module).__name__ == "SDCascadeAttnBlock"]
    for block in blocks:
        inner = block.attention.processor
        inner = inner.inner if isinstance(inner, Aggregated) else inner
        block.attention.set_processor(Aggregated(inner, style, content, active=active, pooled=network.config.clip_seq))
    return len(blocks)
