"""Fine-tuning of one transformer for T users ("readers"): shared weights, and weights of each user.

What adapts, and to whom, is all that the methods of `meta_lora_text` differ in:

    LoRA-ML:                min over W of sum_t min over theta_t of L_t(W, theta_t)
    standard retraining:    min over W of sum_t L_t(W)
    then, for a new user:   min over theta of L(W, theta), with W kept

W are the weights of the transformer; theta_t is an adapter of the library ``peft`` and a last layer, for user t.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection
from copy import deepcopy
from typing import Any

import torch
from torch import Tensor, nn
from torch.func import functional_call, vmap
from torch.nn.attention import SDPBackend, sdpa_kernel
from torch.nn.functional import binary_cross_entropy_with_logits
from torch.optim import AdamW

from bandits import checks
from bandits.neural.methods.language.encoders import PADDING, Classifier, with_lora
from bandits.neural.training.networks import descend

PARTS = ("transformer", "adapter", "last layer")


class Readers:
    """T users, each of whom says yes or no to passages.

    Args:
        transformer: A model of the library transformers, which is copied.
        count: Number of users T.
        own: Which of `PARTS` each user has alone.
        rank: Of the adapters.
        precision: Of matrix products: "float32", or "bfloat16" for mixed precision. Weights stay as they are.
    """

    def __init__(
        self, transformer: Any, count: int, own: Collection[str], rank: int = 8, precision: str = "float32"
    ) -> None:
        checks.count("readers", count, 1)
        body = deepcopy(transformer)
        self._adapted = "adapter" in own
        self._mixed = precision == "bfloat16"
        self._model = Classifier(with_lora(body, rank) if self._adapted else body).to(transformer.device)
        self._model.requires_grad_(False)
        self.own = {name: _copies(name, w, count) for name, w in self._model.named_parameters() if _part(name) in own}

    def __call__(self, passages: Tensor) -> Tensor:
        """Each user's logits (T, N) for its own passages (T, N, L)."""
        with torch.autocast(passages.device.type, torch.bfloat16, enabled=self._mixed):
            if (passages == PADDING).any():  # one user at a time, each only as far as its longest text
                each = [({name: w[user] for name, w in self.own.items()}, x) for user, x in enumerate(passages)]
                logits = torch.stack([functional_call(self._model, own, (x, True)) for own, x in each])
            else:
                with sdpa_kernel(SDPBackend.MATH):  # the faster kernels of attention know no vmap
                    logits = vmap(lambda own, x: functional_call(self._model, own, (x,)))(self.own, passages)
        return logits[..., 0]

    def fit(
        self,
        draw: Callable[[], tuple[Tensor, Tensor]],
        *,
        steps: int,
        lr: float,
        shared_lr: float = 0.0,
        head_lr: float | None = None,
    ) -> None:
        """Take steps of AdamW on passages and likes that ``draw`` returns, (T, N, L) and (T, N).

        Args:
            draw: Called at each step.
            steps: Number of steps.
            lr: Learning rate of what each user has alone; with 0 it stays as it is.
            shared_lr: Learning rate of what all share; with 0 it stays as it is.
            head_lr: Learning rate of the last layer, own or shared, in place of these.
        """
        trained = [(name, w, lr) for name, w in self.own.items()]
        if shared_lr:
            shared = [(name, w) for name, w in self._model.named_parameters() if name not in self.own]
            trained += [(name, w.requires_grad_(), shared_lr) for name, w in shared]
        by_rate = defaultdict(list)
        for name, w, rate in trained:
            by_rate[rate if head_lr is None or _part(name) != "last layer" else head_lr].append(w)
        groups = [{"params": weights, "lr": rate} for rate, weights in by_rate.items()]

        def loss() -> Tensor:
            passages, likes = draw()
            return binary_cross_entropy_with_logits(self(passages), likes, reduction="none").mean(1)

        fused = self._mixed or None  # faster, but it rounds differently: float32 keeps the bits of stored runs
        descend(loss, AdamW(groups, weight_decay=0, fused=fused), steps)

    def transformer(self) -> Any:
        """The transformer that they share. Adapters and last layers are thrown away."""
        body: Any = self._model.transformer
        return (body.unload() if self._adapted else body).requires_grad_(False)


def _part(name: str) -> str:
    if "lora_" in name:
        return "adapter"
    if name.startswith("last"):
        return "last layer"
    return "transformer"


def _copies(name: str, weight: Tensor, count: int) -> Tensor:
    """A copy for each user; adapters start from random directions of their own, drawn as ``peft`` does."""
    copies = weight.detach().expand(count, *weight.shape).clone()
    if "lora_A" in name:
        for copy in copies:
            nn.init.kaiming_uniform_(copy, a=5**0.5)
    return copies.requires_grad_()
