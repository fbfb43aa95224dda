"""Conversion of the cells of raw rows to the features of the policy's table, before standardisation."""

import math
import re
import unicodedata
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from datetime import date, datetime, timedelta
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.cells import is_missing
from ...io.tables.columns import SPACES, fold_spelling
from ...io.tables.encoders import PROBES, Encode, describe_truncation, is_same_encoder, load
from ...io.tables.hashing import Cell, hash_to_bucket
from ...io.tables.label_sets import split_cell
from ...io.tables.table import YES, as_text
from ...io.tables.times import ISO_DATE, parse_clock_time
from ...io.tables.tokens import tokenise_texts
from ...problem import Preparation, Source
from ...protocol import FloatArray

Warn = Callable[[str, str], None]
_EXPECTED_TIME = "a datetime, or a text like 2026-03-31 14:30"


class Cells:
    """Converts the cells of any number of rows, a column at a time.

    Attributes:
        columns: For each column, the positions of the column's features in the feature vector.
    """

    def __init__(self, table: Preparation) -> None:
        self._table = table
        self.columns: dict[str, dict[Source, int]] = {}
        for i, source in enumerate(table.sources):
            self.columns.setdefault(source.column, {})[source] = i

        numbers = {source.column: i for i, source in enumerate(table.sources) if source.kind == "number"}
        self._numeric_columns = list(numbers)
        self._numeric_positions = np.array(list(numbers.values()), dtype=np.int64)
        self._other_columns = [
            (name, next(iter(parts)).kind, {source.key: i for source, i in parts.items()})
            for name, parts in self.columns.items()
            if name not in numbers
        ]

        self._missing_positions = {
            source.column: i for i, source in enumerate(table.sources) if source.kind == "missing"
        }
        positions = (self.columns[source.column][source] for source in table.sources)
        self._duplicates = [(i, position) for i, position in enumerate(positions) if position != i]
        self._encode: Encode | None = None

    def values(self, cells: Mapping[str, Sequence[Any]], warn: Warn) -> FloatArray:
        """Return the features of n rows, (n, features), from the n cells of each column."""
        values = np.zeros((len(next(iter(cells.values()))), len(self._table.sources)), order="F")
        if self._numeric_columns:
            numeric_cells = [cells[name] for name in self._numeric_columns]
            block = _convert_if_finite(numeric_cells, (len(self._numeric_columns), len(values)))
            if block is None:
                block = np.array(
                    [self._impute_numbers(name, cells[name], values, warn) for name in self._numeric_columns]
                )
            values[:, self._numeric_positions] = block.T

        for name, kind, positions in self._other_columns:
            if name in self._table.separators:
                self._mark_labels(name, cells[name], positions, values, warn)
            elif kind == "word":
                _mark_words(name, cells[name], positions, values, warn)
            elif kind == "bucket":
                _mark_buckets(cells[name], self._table.lengths[name], positions, values)
            elif kind == "missing":  # a constant column's only feature is the missing indicator
                self._impute_numbers(name, cells[name], values, warn)
            elif kind == "token":
                values[:, list(positions.values())] = self._tokenise_texts(name, cells[name], warn)
            elif kind in ("list", "text"):
                if kind == "text":
                    lists = self._embed_texts(name, cells[name])
                else:
                    lists = cells[name]
                vectors = _convert_column(name, lists, self._table.lengths[name])
                values[:, list(positions.values())] = vectors[:, list(map(int, positions))]
            else:
                self._mark_times(name, cells[name], values)

        for i, source_position in self._duplicates:  # a column that was named twice
            values[:, i] = values[:, source_position]
        return values

    def read_words(self, name: str, cells: Sequence[Any]) -> Sequence[Cell]:
        """Normalise the cells of a categorical column: to a text, or to the distinct labels of a multi-label cell."""
        if (separator := self._table.separators.get(name)) is None:
            return [*map(normalise_cell, cells)]
        return [sorted({*_list_labels(cell, separator)}) for cell in cells]

    def _mark_labels(
        self, name: str, cells: Sequence[Any], positions: Mapping[Any, int], values: FloatArray, warn: Warn
    ) -> None:
        """Set the indicator of each label, or of the label's hash bucket, for the cells of a multi-label column."""
        n_buckets = self._table.lengths.get(name)
        for row, labels in enumerate(self.read_words(name, cells)):
            for label in labels:
                if n_buckets is None:
                    i = _find_position(label, positions)
                else:
                    i = positions.get(hash_to_bucket(label, n_buckets), -1)
                if i >= 0:
                    values[row, i] = 1.0
                elif n_buckets is None and Source(name, "word", label) not in self._table.ones:
                    warn(f"word {name}", f"column '{name}' has the label {label!r:.80}, which is new and is ignored")

    def _mark_times(self, name: str, cells: Sequence[Any], values: FloatArray) -> None:
        """Set the cyclic features of times, and the indicator of an empty time if the table has that indicator."""
        has_gaps = name in self._missing_positions
        angles = [
            None if has_gaps and (_is_empty(cell) or is_missing(cell)) else _compute_angles(name, cell)
            for cell in cells
        ]
        for source, i in self.columns[name].items():
            if source.kind == "missing":
                values[:, i] = [row is None for row in angles]
            else:
                waves = (np.sin, np.cos)[int(source.key)]([row[source.kind] if row else np.nan for row in angles])
                values[:, i] = np.nan_to_num(waves).round(12)

    def _impute_numbers(self, name: str, cells: Sequence[Any], values: FloatArray, warn: Warn) -> FloatArray:
        """Return a column's numbers (n,) with the table's mean imputed, and set missing indicators in ``values``."""
        fill = self._table.fills.get(name)
        numbers = _convert_if_finite(cells, (len(cells),))
        if numbers is not None:
            return numbers
        if fill is None:
            return _convert_column(name, cells, None)[:, 0]

        cells = [_convert_time(name, cell, self._table.time_units.get(name)) for cell in cells]
        missing = [_is_empty(cell) or (isinstance(cell, str) and is_missing(cell)) for cell in cells]
        filled = [fill if is_gap else cell for cell, is_gap in zip(cells, missing, strict=True)]
        numbers = _convert_column(name, filled, None)[:, 0]
        if name in self._missing_positions:
            values[:, self._missing_positions[name]] = missing
        elif any(missing):
            warn(f"missing {name}", f"column '{name}' has no number, and counts as the table's mean, {fill:g}")
        return numbers

    def _embed_texts(self, name: str, cells: Sequence[Any]) -> Sequence[Any]:
        """Return the embedding of each text. Lists of numbers are taken as embeddings that the caller computed."""
        is_vector = [isinstance(cell, list | tuple | np.ndarray) for cell in cells]
        if all(is_vector):
            return cells

        texts = _read_texts(name, cells)
        if self._encode is None:  # loaded lazily, because loading takes seconds
            encode = load(self._table.encoder)
            if not is_same_encoder(self._table.probe, encode(PROBES)):
                raise BadParameter(
                    f"encoder '{self._table.encoder}' is not the one that the policy learnt with: its embeddings "
                    "differ. Pass that one, as in Policy.load(path, encoder=...), or train the policy again"
                )
            self._encode = encode

        unique_texts = list(dict.fromkeys(texts))
        vectors = dict(zip(unique_texts, self._encode(unique_texts), strict=True))
        return [vectors[text] for text in texts]

    def _tokenise_texts(self, name: str, cells: Sequence[Any], warn: Warn) -> FloatArray:
        """Return the token ids of each text, for an agent that runs the encoder itself."""
        texts = _read_texts(name, cells)
        encoder = str(self._table.encoder)
        if warning := describe_truncation(load(encoder), texts):
            warn(f"long {name}", warning)
        return tokenise_texts(encoder, texts)


def _list_labels(cell: object, separator: str) -> list[str]:
    if isinstance(cell, list | tuple | set | frozenset | np.ndarray):
        return [*map(normalise_cell, cell)]
    return split_cell(normalise_cell(cell), separator)


def _read_texts(name: str, cells: Sequence[Any]) -> list[str]:
    """Check that the cells of a text column are texts or empty, and normalise them."""
    for cell in cells:
        if not (isinstance(cell, str) or _is_empty(cell)):
            raise BadParameter(f"column '{name}' of the context must be a text, got {cell!r:.80}")
    return [normalise_cell(cell) for cell in cells]


def _mark_words(name: str, cells: Sequence[Any], positions: Mapping[Any, int], values: FloatArray, warn: Warn) -> None:
    """Set the indicator of each row's word. ``positions`` maps the table's words to feature positions."""
    exact_matches = [positions.get(cell, -1) if isinstance(cell, str) else -1 for cell in cells]
    for row, i in enumerate(exact_matches):
        if i < 0:
            i = _find_position(cells[row], positions)
        if i < 0:
            categories = ", ".join(map(repr, positions))
            warn(
                f"word {name}",
                f"column '{name}' is {normalise_cell(cells[row])!r:.80}, and counts as none of {categories:.300}",
            )
        else:
            values[row, i] = 1.0


def _mark_buckets(cells: Sequence[Any], n_buckets: int, positions: Mapping[Any, int], values: FloatArray) -> None:
    """Set the indicator of each row's hashed word. ``positions`` maps the table's buckets to feature positions."""
    for row, cell in enumerate(cells):
        if (i := positions.get(hash_to_bucket(normalise_cell(cell), n_buckets))) is not None:
            values[row, i] = 1.0


def _find_position(cell: Any, positions: Mapping[Any, int]) -> int:
    """Return the feature position for a cell that is not spelt as in the table, or -1. The number 7 matches "007"."""
    for word in (normalise_cell(cell), str(cell)):
        if word in positions:
            return positions[word]
    if isinstance(cell, int | float | np.number):
        codes = [i for word, i in positions.items() if word.isdecimal() and int(word) == cell]
    else:
        codes = [i for word, i in positions.items() if fold_spelling(word) == fold_spelling(normalise_cell(cell))]
    return codes[0] if len(codes) == 1 else -1


def _convert_column(name: str, cells: Sequence[Any], length: int | None) -> FloatArray:
    """Convert cells to finite numbers: (n, 1), or (n, length) if each cell is a list."""
    numbers = _convert_if_finite(cells, (len(cells), *_get_cell_shape(length)))
    if numbers is None:
        return np.array([_convert_cell(name, cell, length) for cell in cells])
    return numbers.reshape(len(cells), -1)


def _get_cell_shape(length: int | None) -> tuple[int, ...]:
    return () if length is None else (length,)


def _convert_if_finite(cells: Any, shape: tuple[int, ...]) -> FloatArray | None:
    """Convert cells at once if they are all finite numbers; else return None."""
    with suppress(TypeError, ValueError):
        numbers = np.asarray(cells)
        if numbers.dtype.kind in "biuf" and numbers.shape == shape and np.isfinite(numbers).all():
            return numbers.astype(np.float64, copy=False)
    return None


def _convert_cell(name: str, cell: Any, length: int | None) -> list[float]:
    """Convert a cell to one finite number, or to ``length`` numbers. Numeric text is refused: "1.250" is ambiguous."""
    if length is None and isinstance(cell, int | float) and math.isfinite(cell):
        return [float(cell)]
    with suppress(TypeError, ValueError):
        value = cell
        if isinstance(cell, str):
            value = YES.get(cell.strip().lower(), cell)
        numbers = np.asarray(value)
        if numbers.dtype.kind in "biufO" and numbers.shape == _get_cell_shape(length):
            numbers = numbers.astype(np.float64)
            if np.isfinite(numbers).all():
                return list(numbers.ravel().tolist())
    expected = "a finite number" if length is None else f"a list of {length} finite numbers"
    raise BadParameter(f"column '{name}' of the context must be {expected}, got {cell!r:.80}")


def _convert_time(name: str, cell: Any, unit: str | None) -> Any:
    """Convert a time or a duration to a number in the table's ``unit``, and NaT to None. Other cells stay unchanged."""
    if unit and unit.startswith("m") and (since_midnight := parse_clock_time(cell)) is not None:
        cell = since_midnight
    is_duration = isinstance(cell, timedelta | np.timedelta64)
    is_time = isinstance(cell, date | np.datetime64) or (isinstance(cell, str) and ISO_DATE.fullmatch(cell.strip()))
    if not (is_time or is_duration or (unit and isinstance(cell, str))):
        return cell
    if is_missing(cell):
        return None

    expected = "a finite number (if the policy's table has times there, declare the policy and train it again)"
    if unit is not None:
        import pandas as pd

        expected = "a timedelta or a clock time" if unit.startswith("m") else _EXPECTED_TIME
        with suppress(ValueError):  # such as 2026-02-30
            if is_duration if unit.startswith("m") else is_time:
                time = pd.Timedelta(cell) if is_duration else pd.Timestamp(cell)
                return float(time.as_unit(np.datetime_data(unit)[0]).asm8.view(np.int64))
    raise BadParameter(f"column '{name}' of the context must be {expected}, got {cell!r:.80}")


def _compute_angles(name: str, cell: object) -> dict[str, float]:
    """Return a time's hour, weekday and month as angles, for the cyclic features of `bandits.io.tables.times`."""
    try:
        if isinstance(cell, int | float | np.number):
            raise ValueError(cell)
        time = datetime.fromisoformat(str(cell).strip())
    except ValueError:
        raise BadParameter(f"column '{name}' of the context must be {_EXPECTED_TIME}, got {cell!r:.80}") from None
    turns = {"hour": (time.hour + time.minute / 60) / 24, "weekday": time.weekday() / 7, "month": (time.month - 1) / 12}
    return {part: 2 * math.pi * turn for part, turn in turns.items()}


def normalise_cell(cell: object) -> str:
    """Convert a cell to text, with Unicode and white space normalised as in a table."""
    if _is_empty(cell):
        return ""
    return re.sub(SPACES, " ", unicodedata.normalize("NFC", as_text(cell))).strip()


def _is_empty(cell: object) -> bool:
    """Return whether a cell is None, NaN or the NA of pandas."""
    return cell is None or (not isinstance(cell, str) and str(cell) in ("nan", "<NA>"))
