"""Bounds on regret in figures: their lines and legend entries."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from ...protocol import Bound
from ..results.cells import CellInfo
from .style import current, line_style, plain_text

ONE = "the asymptotic bound: ratio 1"
_DASHES = ["--", ":", "-."]
_FORMER_NAMES = {  # in the runs of releases up to 0.2.0
    "full-sharing bound (derived)": "lower bound, full cooperation",
    "bound for arms as tips (derived)": "lower bound, context unaware",
}


def all_bounds(facts: CellInfo, column: str = "regret") -> list[Bound]:
    """Return the environment's lower bounds, the main one first; none for a column other than regret."""
    if column != "regret":
        return []
    if facts.bound is None:
        return list(facts.more_bounds)
    return [facts.bound, *facts.more_bounds]


def stationary(bound: Bound | None) -> bool:
    """Whether a bound is known and one constant times ln t."""
    return bound is not None and len(bound.starts) == 1


def bound_line(label: str, k: int = 0) -> dict[str, Any]:
    """Return the line style of an environment's k-th bound."""
    return {
        "color": "black",
        "linestyle": _DASHES[k % len(_DASHES)],
        "linewidth": 0.75 * current().line,
        "label": label,
    }


def bound_name(bound: Bound, k: int = 0, t: str = "t") -> str:
    """Legend entry of an environment's k-th bound; the constant of the first is called C, of the second C′.

    It says that the bound is asymptotic: at a short horizon every good agent can lie below it. Figures of a single
    round call it ``t="T"``.
    """
    name = _FORMER_NAMES.get(bound.name, bound.name)
    if stationary(bound):
        return f"{name} (asymptotic), C{'′' * k} ln {t}"
    return f"{name} (asymptotic)"


def upper_name(agent: str) -> str:
    """Legend entry of an agent's guarantee."""
    return f"upper bound of {agent} (asymptotic)"


def upper_line(agent: str, i: int) -> dict[str, Any]:
    """Return the line style of the i-th agent's upper bound: thin, in its colour, with dashes that no agent has."""
    look = {"linestyle": (0, (10, 2, 1, 2, 1, 2)), "linewidth": 0.55 * current().line}
    return line_style(i) | look | {"label": plain_text(upper_name(agent))}


def constants(bounds: Sequence[Bound]) -> str:
    """Values of the constants that the legend has letters for, such as "C = 25, C′ = 40"."""
    known = {f"C{'′' * k}": bound.constant for k, bound in enumerate(bounds) if not np.isnan(bound.constant)}
    text = ", ".join(f"{letter} = {constant:.4g}" for letter, constant in known.items())
    # A lower bound of 0 promises no agent, and says nothing at all beside a positive one.
    if known and len(known) == len(bounds) and not any(known.values()):
        return f"{text}: the bound allows o(ln t)"
    return text


def no_ratio(facts: CellInfo) -> str:
    """Return the reason why regret has no ratio to the bound; empty if it has one."""
    if facts.bound is None:
        return "no bound is known"
    late = facts.checkpoints[facts.checkpoints >= min(10, facts.horizon)]
    if (facts.bound.at(late) > 0).all():
        return ""
    return "the bound is 0"
