"""The forms of a table's contexts: dense arrays, or sparse rows for agents that declare ``context_form = "sparse"``.

Sparse contexts keep the zeros of a table:

- A category is one hashed feature, however many values its column has. So is each different word of a text.
- A column that is mostly 0, or only 0 and 1, is not centred. If its non-zeros have a root mean square above 1, it is
  divided by that. Other numbers are standardised.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from bandits.errors import BadParameter
from bandits.io.tables.hashing import HASHING, hashed_table
from bandits.io.tables.table import Table
from bandits.numerics.sparse_rows import SparseRows
from bandits.problem import Preparation, Source
from bandits.protocol import Context, FloatArray
from bandits.text.wording import some

from ._features import Encoding, Standardise, assembled, numbers_of, prepared, text_columns, word_columns, words_of
from ._rows import context_of, exact_moments, preparation_of
from ._tokens import with_tokens

__all__ = ["Features", "column_features", "hashed_features", "hashed_kinds", "sparse_features", "table_features"]

Raw = Sequence[tuple[Source, FloatArray]]


class Features(NamedTuple):
    """The contexts of the n rows of a table, in one form.

    Attributes:
        rows: The contexts: dense, (n, d), or sparse.
        context: Their description.
        preparation: How they were made from columns; None if they are as they were given.
        note: A sentence on columns that are no plain numbers; None if there are none.
    """

    rows: FloatArray | SparseRows
    context: Context
    preparation: Preparation | None = None
    note: str | None = None


def table_features(
    table: Table, names: Sequence[str], encoding: Encoding, intercept: bool, form: str | None
) -> Features:
    """Make contexts from these columns, in the form that an agent reads, or for None in the table's own."""
    if _is_sparse(encoding, form):
        kinds = hashed_kinds(table, names, encoding)
        raw = [part for name in names if name not in kinds for part in numbers_of(table, name)]
        cells = {name: words_of(table, name) for name in kinds}
        return hashed_features(table.name, raw, cells, kinds, encoding.standardise)
    rows, preparation, note = prepared(table, names, encoding, intercept=intercept)
    if form == "tokens":
        rows, preparation = with_tokens(table, rows, preparation)
    return Features(rows, context_of(rows), preparation, note)


def column_features(name: str, numbers: FloatArray, encoding: Encoding, intercept: bool, form: str | None) -> Features:
    """Like `table_features`, for the columns of an array (n, d), which are called x0, x1 and so on."""
    raw = [(Source(f"x{i}"), column) for i, column in enumerate(numbers.T)]
    if _is_sparse(encoding, form):
        return hashed_features(name, raw, {}, {}, encoding.standardise)
    rows, preparation = assembled(name, raw, encoding.standardise, intercept=intercept)
    return Features(rows, context_of(rows), preparation)


def _is_sparse(encoding: Encoding, form: str | None) -> bool:
    if encoding.encoder == HASHING:
        return form in (None, "sparse")
    return form == "sparse" and encoding.encoder is None  # the embedding of a model has no zeros


def hashed_kinds(table: Table, names: Sequence[str], encoding: Encoding) -> dict[str, str]:
    """Return the columns to hash, each with its kind: "text" or "category"."""
    texts = text_columns(table, names, encoding) if encoding.encoder == HASHING else []
    return dict.fromkeys(word_columns(table, names, encoding, texts), "category") | dict.fromkeys(texts, "text")


def hashed_features(
    name: str, raw: Raw, cells: Mapping[str, Sequence[str]], kinds: dict[str, str], standardise: Standardise
) -> Features:
    """Make sparse contexts from raw numbers, each (n,), and the cells of hashed columns; ``name`` is their table's."""
    if not raw and not kinds:
        raise BadParameter(f"{name} has no feature with a value: an agent could learn nothing from it")
    n_rows = len(raw[0][1] if raw else next(iter(cells.values())))
    table = replace(preparation_of(raw, intercept=False, keeps=None), hashed=kinds)
    numbers = np.empty((n_rows, len(raw)))
    for i, (_, column) in enumerate(raw):
        table.mean[i], table.sd[i] = (0.0, 1.0) if standardise == "none" else _shift_and_scale(column)
        numbers[:, i] = (column - table.mean[i]) / table.sd[i]
    treatments = {
        "hashed": [column for column, kind in kinds.items() if kind == "category"],
        "hashed word by word": [column for column, kind in kinds.items() if kind == "text"],
        "missing numbers replaced by the mean, with an indicator": [s.column for s, _ in raw if s.kind == "missing"],
    }
    note = "".join(f"; {how}: {some(columns, 'and')}" for how, columns in treatments.items() if columns)
    features = sparse_features(name, hashed_table(numbers, cells, kinds))
    return features._replace(preparation=table, note=f"Sparse features{note}.")


def _shift_and_scale(column: FloatArray) -> tuple[float, float]:
    """Return the numbers to subtract from a column and to divide it by, so that a sparse one stays sparse."""
    nonzeros = column[column != 0]
    if 2 * len(nonzeros) <= len(column) or (nonzeros == 1).all():
        mean_square = math.fsum((nonzeros * nonzeros).tolist()) / max(len(nonzeros), 1)
        return 0.0, math.sqrt(max(mean_square, 1.0))
    if column.min() == column.max():
        return float(column[0]), max(abs(float(column[0])), 1.0)
    mean, sd = exact_moments(column)
    return mean, sd or 1.0


def sparse_features(name: str, rows: SparseRows) -> Features:
    """Take sparse rows as they are; ``name`` is that of their file."""
    if (bad := np.flatnonzero(~(np.abs(rows.entries["value"]) < 1e150))).size:
        raise BadParameter(
            f"{name}: row {rows.row[bad[0]] + 1} has the value {rows.entries['value'][bad[0]]:g}, expected finite "
            "features: leave out one that is missing"
        )
    per_arm = bool(rows.pool_sizes().any())
    return Features(rows, Context(n_features=rows.n_features, per_arm=per_arm, sparse=True, max_nonzeros=rows.longest))
