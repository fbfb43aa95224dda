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


_AT_ONCE = 8  # passages of each user in a step


class Group(Protocol):
    """T users, with their labels of texts."""

    def __len__(self) -> int:
        """The number of users."""

    def draw(self) -> tuple[Tensor, Tensor]:
        """A few texts for each, (T, N, L), and whether they said yes, (T, N)."""

    def known(self, readers: Readers) -> float:
        """Accuracy of these users' models on held-out texts."""


class Marks(NamedTuple):
    """The labels that T users give to passages.

    Attributes:
        likes: 1 for each subject that a user likes, else 0: (T, K).
        marked: The passages that each has marked, by number, (T, n).
    """

    likes: Tensor
    marked: Tensor

    def answers(self, subject: Tensor) -> Tensor:
        """Whether each user likes passages of these subjects (T, N) or (N,): 1 or 0, (T, N)."""
        return self.likes.gather(1, subject.expand(len(self.likes), subject.shape[-1]))

    def some(self, passages: Passages) -> Callable[[], tuple[Tensor, Tensor]]:
        """A function that draws a few of the marked passages for each user, (T, N, L), with the labels, (T, N)."""

        def draw() -> tuple[Tensor, Tensor]:
            order = torch.rand(self.marked.shape, device="cpu").argsort(1)[:, :_AT_ONCE]
            chosen = self.marked.gather(1, order.to(self.marked.device))
            return passages.tokens[chosen], self.answers(passages.subject[chosen])

        return draw


@dataclass(frozen=True)
class Likes:
    """Users who like some subjects.

    Attributes:
        marks: What they think.
        learn: Passages that they have marked, among others.
        asked: Held-out ones.
    """

    marks: Marks
    learn: Passages
    asked: Passages

    def __len__(self) -> int:
        """The number of users."""
        return len(self.marks.likes)

    def draw(self) -> tuple[Tensor, Tensor]:
        """A few of the marked passages for each user."""
        return self.marks.some(self.learn)()

    def known(self, readers: Readers) -> float:
        """Share of the held-out passages for which it is known whether they like them."""
        with torch.no_grad():
            yes = readers(self.asked.tokens.expand(len(self), *self.asked.tokens.shape)) > 0
        return float((yes == self.marks.answers(self.asked.subject).bool()).double().mean())


def draw_readers(noise: Noise, subjects: int, passages: int, groups: Sequence[tuple[int, int]]) -> list[Marks]:
    """Draw groups of users, and what each of them has marked.

    No two groups have a user who likes the same subjects. If there are fewer halves than users, they repeat within a
    group.

    Args:
        noise: One stream.
        subjects: Number of subjects K, at least 4.
        passages: How many there are to mark.
        groups: Number of users, and of the passages that each marks; all of them at most.
    """
    wanted = sum(count for count, _ in groups)
    halves = [tuple(sorted(noise.permutation(subjects)[0, : subjects // 2].tolist())) for _ in range(20 * wanted)]
    different = list(dict.fromkeys(halves))
    counts = [count for count, _ in groups]
    shares = [1] * len(groups)
    for _ in range(min(wanted, len(different)) - len(groups)):  # the next half goes where users have the fewest each
        shares[min(range(len(groups)), key=lambda group: shares[group] / counts[group])] += 1
    unused = cycle(different)
    pools = [list(islice(unused, share)) for share in shares]
    liked = [half for pool, count in zip(pools, counts, strict=True) for half in islice(cycle(pool), count)]
    likes = torch.zeros(wanted, subjects, device=noise.device)
    for row, half in zip(likes, liked, strict=True):
        row[list(half)] = 1
    return [
        Marks(part, torch.cat([noise.permutation(passages)[:, :marked] for _ in part]))
        for part, (_, marked) in zip(torch.split(likes, counts), groups, strict=True)
    ]
