"""Fixed-horizon, sequential and Thompson sampling designs for an A/B test, and the cost of each.

All end on the last day at the latest, and then ship the variant that looks best. A test that finds a difference earlier
ships earlier.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import numpy as np

from ...analysis.statistics.intervals import half_width
from ...numerics.arrays import FloatArray
from .traffic import History, Plan, Split, equal_split, play, thompson, top_two
from .z_test import always_valid, group_sequential, visitors_needed

_MOST_DAYS = 10**9


def _at_the_end(plan: Plan, alpha: float) -> FloatArray:
    """One look, on the last day."""
    return _daily_boundary(np.array([plan.days]), plan, group_sequential(np.ones(1), alpha))


def _every_week(plan: Plan, alpha: float) -> FloatArray:
    """A look about every 7 days."""
    looks = max(1, round(plan.days / 7))
    days = np.round(np.arange(1, looks + 1) * plan.days / looks).astype(int)
    return _daily_boundary(days, plan, group_sequential(days / plan.days, alpha))


def _every_night(plan: Plan, alpha: float) -> FloatArray:
    """A look every day, with an always-valid boundary."""
    return always_valid(np.arange(1, plan.days + 1) / plan.days, alpha)


def _until_significant(plan: Plan, alpha: float) -> FloatArray:
    """Uncorrected peeking: the test for one look, read every night until it is significant."""
    return np.full(plan.days, group_sequential(np.ones(1), alpha)[0])


def _daily_boundary(days: Any, plan: Plan, least: FloatArray) -> FloatArray:
    """Return the critical ``|z|`` of each day of the plan: ``least`` on these days, and infinity on the others."""
    limits = np.full(plan.days, np.inf)
    limits[days - 1] = least
    return limits


METHODS: dict[str, tuple[Split, Callable[[Plan, float], FloatArray]]] = {
    "A/B test": (equal_split, _at_the_end),
    "A/B test, weekly looks": (equal_split, _every_week),
    "A/B test, nightly looks": (equal_split, _every_night),
    "the same, uncorrected": (equal_split, _until_significant),
    "Thompson sampling": (thompson, _at_the_end),
    "top-two Thompson sampling": (top_two, _at_the_end),
}


@dataclass(frozen=True)
class Performance:
    """Mean cost, duration and power of a method.

    Attributes:
        method: Its name in `METHODS`.
        lost: Conversions lost during the days of the plan; after an early end, by what was shipped.
        lost_error: Half the width of a 95 % interval for it.
        lost_later: Conversions lost in as many days again, by what was shipped.
        right: Share of the replications that ship a best variant.
        days: Days until it ships.
        found: Share of the replications in which the test finds a difference.
        share: Largest share of the last day's visitors that one variant had.
    """

    method: str
    lost: float
    lost_error: float
    lost_later: float
    right: float
    days: float
    found: float
    share: float


def compare_methods(plan: Plan, replications: int = 10_000, seed: int = 0) -> list[Performance]:
    """Play every method on the same plan."""
    alpha = plan.alpha / (len(plan.rates) - 1)  # each variant is tested against the first
    histories: dict[Split, History] = {
        split: play(plan, split, replications, seed) for split in (equal_split, thompson, top_two)
    }
    return [
        _performance(name, plan, histories[split], limits(plan, alpha)) for name, (split, limits) in METHODS.items()
    ]


def _performance(method: str, plan: Plan, history: History, limits: FloatArray) -> Performance:
    crossed = history.z >= limits[:, None]
    significant = crossed.any(axis=0)
    last = np.where(significant, crossed.argmax(axis=0), plan.days - 1)
    lane = np.arange(len(last))
    gaps = max(plan.rates) - np.array(plan.rates)
    shipped = gaps[history.leader[last, lane]]
    rest = np.append(np.cumsum(plan.season()[::-1])[::-1][1:], 0.0)  # of the days after each day, in average days
    lost = history.lost[last, lane] + shipped * plan.visitors * rest[last]
    return Performance(
        method=method,
        lost=float(lost.mean()),
        lost_error=float(half_width(lost.std(ddof=1), len(lost))),
        lost_later=float(shipped.mean()) * plan.visitors * plan.days,
        right=float((shipped == 0).mean()),
        days=float(last.mean()) + 1,
        found=float(significant.mean()),
        share=float(history.share[-1].mean()),
    )


def days_needed(plan: Plan, first: float, second: float, alpha: float) -> int | None:
    """Days until an A/B test finds a significant difference between two rates with 80 % power; None if never.

    Conversions that are not known yet count as none, so the test sees smaller rates, as `traffic.play` has it.
    """

    def is_enough(days: int) -> bool:
        known = plan.share_known(days)
        visitors = days * plan.visitors / len(plan.rates)
        return visitors_needed(known * first, known * second, alpha) <= visitors

    days = bisect_left(range(1, _MOST_DAYS), True, key=is_enough) + 1
    return days if days < _MOST_DAYS else None
