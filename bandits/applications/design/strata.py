"""Periods and segments along which the split changes.

Visitors of a Sunday differ from those of a Monday. If a variant had a tenth of the visitors on one day and half of them
on the next, then totals compare days rather than variants (Simpson's paradox). The same holds for any other column.

In a row for each visitor, a column may also be a result of the variant, such as the pages seen. Comparing within its
entries would hide the effect, and values cannot tell the two apart. So it is a `Doubt`.
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from ...analysis.statistics.groups import split_p
from ...io.tables.columns import is_number
from ...numerics.arrays import FloatArray, IntArray
from . import names
from .columns import MOST_CODES, SAME, holds_times, time_readings
from .estimates import Sample, compare, error_of
from .questions import Doubt
from .rows import Rows, combined, crossed
from .totals import keys, named_strata
from .units import BY_CHANCE, Unit

MOST_DRIFT = 0.05  # of a variant's share of the visitors from stratum to stratum
MOST_SHIFT = 0.25  # standard errors by which a smaller drift may move a difference
MOST_LEVELS = 100  # of numbers that name periods or segments
FAR = 20  # times their range from 0, numbers are readings of a clock rather than amounts
BINS = 20  # into which a column of more numbers is cut


@dataclass(frozen=True)
class Period:
    """The periods of a test, such as its days.

    Attributes:
        column: The column that says it.
        number: For each row, the number of its period, in the order of time as far as that is known, (n,).
        days: Days from the first to the last, both included; None if the column does not tell.
    """

    column: str
    number: IntArray
    days: int | None = None


def find_period(rows: Rows, sample: Sample) -> Period | None:
    """The column that is called date, or else the first with dates that no outcome decides."""
    if "date" in rows.reading.columns and "date" not in rows.columns:
        return None
    dated = (name for name in rows.others() if holds_times(rows.table, name))
    dated = (name for name in dated if rows.are_totals or not _decides_outcome(sample, rows.levels(name)))
    if (name := rows.columns.get("date") or next(dated, None)) is None:
        return None
    number, days = _periods(rows, name)
    column = rows.table.frame[name]
    is_visit = "date" in rows.columns or rows.are_totals or column.is_monotonic_increasing  # not a date of birth
    if not number.any():
        return None
    return Period(name, number, days if is_visit else None)


def _periods(rows: Rows, name: str) -> tuple[IntArray, int | None]:
    """The day of each row, or its hour within one day, or its entry; and how many days that is."""
    import pandas as pd

    column = rows.table.frame[name]
    if name == rows.reading.columns.get("date"):  # then it may hold serial numbers, whatever it is called
        found = rows.table.time_readings(name, dated=True)
    else:
        found = time_readings(rows.table, name)
    times, *other_readings = found or [None]
    if times is None and column.dtype.kind in "iu" and column.max() < 1000 and names.phrase(name).startswith("day"):
        times = pd.to_datetime(column, unit="D")  # day 1, day 2
    if times is None:
        if is_number(column) and column.nunique() > min(MOST_LEVELS, len(column) / 2) and not rows.are_totals:
            bins = int(np.clip(len(column) // 10, 1, BINS))
            edges = np.nanquantile(column.astype(float), np.arange(1, bins) / bins)
            column = pd.Series(np.searchsorted(edges, column.astype(float))).where(column.notna())
        return _numbered(column, sort=is_number(column)), None
    days = times.dt.normalize().dropna().drop_duplicates().sort_values()
    if len(days) < 2:
        return _numbered(times.dt.hour, sort=True), None
    step = days.diff().min()  # of weeks, the last one counts whole
    if other_readings and step > np.timedelta64(7, "D"):  # 01/02 may be in January: --days then says how long it ran
        return _numbered(times.dt.normalize(), sort=True), None
    length = math.ceil((days.iloc[-1] - days.iloc[0] + step) / np.timedelta64(1, "D"))
    return _numbered(times.dt.normalize(), sort=True), length


def _numbered(column: Any, *, sort: bool) -> IntArray:
    return np.asarray(column.factorize(sort=sort, use_na_sentinel=False)[0], dtype=np.int64)


def alternates(period: Period, sample: Sample) -> bool:
    """Whether variants took turns, each period having one (a switchback test)."""
    seen = crossed(period.number, sample.variant, sample.size)
    turns = np.count_nonzero(np.diff(seen.argmax(axis=0))) + 1
    return bool((seen > 0).sum(axis=0).max() == 1 and turns >= 2 * len(seen))


def find_strata(
    rows: Rows, sample: Sample, period: Period | None, assigned: FloatArray, unit: Unit | None
) -> dict[str, IntArray]:
    """The columns within whose entries variants must be compared, with the entry of each row.

    Args:
        rows: The table. It gets a `Doubt` for each column that may be a stratum.
        sample: Its outcomes.
        period: Its periods, if it has any.
        assigned: How many units of randomisation each row stands for, (n,).
        unit: What was randomised, or pairs the rows; only ranges of its numbers can be strata.
    """
    strata = {name: _entries(rows, name) for name in named_strata(rows)}
    taken = unit.column if unit else None
    if period is not None and period.column != taken and _split_changes(sample, period.number, assigned):
        strata[period.column] = period.number
    if "stratum" in rows.reading.columns and strata.keys() - {period and period.column}:
        return strata
    candidates = keys(rows) if rows.are_totals else rows.others()
    if not rows.are_totals and "user" in rows.columns and _is_clock(rows.column("user")):
        candidates.append(rows.columns["user"])  # users may be numbered as they came
    if unit and unit.is_nested and taken and not rows.are_totals and _is_clock(rows.table.frame[taken]):
        taken = None  # units may be numbered as they came
    for name in candidates:
        if name in (taken, period and period.column) or (levels := _levels(rows, sample, name)) is None:
            continue
        known = replace(sample, stratum=combined(list(strata.values())))
        finer = combined([known.strata, levels])
        if finer is None or _tells_variant(sample, levels) or not _split_changes(known, finer, assigned):
            continue
        if rows.are_totals and "stratum" not in rows.reading.columns:
            strata[name] = levels
            continue
        if not rows.are_totals and (_decides_outcome(sample, levels) or _shift(known, finer) <= 2 * MOST_SHIFT):
            continue
        what = f"the split differs along '{name}', which is a stratum unless the variant affects it"
        rows.notes.append(what)
        if "stratum" not in rows.reading.columns:
            rows.doubts.append(Doubt(what, rows.reading.naming(stratum="none"), rows.reading.naming(stratum=name)))
    return strata


def _entries(rows: Rows, name: str) -> IntArray:
    """The stratum of each row by a column: its day, its entry, or its part of the range of many numbers."""
    column = rows.table.frame[name]
    if is_number(column) or holds_times(rows.table, name):
        return _periods(rows, name)[0]
    return rows.levels(name)


def _levels(rows: Rows, sample: Sample, name: str) -> IntArray | None:
    """The strata that a column would give; None if it is an id, or a result by its name or its values."""
    column = rows.table.frame[name]
    if rows.are_totals:
        return rows.levels(name)
    if _is_clock(column):
        entries = _entries(rows, name)
        if _numbers_sorted_rows(column, entries, sample.variant):
            return None
        return entries
    if names.is_outcome(name):
        return None
    if is_number(column) and _is_measured(column):
        visitors = [group.n for group in sample.groups]
        if split_p(visitors, [1] * len(visitors)) >= BY_CHANCE:  # nothing else suggests that the split changed
            return None
    if not is_number(column) and 2 * column.nunique() > len(column) and not holds_times(rows.table, name):
        return None
    return _entries(rows, name)


def _is_clock(column: Any) -> bool:
    """Whether numbers may count time, whatever they are called: they are in order, or far from 0 like Unix times."""
    if not is_number(column) or column.nunique() <= MOST_CODES:
        return False
    is_ordered = column.is_monotonic_increasing or column.is_monotonic_decreasing
    return bool(is_ordered or column.min() > FAR * (column.max() - column.min()))


def _numbers_sorted_rows(column: Any, entries: IntArray, variant: IntArray) -> bool:
    """Whether rows were numbered after they were sorted: variants then take turns far more rarely than by chance."""
    first = np.unique(column.to_numpy(dtype=float), return_index=True)[1]  # of each number, in their order
    seen = crossed(entries[first], variant[first])
    by_chance = (seen.sum(axis=0) - (seen**2).sum(axis=0) / seen.sum(axis=0)).sum()
    return bool(np.count_nonzero(np.diff(variant[first])) < by_chance / 2)


def _is_measured(column: Any) -> bool:
    """Whether numbers are many, or some far rarer than others, as those of periods are not."""
    counts = column.value_counts()
    return bool(len(counts) > MOST_LEVELS or (len(counts) > MOST_CODES and counts.max() > 5 * counts.min()))


def _decides_outcome(sample: Sample, levels: IntArray) -> bool:
    """Whether a column is a step on the way to the outcome, or comes after it: one of its entries decides it."""
    happened = sample.total != 0
    size = np.bincount(levels)
    yes = np.bincount(levels, happened)
    share = happened.mean()
    chance = np.where(yes == 0, (1 - share) ** size, np.where(yes == size, share**size, 1.0))
    return bool(chance.min() < BY_CHANCE**2)


def _tells_variant(sample: Sample, levels: IntArray) -> bool:
    """Whether a column describes the variants: it nearly tells them, or one variant has a single entry of two."""
    seen = crossed(levels, sample.variant, sample.size)
    tells = seen.max(axis=0).sum() >= SAME * seen.sum() > seen.sum(axis=1).max()
    return bool(tells or (seen.shape == (2, 2) and (seen == 0).any() and (sample.size == 1).all()))


def _split_changes(sample: Sample, finer: IntArray, assigned: FloatArray) -> bool:
    """Whether finer strata than the sample's have other splits: beyond chance, and by enough to matter."""
    from scipy.special import chdtrc

    seen = crossed(finer, sample.variant, assigned)
    coarse = crossed(sample.strata, sample.variant, assigned)
    parent = np.zeros(seen.shape[1], dtype=np.int64)
    parent[finer] = sample.strata
    n = seen.sum(axis=0)
    expected = n * (coarse / np.maximum(coarse.sum(axis=0), 1e-300))[:, parent]
    if (np.abs(seen - expected) > np.maximum(MOST_DRIFT * n, 2.5 * np.sqrt(n))).any():  # 5 standard errors
        return True
    if sample.stratum is None and not ((seen > 0).sum(axis=0) > 1).any():
        return True
    freedom = (len(seen) - 1) * (seen.shape[1] - coarse.shape[1])
    statistic = ((seen - expected) ** 2 / np.maximum(expected, 1e-300)).sum()
    if freedom < 1 or chdtrc(freedom, statistic) >= BY_CHANCE:
        return False
    return _shift(sample, finer) > MOST_SHIFT


def _shift(sample: Sample, finer: IntArray) -> float:
    """Standard errors by which finer strata move a difference between variants, at most."""
    within = replace(sample, stratum=finer)
    shifts = [0.0]
    for k in range(1, len(sample.names)):
        old, new = compare(sample, 0, k), compare(within, 0, k)
        if old is not None and new is None:
            return math.inf
        if old is not None and new is not None and error_of(old.test) > 0:
            moved = old.test[1].mean - old.test[0].mean - new.test[1].mean + new.test[0].mean
            shifts.append(abs(moved) / error_of(old.test))
    return max(shifts)
