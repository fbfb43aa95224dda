"""Multi-label and cost-sensitive data as scores: each label is an arm, and any label of a row earns 1."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any

import numpy as np

from bandits.io.tables.columns import is_lists
from bandits.io.tables.files import read_sparse_table
from bandits.io.tables.libsvm import LABEL
from bandits.io.tables.sparse_files import read_labelled
from bandits.io.tables.table import Table, as_text, in_numeric_order
from bandits.protocol import FloatArray

from ._features import Encoding, words_of
from ._forms import feature_columns, table_features
from ._score_table import ScoreTable, empty_scores
from ._sparse_data import file_features

__all__ = ["label_table", "labelled_file", "split_labels"]

SEPARATORS = "|;,"  # between the labels in a cell: the first that the column has
IN_BRACKETS = re.compile(r"[\[({].*[\])}]|set\(\)", re.DOTALL)  # a list as Python or JSON writes it
IN_QUOTES = re.compile(r"""'([^']*+)'|"([^"]*+)\"""")


@lru_cache(maxsize=4)
def label_table(
    data: str,
    labels: tuple[str, ...],
    features: tuple[str, ...],
    digest: str | None,
    decimal: str | None,
    encoding: Encoding,
    form: str | None,
) -> ScoreTable:
    """Read a table whose ``labels`` are one column with those of each row, or a column of 0 and 1 for each."""
    table = read_sparse_table(data, digest, decimal)
    labels = tuple(dict.fromkeys(map(table.find, labels)))
    names, left_out = feature_columns(table, labels, features, encoding)
    if len(labels) > 1:
        arms = labels
        scores = table.with_columns(labels).matrix(labels, "labels")
        if (wrong := np.argwhere((scores != 0) & (scores != 1))).size:
            row, arm = wrong[0]
            raise ValueError(
                f"{data}: column '{arms[arm]}', row {row + 1} is {scores[row, arm]:g}, expected 0 or 1: for other "
                "rewards, name the columns in scores"
            )
    else:
        arms, scores = _indicators(data, _labels_in(table, labels[0]))
    made = table_features(table, names, encoding, True, form) if names else None
    return ScoreTable.of(scores, arms, made, table.note, left_out)


@lru_cache(maxsize=4)
def labelled_file(data: str, digest: str | None, encoding: Encoding, form: str | None) -> ScoreTable | None:
    """Read a file of LIBSVM or Vowpal Wabbit, with the labels or the costs of each row; None for any other."""
    if (file := read_labelled(data, digest, None)) is None:
        return None
    made = file_features(data, file, encoding, True, form)
    cells = file.table.frame[LABEL].tolist()
    if not isinstance(cells[0], Mapping):
        arms, scores = _indicators(data, _labels_in(file.table, LABEL))
        return ScoreTable.of(scores, arms, made)
    arms, costs = _matrix(data, cells, np.nan)
    if np.isin(costs[~np.isnan(costs)], (0, 1)).all():
        return ScoreTable.of(1 - costs, arms, made, "A score is 1 minus the cost.")
    return ScoreTable.of(0 - costs, arms, made, "A score is minus the cost.")


def split_labels(cells: Sequence[str]) -> list[list[str]]:
    """Split cells such as "comedy|drama" or "['comedy', 'drama']" into their labels."""
    if all(IN_BRACKETS.fullmatch(cell) for cell in cells if cell):
        return [*map(_items_of_list, cells)]
    separator = next((mark for mark in SEPARATORS if any(mark in cell for cell in cells)), SEPARATORS[0])
    return [[label.strip() for label in cell.split(separator) if label.strip()] for cell in cells]


def _items_of_list(cell: str) -> list[str]:
    if quoted := IN_QUOTES.findall(cell):
        return [single or double for single, double in quoted]
    inside = cell.removeprefix("set")[1:-1]
    return [item.strip() for item in inside.split("," if "," in inside else None) if item.strip()]


def _labels_in(table: Table, name: str) -> list[list[str]]:
    column = table.column(name)
    if not is_lists(column):
        return split_labels(words_of(table, name))
    return [[] if empty else [*map(as_text, cell)] for cell, empty in zip(column, column.isna(), strict=True)]


def _indicators(name: str, labels: Sequence[Sequence[str]]) -> tuple[tuple[str, ...], FloatArray]:
    return _matrix(name, [dict.fromkeys(row, 1.0) for row in labels], 0.0)


def _matrix(name: str, rows: Sequence[Mapping[str, Any]], fill: float) -> tuple[tuple[str, ...], FloatArray]:
    """Return the labels in ascending order, and the number (n, K) that each row has for each, or else ``fill``."""
    arms = tuple(in_numeric_order(sorted({label for row in rows for label in row})))
    arm_of = {label: k for k, label in enumerate(arms)}
    numbers = empty_scores(name, (len(rows), len(arms)), fill)
    for i, row in enumerate(rows):
        numbers[i, [arm_of[label] for label in row]] = [*row.values()]
    return arms, numbers
