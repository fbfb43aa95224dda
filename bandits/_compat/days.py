"""Stratification by day, as 0.2.0 offered it; ``abtest`` now compares within any strata."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from ..analysis.statistics.groups import Group
from ..numerics.arrays import FloatArray, IntArray

MOST_DRIFT = 0.05  # largest tolerated drift of a variant's daily share of the visitors


@dataclass(frozen=True)
class Days:
    """The day of each row of a table.

    Attributes:
        number: For each row, the number of its day; -1 if it is not known.
        length: Days from the first to the last, both included.
    """

    number: IntArray
    length: int

    def shares(self, codes: IntArray, visitors: FloatArray) -> FloatArray | None:
        """Return each variant's daily share of the visitors, shape (K, days), or None if the shares are stable."""
        counts = self._sums(codes, visitors)
        daily_visitors = np.maximum(counts.sum(axis=0), 1)
        share: FloatArray = counts / daily_visitors
        drift = np.abs(share - counts.sum(axis=1, keepdims=True) / counts.sum())
        # 5 standard errors
        return share if (drift > np.maximum(MOST_DRIFT, 2.5 / np.sqrt(daily_visitors))).any() else None

    def compare_within(
        self, groups: tuple[Group, ...], codes: IntArray, visitors: FloatArray, totals: FloatArray
    ) -> tuple[Group, ...] | None:
        """Return the groups with means stratified over the days that all groups share, or None if they share none."""
        counts = self._sums(codes, visitors)
        sums = self._sums(codes, totals)
        common = (counts > 0).all(axis=0)
        if not common.any():
            return None

        counts, sums = counts[:, common], sums[:, common]
        weight = counts.sum(axis=0) / counts.sum()
        means = (sums / counts) @ weight
        sizes = counts.sum(axis=1)
        spread = np.sqrt(sizes * (1 / counts @ weight**2))  # relative to as many visitors on a single day
        return tuple(
            replace(group, n=int(n), mean=float(mean), sd=group.spread * float(factor))
            for group, n, mean, factor in zip(groups, sizes, means, spread, strict=True)
        )

    def _sums(self, codes: IntArray, values: FloatArray) -> FloatArray:
        """Return the sum of the values of each variant on each day, (K, days)."""
        dated = self.number >= 0
        days = int(self.number.max()) + 1
        cells = codes[dated] * days + self.number[dated]
        length = (int(codes.max()) + 1) * days
        sums: FloatArray = np.bincount(cells, values[dated], minlength=length).reshape(-1, days).astype(np.float64)
        return sums


def days_of(times: Any) -> Days | None:
    """Return the days of these timestamps, or None if there are fewer than two days."""
    number, days = times.dt.normalize().factorize(sort=True)
    if len(days) < 2:
        return None
    step = min(np.diff(days)) / np.timedelta64(1, "D")  # with weekly data, the last week counts in full
    return Days(number, math.ceil((days[-1] - days[0]) / np.timedelta64(1, "D") + step))
