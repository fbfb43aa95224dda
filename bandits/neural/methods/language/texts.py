"""Training texts: a synthetic language whose entropy is known, and pieces of a long text."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from functools import cache
from string import ascii_lowercase, ascii_uppercase
from typing import NamedTuple, Protocol

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from bandits.neural.noise import Noise

_AT_ONCE = 2**24  # counts of pairs


class Texts(Protocol):
    """A source of texts for each of B replications.

    Attributes:
        tokens: How many tokens there are, K, with the mask, which is the last.
        spell: How each token of a text is written.
        entropy: Nats per token, (B,); the least that any model can reach. NaN where it is unknown.
    """

    tokens: int
    spell: Callable[[Sequence[int]], list[str]]
    entropy: Tensor

    def draw(self, noise: Noise, count: int) -> Tensor:
        """Draw training texts for each replication, (B, count, L)."""

    def held_out(self, noise: Noise, count: int) -> Tensor:
        """Draw held-out texts, (B, count, L)."""

    def by_pairs(self, x: Tensor) -> Tensor | None:
        """Nats per token of texts x (B, N, L), (B,), by counts of pairs of neighbours; None if these say nothing."""


class RareWord:
    """A language in which one rare word decides how often each common word comes.

    A text has one rare word, anywhere, and else common ones, drawn from the table that belongs to the rare word. Every
    replication has a language of its own.

    Args:
        length: Tokens of a text, L.
        noise: Draws the languages.
        words: Number of rare words, and of common ones; 26 at most. They are written as capital and as small letters.
    """

    def __init__(self, length: int, noise: Noise, words: int = 24) -> None:
        self.length = length
        self.words = words
        self.tokens = 2 * words + 1
        letters = ascii_uppercase[:words] + ascii_lowercase[:words]
        self.spell = lambda text: [letters[token] for token in text]
        draws = np.stack([np.random.default_rng(seed).dirichlet([0.15] * words, words) for seed in noise.seeds()])
        self._table = torch.from_numpy((draws + 1e-4) / (1 + 1e-4 * words)).to(noise.device)  # (B, rare, common)
        each = -(self._table * self._table.log()).sum(-1).mean(-1)
        self.entropy = (math.log(words) + math.log(length) + (length - 1) * each) / length

    def draw(self, noise: Noise, count: int) -> Tensor:
        """Draw texts for each replication, (B, count, L)."""
        uniforms = noise.uniform(count, self.length).double()
        others = noise.uniform(count, 2).double()
        rare = (others[..., 0] * self.words).long()
        reached = self._table.cumsum(-1).gather(1, rare[..., None].expand(*rare.shape, self.words))
        common = (uniforms[..., None] > reached[..., None, :]).sum(-1).clamp_max(self.words - 1)
        position = (others[..., 1] * self.length).long()
        return (self.words + common).scatter(-1, position[..., None], rare[..., None])

    held_out = draw

    def by_pairs(self, x: Tensor) -> None:
        """Common words do not depend on their neighbours."""


class Tokens(NamedTuple):
    """A long text.

    Attributes:
        text: The number of each token.
        different: How many different tokens there are.
        spell: How each token of a part is written.
    """

    text: NDArray[np.int64]
    different: int
    spell: Callable[[Sequence[int]], list[str]]


class Pieces:
    """Pieces of a long text: one in ten for testing, the others for training.

    Args:
        long: The text.
        length: Tokens of a piece, L.
        noise: Says how many replications there are, and where.
    """

    def __init__(self, long: Tokens, length: int, noise: Noise) -> None:
        count = len(long.text) // length
        texts = torch.from_numpy(long.text[: count * length].reshape(count, length))
        texts = texts[np.random.default_rng(0).permutation(count)]
        cut = count // 10
        self._test = texts[:cut].to(noise.device)
        self._train = texts[cut:].to(noise.device)
        self.tokens = long.different + 1
        self.spell = long.spell
        self.entropy = torch.full((len(noise),), math.nan, device=noise.device)

    def draw(self, noise: Noise, count: int) -> Tensor:
        """Draw training texts for each replication, (B, count, L)."""
        return self._train[(noise.uniform(count).double() * len(self._train)).long()]

    def held_out(self, noise: Noise, count: int) -> Tensor:
        """Draw held-out texts, (B, count, L)."""
        return self._test[(noise.uniform(count).double() * len(self._test)).long()]

    def by_pairs(self, x: Tensor) -> Tensor:
        """Nats per token of texts x (B, N, L) by the token before, as often as it was seen in training texts.

        Rare pairs are mixed with single tokens. The first of a text has no other before it.
        """
        tokens = self.tokens - 1
        alone = torch.bincount(self._train.reshape(-1), minlength=tokens).double()
        alone = (alone + 0.5) / (alone + 0.5).sum()
        before = x[..., :-1]
        after = x[..., 1:]
        log_p = x.new_zeros(x[..., 1:].shape, dtype=alone.dtype)
        for some in before.unique().split(_AT_ONCE // tokens + 1):  # a table of all pairs may be too large
            row = torch.full((tokens,), -1, device=x.device)
            row[some] = torch.arange(len(some), device=x.device)
            first = row[self._train[:, :-1]]
            second = self._train[:, 1:]
            seen = (first * tokens + second)[first >= 0]
            pairs = torch.bincount(seen, minlength=len(some) * tokens).double().reshape(-1, tokens) + 5 * alone
            asked = row[before] >= 0
            log_p[asked] = (pairs / pairs.sum(-1, keepdim=True)).log()[row[before][asked], after[asked]]
        return -(alone.log()[x[..., 0]].sum(-1) + log_p.sum((-2, -1))) / x[0].numel()


def characters(text: str) -> Tokens:
    """A text whose tokens are its characters."""
    letters, numbers = np.unique(np.frombuffer(text.encode("utf-32-le"), dtype="<u4"), return_inverse=True)
    return Tokens(numbers, len(letters), lambda part: [chr(letters[token]) for token in part])


@cache
def manual() -> str:
    """Python's language reference as `help` shows it, in lower case and with single spaces."""
    from pydoc_data.topics import topics

    return " ".join(" ".join(topics.values()).lower().encode("ascii", "ignore").decode().split())
