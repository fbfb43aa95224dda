"""Sparse columns: those of a table that are 0 in most rows, such as words, kept as their non-zeros."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from ...numerics.arrays import FloatArray, IntArray


class SparseColumn(NamedTuple):
    """The non-zeros of a column.

    Attributes:
        rows: Their rows, in ascending order.
        values: Their values, which are finite.
        words: The categories that 0, 1 and so on stand for, such as "no" and "yes"; empty for quantities.
    """

    rows: IntArray
    values: FloatArray
    words: Sequence[str] = ()

    @property
    def holds_codes(self) -> bool:
        """Whether its values are neither quantities nor indicators: 0 stands for an empty cell."""
        return "" in self.words[:1]

    def cell(self, value: float) -> float | str:
        """Return what a value stands for."""
        return self.words[int(value)] if self.words else value

    def dense(self, n_rows: int) -> Any:
        """Return all cells as an array (n,)."""
        cells = np.zeros(n_rows)
        cells[self.rows] = self.values
        if self.words:
            return np.array(self.words, dtype=object)[cells.astype(np.int64)]
        return cells

    def of_rows(self, wanted: Any, renumbered: IntArray) -> SparseColumn:
        """Keep the rows where ``wanted`` (n,) is true; ``renumbered`` (n,) has their new numbers."""
        kept = wanted[self.rows]
        return SparseColumn(renumbered[self.rows[kept]], self.values[kept], self.words)
