"""Data frames with a row for each arm, in which a column may name or number the rows."""

from __future__ import annotations

import re
from collections import Counter
from typing import TYPE_CHECKING, Any

from ..errors import BadParameter
from ..text.headings import ID_NAME, ROW_NUMBER_NAME, normalise_heading
from .matching import Labels, are_whole, make_number_labels, sort_labels, to_label

if TYPE_CHECKING:
    import pandas as pd

# This pattern matches the `normalise_heading` of a name.
_ROW_NAME = re.compile(
    r"(?:arm|node|vertex|action|option|item|bandit|learner)s?(?: ?(?:name|label|id|no|nr|num|number|index))?|name"
)
_MAY_BE_NUMBER = re.compile(r"[-+(]?\W?[\d.,]*\d[\d.,' ]*(?:[eE][-+]?\d+)?\W*")


def is_data_frame(value: object) -> bool:
    """Return whether a value is a table of pandas, polars or Arrow, and no single column."""
    return hasattr(value, "__arrow_c_stream__") and hasattr(value, "columns")


def is_identifier_heading(heading: object) -> bool:
    """Return whether a heading is that of names or row numbers, such as "arm", "node_id", "index" or "#"."""
    words = normalise_heading(heading)
    return not words or any(pattern.fullmatch(words) for pattern in (_ROW_NAME, ID_NAME, ROW_NUMBER_NAME))


def index_by_names(table: Any, parameter: str) -> pd.DataFrame:
    """Return a table as a pandas frame, with its column of names or numbers, if any, as the index.

    Such a column has distinct values. It has words and comes before the data, or it has words or whole numbers under a
    heading such as "arm". Rows that the column numbers from 0 or 1 are sorted by these numbers.

    Raises:
        BadParameter: The column has a name twice, or several columns may name the rows.
    """
    import pyarrow as pa

    frame: pd.DataFrame = table if hasattr(table, "iloc") else pa.table(table).to_pandas()
    columns = range(frame.shape[1])
    identifiers: dict[int, Labels] = {}
    for c in columns:
        if names := _read_names(frame.iloc[:, c], parameter, is_leading=c == len(identifiers)):
            identifiers[c] = names
    if not identifiers or len(identifiers) == frame.shape[1]:
        return frame

    # A saved index, and a column that counts the rows, give way to any other column.
    naming = [c for c in identifiers if not _is_saved_index(frame.columns[c])] or list(identifiers)
    naming = [c for c in naming if not _counts_rows(identifiers[c])] or naming[-1:]
    if len(naming) > 1:
        first, second = frame.columns[naming[:2]]
        raise BadParameter(f"{parameter}: the columns '{first}' and '{second}' may both name the rows: keep only one")

    names = identifiers[naming[0]]
    heading = frame.columns[naming[0]]
    frame = frame.iloc[:, [c for c in columns if c not in identifiers]].set_axis(list(names))
    if _counts_rows(sort_labels(names)) and not _is_saved_index(heading):
        return frame.loc[list(sort_labels(names))]
    return frame


def _read_names(column: pd.Series, parameter: str, *, is_leading: bool) -> Labels | None:
    """Return the cells of a column that identifies the rows; None for a column of data."""
    heading = normalise_heading(column.name)
    is_text = all(isinstance(cell, str) for cell in column)
    if not (is_leading or is_identifier_heading(column.name)) or column.isna().any():
        return None

    names = tuple(map(to_label, column))
    if is_identifier_heading(column.name):
        fits = is_text or are_whole(names)
    elif heading in ("no", "nr"):  # "no" may also be an arm beside "yes"
        fits = len(names) > 2 and _counts_rows(names)
    else:
        fits = is_text and not any(map(_MAY_BE_NUMBER.fullmatch, names))
    if not fits:
        return None

    repeated = [name for name, times in Counter(names).items() if times > 1]
    if repeated and _ROW_NAME.fullmatch(heading) and (is_text or heading in ("arm", "node")):
        raise BadParameter(f"{parameter} has several rows for '{repeated[0]:.40}', expected one: remove or merge them")
    return None if repeated else names


def _is_saved_index(heading: object) -> bool:
    words = normalise_heading(heading)
    return not words or bool(ROW_NUMBER_NAME.fullmatch(words))


def _counts_rows(labels: Labels) -> bool:
    return labels in (make_number_labels(len(labels)), make_number_labels(len(labels), first=1))
