"""Unlearning of documents from a fine-tuned adapter of a language model.

    model = with_lora(model, rank=8)    # or an adapter of your own: all weights with requires_grad are changed
    ...                                 # train it on your documents
    forget_documents(model, kept=[...], forgotten=[...], method="neg_grad_plus", lr=0.01, weight=0.3)

`unlearning_text` says which method suits a model. The smallest adapter, zero, is the base model itself. So the simplest
model that fits what is kept, which MinNorm-OG looks for, is the base model with as little as possible on top.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence

import torch
from torch import Tensor, nn

from bandits import checks
from bandits.errors import BadParameter
from bandits.neural.methods.language.predictors import Predictor, make_inputs_and_targets
from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks

from .methods import CLASSIFICATION, Method
from .request import Labels, Request


def windows(documents: Sequence[Sequence[int]], length: int) -> Tensor:
    """Cut documents into passages (N, length) that overlap, so that no end is lost. Shorter documents are left out."""
    checks.count("length", length, 2)
    passages = [
        list(document[start : start + length])
        for document in documents
        for start in sorted({*range(0, len(document) - length, length - 1), len(document) - length})
        if start >= 0
    ]
    return torch.tensor(passages, dtype=torch.long).reshape(-1, length)


def forget_documents(
    model: nn.Module,
    *,
    kept: Sequence[Sequence[int]],
    forgotten: Sequence[Sequence[int]],
    method: str = "neg_grad_plus",
    length: int = 32,
    steps: int = 50,
    seed: int = 0,
    mask: int | None = None,
    **options: float,
) -> None:
    """Unlearn documents by changing a model's trainable weights, such as its adapter, in place.

    Args:
        model: A language model of the library transformers, or of ``peft``. Frozen weights do not change.
        kept: Documents to keep, each a list of tokens. All are read in every step: with a vocabulary of 50,000 tokens,
            100 passages take about 2 GB.
        forgotten: Documents to forget.
        method: One of `methods.CLASSIFICATION` but "retrain".
        length: Number of tokens per passage.
        steps: Steps of AdamW.
        seed: Seed of the method's random draws.
        mask: The mask token of a model such as BERT; None for a causal model.
        options: Options of the method, such as ``lr=0.001``.

    Raises:
        BadParameter: A document to forget is shorter than a passage, or shares one with a document to keep, or there is
            nothing to keep.
    """
    passages = {tuple(passage) for passage in windows(kept, length).tolist()}
    for number, document in enumerate(forgotten):
        if len(document) < length:
            raise BadParameter(
                f"document {number} to forget has {len(document)} tokens, and passages have {length}: lower the length"
            )
        if any(tuple(passage) in passages for passage in windows([document], length).tolist()):
            raise BadParameter(f"document {number} to forget shares a passage with one to keep: take it out of one")

    supported = [name for name in CLASSIFICATION if name != "retrain"]
    defaults = {"samples": 8} if method == "minnorm_og" else {}
    unlearn = Method(method, supported, {**defaults, **options}, "documents")

    weight = next((parameter for parameter in model.parameters() if parameter.requires_grad), next(model.parameters()))
    noise = Noise(seed, [0], weight.device, weight.dtype)
    keep, forget = (
        make_inputs_and_targets(windows(group, length).to(weight.device)[None], mask) for group in (kept, forgotten)
    )
    checks.count("the passages to keep", keep[0].shape[1], 1, "give at least one document that is longer")

    was_training = model.training
    dtypes = {parameter.dtype for parameter in model.parameters()}
    learner = model if len(dtypes) == 1 else copy.deepcopy(model)  # Networks casts all weights to the adapter's dtype
    nets = Networks(lambda: Predictor(learner.eval(), mask), noise)  # vmap rejects dropout
    learner.train(was_training)

    readout = Labels(len(model.get_output_embeddings().weight))  # type: ignore[operator]  # all models of transformers have this method
    unlearn(Request(nets, keep, forget, readout, noise, steps=steps))
    with torch.no_grad():
        for name, parameter in model.named_parameters():
            if parameter.requires_grad:
                parameter.copy_(nets.weights[f"model.{name}"][0])
