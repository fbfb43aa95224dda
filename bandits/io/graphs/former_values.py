"""The reader of a file of means for releases without `Behaviour.number_files_are_tables`."""

from __future__ import annotations

import os

from ...labels.matching import to_label, to_names
from ..tables.matrices import read_cells, read_matrix
from ..tables.number_files import parse_cell


def read_former_values(file: str | os.PathLike[str], parameter: str) -> list[float] | dict[str, float]:
    """Read one row or column of numbers as a list, or two columns, node and number, as a dict.

    Raises:
        ValueError: The file has another shape, a cell is no number, or a node has two rows.
    """
    table = read_cells(file, parameter)
    rows = [row for _, row in table.lines]
    if table.row_labels is not None and to_names(table.row_labels) and all(len(row) == 1 for row in rows):
        rows = [[label, *row] for label, row in zip(table.row_labels, rows, strict=True)]
    if len(rows) == 1 or all(len(row) == 1 for row in rows):
        values = [value for row in read_matrix(file, parameter).rows for value in row]
        if None in values:
            raise ValueError(f"{file}: number {values.index(None) + 1} is empty, expected one for each node")
        return [value for value in values if value is not None]

    by_node: dict[str, float] = {}
    for (row_number, _), row in zip(table.lines, rows, strict=True):
        if row_number == 1 and not to_label(row[0]):  # the header of a Series without names
            continue
        if len(row) != 2:
            raise ValueError(
                f"{file}: row {row_number} has {len(row)} cells, expected a node and its entry of {parameter}"
            )
        node = to_label(row[0])
        value = parse_cell(row[1], f"{file}: row {row_number}", "a row has a node and its number")
        if value is None or node in by_node:
            raise ValueError(
                f"{file}: row {row_number} is empty or repeats '{node}', expected one number for each node"
            )
        by_node[node] = value
    return by_node
