"""Summary statistics of each variant of an A/B test, read from a table: sample size, mean and spread."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from ...analysis.statistics.groups import Group
from ...errors import BadParameter
from ...io.tables.table import Table
from ...numerics.arrays import FloatArray, IntArray
from .columns import find_columns, is_yes_no, words_of
from .days import days_of
from .layouts import upright
from .rows import Rows

__all__ = ["Outcomes", "read_outcomes"]

TOGETHER = ("all", "overall", "total", "sum", "average", "all variants", "all variations", "all visitors", "all users")


@dataclass(frozen=True)
class Outcomes:
    """Summary statistics of the variants, and notes on the table.

    Attributes:
        names: Names of the variants.
        groups: For each, its visitors and their mean: the share who converted, or what one brought. The spread is NaN
            where totals do not show it.
        unit: What visitors brought, such as "revenue"; None where they converted or not.
        days: How long the test has run; None where the table does not say it.
        doubt: Why the variants cannot simply be compared, a sentence; None if they can.
        remarks: What was assumed and what is odd about the table, a sentence each.
    """

    names: tuple[str, ...]
    groups: tuple[Group, ...]
    unit: str | None = None
    days: int | None = None
    doubt: str | None = None
    remarks: tuple[str, ...] = ()


def read_outcomes(table: Table, columns: Mapping[str, str | None]) -> Outcomes:
    """Find out what a row is, and add up the rows of each variant.

    Args:
        table: A row for each visitor, for each variant, or for each day and variant.
        columns: Names of columns by their role, for those that have no usual name (see `find_columns`).

    Raises:
        BadParameter: The table does not say it, or it can mean two things.
    """
    turned = table if "variant" in columns else upright(table)
    rows = Rows(turned, find_columns(turned, columns))
    if "visitors" not in rows.columns:
        rows.keep(rows.column("variant").notna(), "without a variant")
        _join_visits(rows)
        names, codes = rows.variants()
        visitors = np.ones(len(codes))
        totals, groups, unit = _add_visitors(rows, codes)
    else:
        _keep_variants(rows)
        names, codes = rows.variants()
        if "visitors" not in columns:
            _ask_what_a_row_is(rows, len(names))
        visitors = rows.numbers("visitors")
        totals, groups, unit = _add_totals(rows, names, codes, visitors)
    if unit is None and {"conversions", "revenue"} <= rows.columns.keys():
        _tell_revenue(rows, names, codes, visitors)
    times = _times(rows)
    days, doubt = None if times is None else days_of(times), None
    if days and (shares := days.shares(codes, visitors)) is not None:
        within = days.compare_within(groups, codes, visitors, totals)
        groups, doubt = within or groups, _drift(names, shares, never=within is None)
    remarks = (*turned.remarks, *([rows.read()] if turned is table else []), *rows.notes)
    return Outcomes(names, groups, unit, days.length if days else None, doubt, remarks)


def _drift(names: tuple[str, ...], shares: FloatArray, *, never: bool) -> str:
    """The warning that the split changed during the test; ``never`` if no day had visitors of all variants."""
    if never:
        return (
            "No day had visitors of all variants, so a difference may be one between the days. To be sure, show all "
            "variants at the same time"
        )
    k = int(np.ptp(shares, axis=1).argmax())
    low, high = 100 * shares[k].min(), 100 * shares[k].max()
    return (
        f"The split changed during the test: {names[k]} had between {low:.0f} % and {high:.0f} % of a day's visitors. "
        "So the variants are compared day by day"
    )


def _keep_variants(rows: Rows) -> None:
    """Leave out totals of all variants; refuse rows without a variant, as merged cells leave them."""
    variant = rows.column("variant")
    if variant.isna().any():
        raise BadParameter(
            f"{rows.table.name}: row {int(variant.isna().argmax()) + 1} has no entry in '{rows.columns['variant']}'. "
            "Fill in the variant in every row"
        )
    if variant.nunique() > 2:
        rows.keep(~variant.astype(str).str.casefold().isin(TOGETHER), "with totals of all variants")


def _ask_what_a_row_is(rows: Rows, variants: int) -> None:
    """Refuse rows that could be totals of a column such as "sessions", or visitors with so many sessions each."""
    outcome = rows.columns.get("conversions")
    if outcome and len(rows.table) > 10 * variants and is_yes_no(rows.column("conversions")):
        name = rows.columns["visitors"]
        raise BadParameter(
            f"{rows.table.name}: cannot tell whether each row is one visitor, or '{name}' counts visitors. Add "
            f"--columns visitors=none or --columns visitors={name} (in Python columns=)"
        )


def _add_totals(
    rows: Rows, names: tuple[str, ...], codes: IntArray, of_rows: FloatArray
) -> tuple[FloatArray, tuple[Group, ...], str | None]:
    """What came of the visitors of each row, the groups, and the unit, of a table with numbers of visitors."""
    file, visitors = rows.table.name, np.bincount(codes, of_rows)
    if (of_rows % 1 != 0).any() or visitors.min() < 1:
        raise BadParameter(
            f"{file}: column '{rows.columns['visitors']}' must hold how many visitors each variant had, at least 1"
        )
    if "conversions" not in rows.columns and "rate" not in rows.columns:
        amounts = rows.numbers("revenue")
        total = np.bincount(codes, amounts)
        squares = np.full(len(names), math.nan)
        if "squares" in rows.columns:
            squares = np.bincount(codes, rows.numbers("squares"))
        groups = (Group.of_sums(int(n), float(x), float(y)) for n, x, y in zip(visitors, total, squares, strict=True))
        return amounts, tuple(groups), rows.columns["revenue"]
    if "conversions" in rows.columns:
        yes = rows.numbers("conversions")
        if len(codes) == 2 * len(names) and set(yes) == {0, 1} and (np.bincount(codes, yes) == 1).all():
            yes = yes * of_rows  # a row for those who converted, and one for the others
    else:
        yes = np.round(_shares(rows) * of_rows)
    converted = np.bincount(codes, yes)
    if (converted > visitors).any():
        k = int((converted > visitors).argmax())
        raise BadParameter(
            f"{file}: {names[k]} has {converted[k]:,.0f} conversions of {visitors[k]:,.0f} visitors. Count "
            "visitors who converted at least once, or bring a row for each visitor"
        )
    return yes, tuple(Group(int(n), float(x / n)) for n, x in zip(visitors, converted, strict=True)), None


def _shares(rows: Rows) -> FloatArray:
    """Conversion rates as shares, from 0.05 or 5 % or, below "rate (%)", 5."""
    name, share = rows.columns["rate"], rows.numbers("rate")
    if name in rows.table.written:  # its cells had a sign of percent, and are shares already
        return share
    if share.max() > 1 or "%" in name:
        return share / 100
    if share.max() > 0.2:
        raise BadParameter(
            f"{rows.table.name}: column '{name}' holds {share.max():g}, which may mean {100 * share.max():g} % or "
            f"{share.max():g} %. Write it with a percent sign, or add a column with the conversions"
        )
    return share


def _join_visits(rows: Rows) -> None:
    """Make one row of all rows of a visitor, and leave out who saw several variants."""
    if "user" not in rows.columns or not rows.column("user").duplicated().any():
        return
    frame, user, variant = rows.table.frame, rows.columns["user"], rows.columns["variant"]
    alone = frame.groupby(user)[variant].transform("nunique") == 1
    if not alone.any():
        raise BadParameter(
            f"{rows.table.name}: every visitor saw several variants, according to column '{user}'. If that is not a "
            f"visitor ID, add --columns user=none (in Python columns={{'user': None}})"
        )
    rows.keep(alone, "of visitors who saw several variants")
    if rows.column("user").duplicated().any():
        frame, before = rows.table.frame, len(rows.table)
        how = {variant: "first"} | ({rows.columns["date"]: "first"} if "date" in rows.columns else {})
        for role in sorted(rows.columns.keys() & {"conversions", "revenue"}):
            how[rows.columns[role]] = "max" if is_yes_no(rows.column(role)) else "sum"
            frame = frame.assign(**{rows.columns[role]: rows.numbers(role, empty_is_0=True)})
        frame = frame.groupby(user, as_index=False, sort=False).agg(how)
        rows.table = replace(rows.table, frame=frame)
        rows.notes.append(f"joined {before:,} rows to {len(frame):,} visitors by '{user}'")


def _add_visitors(rows: Rows, codes: IntArray) -> tuple[FloatArray, tuple[Group, ...], str | None]:
    """What came of each visitor, the groups, and the unit, of a table with a row for each visitor."""
    file, role = rows.table.name, "conversions" if "conversions" in rows.columns else "revenue"
    if role not in rows.columns:
        raise BadParameter(
            f"{file} has rates, but no numbers of visitors, which a significance test needs. Add a column with them"
        )
    name = rows.columns[role]
    if len(codes) == len(set(codes)):
        raise BadParameter(
            f"{file}: cannot tell which column says how many visitors each variant had. Add --columns visitors=NAME "
            f"(in Python columns={{'visitors': ...}})"
        )
    values = rows.numbers(role, empty_is_0=True)
    if (values > 0).all():
        if is_yes_no(rows.column(role)):
            raise BadParameter(
                f"{file}: '{name}' is yes in every row. The visitors who did not convert are needed, too"
            )
        rows.notes.append(f"{name} is above 0 in every row: if visitors without it are missing, add them")
    visitors = np.bincount(codes)
    mean = np.bincount(codes, values) / visitors
    if set(np.unique(values)) <= {0, 1}:
        return values, tuple(Group(int(n), float(x)) for n, x in zip(visitors, mean, strict=True)), None
    spread = np.sqrt(np.bincount(codes, (values - mean[codes]) ** 2) / np.maximum(visitors - 1, 1))
    groups = (Group(int(n), float(x), float(sd)) for n, x, sd in zip(visitors, mean, spread, strict=True))
    return values, tuple(groups), name


def _tell_revenue(rows: Rows, names: tuple[str, ...], codes: IntArray, visitors: FloatArray) -> None:
    """What visitors brought on average, where the test is about conversions."""
    name = rows.columns["revenue"]
    try:
        means = np.bincount(codes, rows.numbers("revenue", empty_is_0=True)) / np.bincount(codes, visitors)
    except BadParameter:  # it is not needed
        return
    has_spread = "visitors" not in rows.columns or "squares" in rows.columns
    rest = f"--columns revenue={name} judges by it" if has_spread else "totals do not show whether that is chance"
    amounts = ", ".join(f"{mean:.4g} with {variant}" for variant, mean in zip(names, means, strict=True))
    rows.notes.append(f"{name} per visitor: {amounts}; {rest}")


def _times(rows: Rows) -> Any:
    """When visitors came; None if the table does not say it."""
    import pandas as pd

    if "date" not in rows.columns:
        return None
    column = rows.column("date")
    if column.dtype.kind in "iu" and column.max() < 1000 and words_of(rows.columns["date"])[0].casefold() == "day":
        return pd.to_datetime(column, unit="D")  # day 1, day 2
    try:
        return rows.table.times(rows.columns["date"])
    except ValueError:  # 01/02 may be in January: then --days says how long the test ran
        return None
