"""Personalisation tasks: simulated users ("readers") who each like half of the subjects, and their labels."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import cycle, islice
from typing import TYPE_CHECKING, NamedTuple, Protocol

import torch
from torch import Tensor

from bandits.neural.methods.language.passages import Passages
from bandits.neural.noise import Noise

if TYPE_CHECKING:
    from .readers import Readers


_BATCH_SIZE = 8  # passages of each user in a step


class Group(Protocol):
    """T users, with their labels of texts."""

    def __len__(self) -> int:
        """Return the number of users."""

    def draw(self) -> tuple[Tensor, Tensor]:
        """Draw a minibatch of texts (T, N, L) and binary labels (T, N) for each user."""

    def known(self, readers: Readers) -> float:
        """Return the accuracy of these users' models on held-out texts."""

    def get_test_set(self) -> tuple[Tensor, Tensor]:
        """Return each user's held-out texts (T, N, ...) and labels (T, N)."""


class Marks(NamedTuple):
    """The labels that T users give to passages.

    Attributes:
        likes: 1 for each subject that a user likes, else 0: (T, K).
        marked: Indices of the passages that each user has labelled, (T, n).
    """

    likes: Tensor
    marked: Tensor

    def answers(self, subject: Tensor) -> Tensor:
        """Return whether each user likes passages of these subjects (T, N) or (N,): 1 or 0, (T, N)."""
        return self.likes.gather(1, subject.expand(len(self.likes), subject.shape[-1]))

    def some(self, passages: Passages) -> Callable[[], tuple[Tensor, Tensor]]:
        """Return a function that draws a minibatch of passages (T, N, L) and labels (T, N) for each user."""

        def draw() -> tuple[Tensor, Tensor]:
            order = torch.rand(self.marked.shape, device="cpu").argsort(1)[:, :_BATCH_SIZE]
            chosen = self.marked.gather(1, order.to(self.marked.device))
            return passages.tokens[chosen], self.answers(passages.subject[chosen])

        return draw


@dataclass(frozen=True)
class Likes:
    """Users who like some subjects.

    Attributes:
        marks: The users' preferences and labelled passages.
        learn: The pool of training passages.
        asked: Held-out passages.
    """

    marks: Marks
    learn: Passages
    asked: Passages

    def __len__(self) -> int:
        """Return the number of users."""
        return len(self.marks.likes)

    def draw(self) -> tuple[Tensor, Tensor]:
        """Draw a minibatch of labelled passages for each user."""
        return self.marks.some(self.learn)()

    def known(self, readers: Readers) -> float:
        """Return the accuracy of the users' models on the held-out passages."""
        tokens, labels = self.get_test_set()
        with torch.no_grad():
            predicted = readers(tokens) > 0
        return float((predicted == labels.bool()).double().mean())

    def get_test_set(self) -> tuple[Tensor, Tensor]:
        """Return the held-out passages (T, N, L), and whether each user likes them (T, N)."""
        return self.asked.tokens.expand(len(self), *self.asked.tokens.shape), self.marks.answers(self.asked.subject)


def draw_readers(noise: Noise, subjects: int, passages: int, groups: Sequence[tuple[int, int]]) -> list[Marks]:
    """Draw groups of users, and the passages that each user has labelled.

    Each user likes a random half of the subjects, and users of different groups like different halves. If there are
    fewer distinct halves than users, halves repeat within a group.

    Args:
        noise: One stream.
        subjects: Number of subjects K, at least 4.
        passages: Number of passages in the pool.
        groups: Pairs (number of users, labelled passages per user). The second number is capped at ``passages``.
    """
    n_users = sum(count for count, _ in groups)
    halves = [tuple(sorted(noise.permutation(subjects)[0, : subjects // 2].tolist())) for _ in range(20 * n_users)]
    distinct = list(dict.fromkeys(halves))

    counts = [count for count, _ in groups]
    shares = [1] * len(groups)
    for _ in range(min(n_users, len(distinct)) - len(groups)):  # serve the group with the fewest halves per user
        shares[min(range(len(groups)), key=lambda group: shares[group] / counts[group])] += 1
    unused = cycle(distinct)
    pools = [list(islice(unused, share)) for share in shares]
    liked = [half for pool, count in zip(pools, counts, strict=True) for half in islice(cycle(pool), count)]

    likes = torch.zeros(n_users, subjects, device=noise.device)
    for row, half in zip(likes, liked, strict=True):
        row[list(half)] = 1
    return [
        Marks(part, torch.cat([noise.permutation(passages)[:, :marked] for _ in part]))
        for part, (_, marked) in zip(torch.split(likes, counts), groups, strict=True)
    ]
