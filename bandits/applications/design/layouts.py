"""Wide tables of results, with variants as columns, reshaped so that each variant has its own rows.

Three such layouts:

    ,A,B                    date,visitors_a,orders_a,visitors_b,orders_b        question,small,large
    visitors,1000,1012      2026-05-01,500,25,510,41                            q1,0,1
    orders,50,82            2026-05-02,500,25,502,41                            q2,1,1
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from ...io.tables.columns import is_number
from ...io.tables.table import Table
from . import names
from .columns import is_yes_no, variant_evidence
from .names import phrase, role_of, words_of
from .rows import reshaped

UNNAMED_OUTCOME = "outcome"  # has the role of conversions, but does not say that more is better
MOST_NUMBERS = 100  # rows of a table whose first column names what is counted


def upright(table: Table) -> Table:
    """Turn a wide table, with columns for each variant, into a long one; any other table is returned as it is."""
    import pandas as pd

    frame = table.frame
    if frame.shape[1] < 2:
        return table
    rows = [str(cell) for cell in frame.iloc[:MOST_NUMBERS, 0]]
    yes_and_no = len(rows) == 2 and names.affirmed(rows) is not None and not any(map(role_of, frame.columns[1:]))
    if len(frame) < MOST_NUMBERS and frame.shape[1] > 2 and (_count_visitors(rows) or yes_and_no):
        turned = frame.iloc[:, 1:].T.set_axis(rows, axis=1).infer_objects()
        return _turned(table, turned.reset_index(names="variant"))
    if variants := _variant_columns(table):
        return melted(table, variants)
    parts: dict[str, dict[str, Any]] = {}
    taken = []
    for column in frame.columns:
        if name := _measure_and_variant(str(column)):
            parts.setdefault(name[1], {})[name[0]] = frame[column]
            taken.append(column)
    parts = {variant: part for variant, part in parts.items() if _count_visitors(list(part))}
    if len(parts) < 2:
        return table
    keys = frame[[name for name in table.others(*taken) if role_of(name) == "date" or not is_number(frame[name])]]
    turned = [keys.assign(variant=variant, **part) for variant, part in parts.items()]
    return _turned(table, pd.concat(turned, ignore_index=True))


def melted(table: Table, variants: Sequence[str]) -> Table:
    """A row for each cell of these columns. Other columns stay, so that an id among them pairs the rows."""
    variants = [table.find(name) for name in variants]
    keys = [name for name in table.frame.columns if name not in (*variants, "variant", "value")]
    turned = table.frame[keys + variants].melt(keys, var_name="variant", value_name="value")
    return _turned(table, turned.dropna(subset="value", ignore_index=True), ", each cell a visitor")


def with_visitors(table: Table) -> Table:
    """A contingency table, with columns such as "click" and "no click", as visitors and conversions."""
    frame = table.frame
    counts = [name for name in frame.columns if frame[name].dtype.kind in "iu" and not is_yes_no(frame[name])]
    yes: Any = names.affirmed(counts)
    coded = {phrase(name): name for name in counts}
    for zero, one in (("0", "1"), ("false", "true")):  # as pandas.crosstab names its columns
        if table.named and coded.keys() == {zero, one}:
            yes = coded[one]
    if yes is None:
        return table
    frame = frame.drop(columns=counts).assign(visitors=frame[counts].sum(axis=1))
    is_named = role_of(str(yes)) or names.is_outcome(str(yes))
    frame[yes if is_named else UNNAMED_OUTCOME] = table.frame[yes]
    return reshaped(table, frame, f"took {' plus '.join(counts)} for visitors")


def _variant_columns(table: Table) -> list[str]:
    """Columns that each hold the outcomes of a variant: by their names, or beside the questions of a benchmark."""
    frame = table.frame
    first = table.frame.columns[0]
    numbers = [name for name in frame.columns if is_number(frame[name])]
    if all(names.is_variant(name) for name in frame.columns) and len(numbers) == frame.shape[1]:
        return numbers
    numbers = [name for name in numbers if name != first]
    if len(numbers) < 2 or not frame[first].is_unique or len(frame) < 5:
        return []
    if any(variant_evidence(table, name) is not None for name in table.others(*numbers, first)):
        return []
    if names.are_variants(numbers) and all(map(names.is_variant, numbers)):
        return numbers
    alike = len({(is_yes_no(frame[name]), frame[name].max() <= 1) for name in numbers}) == 1
    has_role = any(role_of(name) or names.is_outcome(name) or variant_evidence(table, name) for name in numbers)
    return numbers if names.TEST_ITEM.search(phrase(first)) and alike and not has_role else []


def _turned(table: Table, frame: Any, more: str = "") -> Table:
    variants = ", ".join(map(str, frame["variant"].unique()))
    return reshaped(table, frame, f"took columns for variants: {variants}{more}")


def _count_visitors(columns: list[str]) -> bool:
    """Whether these are names of numbers of visitors and of what came of them."""
    roles = {role_of(name) for name in columns}
    has_mean = any(names.MEAN.search(phrase(name)) for name in columns)
    return "visitors" in roles and (has_mean or bool(roles & {"conversions", "rate", "revenue"}))


def _measure_and_variant(column: str) -> tuple[str, str] | None:
    """Split a name such as "visitors_a" or "B: orders" into the measure and the variant."""
    words = words_of(column)
    for cut in range(1, len(words)):
        for what, variant in ((words[:cut], words[cut:]), (words[cut:], words[:cut])):
            if role_of(" ".join(what)) in ("visitors", "conversions", "rate", "revenue", "squares"):
                return " ".join(what), " ".join(variant)
    return None
