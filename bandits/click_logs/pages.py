"""Logs whose pages show several arms: which arms belong on a page, and at which place."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Any

from ..statistics.groups import Group, difference
from ..text.wording import listed, some
from .phrases import Unit, p_text

__all__ = ["page_of", "page_words"]


def page_of(rows: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """What these arms bring together if they stand in a random order, as a row like theirs."""
    total = sum(row["per_1000"] for row in rows)
    half = math.sqrt(sum(((row["high"] - row["low"]) / 2) ** 2 for row in rows))
    return {
        "arm": listed([row["arm"] for row in rows], "and"),
        "visitors": sum(row["visitors"] for row in rows),
        "per_1000": total,
        "low": max(total - half, 0.0) if min(row["low"] for row in rows) >= 0 else total - half,
        "high": total + half,
        "p": None,
    }


def page_words(
    about: Mapping[str, Any], rows: Sequence[Mapping[str, Any]], worse: Sequence[Mapping[str, Any]], level: float
) -> str:
    """Which arms to show together, and where the best one should stand.

    Args:
        about: What `LoggedPages.about` says of the log.
        rows: A row for each arm, the best first.
        worse: Those that are worse than each of the best.
        level: Confidence level at which places are told apart.
    """
    unit, n = Unit(about["clicks"] is not None), len(about["by_place"])
    page, others = page_of(rows[:n]), rows[n:]
    together = f"{unit.text(page['per_1000'])} {unit.name}"
    if len(worse) == len(others):
        words = f"Show {page['arm']} to everybody: together {together} instead of {unit.text(1000 * about['mean'])}."
        if others:
            p = p_text(max(row["p"] for row in others))
            words += f" Each is better than every other arm: {others[0]['arm']} comes next; {p}."
    else:
        words = f"The log does not show which {n} arms are best for everybody. {page['arm']} look best, with {together}"
        words += " together."
        if worse:
            words += f" Each is better than {some([row['arm'] for row in worse], 'and')}."
    return f"{words} {_place(about, unit, level)}"


def _place(about: Mapping[str, Any], unit: Unit, level: float) -> str:
    """Whether the place matters."""
    places = sorted(about["by_place"], key=lambda place: -place["mean"])
    best, last = (Group(place["counts_as"], place["mean"], place["sd"]) for place in (places[0], places[-1]))
    p = difference(last, best, level, groups=len(places)).p
    if not p < 1 - level:
        return "It does not show that the place matters."
    rates = [unit.text(1000 * group.mean) for group in (best, last)]
    where = f"Put the best one where {about['position']} is {places[0]['arm']}"
    return f"{where}: an arm gets {rates[0]} there, and {rates[1]} where it is {places[-1]['arm']}; {p_text(p)}."
