"""Rows that must not be added up: several tests, totals beside their parts, and running totals."""

from __future__ import annotations

import re
from dataclasses import replace

import numpy as np

from ...errors import BadParameter
from ...io.tables.columns import is_number
from ...numerics.arrays import BoolArray, FloatArray, IntArray
from . import names
from .columns import holds_times, is_yes_no, time_readings
from .names import phrase
from .rows import Rows, crossed

LEAST_PERIODS = 3  # in which totals must rise to look like running ones
ROUND = 50  # visitors in multiples of this may be equal by plan


def refuse_several_tests(rows: Rows) -> None:
    """Refuse a column that is called like a test or a metric, and tells several apart."""
    for name in rows.others():
        column = rows.table.frame[name].dropna()
        if not names.SEVERAL_TESTS.fullmatch(phrase(name)) or name in named_strata(rows) or is_yes_no(column):
            continue
        shared = (crossed(rows.levels(name), rows.levels(rows.columns["variant"])) > 0).sum(axis=0) > 1
        if column.nunique() > 1 and shared.mean() >= 0.5 and rows.is_label(name):
            raise _several_tests_error(rows, name, f"has {column.nunique():,} different entries")


def _several_tests_error(rows: Rows, name: str, why: str) -> BadParameter:
    """Build the error for a column that tells several tests apart."""
    first, second = rows.table.frame[name].unique()[:2]
    return BadParameter(
        f"{rows.table.name}: column '{name}' {why}, such as {first} and {second}: keep the rows of one, so that they "
        "are not added up"
    )


def named_strata(rows: Rows) -> list[str]:
    """The columns that the user named as strata."""
    named = rows.reading.columns.get("stratum") or "none"
    return [] if named == "none" else [rows.table.find(name) for name in named.split("+")]


def keep_variants(rows: Rows) -> None:
    """Leave out rows whose variant is none: totals of all, and visitors whom a tool could not assign."""
    variant = rows.column("variant")
    if rows.are_totals and variant.isna().any():  # as merged cells leave them
        raise BadParameter(
            f"{rows.table.name}: row {int(variant.isna().argmax()) + 1} has no entry in '{rows.columns['variant']}'. "
            "Fill in the variant in every row"
        )
    rows.keep(variant.notna(), "without a variant")
    labels = list(rows.column("variant").unique())
    others = [label for label in labels if names.NO_VARIANT.fullmatch(str(label).casefold())]
    if len(labels) - len(others) >= 2:
        for label in others:
            rows.keep(rows.column("variant") != label, f"of '{label}', which is no variant")
    if rows.are_totals and rows.column("variant").nunique() > 2:
        total = _total_level(rows, rows.columns["variant"], np.zeros(len(rows.table), dtype=np.int64))
        if total is not None:
            rows.keep(~total, "with totals of all variants")


def keys(rows: Rows) -> list[str]:
    """Columns of a table of totals that say which part of a test a row is: most of their entries have several rows."""
    labels = [name for name in rows.others() if not _is_count(rows, name)]
    return [name for name in labels if (np.bincount(rows.levels(name)) > 1).mean() >= 0.5]


def _is_count(rows: Rows, name: str) -> bool:
    """Whether numbers are results: a number that names a part comes once for each variant, or equally often."""
    if not is_number(rows.table.frame[name]) or name == rows.columns.get("date"):
        return False
    if names.is_outcome(name):
        return True
    return bool(np.bincount(rows.levels(name)).min() < 2 and not holds_times(rows.table, name))


def count_once(rows: Rows) -> None:
    """Leave each visitor of a table of totals in one row."""
    _drop_copies(rows)
    for name in keys(rows):
        variant = rows.levels(rows.columns["variant"])
        if (total := _total_level(rows, name, variant)) is not None:
            visitors = rows.numbers("visitors")
            label = rows.table.frame[name][total].astype(object).fillna("empty").iloc[0]
            if visitors[total].sum() == visitors[~total].sum():
                rows.keep(~total, f"where '{name}' is {label}, the total of the others")
            else:
                rows.keep(total, f"that are parts of those where '{name}' is {label}")
            continue
        seen = crossed(rows.levels(name), variant, rows.numbers("visitors"))
        is_period = name == rows.columns.get("date") or holds_times(rows.table, name)
        is_planned = (seen % ROUND == 0).all() or np.ptp(seen) == 0 or is_period
        if not (is_planned or np.ptp(seen, axis=1).any() or name in named_strata(rows)):
            raise _several_tests_error(rows, name, "has the same visitors for each of its entries")
    _take_differences(rows)


def _drop_copies(rows: Rows) -> None:
    """Leave out copies of rows, as overlapping exports have them, if each variant then has one row in each part."""
    copies = rows.table.frame.duplicated([*rows.columns.values(), *rows.others()]).to_numpy()
    if not copies.any() or not (parts := keys(rows)):
        return
    visitors = rows.numbers("visitors")[copies]
    is_chance = np.median(visitors) < ROUND or (visitors % ROUND == 0).all()
    if not is_chance and np.bincount(rows.levels(rows.columns["variant"], *parts)[~copies]).max() == 1:
        rows.keep(~copies, "that repeat others")


def _additive_roles(rows: Rows) -> list[str]:
    """Roles of the columns that add up over rows."""
    if rows.outcome in ("conversions", "revenue") and not is_yes_no(rows.column(rows.outcome)):
        return ["visitors", rows.outcome]
    return ["visitors"]


def _total_level(rows: Rows, name: str, within: IntArray) -> BoolArray | None:
    """Find the rows that hold the total of the others, by their entry in a column or their numbers; else None."""
    levels = rows.levels(name)
    sums = np.concatenate(
        [crossed(levels, within, rows.numbers(role, empty_is_0=True)) for role in _additive_roles(rows)]
    )
    labels = rows.table.frame[name].drop_duplicates().tolist()
    visitors = sums[: within.max() + 1].sum(axis=0)
    largest = int(visitors.argmax())
    label = phrase(labels[largest])
    times = round(visitors.sum() / max(visitors[largest], 1))  # more than 2 if there are several breakdowns
    is_about = times > 1 and abs(visitors.sum() / visitors[largest] - times) < 0.05
    if names.TOGETHER.fullmatch(label) or (is_about and names.TOGETHER.match(label) and " " in label):  # "all users"
        return np.asarray(levels == largest)
    adds_up = np.allclose(sums.sum(axis=1), times * sums[:, largest], rtol=1e-9, atol=0.05)
    is_round = (sums[0] % ROUND == 0).all() and len(sums) < 4  # 50 : 25 : 25 may add up by chance
    n_smaller = (visitors < visitors[largest]).sum()
    has_parts = n_smaller > 1 and n_smaller == len(labels) - 1
    if adds_up and not is_round and len(_additive_roles(rows)) > 1 and has_parts:
        return np.asarray(levels == largest)
    return None


def _take_differences(rows: Rows) -> None:
    """Turn running totals into those of each period. They cannot be told from growing traffic, so the user is asked."""
    reading = rows.reading
    frame = rows.table.frame
    if reading.cumulative is False:
        return
    roles = [*_additive_roles(rows), *({"squares"} & rows.columns.keys())]
    values = np.stack([rows.numbers(role, empty_is_0=True) for role in roles], axis=1)
    series = rows.levels(rows.columns["variant"], *(name for name in keys(rows) if not _counts_time(rows, name)))
    order = _time_order(rows, series, values[:, 0])
    same = series[order][1:] == series[order][:-1]
    steps = np.diff(values[order], axis=0)
    if not same.any() or (steps[same] < 0).any():
        if reading.cumulative:
            raise BadParameter(f"{rows.table.name}: its totals do not rise from row to row: remove --cumulative")
        return
    first, last = (values[order, 0][ends].sum() for ends in (np.append(True, ~same), np.append(~same, True)))
    if not (reading.cumulative or any(names.RUNNING.search(phrase(rows.columns[role])) for role in roles)):
        periods = np.bincount(series).max()
        if periods < LEAST_PERIODS or (steps[same, 0] > 0).mean() < 0.8 or last < min(2, 1 + 10 / periods) * first:
            return
        what = f"'{rows.columns['visitors']}' rises from each period to the next, as running totals do"
        raise rows.question(what, replace(reading, cumulative=True), replace(reading, cumulative=False))
    if rows.outcome not in roles:  # means and rates of running totals
        last_rows = np.isin(np.arange(len(frame)), order[np.append(~same, True)])
        rows.keep(last_rows, "of running totals before the last")
        return
    values[order[1:][same]] = steps[same]
    changed = {rows.columns[role]: values[:, k] for k, role in enumerate(roles)}
    rows.table = replace(rows.table, frame=frame.assign(**changed))
    rows.notes.append("took the rows for running totals")


def _counts_time(rows: Rows, name: str) -> bool:
    """Whether a column may number periods: it is called so, or its entries have digits."""
    labels = rows.table.frame[name].unique()
    return name == rows.columns.get("date") or all(any(map(str.isdecimal, str(label))) for label in labels)


def _time_order(rows: Rows, series: IntArray, visitors: FloatArray) -> IntArray:
    """Row numbers by series, and within each by date; else in the table's order, its reverse, or by period number."""
    position = np.arange(len(series))
    dated = (name for name in rows.others() if holds_times(rows.table, name))
    if (name := next(dated, None)) is not None:
        position = time_readings(rows.table, name)[0].rank(method="first", na_option="bottom").to_numpy()
        return np.lexsort((position, series))
    steps = np.diff(visitors[series == 0])
    if (steps <= 0).all() and steps.any():
        position = -position
    elif (steps < 0).any() and (name := next((key for key in keys(rows) if _counts_time(rows, key)), None)):
        numbers = [tuple(map(int, re.findall(r"\d+", str(label)))) for label in rows.table.frame[name]]
        position = np.argsort(sorted(range(len(numbers)), key=numbers.__getitem__))
    return np.lexsort((position, series))
