"""Alignment of a pandas Series or data frame with the rows of a table, by their index."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from ...errors import BadParameter

if TYPE_CHECKING:
    import pandas as pd


def get_index(data: object) -> pd.Index | None:
    """Return the index of a pandas Series or data frame, and None for anything else."""
    import pandas as pd

    return data.index if isinstance(data, pd.Series | pd.DataFrame) else None


def is_default_index(index: pd.Index) -> bool:
    """Return whether an index is 0, 1, 2 and so on, which pandas gives to rows without labels."""
    import pandas as pd

    return bool(index.equals(pd.RangeIndex(len(index))))


def is_reordering(index: pd.Index, other: pd.Index) -> bool:
    """Return whether two indexes have the same labels, each once, in different orders."""
    if len(index) != len(other) or index.equals(other):
        return False
    return bool(index.is_unique and other.is_unique and index.isin(other).all())


def align_rows(values: Any, index: pd.Index, name: str, table: str) -> Any:
    """Put the rows of a Series or data frame into the order of a table's index.

    Args:
        values: An entry for each row of the table. Entries are matched by position if ``values`` has no index, if the
            two indexes share no label, or if one index is the default and the other is not a reordering of the default.
        index: The index of the table.
        name: Name of the argument that holds the values, for messages.
        table: Name of the table, for messages.

    Raises:
        BadParameter: Both indexes have labels, and a row of the table has no entry, or several. Or one index is the
            default and the other a reordering, which is ambiguous: the default may date from before or after a shuffle.
    """
    labels = get_index(values)
    if labels is None or labels.equals(index) or not labels.isin(index).any():
        return values
    if is_default_index(labels) or is_default_index(index):
        if not is_reordering(labels, index):
            return values
        raise BadParameter(
            f"{name} and {table} have the index 0, 1, 2, ... in different orders, so their rows can be matched in two "
            "ways: by position, with .reset_index(drop=True) on both, or by index, with .sort_index() on both"
        )

    remedy = f"give it the index of {table}, or match rows by position with .to_numpy()"
    if not labels.is_unique:
        duplicate = labels[labels.duplicated()].tolist()[0]
        raise BadParameter(f"the index of {name} has {duplicate!r} several times: {remedy}")
    rows = labels.get_indexer(index)
    if (rows < 0).any():
        raise BadParameter(f"the index of {name} lacks the row {index[rows < 0].tolist()[0]!r} of {table}: {remedy}")
    return values.iloc[rows]
