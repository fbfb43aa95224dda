"""Growth of a curve per unit of ln t."""

from __future__ import annotations

import numpy as np

from .arrays import FloatArray, IntArray


def log_slopes(t: IntArray, values: FloatArray) -> FloatArray:
    """Fit each replication's least-squares slope against ln t: (R, C) to (R,). The mean slope is the mean's slope.

    Replications are independent, so an interval for the mean of these slopes holds however a curve's points depend on
    each other. NaN where there are fewer than two rounds.
    """
    x = np.log(t)
    x = x - x.mean() if x.size else x
    if x.size < 2:
        return np.full(len(values), np.nan)
    slopes: FloatArray = np.einsum("rc,c->r", values, x / (x @ x))  # @ would wake the threads of BLAS in every worker
    return slopes
