"""Hashed weights of several diagonal Bayesian regressions, in memory that follows the weights that have learnt.

A pair of features has one of 2^bits slots, by its hash, and pairs that collide share their weights. Only slots that
have learnt are stored, in a hash table with open addressing that doubles when it is half full. With 2^bits rows it is a
plain array, in which each slot has its own row, and grows no more. Its size never changes a result.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy import int64, uint64
from numpy.typing import NDArray

from bandits.numerics.arrays import zeros
from bandits.numerics.kernels import inline, kernel, unsigned

__all__ = ["N_MODELS", "HashedWeights", "claim_row", "find_row", "scatter"]

N_MODELS = 4
_FIRST_ROWS = 2**10

Keys = NDArray[np.int32]
Table = NDArray[np.float32]


@inline
def scatter(index: int) -> int:
    """Mix the bits of a number into 31 others, so that neighbouring features get distant slots."""
    h = (uint64(index) + uint64(1)) * uint64(0x9E3779B97F4A7C15)
    h = (h ^ (h >> uint64(32))) * uint64(0xD6E8FEB86659FD93)
    return int64(h >> uint64(33))  # type: ignore[return-value]  # an int to numba


@inline
def find_row(keys: Keys, b: int, slot: int) -> Any:
    """Return the row of a slot in lane b, or else the empty row that it would get. An empty row holds the prior."""
    last = len(keys) - 1
    row = slot & last
    key = keys[unsigned(row), b]
    while key != 0 and key != slot + 1:
        row = (row + (scatter(slot) | 1)) & last  # double hashing: the slots of numbered arms come in runs
        key = keys[unsigned(row), b]
    return unsigned(row)


@inline
def claim_row(keys: Keys, n_filled: NDArray[np.int64], b: int, slot: int) -> Any:
    """Return the row of a slot in lane b, which gets one if it has none."""
    row = find_row(keys, b, slot)
    if keys[row, b] == 0:
        keys[row, b] = slot + 1
        n_filled[b] += 1
    return row


@kernel
def _move(old_keys: Keys, old_table: Table, keys: Keys, table: Table) -> None:
    """Put the filled rows of a table into a larger, empty one."""
    for i in range(len(old_keys)):
        for b in range(keys.shape[1]):
            if old_keys[i, b] != 0:
                row = find_row(keys, b, int64(old_keys[i, b]) - 1)  # type: ignore[arg-type]  # an int to numba
                keys[row, b] = old_keys[i, b]
                for j in range(2 * N_MODELS):
                    table[row, b, j] = old_table[i, b, j]


class HashedWeights:
    """The weights of `N_MODELS` regressions in B replications.

    Attributes:
        keys: 1 plus the slot of each row, or 0 if the row is empty, (rows, B).
        table: The mean of each model's weight, then the share of its prior variance that the data have removed,
            (rows, B, 2 N_MODELS). The replication is not the last axis, so that a look-up reads one cache line.
        n_filled: Number of rows that are not empty, (B,).
    """

    def __init__(self, bits: int, size: int) -> None:
        self._n_slots = 2**bits
        rows = min(_FIRST_ROWS, self._n_slots)
        self.keys: Keys = zeros((rows, size), np.int32)
        self.table: Table = zeros((rows, size, 2 * N_MODELS), np.float32)
        self.n_filled = zeros(size, np.int64)

    def grow(self, needed: int) -> None:
        """Enlarge the table to the next power of 2 that has so many rows."""
        rows = min(1 << (needed - 1).bit_length(), self._n_slots)
        keys = zeros((rows, *self.keys.shape[1:]), np.int32)
        table = zeros((rows, *self.table.shape[1:]), np.float32)
        _move(self.keys, self.table, keys, table)
        self.keys = keys
        self.table = table
