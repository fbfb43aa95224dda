"""Holm's correction of p-values for multiple comparisons, which scipy lacks."""

from __future__ import annotations

import numpy as np

from ...numerics.arrays import FloatArray


def holm(p: FloatArray) -> FloatArray:
    """Holm's (1979) adjusted p-values: rejecting those at most alpha errs anywhere with probability at most alpha.

    Whatever the dependence of the tests. NaN stays NaN and is no member of the family.
    """
    adjusted = np.full(p.shape, np.nan)
    known = np.flatnonzero(~np.isnan(p))
    order = known[np.argsort(p[known], kind="stable")]
    steps = np.arange(order.size, 0, -1) * p[order]
    adjusted[order] = np.minimum(np.maximum.accumulate(steps), 1.0)
    return adjusted
