"""Feature preprocessing in a service: prepare a raw row as the policy's table was, and notice arrays that are not."""

from __future__ import annotations

import dataclasses
import math
import re
import warnings
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.encoders import name_of
from ...io.tables.frames import is_frame, pandas_frame
from ...io.tables.hashing import hashed_table
from ...numerics.sparse_rows import ENTRY, Entries, SparseRows, is_scipy
from ...problem import Preparation
from ...protocol import FloatArray, Problem
from .cells import Cells
from .observed import context_of, repeated
from .scales import standardised
from .sparse_requests import checked, sparse_rows

Row = Mapping[str, Any]
Request = Any  # the context of a request: None, an array, a `Row`, or a sparse one in any form

_RARE = math.log(1e-6)  # the probability below which a prepared row does not look raw by chance


class Rows:
    """Converts what a service passes as a context: a row by the names of its columns, or an array."""

    def __init__(self, problem: Problem) -> None:
        self._problem = problem
        self._table = None if problem.preparation is None else problem.preparation()
        self._cells = None if self._table is None else Cells(self._table)
        self._columns: dict[str, Any] = {}  # in the order of the table
        if self._table and self._cells:
            self._columns = {**self._cells.columns, **self._table.hashed}
        self._sparse = problem.context is not None and problem.context.sparse
        self._warned: set[str] = set()
        self.needs_context = True  # False if the policy keeps all features itself

    def context(self, given: Any) -> FloatArray | None:
        """The context as the agent gets it: see `context_of`."""
        table = self._table
        if self._sparse:
            return repeated(self._sparse_context(given))
        if is_scipy(given):
            return repeated(self.contexts(_one_row(given))[0])
        if table is None:
            if isinstance(given, Mapping) and self._problem.context is not None:
                raise BadParameter(
                    "context is a row with names, but the policy has no table to prepare it by: pass an array, or "
                    "declare the policy with the environment of the table, or with Context(sparse=True)"
                )
            return context_of(self._problem, given)
        if (row := self._as_row(table, given)) is not None:
            assert self._cells is not None  # there is a table
            values = self._cells.values({name: (row[name],) for name in self._columns}, self.warn)
            return context_of(self._problem, standardised(table, values[0]))
        try:
            seen = context_of(self._problem, given)
        except BadParameter as error:
            raise BadParameter(f"{error}. {self._advice()}") from None
        if seen is not None and "scale" not in self._warned and (reason := _why_off_scale(table, seen[:, 0])):
            self.warn("scale", f"context is not on the scale that the policy learnt: {reason}. {self._advice()}")
        return seen

    def _sparse_context(self, given: Any) -> Entries:
        """The entries of one request."""
        if isinstance(given, np.ndarray) and given.dtype == ENTRY and given.ndim == 1:  # as an environment shows it
            entries: Entries = given[given["value"] != 0]
            return entries
        if self._table is not None and (is_scipy(given) or isinstance(given, np.ndarray)):
            requests = _one_row(given)
        else:
            requests = [given._asdict() if hasattr(given, "_asdict") else given]
        return next(iter(self._sparse_contexts(requests)))

    def _sparse_contexts(self, given: Any) -> SparseRows:
        """The entries of n requests: of their features, or of raw rows if there is a table."""
        table = self._table
        if table is None or self._cells is None or isinstance(given, SparseRows):
            if _has_lost_items(self._problem) and not isinstance(given, SparseRows):
                self.warn(
                    "items",
                    "the policy was saved without the preparation of its table of ratings, so the features of this "
                    "request may not be those that it has learnt: declare it again, and train it",
                )
            return sparse_rows(self._problem, given)
        columns = self._numbered_columns(given)
        if columns is None and is_frame(given):
            columns = self._as_columns(pandas_frame(given))
        elif columns is None and isinstance(given, list | tuple):
            columns = self._as_columns([dict(row.items()) if hasattr(row, "iloc") else row for row in given])
        if columns is None:
            raise BadParameter(f"the policy hashes the rows of a table, and takes no prepared ones. {self._advice()}")
        numbers = standardised(table, self._cells.values(columns, self.warn))
        words = {name: self._cells.read_words(name, columns[name]) for name in table.hashed}
        return checked(self._problem, hashed_table(numbers, words, table.hashed))

    def _numbered_columns(self, given: Any) -> Mapping[str, Any] | None:
        """The raw columns of a matrix, if the table was made from one, as their names x0, x1 and so on show."""
        is_matrix = (is_scipy(given) or isinstance(given, np.ndarray)) and given.ndim == 2
        if not is_matrix or not self._columns or not all(re.fullmatch(r"x\d+", name) for name in self._columns):
            return None
        indices = [int(name[1:]) for name in self._columns]
        if max(indices) >= given.shape[1]:
            raise BadParameter(f"the policy's table has a column x{max(indices)}, but the rows have {given.shape[1]}")
        used = given.tocsr()[:, indices].toarray() if is_scipy(given) else given[:, indices]
        return dict(zip(self._columns, np.asarray(used).T, strict=True))

    def contexts(self, given: Any) -> FloatArray | SparseRows:
        """The contexts of n requests, (n, d) or (n, d, K): each is what `context` makes of it, without replications.

        Args:
            given: A data frame, a list of rows, a sparse matrix, or an array with the requests on its first axis.
        """
        facts = self._problem.context
        if facts is None:
            raise BadParameter("the problem has no context: describe it with Problem(context=Context(...))")
        if self._sparse:
            return self._sparse_contexts(given)
        if is_scipy(given):
            given = self._as_dense(given)
        if is_frame(given):
            given = pandas_frame(given)
        elif isinstance(given, str | Mapping) or not isinstance(given, Collection) or getattr(given, "ndim", 1) == 0:
            raise BadParameter(f"contexts must be a data frame, a list of rows or an array, got {given!r:.80}")
        shape = (facts.n_features, self._problem.n_arms) if facts.per_arm else (facts.n_features,)
        if not len(given):
            return np.empty((0, *shape))
        if self._table and self._cells and (columns := self._as_columns(given)) is not None:
            features = standardised(self._table, self._cells.values(columns, self.warn))
            context_of(self._problem, features[_most_extreme(features)])
            return features
        rows = given.to_numpy() if is_frame(given) else given
        if (array := _as_numbers(rows)) is None or array.shape[1:] != shape:
            return np.stack([np.asarray(self.context(row))[..., 0] for row in rows])
        for i in (0, _most_extreme(array)):
            self.context(array[i])
        return array

    def _as_dense(self, matrix: Any) -> Any:
        """A sparse matrix for dense contexts: raw rows if the table was made from a matrix, else an array."""
        if (columns := self._numbered_columns(matrix)) is not None:
            import pandas as pd

            return pd.DataFrame(columns)
        assert self._problem.context is not None  # `contexts` has checked it
        if matrix.ndim != 2 or matrix.shape[1] != self._problem.context.n_features:  # before it takes any memory
            d = self._problem.context.n_features
            raise BadParameter(f"contexts must have the shape (n, {d}) for n requests, got {matrix.shape}")
        return matrix.toarray()

    def lists_own_arms(self, requests: Any) -> bool:
        """Whether any of these requests lists other arms than those that the problem names."""
        return False

    def _as_row(self, table: Preparation, given: Any) -> dict[str, Any] | None:
        """The cells by the policy's names of the columns; None for an array.

        A pandas Series or a named tuple is both: it is an array if it lacks a column or looks prepared.
        """
        named = given._asdict() if hasattr(given, "_asdict") else given
        if not hasattr(named, "keys") or getattr(named, "ndim", 1) != 1:
            return None
        cells = self._renamed(dict(named.items()))
        missing = [name for name in self._columns if name not in cells]
        if not isinstance(given, Mapping) and (array := self._as_array(given)) is not None:
            if missing:
                return None
            if not _why_off_scale(table, array):
                self.warn("both", "context may be raw or prepared, and is taken as prepared: pass a dict or an array")
                return None
        if missing:
            raise BadParameter(f"context has no column '{missing[0]}'. {self._advice()}")
        return cells

    def _as_columns(self, given: Any) -> Mapping[str, Sequence[Any]] | None:
        """The cells of a data frame or of dicts, by the policy's names of the columns; None for anything else."""
        if is_frame(given):
            names = self._renamed({name: name for name in given.columns})
            if self._columns.keys() <= names.keys():
                return {name: _cells_of(given[names[name]]) for name in self._columns}
            if not any(isinstance(name, str) for name in given.columns):
                return None
            missing = next(name for name in self._columns if name not in names)
            raise BadParameter(f"contexts have no column '{missing}'. {self._advice()}")
        if not all(isinstance(row, Mapping) for row in given):
            return None
        with suppress(KeyError):
            return {name: [row[name] for row in given] for name in self._columns}
        rows = [self._renamed(dict(row)) for row in given]
        for i, row in enumerate(rows):
            if missing_here := [name for name in self._columns if name not in row]:
                raise BadParameter(f"contexts[{i}] has no column '{missing_here[0]}'. {self._advice()}")
        return {name: [row[name] for row in rows] for name in self._columns}

    def _renamed(self, cells: dict[Any, Any]) -> dict[Any, Any]:
        """Add cells under the policy's names, where these differ only in letter case, spaces or underscores."""
        if self._columns.keys() <= cells.keys():
            return cells
        alike = {_folded(name): value for name, value in cells.items()}
        return {name: alike[_folded(name)] for name in self._columns if _folded(name) in alike} | cells

    def _as_array(self, given: Any) -> FloatArray | None:
        """Return the input as a context (d,); None if it is no valid one."""
        with suppress(BadParameter):
            if (seen := context_of(self._problem, given)) is not None:
                return seen[:, 0]
        return None

    def _advice(self) -> str:
        entries = [f"{name!r}: ..." for name in self._columns]
        if len(entries) > 5:
            entries[5:] = ["..."]
        return "Pass a raw row as {" + ", ".join(entries) + "}"

    def warn(self, topic: str, message: str) -> None:
        """Warn once about each topic."""
        if topic not in self._warned:
            warnings.warn(message, stacklevel=4)
            self._warned.add(topic)


def _has_lost_items(problem: Problem) -> bool:
    """Whether it is of sparse ratings with features of items, as release 0.5.0 saved it: no log names a pool's arms."""
    context = problem.context
    return bool(context and context.per_arm and context.max_nonzeros and problem.arm_names)


def has_table_for(other: Problem, problem: Problem) -> bool:
    """Whether the contexts of another problem are from a table, and have the shape of those of this one."""
    shapes = [p.context and (p.context.n_features, p.context.per_arm) for p in (other, problem)]
    return other.preparation is not None and shapes[0] == shapes[1]


def with_encoder(problem: Problem, encoder: Any) -> Problem:
    """The problem of a saved policy whose encoder is given anew: as a name, a folder or a function."""
    if problem.preparation is None or (table := problem.preparation()).encoder is None:
        raise BadParameter(f"the policy embeds no text: leave out encoder={encoder!r:.80}")
    return problem.replace(preparation=dataclasses.replace(table, encoder=name_of(encoder)))


def _one_row(row: Any) -> Any:
    """A row of a sparse or dense matrix, in the shape (1, d)."""
    if row.ndim not in (1, 2) or row.shape[:-1] not in ((), (1,)):
        raise BadParameter(f"context must be one row, got the shape {row.shape}: for several, use act_many")
    return row.reshape((1, -1))


def _cells_of(column: Any) -> Any:
    """A column of pandas as an array of numbers, or else as a list."""
    return column.to_numpy() if column.dtype.kind in "biuf" else column.tolist()


def _as_numbers(rows: Any) -> FloatArray | None:
    """Rows as a new array; None if they have names, or are not all numbers."""
    if not isinstance(rows, np.ndarray) and any(hasattr(row, "keys") or hasattr(row, "_asdict") for row in rows):
        return None
    with suppress(TypeError, ValueError):
        return np.array(rows, dtype=np.float64, order="C")
    return None


def _most_extreme(contexts: FloatArray) -> int:
    """The first context with a NaN, or else that with the largest entry: if any is refused, this one is."""
    return int(np.abs(contexts).argmax()) // int(contexts[0].size)


def _why_off_scale(table: Preparation, context: FloatArray) -> str | None:
    """Return the reason why an array (d,) is plainly no prepared row; None if it may be one.

    Large raw values lie far outside the standardised range. Small ones, as of an embedding, lie inside the raw range,
    which is too narrow for standardised values to hit in many features at once. An encoder's are small in any case.
    """
    if table.intercept and context[-1] != 1:
        return f"its last entry is {context[-1]:g}, not the constant 1"
    x = context[: len(table.sources)]
    raw = x * table.sd + table.mean
    width = table.high - table.low
    if (far := (raw < table.low - width) | (raw > table.high + width)).any():
        i = far.argmax()
        low, high = ((bound[i] - table.mean[i]) / table.sd[i] for bound in (table.low, table.high))
        return f"'{table.sources[i].column}' is {x[i]:g}, and was standardised to between {low:.2g} and {high:.2g}"
    inside = (table.low <= x) & (x <= table.high)
    if table.encoder is None and np.count_nonzero(inside) >= 0.9 * len(x) and np.log(table.sd[inside]).sum() < _RARE:
        return "its values are as small as those of the table before standardisation"
    return None


def _folded(name: Any) -> str:
    """A name without letter case, spaces and underscores."""
    return "".join(filter(str.isalnum, str(name).casefold())) or str(name)
