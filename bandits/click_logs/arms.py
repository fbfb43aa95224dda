"""Which arm would be best if everybody saw it? A log shows that before any policy is played."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from scipy.special import ndtri

from ..statistics.groups import Group, difference, interval
from ..text.wording import some
from .pages import page_of, page_words
from .phrases import Unit, longer, p_text

__all__ = ["ArmComparison", "called", "compare_arms"]

POWER = 0.84  # with which a longer log would show a difference: the normal quantile of 80 %


@dataclass(frozen=True)
class ArmComparison:
    """How the arms did.

    Attributes:
        rows: One for each arm, the best first: ``arm``, ``visitors`` who saw it, what it brings ``per_1000`` visitors
            with its interval from ``low`` to ``high``, and ``p``: of no difference to the best arm, corrected for the
            number of arms, None for the best.
        decided: Whether the best arm is better than every other.
        beats_some: Whether it is better than at least one. Else it may look best by chance.
        words: The conclusion, in a few sentences.
        page: Where a page shows several arms, the row of the best ones together. All the above then says of each of
            them what it says of the best arm.
    """

    rows: tuple[dict[str, Any], ...]
    decided: bool
    beats_some: bool
    words: str
    page: dict[str, Any] | None = None

    @property
    def best(self) -> dict[str, Any]:
        """The row of the best arm, or of the best ones together."""
        return self.page or self.rows[0]


def compare_arms(about: Mapping[str, Any], level: float = 0.95) -> ArmComparison:
    """Compare the arms of a log.

    Args:
        about: What `Logged.about` or `LoggedPages.about` says of the log.
        level: Confidence level of the intervals, and of calling an arm better.
    """
    arms = sorted(about["by_arm"], key=lambda arm: -arm["mean"])
    groups = [Group(arm["counts_as"], arm["mean"], arm["sd"]) for arm in arms]
    rows: list[dict[str, Any]] = []
    best = groups[: len(about["by_place"]) if "by_place" in about else 1]
    for arm, group in zip(arms, groups, strict=True):
        low, high = interval(group, level)
        others = [difference(group, other, level, groups=len(groups)).p for other in best if len(rows) >= len(best)]
        p = math.nan if not others or any(map(math.isnan, others)) else max(others)
        rows.append(
            {
                "arm": called(arm["arm"], about["action"]),
                "visitors": arm["visitors"],
                "per_1000": 1000 * group.mean,
                "low": 1000 * low,
                "high": 1000 * high,
                "p": None if math.isnan(p) else p,
            }
        )
    worse = [row for row in rows if row["p"] is not None and row["p"] < 1 - level]
    decided = len(worse) == len(rows) - len(best)
    if "by_place" in about:
        words = page_words(about, rows, worse, level)
        return ArmComparison(tuple(rows), decided, bool(worse), words, page_of(rows[: len(best)]))
    unit = Unit(about["clicks"] is not None)
    if decided:
        words = _winner(rows, unit, 1000 * about["mean"])
    else:
        words = _open(rows, worse, unit)
        if len(rows) == 2:
            words += longer(_times(groups[0], groups[1], level), rows[0]["arm"])
    return ArmComparison(tuple(rows), decided, bool(worse), words)


def called(arm: str, column: str) -> str:
    """Numbers say more with the name of their column: "ad 3"."""
    return f"{column} {arm}" if arm.replace(".", "", 1).isdigit() else arm


def _winner(rows: Sequence[Mapping[str, Any]], unit: Unit, shown: float) -> str:
    best, second = (unit.text(row["per_1000"]) for row in rows[:2])
    p = p_text(max(row["p"] for row in rows[1:]))
    advice = f"Show {rows[0]['arm']} to everybody: {best} {unit.name} instead of {unit.text(shown)}. It is better than "
    if len(rows) == 2:
        return advice + f"{rows[1]['arm']}: {best} against {second}, {p}."
    return advice + f"every other arm: {rows[1]['arm']} comes next, with {second}; {p}."


def _open(rows: Sequence[Mapping[str, Any]], worse: Sequence[Mapping[str, Any]], unit: Unit) -> str:
    """The conclusion where some arms may be as good as the best."""
    best, others = rows[0], [row["arm"] for row in rows[1:] if row not in worse]
    looks = f"{best['arm']} looks best, with {unit.text(best['per_1000'])} {unit.name}"
    if best["per_1000"] == rows[-1]["per_1000"]:
        return f"All arms did equally well: {unit.text(best['per_1000'])} {unit.name}."
    if not worse:
        return f"The log does not show which arm is best for everybody. {looks}."
    beaten = some([row["arm"] for row in worse], "and")
    return f"{looks}. It is better than {beaten}. The log cannot tell whether it is better than {some(others, 'or')}."


def _times(best: Group, second: Group, level: float) -> float:
    """How many times as long a log would show this difference of two arms with a power of 80 %."""
    gap = best.mean - second.mean
    error = math.hypot(best.spread / math.sqrt(best.n), second.spread / math.sqrt(second.n))
    needed = -float(ndtri((1 - level) / 2)) + POWER
    return (needed * error / gap) ** 2 if gap > 0 and error > 0 else math.nan
