"""Stratification by day, as 0.2.0 offered it; ``abtest`` now compares within any strata."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from ..analysis.statistics.groups import Group
from ..numerics.arrays import FloatArray, IntArray

MOST_DRIFT = 0.05  # of a variant's share of the visitors from day to day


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
        """The share of the visitors that each variant had on each day, (K, days); None if it was always the same."""
        seen = self._sums(codes, visitors)
        a_day = np.maximum(seen.sum(axis=0), 1)
        share: FloatArray = seen / a_day
        off = np.abs(share - seen.sum(axis=1, keepdims=True) / seen.sum())
        return share if (off > np.maximum(MOST_DRIFT, 2.5 / np.sqrt(a_day))).any() else None  # 5 standard errors

    def compare_within(
        self, groups: tuple[Group, ...], codes: IntArray, visitors: FloatArray, totals: FloatArray
    ) -> tuple[Group, ...] | None:
        """The groups with the means over days that all of them share; None if there is no such day."""
        seen = self._sums(codes, visitors)
        sums = self._sums(codes, totals)
        common = (seen > 0).all(axis=0)
        if not common.any():
            return None
        seen, sums = seen[:, common], sums[:, common]
        weight = seen.sum(axis=0) / seen.sum()
        means = (sums / seen) @ weight
        sizes = seen.sum(axis=1)
        spread = np.sqrt(sizes * (1 / seen @ weight**2))  # beside that of as many visitors in one day
        return tuple(
            replace(group, n=int(n), mean=float(mean), sd=group.spread * float(factor))
            for group, n, mean, factor in zip(groups, sizes, means, spread, strict=True)
        )

    def _sums(self, codes: IntArray, values: FloatArray) -> FloatArray:
        """The sum of the values of each variant on each day, (K, days)."""
        dated = self.number >= 0
        days = int(self.number.max()) + 1
        cells = codes[dated] * days + self.number[dated]
        length = (int(codes.max()) + 1) * days
        sums: FloatArray = np.bincount(cells, values[dated], minlength=length).reshape(-1, days).astype(np.float64)
        return sums


def days_of(times: Any) -> Days | None:
    """The days of these times; None if there is one at most."""
    number, days = times.dt.normalize().factorize(sort=True)
    if len(days) < 2:
        return None
    step = min(np.diff(days)) / np.timedelta64(1, "D")  # of weeks, the last one counts whole
    return Days(number, math.ceil((days[-1] - days[0]) / np.timedelta64(1, "D") + step))
