"""Wide tables of A/B test results, with variants as columns, reshaped so that each variant has its own rows.

Two such layouts:

    ,A,B                          date,visitors_a,orders_a,visitors_b,orders_b
    visitors,1000,1012            2026-05-01,500,25,510,41
    orders,50,82                  2026-05-02,500,25,502,41
"""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from ...io.tables.table import Table
from .columns import role_of, words_of

__all__ = ["upright"]

MOST_NUMBERS = 100  # rows of a table whose first column names what is counted
VARIANT = re.compile(r"(control|treatment|test|original|baseline|old|new|[a-z]?\d{1,2}|[a-z])( (group|page|version))?")
PREFIX = re.compile(r"(variant|variation|version|group|page|ad|arm|option|design) ?(?=[a-z\d])")


def upright(table: Table) -> Table:
    """The same table with a column that names the variants, if they are columns; else as it is."""
    import pandas as pd

    frame = table.frame
    if frame.shape[1] < 2:
        return table
    rows = [str(cell) for cell in frame.iloc[:MOST_NUMBERS, 0]]
    if len(frame) < MOST_NUMBERS and frame.shape[1] > 2 and _count_visitors(rows):
        turned = frame.iloc[:, 1:].T.set_axis(rows, axis=1).infer_objects()
        return _turned(table, turned.reset_index(names="variant"))
    if all(_is_variant(str(column)) and frame[column].dtype.kind in "biuf" for column in frame.columns):
        turned = frame.melt(var_name="variant", value_name="value").dropna(ignore_index=True)
        return _turned(table, turned, ", each cell a visitor")
    parts: dict[str, dict[str, Any]] = {}
    for column in frame.columns:
        if name := _name_of(str(column)):
            parts.setdefault(name[1], {})[name[0]] = frame[column]
    parts = {variant: part for variant, part in parts.items() if _count_visitors(list(part))}
    if len(parts) < 2:
        return table
    dates = frame[[column for column in frame.columns if role_of(str(column)) == "date"]]
    turned = [dates.assign(variant=variant, **part) for variant, part in parts.items()]
    return _turned(table, pd.concat(turned, ignore_index=True))


def _turned(table: Table, frame: Any, more: str = "") -> Table:
    names = ", ".join(map(str, frame["variant"].unique()))
    return replace(table, frame=frame, remarks=(*table.remarks, f"took columns for variants: {names}{more}"))


def _is_variant(column: str) -> bool:
    """Whether a column is called like a variant: control, B, "ad 3"."""
    name = " ".join(words_of(column)).casefold()
    return VARIANT.fullmatch(PREFIX.sub("", name)) is not None


def _count_visitors(names: list[str]) -> bool:
    """Whether these are names of numbers of visitors and of what came of them."""
    roles = {role_of(name) for name in names}
    return "visitors" in roles and bool(roles & {"conversions", "rate", "revenue"})


def _name_of(column: str) -> tuple[str, str] | None:
    """What "visitors_a" or "B: orders" counts, and of which variant."""
    words = words_of(column)
    for cut in range(1, len(words)):
        for what, variant in ((words[:cut], words[cut:]), (words[cut:], words[:cut])):
            if role_of(" ".join(what)) in ("visitors", "conversions", "rate", "revenue", "squares"):
                return " ".join(what), " ".join(variant)
    return None
