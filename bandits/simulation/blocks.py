"""Summary logs of bounded size: each row summarises a block of replications.

Blocks have a fixed size and are counted from replication 0, and their replications are added up in order. So a run can
be split between any two blocks, and played in batches of any size, without changing a bit.

Of each quantity a row has the mean of the block, the standard deviation in it, and one of its quantiles. Which one
changes from block to block: block k has that at the fractional part of (k + 1/2) g, where g is the golden ratio, of
its first `sorted_of` replications. These fractions fill the unit interval evenly. So the quantiles of all blocks
together are spread as single replications are, more evenly than as many replications drawn at random would be.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from ..numerics.arrays import FloatArray
from ..numerics.kernels import kernel

MOST_BLOCKS = 200  # that a log has at first: intervals for a mean are then 1 % wider than from any number
_SORTED = 1000, 2**21  # replications that a quantile is taken from, and numbers in memory for all quantiles of a block
_GOLDEN = (math.sqrt(5.0) - 1.0) / 2.0


def block_of(replications: int) -> int:
    """The least of 1, 2, 5, 10, 20, ... that cuts so many replications into at most `MOST_BLOCKS` blocks."""
    least = -(-replications // MOST_BLOCKS)
    unit: int = 10 ** (len(str(least)) - 1)
    return next(n * unit for n in (1, 2, 5, 10) if n * unit >= least)


def sorted_of(size: int, rows: int) -> int:
    """Return the number of replications that a block's quantiles are taken from, given its size and rows."""
    most, numbers = _SORTED
    return max(1, min(size, most, numbers // rows))


class Blocks:
    """Accumulates the logs of consecutive batches into blocks of replications.

    Args:
        size: Replications of a block.
        first: Number of the first replication, at which a block begins.
        replications: Their number, a multiple of the size.
    """

    def __init__(self, size: int, first: int, replications: int) -> None:
        self._size = size
        self._begun = first // size
        self._blocks = replications // size
        self._added = 0
        self._sums: dict[str, tuple[tuple[int, ...], FloatArray, FloatArray, FloatArray]] = {}

    def add(self, log: dict[str, Any]) -> None:
        """Add the columns of the next batch, each of shape (..., B)."""
        n = 0
        for name, values in log.items():
            n = values.shape[-1]
            rows = np.ascontiguousarray(values.reshape(-1, n), dtype=np.float64)
            if name not in self._sums:
                lists = values.ndim > log["reward"].ndim  # such as pulls, of which only the mean is kept
                n_sorted = 1 if lists else sorted_of(self._size, len(rows))
                sums = np.zeros((2, len(rows), self._blocks))
                self._sums[name] = values.shape[:-1], *sums, np.empty((len(rows), self._blocks, n_sorted))
            _add(rows, self._added, self._size, *self._sums[name][1:])
        self._added += n

    def log(self) -> dict[str, Any]:
        """The columns of the blocks, each of shape (..., M): ``name``, ``name_sd`` and ``name_quantile``."""
        columns = {}
        for name, (shape, total, squares, sample) in self._sums.items():
            columns[name] = (sample[:, :, 0] + total / self._size).reshape(*shape, -1)
            if len(shape) == len(self._sums["reward"][0]):
                variance = np.maximum(squares - total**2 / self._size, 0.0) / self._size
                columns[f"{name}_sd"] = np.sqrt(variance).reshape(*shape, -1)
                columns[f"{name}_quantile"] = self._quantiles(sample).reshape(*shape, -1)
        return columns

    def _quantiles(self, sample: FloatArray) -> FloatArray:
        share = (self._begun + np.arange(self._blocks) + 0.5) * _GOLDEN % 1.0
        rank = (share * sample.shape[2]).astype(np.int64)
        quantiles: FloatArray = np.take_along_axis(np.sort(sample, axis=2), rank[None, :, None], axis=2)[:, :, 0]
        return quantiles


@kernel
def _add(values: FloatArray, added: int, size: int, total: FloatArray, squares: FloatArray, sample: FloatArray) -> None:
    """Add a batch (n, B) to the blocks (n, M), as differences from the first replication of each block."""
    for i in range(values.shape[0]):
        m, j = added // size, added % size
        for b in range(values.shape[1]):
            if j < sample.shape[2]:
                sample[i, m, j] = values[i, b]
            apart = values[i, b] - sample[i, m, 0]
            total[i, m] += apart
            squares[i, m] += apart * apart
            j += 1
            if j == size:
                m += 1
                j = 0
