"""Figures and sentences about a log of clicks."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ..text.numbers import count_text, number
from ..text.wording import listed

__all__ = ["Unit", "longer", "p_text", "some"]

MOST_TIMES = 100
MOST_NAMED = 4  # arms in a sentence


@dataclass(frozen=True)
class Unit:
    """What policies and arms are measured in: clicks of 1,000 visitors, or money and the like of one.

    Attributes:
        clicks: Whether rewards are clicks.
    """

    clicks: bool

    @property
    def head(self) -> str:
        """Above a column of numbers, in two lines."""
        return "clicks per\n1,000 visitors" if self.clicks else "reward\nper visitor"

    @property
    def name(self) -> str:
        """As it stands behind a number."""
        return "per 1,000 visitors" if self.clicks else "per visitor"

    def cell(self, per_1000: float) -> str:
        """A number for a table."""
        return f"{per_1000:.1f}" if self.clicks else number(per_1000 / 1000)

    def text(self, per_1000: float) -> str:
        """A number for a sentence."""
        return f"{per_1000:.1f}".removesuffix(".0") if self.clicks else count_text(per_1000 / 1000)


def some(names: Sequence[str], last: str) -> str:
    """Names in a sentence, of which only the first stand there if they are many: "a, b, c and 9 more"."""
    if len(names) <= MOST_NAMED:
        return listed(names, last)
    return listed([*names[: MOST_NAMED - 1], f"{len(names) - MOST_NAMED + 1} more"], last)


def p_text(p: float) -> str:
    """A p-value for people who want to know how sure a thing is."""
    return "p < 0.0001" if p < 0.5e-4 else f"p = {p:.1g}"


def longer(factor: float, name: str) -> str:
    """How much longer a log must be to show that something is as good as it looks; nothing if nobody has such a log."""
    if not factor <= MOST_TIMES:
        return ""
    times = f"{factor:.1f}" if factor < 3 else f"{float(f'{factor:.1g}'):,.0f}"
    return f" If {name} is as good as it looks, a log {times} times as long would show it."
