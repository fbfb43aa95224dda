"""Feature preprocessing in a service: prepare a raw row as the policy's table was, and notice arrays that are not."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import datetime
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...problem import Preparation, Source
from ...protocol import FloatArray, Problem
from .observed import context_of

Row = Mapping[str, Any]

_YES = {"yes": 1.0, "y": 1.0, "true": 1.0, "t": 1.0, "no": 0.0, "n": 0.0, "false": 0.0, "f": 0.0}
_RARE = math.log(1e-6)  # the probability below which a prepared row does not look raw by chance


class Rows:
    """Converts what a service passes as a context: a row by the names of its columns, or an array."""

    def __init__(self, problem: Problem) -> None:
        self._problem = problem
        self._table = None if problem.preparation is None else problem.preparation()
        self._columns: dict[str, list[Source]] = {}  # the features of a column lie side by side
        for source in self._table.sources if self._table else ():
            self._columns.setdefault(source.column, []).append(source)
        self._warned: set[str] = set()

    def context(self, given: Any) -> FloatArray | None:
        """The context as the agent gets it: see `context_of`."""
        table = self._table
        if table is None:
            if isinstance(given, Mapping) and self._problem.context is not None:
                raise BadParameter(
                    "context is a row with names, but the policy has no table to prepare it by: pass an array, or "
                    "declare the policy with the environment of the table"
                )
            return context_of(self._problem, given)
        if (row := self._as_row(table, given)) is not None:
            return context_of(self._problem, _standardised(table, self._values(table, row)))
        try:
            seen = context_of(self._problem, given)
        except BadParameter as error:
            raise BadParameter(f"{error}. {self._advice()}") from None
        if seen is not None and "scale" not in self._warned and (reason := _why_off_scale(table, seen[:, 0])):
            self._warn("scale", f"context is not on the scale that the policy learnt: {reason}. {self._advice()}")
        return seen

    def rescaler(self, other: Problem, label: str) -> Callable[[FloatArray], FloatArray]:
        """A function that brings the contexts (d,) of an environment to the scale of the policy's table."""
        mine = self._table
        if mine is None or other.preparation is None:
            return np.asarray
        theirs = other.preparation()
        if not set(mine.sources) <= set(theirs.sources):
            self._warn(label, f"{label} has other features than the policy's table: they are taken by position")
            return np.asarray
        same = np.array_equal([mine.mean, mine.sd], [theirs.mean, theirs.sd])
        if same and (mine.sources, mine.intercept) == (theirs.sources, theirs.intercept):
            return np.asarray
        at = [theirs.sources.index(source) for source in mine.sources]
        return lambda x: _standardised(mine, x[at] * theirs.sd[at] + theirs.mean[at])

    def _as_row(self, table: Preparation, given: Any) -> dict[str, Any] | None:
        """The cells by the policy's names of the columns; None for an array.

        A pandas Series or a named tuple is both: it is an array if it lacks a column or looks prepared.
        """
        named = given._asdict() if hasattr(given, "_asdict") else given
        if not hasattr(named, "keys") or getattr(named, "ndim", 1) != 1:
            return None
        cells = dict(named.items())
        if not self._columns.keys() <= cells.keys():
            alike = {_folded(name): value for name, value in cells.items()}
            cells = {name: alike[_folded(name)] for name in self._columns if _folded(name) in alike} | cells
        missing = [name for name in self._columns if name not in cells]
        if not isinstance(given, Mapping) and (array := self._as_array(given)) is not None:
            if missing:
                return None
            if not _why_off_scale(table, array):
                self._warn("both", "context may be raw or prepared, and is taken as prepared: pass a dict or an array")
                return None
        if missing:
            raise BadParameter(f"context has no column '{missing[0]}'. {self._advice()}")
        return cells

    def _as_array(self, given: Any) -> FloatArray | None:
        """What is given as a valid context (d,); None if it is none."""
        with suppress(BadParameter):
            if (seen := context_of(self._problem, given)) is not None:
                return seen[:, 0]
        return None

    def _values(self, table: Preparation, row: Row) -> FloatArray:
        """The features of a row before standardisation, (n,)."""
        values: list[float] = []
        for name, parts in self._columns.items():
            cell, kind = row[name], parts[0].kind
            if kind == "word":
                word = "" if _is_empty(cell) else str(cell).strip()
                found = [float(source.key == word) for source in parts]
                if not any(found):
                    known = ", ".join(repr(source.key) for source in parts)
                    self._warn(f"word {name}", f"column '{name}' is {word!r:.80}, and counts as none of {known}")
            elif kind in ("number", "list"):
                numbers = _numbers(name, cell, table.lengths.get(name))
                found = [numbers[int(source.key)] for source in parts]
            else:
                angles = _angles(name, cell)
                found = [(np.sin, np.cos)[int(source.key)](angles[source.kind]).round(12) for source in parts]
            values += found
        return np.array(values)

    def _advice(self) -> str:
        names = [f"{name!r}: ..." for name in self._columns]
        return f"Pass a raw row as {{{', '.join(names[:5])}{', ...' * (len(names) > 5)}}}"

    def _warn(self, topic: str, message: str) -> None:
        """Warn once about each topic."""
        if topic not in self._warned:
            warnings.warn(message, stacklevel=4)
            self._warned.add(topic)


def has_table_for(other: Problem, problem: Problem) -> bool:
    """Whether the contexts of another problem are from a table, and have the shape of those of this one."""
    shapes = [p.context and (p.context.n_features, p.context.per_arm) for p in (other, problem)]
    return other.preparation is not None and shapes[0] == shapes[1]


def _standardised(table: Preparation, values: FloatArray) -> FloatArray:
    return np.append((values - table.mean) / table.sd, [1.0] * table.intercept)


def _why_off_scale(table: Preparation, context: FloatArray) -> str | None:
    """Why an array (d,) is plainly no prepared row; None if it may be one.

    Large raw values lie far outside the standardised range. Small ones, as of an embedding, lie inside the raw range,
    which is too narrow for standardised values to hit in many features at once.
    """
    if table.intercept and context[-1] != 1:
        return f"its last entry is {context[-1]:g}, not the constant 1"
    x = context[: len(table.sources)]
    raw, width = x * table.sd + table.mean, table.high - table.low
    if (far := (raw < table.low - width) | (raw > table.high + width)).any():
        i = far.argmax()
        low, high = ((bound[i] - table.mean[i]) / table.sd[i] for bound in (table.low, table.high))
        return f"'{table.sources[i].column}' is {x[i]:g}, and was standardised to between {low:.2g} and {high:.2g}"
    inside = (table.low <= x) & (x <= table.high)
    if np.count_nonzero(inside) >= 0.9 * len(x) and np.log(table.sd[inside]).sum() < _RARE:
        return "its values are as small as those of the table before standardisation"
    return None


def _numbers(name: str, cell: Any, length: int | None) -> list[float]:
    """A cell as one finite number, or as a list of ``length``. Texts are refused: 1.250 has two readings."""
    if length is None and isinstance(cell, int | float) and math.isfinite(cell):
        return [float(cell)]
    with suppress(TypeError, ValueError):
        numbers = np.asarray(_YES.get(cell.strip().lower(), cell) if isinstance(cell, str) else cell)
        if numbers.dtype.kind in "biufO" and numbers.shape == (() if length is None else (length,)):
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


def _is_empty(cell: Any) -> bool:
    """Whether a cell is None, NaN or the NA of pandas."""
    return cell is None or (not isinstance(cell, str) and str(cell) in ("nan", "<NA>"))


def _folded(name: Any) -> str:
    """A name without letter case, spaces and underscores."""
    return "".join(filter(str.isalnum, str(name).casefold())) or str(name)
