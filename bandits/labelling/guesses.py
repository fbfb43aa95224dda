"""A table with the guesses of a classifier, some of which were checked."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..protocol import FloatArray, IntArray
from ..tables.columns import is_words
from ..tables.files import read_table
from ..tables.standard import standardised
from ..tables.table import Table

__all__ = ["Guesses", "read_guesses"]


@dataclass(frozen=True, eq=False)
class Guesses:
    """A row for each input.

    Attributes:
        features: Embedding of the input, (K, n).
        wrong: 1 for an error, 0 for a right guess, NaN for one that nobody has checked, (K,).
        mistakes: What was guessed, and what is right, such as "9 instead of 3", (K,); None if the table has neither.
        guesses: The class that was guessed, as a number, int64 (K,); None if the table has none.
        texts: What describes each input to people, (K,); None if there is no such column.
        note: What was assumed while the table was read; None if nothing was.
    """

    features: FloatArray
    wrong: FloatArray
    mistakes: Sequence[str] | None = None
    texts: Sequence[str] | None = None
    guesses: IntArray | None = None
    note: str | None = None

    @property
    def checked(self) -> NDArray[np.bool_]:
        """Which guesses somebody has checked, (K,)."""
        return ~np.isnan(self.wrong)


@lru_cache(maxsize=4)
def read_guesses(
    data: Any, label: str | None, guess: str | None, right: str | None, features: tuple[str, ...] | None = None,
    digest: str | None = None, decimal: str | None = None,
) -> Guesses:  # fmt: skip  # arguments in rows that belong together
    """Read a table.

    Args:
        data: A file or a data frame.
        label: Column with the right class; empty where nobody has checked.
        guess: Column with the guess of the classifier.
        right: Instead of both, a column that is 1 where the classifier is right, 0 where it is wrong, or empty.
        features: Columns with the embedding: numbers, or a column of lists. None takes all such columns.
        digest: What `digest_of` the file must be.
        decimal: The decimal mark, where a number such as 1,250 does not show it.

    Raises:
        ValueError: One line that says what is wrong with the table.
    """
    table = read_table(data, digest, decimal)
    if not len(table):
        raise ValueError(f"{table.name} has no rows")
    mistakes = guesses = None
    if right is not None and label is None and guess is None:
        wrong = _as_numbers(table, right)
    elif right is None and label is not None and guess is not None:
        true, guessed = _cells(table, label), _cells(table, guess)
        if None in guessed:
            raise ValueError(
                f"{table.name}: column '{guess}', row {guessed.index(None) + 1} is empty, expected a guess"
            )
        guesses = np.unique([_text(cell) for cell in guessed], return_inverse=True)[1].astype(np.int64)
        wrong = np.array([np.nan if a is None else float(a != b) for a, b in zip(true, guessed, strict=True)])
        mistakes = [f"{_text(b)} instead of {_text(a)}" for a, b in zip(true, guessed, strict=True)]
        if (wrong == 1.0).any() and not (wrong == 0.0).any():
            raise ValueError(f"{table.name}: no guess is right; do '{label}' and '{guess}' write answers in one way?")
    else:
        raise ValueError(
            f"say which columns of {table.name} have the right answer and the guess (label and guess), or which one is "
            "1 where the guess is right (right)"
        )
    others = table.others(label, guess, right)
    words = [name for name in others if is_words(table.column(name)) and not _holds_lists(table.column(name))]
    texts = _cells(table, words[0]) if words else None
    names = [name for name in others if name not in words] if features is None else features
    columns = [_numbers(table, name) for name in names]
    if not columns:
        raise ValueError(f"{table.name} has no column of numbers that describes the input, such as an embedding")
    return Guesses(
        standardised(np.concatenate(columns, axis=1), table.name),
        wrong,
        mistakes,
        None if texts is None else [_text(cell) for cell in texts],
        guesses,
        table.note,
    )


def _as_numbers(table: Table, right: str) -> FloatArray:
    """1 for an error, 0 for none, NaN for an empty cell."""
    if right in table.empty:
        return np.full(len(table), np.nan)
    there = table.column(right).notna().to_numpy()
    wrong = np.full(len(table), np.nan)
    numbers = replace(table, frame=table.frame[there]).numbers(right, "answers")
    if not np.isin(numbers, (0.0, 1.0)).all():
        raise ValueError(f"{table.name}: column '{right}' must hold 1 for right and 0 for wrong")
    wrong[there] = 1.0 - numbers
    return wrong


def _cells(table: Table, name: str) -> list[Any]:
    """A column, with None for an empty cell."""
    if name in table.empty:
        return [None] * len(table)
    column = table.written.get(table.find(name), table.column(name))
    return [cell if there else None for cell, there in zip(column.tolist(), column.notna(), strict=True)]


def _text(cell: Any) -> str:
    return f"{cell:g}" if isinstance(cell, float) else str(cell)


def _holds_lists(column: Any) -> bool:
    return isinstance(column.iloc[0], list | tuple | np.ndarray)


def _numbers(table: Table, name: str) -> FloatArray:
    """A column of numbers, (K, 1), or of lists of them, (K, n)."""
    column = table.column(name)
    if not _holds_lists(column):
        return table.numbers(name)[:, None]
    try:
        numbers = np.array([np.asarray(cell, dtype=np.float64) for cell in column])
    except (TypeError, ValueError):
        numbers = np.empty(0)
    if numbers.ndim != 2 or not np.isfinite(numbers).all():
        raise ValueError(f"{table.name}: column '{name}' must hold equally many finite numbers in each row")
    return numbers
