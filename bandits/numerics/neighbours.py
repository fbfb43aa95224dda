"""Nearest neighbours of points, such as the embeddings of texts or images."""

from __future__ import annotations

import numpy as np

from .arrays import FloatArray, IntArray

_ROWS = 256  # whose distances to all others are computed at once


def nearest(points: FloatArray, count: int) -> IntArray:
    """Numbers of the points that lie closest to each, the closest first, and itself left out.

    Args:
        points: One row for each point, (n, d).
        count: How many to find; fewer where there are not as many.

    Returns:
        Of equally close points the lower number first, int64, (n, count).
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
