"""Nearest neighbours of points, such as the embeddings of texts or images."""

from __future__ import annotations

import numpy as np

from .arrays import FloatArray, IntArray

_ROWS = 256  # points whose distances to all others are computed at once


def nearest(points: FloatArray, count: int) -> IntArray:
    """Find the nearest neighbours of each point, the closest first, excluding the point itself.

    Args:
        points: One row for each point, (n, d).
        count: Number of neighbours, capped at n - 1.

    Returns:
        The neighbours' indices, int64 (n, count). Ties go to the lower index.
    """
    from scipy.spatial.distance import cdist

    n = len(points)
    closest = np.empty((n, min(count, n - 1)), dtype=np.int64)
    for start in range(0, n, _ROWS):
        rows = np.arange(start, min(start + _ROWS, n))
        squares = cdist(points[rows], points, "sqeuclidean")
        squares[np.arange(rows.size), rows] = np.inf
        closest[rows] = np.argsort(squares, axis=1, kind="stable")[:, : closest.shape[1]]
    return closest
