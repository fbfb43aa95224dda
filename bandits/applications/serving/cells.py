"""Cells of raw rows as the numbers that the policy's table had before standardisation."""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.cells import is_missing
from ...io.tables.columns import SPACES
from ...io.tables.encoders import PROBES, Encode, load, same_encoder, truncation_warning
from ...io.tables.hashing import Cell, bucket_of
from ...io.tables.label_sets import split_cell
from ...io.tables.table import YES, as_text
from ...io.tables.tokens import token_ids
from ...problem import Preparation, Source
from ...protocol import FloatArray

Warn = Callable[[str, str], None]


class Cells:
    """Converts the cells of any number of rows, a column at a time.

    Attributes:
        columns: For each column, the position of each of its features among those of the table.
    """

    def __init__(self, table: Preparation) -> None:
        self._table = table
        self.columns: dict[str, dict[Source, int]] = {}
        for i, source in enumerate(table.sources):
            self.columns.setdefault(source.column, {})[source] = i
        numbers = {source.column: i for i, source in enumerate(table.sources) if source.kind == "number"}
        self._numbers = list(numbers)
        self._numbers_at = np.array(list(numbers.values()), dtype=np.int64)
        self._others = [
            (name, next(iter(parts)).kind, {source.key: i for source, i in parts.items()})
            for name, parts in self.columns.items()
            if name not in numbers
        ]
        self._missing_at = {source.column: i for i, source in enumerate(table.sources) if source.kind == "missing"}
        positions = (self.columns[source.column][source] for source in table.sources)
        self._repeated = [(i, at) for i, at in enumerate(positions) if at != i]
        self._encode: Encode | None = None

    def values(self, cells: Mapping[str, Sequence[Any]], warn: Warn) -> FloatArray:
        """The features of n rows, (n, features), from the n cells of each column."""
        values = np.zeros((len(next(iter(cells.values()))), len(self._table.sources)), order="F")
        if self._numbers:
            block = _finite([cells[name] for name in self._numbers], (len(self._numbers), len(values)))
            if block is None:
                block = np.array([self._imputed(name, cells[name], values, warn) for name in self._numbers])
            values[:, self._numbers_at] = block.T
        for name, kind, at in self._others:
            if name in self._table.separators:
                self._mark_labels(name, cells[name], at, values, warn)
            elif kind == "word":
                _mark_words(name, cells[name], at, values, warn)
            elif kind == "bucket":
                _mark_buckets(cells[name], self._table.lengths[name], at, values)
            elif kind == "missing":  # the column's numbers were all the same, so its indicator is its only feature
                self._imputed(name, cells[name], values, warn)
            elif kind == "token":
                values[:, list(at.values())] = self._tokenised(name, cells[name], warn)
            elif kind in ("list", "text"):
                lists = self._embedded(name, cells[name]) if kind == "text" else cells[name]
                values[:, list(at.values())] = _column(name, lists, self._table.lengths[name])[:, list(map(int, at))]
            else:
                angles = [_angles(name, cell) for cell in cells[name]]
                for source, i in self.columns[name].items():
                    values[:, i] = (np.sin, np.cos)[int(source.key)]([row[source.kind] for row in angles]).round(12)
        for i, same in self._repeated:  # a column that was named twice
            values[:, i] = values[:, same]
        return values

    def read_words(self, name: str, cells: Sequence[Any]) -> Sequence[Cell]:
        """Return the cells of a column of words as the table had them: texts, or the different labels of each."""
        if (separator := self._table.separators.get(name)) is None:
            return [*map(tidy, cells)]
        return [sorted({*_list_labels(cell, separator)}) for cell in cells]

    def _mark_labels(
        self, name: str, cells: Sequence[Any], at: Mapping[Any, int], values: FloatArray, warn: Warn
    ) -> None:
        """Set the indicator of each label in the cells of a multi-label column, or that of the label's bucket."""
        n_buckets = self._table.lengths.get(name)
        for row, labels in enumerate(self.read_words(name, cells)):
            for label in labels:
                if (i := at.get(label if n_buckets is None else bucket_of(label, n_buckets))) is not None:
                    values[row, i] = 1.0
                elif n_buckets is None and Source(name, "word", label) not in self._table.ones:
                    warn(f"word {name}", f"column '{name}' has the label {label!r:.80}, which is new and is ignored")

    def _imputed(self, name: str, cells: Sequence[Any], values: FloatArray, warn: Warn) -> FloatArray:
        """Return the numbers (n,) of a column with the table's mean for missing ones, and mark these in ``values``."""
        fill = self._table.fills.get(name)
        numbers = _finite(cells, (len(cells),))
        if numbers is not None:
            return numbers
        if fill is None:
            return _column(name, cells, None)[:, 0]
        missing = [_is_empty(cell) or (isinstance(cell, str) and is_missing(cell)) for cell in cells]
        numbers = _column(name, [fill if gap else cell for cell, gap in zip(cells, missing, strict=True)], None)[:, 0]
        if name in self._missing_at:
            values[:, self._missing_at[name]] = missing
        elif any(missing):
            warn(f"missing {name}", f"column '{name}' has no number, and counts as the table's mean, {fill:g}")
        return numbers

    def _embedded(self, name: str, cells: Sequence[Any]) -> Sequence[Any]:
        """The embedding of each text. A list of numbers is taken as one that the service has computed itself."""
        lists = [isinstance(cell, list | tuple | np.ndarray) for cell in cells]
        if all(lists):
            return cells
        texts = _texts(name, cells)
        if self._encode is None:  # not before it is needed: that takes seconds
            encode = load(self._table.encoder)
            if not same_encoder(self._table.probe, encode(PROBES)):
                raise BadParameter(
                    f"encoder '{self._table.encoder}' is not the one that the policy learnt with: its embeddings "
                    "differ. Pass that one, as in Policy.load(path, encoder=...), or train the policy again"
                )
            self._encode = encode
        different = list(dict.fromkeys(texts))
        vectors = dict(zip(different, self._encode(different), strict=True))
        return [vectors[text] for text in texts]

    def _tokenised(self, name: str, cells: Sequence[Any], warn: Warn) -> FloatArray:
        """The token ids of each text, for an agent that runs the encoder itself."""
        texts = _texts(name, cells)
        encoder = str(self._table.encoder)
        if warning := truncation_warning(load(encoder), texts):
            warn(f"long {name}", warning)
        return token_ids(encoder, texts)


def _list_labels(cell: Any, separator: str) -> list[str]:
    if isinstance(cell, list | tuple | set | frozenset | np.ndarray):
        return [*map(tidy, cell)]
    return split_cell(tidy(cell), separator)


def _texts(name: str, cells: Sequence[Any]) -> list[str]:
    """The cells of a column of text, as a table has them."""
    for cell in cells:
        if not (isinstance(cell, str) or _is_empty(cell)):
            raise BadParameter(f"column '{name}' of the context must be a text, got {cell!r:.80}")
    return [tidy(cell) for cell in cells]


def _mark_words(name: str, cells: Sequence[Any], at: Mapping[Any, int], values: FloatArray, warn: Warn) -> None:
    """Set the indicator of each row's word; ``at`` has its position for each word of the table."""
    found = [at.get(cell, -1) if isinstance(cell, str) else -1 for cell in cells]
    for row, i in enumerate(found):
        if i < 0:
            i = _position(cells[row], at)
        if i < 0:
            known = ", ".join(map(repr, at))
            warn(f"word {name}", f"column '{name}' is {tidy(cells[row])!r:.80}, and counts as none of {known:.300}")
        else:
            values[row, i] = 1.0


def _mark_buckets(cells: Sequence[Any], n_buckets: int, at: Mapping[Any, int], values: FloatArray) -> None:
    """Set the indicator of each row's hashed word; ``at`` has the position of each bucket that the table used."""
    for row, cell in enumerate(cells):
        if (i := at.get(bucket_of(tidy(cell), n_buckets))) is not None:
            values[row, i] = 1.0


def _position(cell: Any, at: Mapping[Any, int]) -> int:
    """The position for a cell that is not spelt as in the table, or -1. The number 7 matches the code 007."""
    for word in (tidy(cell), str(cell)):
        if word in at:
            return at[word]
    if not isinstance(cell, int | float | np.number):
        return -1
    codes = [i for word, i in at.items() if word.isdecimal() and int(word) == cell]
    return codes[0] if len(codes) == 1 else -1


def _column(name: str, cells: Sequence[Any], length: int | None) -> FloatArray:
    """Cells as finite numbers, (n, 1), or as lists of them, (n, length)."""
    numbers = _finite(cells, (len(cells), *_shape_of_cell(length)))
    if numbers is None:
        return np.array([_numbers(name, cell, length) for cell in cells])
    return numbers.reshape(len(cells), -1)


def _shape_of_cell(length: int | None) -> tuple[int, ...]:
    return () if length is None else (length,)


def _finite(cells: Any, shape: tuple[int, ...]) -> FloatArray | None:
    """Convert cells at once if they are all finite numbers; else return None."""
    with suppress(TypeError, ValueError):
        numbers = np.asarray(cells)
        if numbers.dtype.kind in "biuf" and numbers.shape == shape and np.isfinite(numbers).all():
            return numbers.astype(np.float64, copy=False)
    return None


def _numbers(name: str, cell: Any, length: int | None) -> list[float]:
    """A cell as one finite number, or as a list of ``length``. Texts are refused: 1.250 has two readings."""
    if length is None and isinstance(cell, int | float) and math.isfinite(cell):
        return [float(cell)]
    with suppress(TypeError, ValueError):
        numbers = np.asarray(YES.get(cell.strip().lower(), cell) if isinstance(cell, str) else cell)
        if numbers.dtype.kind in "biufO" and numbers.shape == _shape_of_cell(length):
            numbers = numbers.astype(np.float64)
            if np.isfinite(numbers).all():
                return list(numbers.ravel().tolist())
    expected = "a finite number" if length is None else f"a list of {length} finite numbers"
    raise BadParameter(f"column '{name}' of the context must be {expected}, got {cell!r:.80}")


def _angles(name: str, cell: Any) -> dict[str, float]:
    """The positions of a time on the dials of `bandits.io.tables.times.clock`."""
    try:
        if isinstance(cell, int | float | np.number):
            raise ValueError(cell)
        time = datetime.fromisoformat(str(cell).strip())
    except ValueError:
        raise BadParameter(
            f"column '{name}' of the context must be a datetime, or a text like 2026-03-31 14:30, got {cell!r:.80}"
        ) from None
    turns = {"hour": (time.hour + time.minute / 60) / 24, "weekday": time.weekday() / 7, "month": (time.month - 1) / 12}
    return {part: 2 * math.pi * turn for part, turn in turns.items()}


def tidy(cell: Any) -> str:
    """A cell as the text that a table has for it."""
    if _is_empty(cell):
        return ""
    return re.sub(SPACES, " ", unicodedata.normalize("NFC", as_text(cell))).strip()


def _is_empty(cell: Any) -> bool:
    """Whether a cell is None, NaN or the NA of pandas."""
    return cell is None or (not isinstance(cell, str) and str(cell) in ("nan", "<NA>"))
