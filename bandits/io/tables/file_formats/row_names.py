"""Row names without a heading, as R's ``write.table`` writes them: the header is one cell shorter than the rows."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import mode

from ..layout import fits_numeric_columns, is_data_row, is_empty, may_be_row_names

MIN_SURE_HEADINGS = 4  # a line with fewer cells may be a title


def find_short_header(rows: Sequence[Sequence[str]], separator: str, *, is_quoted: bool) -> int | None:
    """Return the number of the row that names all columns but the first; None if there is no such row.

    Args:
        rows: The first rows of a text file.
        separator: The column separator.
        is_quoted: Whether the lines begin with quotation marks, as R's do by default.
    """
    filled = [r for r, row in enumerate(rows) if any(row)]
    width = mode([len(rows[r]) for r in reversed(filled)] or [0])
    n_above = next((k for k, r in enumerate(filled) if len(rows[r]) == width), 0)
    if not n_above:
        return None

    top = filled[n_above - 1]
    header = rows[top]
    data = [rows[r] for r in filled[n_above:] if len(rows[r]) == width]
    names = [row[0] for row in data]
    if len(header) != width - 1 or any(map(is_empty, [*header, *names])):
        return None
    if len(data) < len(filled) - n_above - 1:  # the sample may cut its last row
        return None
    if not may_be_row_names(names, is_quoted=is_quoted):
        return None

    last_cells = [row[-1] for row in data if not is_empty(row[-1])]
    if len(last_cells) <= (0 if is_quoted else len(data) / 2):  # the rows end with a separator
        return None
    if separator == "," and not is_quoted and all(len(cell) == 3 and cell.isdecimal() for cell in last_cells):
        return None  # the comma of 1,250 has cut each row
    if is_data_row(["", *header], data) or not fits_numeric_columns(data[0], data[1:]):
        return None

    is_like_r = len(header) > 1 and (is_quoted or names[:3] == ["1", "2", "3"])
    return top if len(header) >= MIN_SURE_HEADINGS or is_like_r or is_data_row(data[0], data[1:]) else None
