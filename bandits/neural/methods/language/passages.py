"""Passages of text labelled by subject, for training and testing."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, NamedTuple

import torch
from torch import Tensor

from bandits.errors import BadParameter

if TYPE_CHECKING:
    from bandits.neural.noise import Noise


class Passages(NamedTuple):
    """N passages of L tokens.

    Attributes:
        tokens: Token ids, (N, L).
        subject: Index of each passage's subject, (N,).
    """

    tokens: Tensor
    subject: Tensor


def cut(texts: Mapping[str, str], tokenizer: Any, length: int) -> list[Tensor]:
    """Cut the text of each subject into passages (N, length). An incomplete last passage is dropped.

    Raises:
        BadParameter: A subject has fewer than four passages.
    """
    passages = []
    for name, text in texts.items():
        tokens = torch.tensor(tokenizer(text, add_special_tokens=False, verbose=False)["input_ids"], dtype=torch.long)
        if len(tokens) < 4 * length:
            raise BadParameter(
                f"text: '{name}' has {len(tokens)} tokens, expected {4 * length} or more: add text, take the subject "
                "out, or lower the length"
            )
        passages.append(tokens[: len(tokens) // length * length].reshape(-1, length))
    return passages


def split(subjects: list[Tensor], noise: Noise) -> tuple[Passages, Passages, Passages]:
    """Split each subject into a half for training, a quarter for validation and a quarter for testing.

    Each split is contiguous, because neighbouring passages are similar. The starting point is random.
    """
    parts: tuple[list[Tensor], ...] = ([], [], [])
    for passages, start in zip(subjects, noise.uniform(len(subjects))[0].tolist(), strict=True):
        rotated = passages.roll(int(start * len(passages)), 0)
        quarter = len(passages) // 4
        pieces = torch.split(rotated, [len(passages) - 2 * quarter, quarter, quarter])
        for part, piece in zip(parts, pieces, strict=True):
            part.append(piece)
    train, validation, test = (_join_subjects(part, noise) for part in parts)
    return train, validation, test


def draw(passages: Passages, count: int, noise: Noise) -> tuple[Passages, Passages]:
    """Draw up to ``count`` passages without replacement, and return the drawn passages and the rest."""
    order = noise.permutation(len(passages.subject))[0]
    first, rest = (Passages(passages.tokens[rows], passages.subject[rows]) for rows in (order[:count], order[count:]))
    return first, rest


def _join_subjects(subjects: list[Tensor], noise: Noise) -> Passages:
    labels = torch.cat([torch.full((len(passages),), k) for k, passages in enumerate(subjects)])
    return Passages(torch.cat(subjects).to(noise.device), labels.to(noise.device))
