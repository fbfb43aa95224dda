"""Baselines that learn nothing across contexts: least squares, and a window cross-validated in each context."""

from __future__ import annotations

import torch
from torch import Tensor

from .contexts import Context
from .window import attend

_KAPPAS = tuple(0.5 * 1.6**i for i in range(14))  # 0.5 to 225


def least_squares(context: Context) -> Tensor:
    """Fit a line with an offset to each context, and follow it to the query, (B, C)."""
    x, q = (torch.cat([points, torch.ones_like(points[..., :1])], dim=-1) for points in (context.x, context.q))
    gram = x.mT @ x + 1e-6 * torch.eye(x.shape[-1], dtype=x.dtype, device=x.device)
    line: Tensor = torch.linalg.solve(gram, (x.mT @ context.y[..., None]))[..., 0]
    return (q * line).sum(-1)


def cross_validated(context: Context) -> Tensor:
    """Softmax attention with the kappa that predicts each example of the context best from the others, (B, C)."""
    near = context.x @ context.x.mT
    near.diagonal(dim1=-2, dim2=-1).fill_(-torch.inf)
    labels = context.y[..., None]
    errors = [((torch.softmax(k * near, -1) @ labels)[..., 0] - context.y).square().mean(-1) for k in _KAPPAS]
    kappa = torch.tensor(_KAPPAS, dtype=near.dtype, device=near.device)[torch.stack(errors).argmin(0)]
    return attend(context.x, context.y, kappa[..., None] * context.q)
