"""The kernel inception distance (KID) of features, and its pooling over the replications of a trial.

The mean KID of R blocks of samples has about sqrt(R) times the deviation of the KID of all samples together.
"""

from __future__ import annotations

import io
from collections.abc import Iterable

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from ....numerics.arrays import FloatArray, IntArray

KID = "kid"
KID_FEATURES = "kid_features.npy"  # a replication's file: the features of its samples and of the reference, (2, n, d)
_BLOCK = 2048  # rows of the kernel matrix in memory


def kid_parts(x: FloatArray, y: FloatArray) -> FloatArray:
    """Return the jackknife pseudo-values of KID, (n,), for n pairs of features (n, d). Their mean is KID."""
    n = len(x)

    def kernel(a: FloatArray, b: FloatArray) -> FloatArray:
        values: FloatArray = (a @ b.T / a.shape[1] + 1) ** 3
        return values

    total = 0.0
    sums = np.empty(n)
    for first in range(0, n, _BLOCK):
        rows = slice(first, first + _BLOCK)
        crossed = kernel(x[rows], y)
        pairs = kernel(x[rows], x) + kernel(y[rows], y) - crossed - (crossed.T if n <= _BLOCK else kernel(y[rows], x))
        np.fill_diagonal(pairs[:, rows], 0.0)
        total += pairs.sum()
        sums[rows] = pairs.sum(1)

    leave_one_out = (total - 2 * sums) / ((n - 1) * (n - 2))
    parts: FloatArray = total / (n - 1) - (n - 1) * leave_one_out
    return parts


def pool_kid(saved_tables: Iterable[pa.Table], replications: IntArray) -> FloatArray | None:
    """Return a pseudo-value for each replication, (R,), whose mean is the KID of all samples.

    Return None unless each replication has the file `KID_FEATURES` in the trial's tables of tensors and files.
    """
    features = {}
    for table in (table for table in saved_tables if "file" in table.column_names):
        for row in table.filter(pc.equal(table["name"], KID_FEATURES)).to_pylist():
            features[row["replication"]] = np.load(io.BytesIO(row["file"]), allow_pickle=False)
    if not features.keys() >= set(replications.tolist()):
        return None

    x, y = np.concatenate([features[replication] for replication in replications], axis=1, dtype=np.float64)
    values: FloatArray = kid_parts(x, y).reshape(len(replications), -1).mean(1)
    return values
