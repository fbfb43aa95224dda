"""Arrays, matrices and dicts as the ``data`` of `classification`: they are kept in the cache, and read as files."""

from __future__ import annotations

import warnings
from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Any

import numpy as np

from bandits.io.tables.alignment import aligned, index_of, is_default, is_reordering
from bandits.io.tables.columns import is_number
from bandits.io.tables.frames import is_frame, pandas_frame
from bandits.io.tables.hashing import HASHING
from bandits.io.tables.named_features import RowBuilder, named_in_dict
from bandits.io.tables.sparse_files import keep_rows
from bandits.numerics.sparse_rows import MOST_FEATURES, SparseRows, is_scipy
from bandits.text.wording import one_line

__all__ = ["MOST_CELLS", "MOST_COLUMNS", "as_frame"]

MOST_COLUMNS = 5000  # of a sparse matrix that becomes a dense table: linear agents keep 400 MB for each arm by then
MOST_CELLS = 2**25  # of a wider one that still does: its columns without a value are left out, so it may be playable
_WIDEST_FRAME = 2**16  # a data frame of more columns takes too long to prepare


def as_frame(given: dict[str, Any]) -> dict[str, Any]:
    """Replace arrays, given as ``data=(X, y)`` or as ``X`` and ``y``, by a data frame and its ``label``, or a file."""
    if "X" in given and "data" not in given:
        given["data"] = given.pop("X"), given.pop("y", None)
    data = given.get("data")
    if data is None or isinstance(data, str | Path) or is_frame(data):
        return given
    if not isinstance(data, tuple | list) or len(data) != 2 or data[1] is None or "label" in given:
        raise ValueError(
            "data must be a name, a file, a data frame, or arrays as in data=(X, y) without label, got "
            + one_line(f"{data!r:.60}")
        )
    import pandas as pd

    features = data[0]
    labels = np.asarray(_in_order_of(features, data[1]))
    if (rows := _as_sparse_rows(features, given)) is not None:
        _check_labels(labels, len(rows))
        if (missing := np.flatnonzero(pd.isna(labels))).size:
            raise ValueError(f"y is empty in row {missing[0] + 1}, expected a class: leave such rows out")
        name, digest = keep_rows(rows, labels.ravel())
        return given | {"data": name, "digest": digest}
    if hasattr(features, "toarray"):  # a sparse matrix
        features = features.toarray()
    if getattr(features, "ndim", 2) > 2:
        given.setdefault("shape", tuple(features.shape[1:]))
        features = _as_column_of_lists(np.asarray(features))
    frame = pandas_frame(features) if is_frame(features) else pd.DataFrame(features).infer_objects()
    frame = frame.rename(columns=lambda name: name if isinstance(name, str) else f"x{name}")
    frame = frame.astype(
        {name: kind.subtype for name, kind in frame.dtypes.items() if isinstance(kind, pd.SparseDtype)}
    )
    used = given.get("features") or frame.columns
    categorical = frame.select_dtypes("category")
    if codes := [name for name in categorical if name in used and is_number(frame[name].cat.categories)]:
        given.setdefault("categories", codes)
    _check_labels(labels, len(frame))
    taken = {column.strip().lower() for column in frame.columns}
    label = next(name for i in count() if (name := f"y{i or ''}") not in taken)
    return given | {
        "data": pd.concat([frame, pd.Series(labels.ravel(), frame.index, name=label)], axis=1),
        "label": label,
    }


def _as_column_of_lists(arrays: np.ndarray[Any, Any]) -> Any:
    """Return a data frame with each of n arrays, such as images, as a list in its one column ``x``.

    A column for each pixel would take minutes to prepare.
    """
    import pandas as pd
    import pyarrow as pa

    if arrays.dtype.kind not in "biuf" or arrays.size == 0 or not np.isfinite(arrays).all():
        raise ValueError(f"X of the shape {arrays.shape} must hold finite numbers: fill in those that are missing")
    if arrays.dtype.kind == "b":
        arrays = arrays.astype(np.uint8)
    starts = np.arange(len(arrays) + 1) * arrays[0].size
    lists = pa.LargeListArray.from_arrays(starts, arrays.ravel())
    return pd.DataFrame({"x": pd.arrays.ArrowExtensionArray(lists)})


def _as_sparse_rows(features: Any, given: Mapping[str, Any]) -> SparseRows | None:
    """Return X as sparse rows if it must not become a table: a wide matrix, or any matrix or dicts for hashing."""
    hashing = isinstance(given.get("encoder"), str) and given["encoder"] == HASHING
    if is_scipy(features) and features.ndim == 2 and (hashing or not _becomes_table(features.shape, given)):
        if features.shape[1] > MOST_FEATURES:
            raise ValueError(f"X may have at most 2**32 columns, got {features.shape[1]:,}: hash them into fewer")
        return SparseRows.of_matrix(features)
    if hashing and isinstance(features, list | tuple) and all(isinstance(row, Mapping) for row in features):
        builder = RowBuilder()
        for row in features:
            builder.add(named_in_dict(row))
        return builder.rows()
    return None


def _becomes_table(shape: tuple[int, int], given: Mapping[str, Any]) -> bool:
    """Whether a sparse matrix is made dense: if its columns are named or few, or it is small."""
    n_rows, n_columns = shape
    if given.get("features") or given.get("categories") or n_columns <= MOST_COLUMNS:
        return True
    return n_columns <= _WIDEST_FRAME and n_rows * n_columns <= MOST_CELLS


def _check_labels(labels: Any, n_rows: int) -> None:
    if labels.dtype.kind == "f" and 2 * len(np.unique(labels)) > max(len(labels), 40):
        raise ValueError(f"y must hold classes, got {len(np.unique(labels)):,} different numbers: put them into bins")
    if labels.shape not in ((n_rows,), (n_rows, 1)):
        raise ValueError(f"y must have one class for each of the {n_rows:,} rows of X, got shape {labels.shape}")


def _in_order_of(features: Any, labels: Any) -> Any:
    """Match ``y`` to the rows of ``X``: by index if both have one of their own, else by position."""
    rows = index_of(features)
    own = index_of(labels)
    if rows is None or own is None:
        return labels
    if not is_default(rows) and not is_default(own):
        return aligned(labels, rows, "y", "X")
    if is_reordering(own, rows):  # one of them was shuffled, or both were and one has lost its index since
        warnings.warn(
            "X and y have the same index in different orders. Rows are matched by position, as in scikit-learn: pass "
            "y.loc[X.index] to match them by index, or y.to_numpy() to confirm",
            stacklevel=2,
        )
    return labels
