"""Features of the rows of a table: its numbers by default, and categories where they are named."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from ...io.tables.columns import is_lists, is_words
from ...io.tables.identifiers import without_identifiers
from ...io.tables.table import Table
from ...protocol import FloatArray
from ...text.wording import some

MOST_CATEGORIES = 20


def text_columns(table: Table, names: Sequence[str]) -> list[str]:
    """Select the columns that hold words."""
    return [name for name in names if is_words(table.column(name)) and not is_lists(table.column(name))]


def features_of(
    table: Table, others: Sequence[str], named: Sequence[str] | None, *, categories: bool = False
) -> tuple[FloatArray, str | None]:
    """The features (K, n), and a note on what was assumed or left out.

    Args:
        table: The table.
        others: Its columns without another role. By default, all but words and identifiers are the features.
        named: The columns that the user chose.
        categories: Whether one of these may hold words. It gives a 0/1 feature for each word but the first.
    """
    words = text_columns(table, others if named is None else named)
    usable = [name for name in words if categories and _holds_categories(table.column(name))]
    if named is None:
        numeric, left_out = without_identifiers(table, [name for name in others if name not in words])
        notes = [table.note, left_out]
        if words:
            notes.append(f"Columns of words are left out of the features: {some(words, 'and')}.")
        if usable:
            notes.append(f"To use {some(usable, 'or')} as categories, name all features with --features.")
        return table.features(numeric), " ".join(filter(None, notes)) or None
    indicators: dict[str, Any] = {}
    for name in usable:
        kinds, code = table.choices(name, "category")
        indicators |= {f"{name} is {kind}": 1.0 * (code == k) for k, kind in enumerate(kinds) if k}
    names = [*(name for name in named if name not in usable), *indicators]
    return replace(table, frame=table.frame.assign(**indicators)).features(names), table.note


def _holds_categories(column: Any) -> bool:
    """Whether it has a few different words, which are no mistakes among numbers."""
    import pandas as pd

    return bool(1 < column.nunique() <= MOST_CATEGORIES and pd.to_numeric(column, errors="coerce").isna().mean() >= 0.5)
