"""Summary statistics of each variant of an A/B test, and of each pair, from the design of its table."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from itertools import combinations
from typing import Any

import numpy as np

from ...analysis.statistics.groups import Group
from ...errors import BadParameter
from ...io.tables.table import Table
from ..design.design import Design, find_design
from ..design.estimates import Comparison, Pair, Sample, compare
from ..design.questions import Goal, Reading
from .caveats import warnings_about


@dataclass(frozen=True)
class Outcomes:
    """Summary statistics of the variants, and notes on the table.

    Attributes:
        names: Names of the variants.
        groups: For each, its visitors and their mean: the share who converted, or what one brought. The spread is NaN
            where totals do not show it.
        unit: Name of the amount, such as "revenue"; None where they converted or not.
        days: How long the test has run; None where the table does not say it.
        doubt: Why the variants cannot simply be compared, a sentence; None if they can.
        remarks: What was assumed and what is odd about the table, a sentence each.
        goal: Whether less or more is better.
        pairs: For variants i < j, the groups by which they are compared, where these are not their ``groups``.
        assigned: Units of randomisation of each variant, where these are not its visitors.
        design: The columns of the design, and its description in ``words``.
        warnings: What may mislead, a sentence each.
    """

    names: tuple[str, ...]
    groups: tuple[Group, ...]
    unit: str | None = None
    days: int | None = None
    doubt: str | None = None
    remarks: tuple[str, ...] = ()
    goal: Goal = "max"
    pairs: Mapping[tuple[int, int], Pair] = field(default_factory=dict)
    assigned: tuple[int, ...] | None = None
    design: Mapping[str, Any] = field(default_factory=dict)
    warnings: tuple[str, ...] = ()

    def pair(self, first: int, second: int) -> Pair:
        """The groups by which two variants are compared."""
        if (second, first) in self.pairs:
            return self.pairs[second, first][::-1]
        return self.pairs.get((first, second), (self.groups[first], self.groups[second]))


def read_outcomes(table: Table, columns: Mapping[str, str | None]) -> Outcomes:
    """Find out what a row is, and add up the rows of each variant.

    Args:
        table: A row for each visitor, for each variant, or for each day and variant.
        columns: Names of columns by their role, for those that have no usual name (see `find_columns`).

    Raises:
        BadParameter: The table does not say it, or it can mean two things.
    """
    return outcomes_of(find_design(table, Reading(columns)))


def outcomes_of(design: Design) -> Outcomes:
    """Add up the rows of each variant, and compare each pair."""
    rows, sample = design.rows, design.sample
    n_variants = len(sample.names)
    outcome = rows.columns[rows.outcome]
    found = {pair: compare(sample, *pair) for pair in combinations(range(n_variants), 2)}
    groups = _groups(sample, found)
    pairs = {}
    for (i, j), comparison in found.items():
        pairs[i, j] = comparison.test if comparison else (groups[i], groups[j])
    assigned = None
    if design.unit and design.unit.is_nested:
        assigned = tuple(map(int, np.bincount(sample.variant, design.assigned).round()))
    notes = [rows.read(), *rows.notes, *_revenue_remark(design)]
    return Outcomes(
        names=sample.names,
        groups=groups,
        unit=None if sample.within is None else outcome,
        days=design.period.days if design.period else None,
        doubt=design.drift,
        remarks=tuple(dict.fromkeys([*rows.table.remarks, *notes])),
        goal=design.goal,
        pairs=pairs,
        assigned=assigned,
        design=design.as_dict(),
        warnings=warnings_about(design),
    )


def _groups(sample: Sample, found: Mapping[tuple[int, int], Comparison | None]) -> tuple[Group, ...]:
    """Each variant with its visitors, and a mean as if it had run wherever the most widely run variant did."""
    if sample.unit is None and sample.stratum is None:
        return sample.groups
    met = np.zeros((len(sample.names),) * 2)
    for (i, j), one in found.items():
        met[i, j] = met[j, i] = one is not None
    widest = int(np.lexsort(((sample.seen > 0) @ sample.seen.sum(axis=0), met.sum(axis=0)))[-1])
    shared = (sample.seen[widest] > 0) & ((sample.seen > 0).sum(axis=0) > 1)
    weight = sample.seen.sum(axis=0) * shared
    level = float(sample.means[widest] @ weight / max(weight.sum(), 1))
    groups = [replace(group, sd=math.nan) for group in sample.groups]  # of those that met no other
    for pair, one in found.items():
        if one is None or widest not in pair:
            continue
        reference = one.sides[pair.index(widest)]
        for k, side in zip(pair, one.sides, strict=True):
            n = int(sample.seen[k, shared].sum())
            sd = side.spread * math.sqrt(n / side.n)
            if k != widest or not sd >= groups[k].spread:
                groups[k] = Group(n, level + side.mean - reference.mean, sd)
    return tuple(groups)


def _revenue_remark(design: Design) -> list[str]:
    """Return a remark with the revenue per visitor, if the test is about conversions."""
    rows = replace(design.rows, notes=[], used=[])
    sample = design.sample
    if rows.outcome != "conversions" or sample.within is not None or "revenue" not in rows.columns:
        return []
    name = rows.columns["revenue"]
    visitors = np.bincount(sample.variant, sample.size)
    try:
        means = np.bincount(sample.variant, rows.numbers("revenue", empty_is_0=True)) / visitors
    except BadParameter:  # it is not needed
        return []
    rest = f"--columns revenue={name} judges by it"
    if rows.are_totals and "squares" not in rows.columns:  # the variance is unknown
        rest = "totals do not show whether that is chance"
    form = ",.0f" if np.abs(means).min() >= 1000 else ".4g"
    amounts = ", ".join(f"{mean:{form}} with {variant}" for variant, mean in zip(sample.names, means, strict=True))
    return [f"{name} per visitor: {amounts}; {rest}"]
