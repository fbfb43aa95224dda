"""Compare the rows of a replayed replication with its log."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

from ..store.parts import flatten_column
from .jobs import Replayed

if TYPE_CHECKING:
    import pyarrow as pa
    from numpy.typing import NDArray


def compare_rows(logged: pa.Table, played: pa.Table, tolerance: float = 0.0) -> Replayed:
    """Compare log rows: to the bit, or floating-point numbers within ``tolerance * max(1, |value|)``.

    Args:
        logged: Rows from the run folder.
        played: Rows of the replay.
        tolerance: Largest relative difference that counts as the same; 0 compares bits.
    """
    if logged.column_names != played.column_names or logged.num_rows != played.num_rows:
        return Replayed(False, tolerance)
    pairs = [(flatten_column(logged[name]), flatten_column(played[name])) for name in logged.column_names]
    return Replayed(all(_are_equal(a, b, tolerance) for a, b in pairs), tolerance)


def _are_equal(a: NDArray[np.generic], b: NDArray[np.generic], tolerance: float) -> bool:
    if a.dtype != b.dtype:
        return False
    if a.dtype == object:
        return bool((a == b).all())
    if tolerance and a.dtype.kind == "f":
        return bool(np.allclose(a, b, rtol=tolerance, atol=tolerance, equal_nan=True))
    return bool(a.tobytes() == b.tobytes())  # bytes: 0.0 and -0.0 differ
