"""Arrays, matrices and dicts as the ``data`` of `classification`, stored in the cache and read as files."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from bandits.io.tables.alignment import align_rows, get_index
from bandits.io.tables.columns import is_number
from bandits.io.tables.file_formats.named_features import RowBuilder, name_dict_features
from bandits.io.tables.frames import convert_to_pandas, is_frame
from bandits.io.tables.hashing import HASHING
from bandits.io.tables.sparse_files import cache_sparse_rows
from bandits.numerics.sparse_rows import MAX_FEATURES, SparseRows, is_scipy
from bandits.text.wording import one_line

if TYPE_CHECKING:
    import pandas as pd


# A sparse matrix with up to this many columns becomes a dense table. Linear agents then need 400 MB for each arm.
MAX_COLUMNS = 5000
# A wider matrix becomes dense up to this many cells: it may be playable once its empty columns are dropped.
MAX_CELLS = 2**25
_MAX_FRAME_COLUMNS = 2**16  # a data frame of more columns takes too long to prepare


def convert_arrays(parameters: dict[str, Any]) -> dict[str, Any]:
    """Replace arrays, given as ``data=(X, y)`` or as ``X`` and ``y``, by a data frame and its ``label``, or a file."""
    if "X" in parameters and "data" not in parameters:
        parameters["data"] = parameters.pop("X"), parameters.pop("y", None)
    data = parameters.get("data")
    if data is None or isinstance(data, str | Path) or is_frame(data):
        return parameters
    if not isinstance(data, tuple | list) or len(data) != 2 or data[1] is None or "label" in parameters:
        raise ValueError(
            "data must be a name, a file, a data frame, or arrays as in data=(X, y) without label, got "
            + one_line(f"{data!r:.60}")
        )

    import pandas as pd

    features = data[0]
    index = get_index(features)
    labels = np.asarray(data[1] if index is None else align_rows(data[1], index, "y", "X"))
    if (rows := _as_sparse_rows(features, parameters)) is not None:
        _check_labels(labels, len(rows))
        if (missing := np.flatnonzero(pd.isna(labels))).size:
            raise ValueError(f"y is empty in row {missing[0] + 1}, expected a class: leave such rows out")
        name, digest = cache_sparse_rows(rows, labels.ravel())
        return parameters | {"data": name, "digest": digest}

    if hasattr(features, "toarray"):  # a sparse matrix
        features = features.toarray()
    if getattr(features, "ndim", 2) > 2:
        parameters.setdefault("shape", tuple(features.shape[1:]))
        features = _as_column_of_lists(np.asarray(features))
    if is_frame(features):
        frame = convert_to_pandas(features)
    else:
        frame = pd.DataFrame(features).infer_objects()
    frame = frame.rename(columns=lambda name: name if isinstance(name, str) else f"x{name}")
    frame = frame.astype(
        {name: dtype.subtype for name, dtype in frame.dtypes.items() if isinstance(dtype, pd.SparseDtype)}
    )

    feature_names = parameters.get("features") or frame.columns
    categorical = frame.select_dtypes("category")
    numeric = [name for name in categorical if name in feature_names and is_number(frame[name].cat.categories)]
    if numeric:
        parameters.setdefault("categories", numeric)

    _check_labels(labels, len(frame))
    used_names = {column.strip().lower() for column in frame.columns}
    candidates = (f"y{i or ''}" for i in count())
    label = next(name for name in candidates if name not in used_names)
    return parameters | {
        "data": pd.concat([frame, pd.Series(labels.ravel(), frame.index, name=label)], axis=1),
        "label": label,
    }


def _as_column_of_lists(arrays: np.ndarray[Any, Any]) -> pd.DataFrame:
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


def _as_sparse_rows(features: Any, parameters: Mapping[str, Any]) -> SparseRows | None:
    """Return X as sparse rows if it must not become a table: a wide matrix, or any matrix or dicts for hashing."""
    hashing = isinstance(parameters.get("encoder"), str) and parameters["encoder"] == HASHING
    if is_scipy(features) and features.ndim == 2 and (hashing or not _becomes_table(features.shape, parameters)):
        if features.shape[1] > MAX_FEATURES:
            raise ValueError(f"X may have at most 2**32 columns, got {features.shape[1]:,}: hash them into fewer")
        return SparseRows.of_matrix(features)
    if hashing and isinstance(features, list | tuple) and all(isinstance(row, Mapping) for row in features):
        builder = RowBuilder()
        for row in features:
            builder.add(name_dict_features(row))
        return builder.rows()
    return None


def _becomes_table(shape: tuple[int, int], parameters: Mapping[str, Any]) -> bool:
    """Return whether a sparse matrix is made dense: if columns are named, or if the matrix is narrow or small."""
    n_rows, n_columns = shape
    if parameters.get("features") or parameters.get("categories") or n_columns <= MAX_COLUMNS:
        return True
    return n_columns <= _MAX_FRAME_COLUMNS and n_rows * n_columns <= MAX_CELLS


def _check_labels(labels: Any, n_rows: int) -> None:
    if labels.dtype.kind == "f" and 2 * len(np.unique(labels)) > max(len(labels), 40):
        raise ValueError(f"y must hold classes, got {len(np.unique(labels)):,} different numbers: put them into bins")
    if labels.shape not in ((n_rows,), (n_rows, 1)):
        raise ValueError(f"y must have one class for each of the {n_rows:,} rows of X, got shape {labels.shape}")
