"""Matrices from arrays, data frames and files, without the labels of their rows and columns.

A file is text, a spreadsheet, Parquet, Feather or NumPy's ``.npy``. Text may have the header and the index that pandas
writes. Where rows and columns have the same labels, they are aligned; labels that number them 0..n-1 give their order.
"""

from __future__ import annotations

import ast
import io
import os
import re
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

import numpy as np

from ...errors import in_one_line
from .cells import numbers_in
from .files import content_of
from .formats import _columnar, rows_in, unpacked
from .frames import is_frame, pandas_frame
from .number_files import ENDINGS, _number

Line = tuple[int, list[Any]]  # the number of a row, for messages, and its cells

_EDGE = re.compile(rb"\S+ \S+ \{")  # as networkx writes one: 0 1 {'weight': 2}


class Matrix(NamedTuple):
    """Rows of numbers with None for an empty cell, which may differ in length, and the names of the columns, if any."""

    rows: list[list[float | None]]
    header: list[str] | None = None


def names_file(value: Any) -> bool:
    """Whether it is a path, or a word that ends like the name of a file with numbers."""
    endings = (*ENDINGS, ".npy", ".edgelist", ".edges")
    return isinstance(value, os.PathLike) or (isinstance(value, str) and value.lower().endswith(endings))


def read_matrix(source: Any, name: str, size: int | None = None) -> Matrix:
    """Read a matrix from a file, a data frame, a dense or sparse array, or lists.

    Args:
        source: The matrix, or the path of its file.
        name: What messages call it, unless it is a file.
        size: The number of columns that is expected, if known. It tells a header of numbers from a row.

    Raises:
        ValueError: The file cannot be read, a cell is not a number, or the labels leave the order in doubt.
    """
    if isinstance(source, str | os.PathLike):
        name = os.fspath(source)
        source, lines = _load(name)
        if source is None:
            return _in_order(name, *_without_labels(name, lines, size))
    if is_frame(source):
        frame = source if hasattr(source, "iloc") else pandas_frame(source)
        if frame.ndim == 2:
            return _in_order(name, *_of_frame(frame))
    source = source.toarray() if hasattr(source, "toarray") else source
    rows = source.tolist() if isinstance(source, np.ndarray) else source
    if not isinstance(rows, Iterable) or isinstance(rows, Mapping):
        raise ValueError(f"{name} must be a matrix, a list of edges, a graph or a file, got a {type(rows).__name__}")
    lines = [(r, list(row) if _is_row(row) else [row]) for r, row in enumerate(rows, start=1)]
    return Matrix(_numbers(name, lines))


def _is_row(value: Any) -> bool:
    return isinstance(value, Iterable) and not isinstance(value, str)


def _load(file: str) -> tuple[Any, list[Line]]:
    """The array or frame in a file; or None and its lines, for text and spreadsheets."""
    content = content_of(file)
    try:
        content = unpacked(content)
        if content.startswith(b"\x93NUMPY"):
            return np.load(io.BytesIO(content), allow_pickle=False), []
        if (frame := _columnar(content)) is not None:
            return frame, []
        if _EDGE.match(content):
            edges = [line.split(maxsplit=2) for line in content.decode().splitlines() if line.strip()]
            return [[i, j, ast.literal_eval(attributes)] for i, j, attributes in edges], []
        lines = [(r, row) for r, row in rows_in(content) if not str(row[0]).startswith("#")]
    except Exception as error:
        raise ValueError(f"cannot read {file}: {in_one_line(error)}") from error
    if not lines:
        raise ValueError(f"{file} holds no numbers")
    return None, lines


def _of_frame(frame: Any) -> tuple[list[Line], list[str] | None, list[str] | None]:
    """The lines, the index and the header of a data frame."""
    if frame.shape[1] and frame.columns[0] in ("", "Unnamed: 0"):  # an index that was read as a column
        frame = frame.set_index(frame.columns[0])
    cells = frame.astype(object).where(frame.notna(), None).to_numpy().tolist()
    return list(enumerate(cells, start=1)), [*map(_label, frame.index)], [*map(_label, frame.columns)]


def _without_labels(
    file: str, lines: list[Line], size: int | None
) -> tuple[list[Line], list[str] | None, list[str] | None]:
    """The lines of a text, its index and its header; None for those that it does not have."""
    top = [_label(cell) for cell in lines[0][1]]
    side = [_label(row[0]) for _, row in lines]
    if len(lines) == 1 or any(len(row) != len(top) for _, row in lines):
        return lines, None, None
    named = all(map(_is_word, top[1:] or top))
    same = len(side) > 2 and len(set(side[1:])) == len(side) - 1 and sorted(top[1:]) == sorted(side[1:])
    if top[0] == "":
        indexed = named or (_counts(top[1:]) and _counts(side[1:]) and len(side) > 2)
        if same and not indexed and size is None:
            raise ValueError(
                f"{file}: the first row and column may be labels or entries. Label them from 0, or write inf or 0 into "
                "the first cell."
            )
        if indexed or (same and size == len(top) - 1):
            return [(r, row[1:]) for r, row in lines[1:]], side[1:], top[1:]
    if _is_word(top[0]) and same:  # the index has a name
        return [(r, row[1:]) for r, row in lines[1:]], side[1:], top[1:]
    if named and _is_word(top[0]):
        return lines[1:], None, top
    if len(top) == len(lines) - 1 and (len(top) > 3 or len(top) == size) and _counts(top) and size != len(lines):
        return lines[1:], None, top
    if len(side) == len(top) - 1 and (all(map(_is_word, side)) or (len(side) > 2 and _counts(side))):
        return [(r, row[1:]) for r, row in lines], side, side
    return lines, None, None


def _in_order(name: str, lines: list[Line], index: list[str] | None, header: list[str] | None) -> Matrix:
    """The numbers, with rows and columns in one order if they have the same labels."""
    rows = _numbers(name, lines)
    index = index or header
    if not index or not header or not len(rows) == len(header) == len(set(header)) or set(index) != set(header):
        return Matrix(rows, header)
    order = index
    if all(label.isdecimal() for label in index):
        order = sorted(index, key=int)
        if order != index and not _counts(index):
            raise ValueError(f"{name} has the labels {', '.join(index[:4])}, ... Sort them, or number them from 0.")
    row_of = dict(zip(index, rows, strict=True))
    columns = [header.index(label) for label in order]
    return Matrix([[row_of[label][c] for c in columns] for label in order], order)


def _label(cell: Any) -> str:
    return "" if cell is None else str(cell).strip().removesuffix(".0")


def _is_word(label: str) -> bool:
    try:
        float(label)
    except ValueError:
        return label.lower() not in ("", "true", "false") and not numbers_in([label])
    return False


def _counts(labels: list[str]) -> bool:
    """Whether the labels are 0..n-1, in any order."""
    return sorted(labels) == sorted(map(str, range(len(labels))))


def _numbers(name: str, lines: list[Line]) -> list[list[float | None]]:
    return [[_entry(cell, name, r, c) for c, cell in enumerate(row, start=1)] for r, row in lines]


def _entry(cell: Any, name: str, row: int, column: int) -> float | None:
    if isinstance(cell, int | float):
        return float(cell)
    if isinstance(cell, Mapping):  # the attributes of an edge
        cell = cell.get("weight", 1.0)
    if isinstance(cell, str) and cell.strip().lower() in ("true", "false"):
        return float(cell.strip().lower() == "true")
    try:
        return _number(cell, f"{name}: row {row}, column {column}")
    except ValueError as error:
        fault, rule, _ = str(error).partition("is not a number; ")
        remedy = "only a whole first row or column can be labels, and the nodes of edges are numbered from 0"
        raise ValueError(fault + (rule and rule + remedy)) from error
