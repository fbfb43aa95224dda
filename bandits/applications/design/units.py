"""The unit of randomisation, and pairs: which rows are not independent.

A column whose repeated entries stay within one variant, far more than chance would have it, names what was randomised:
users, shops, days. One whose entries come equally often in each variant pairs the rows: models on the same questions.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from ...errors import BadParameter
from ...io.tables.columns import is_number
from ...numerics.arrays import FloatArray, IntArray
from ...text.wording import count
from . import names
from .columns import holds_times, is_yes_no
from .estimates import Sample, compare
from .names import phrase
from .questions import Doubt, Goal
from .rows import Rows, crossed, reshaped
from .totals import keys

BY_CHANCE = 1e-3  # a pattern that is less likely belongs to the design
OVERDISPERSED = 0.1  # p-value below which rows vary more than their visitors explain
LEAST_ROWS = 3  # of a variant, to see how they vary
LEAST_UNITS = 5  # to estimate an error from
MOST_SEGMENTS = 100  # such as countries, between which an effect may well differ
MANY_UNITS = 20  # with fewer, a column may as well describe the variants


@dataclass(frozen=True)
class Unit:
    """A unit of randomisation or of pairing: its rows, or the visitors of its row, are not independent.

    Attributes:
        column: The column that names it; None if it is a row of totals.
        number: For each row, the number of its unit, (n,).
        is_nested: Whether each unit is in one variant. Else it pairs the rows.
        is_stratum: Whether some variants lack some units, so that they are compared on those that they share.
    """

    column: str | None
    number: IntArray
    is_nested: bool
    is_stratum: bool = False


def _ids(column: Any) -> IntArray:
    """Numbers for the entries of a column; each empty cell gets its own."""
    number: IntArray = column.factorize()[0]
    empty = number < 0
    number[empty] = number.max() + 1 + np.arange(empty.sum())
    return number


def join_visits(rows: Rows, goal: Goal) -> None:
    """Make one row of all rows of a visitor, and leave out who saw several variants.

    Where most saw several, or outcomes do not add up, the rows stay and the visitor becomes their unit.
    """
    if "user" not in rows.columns or rows.are_totals or not rows.column("user").dropna().duplicated().any():
        return
    user = rows.columns["user"]
    outcome = rows.columns[rows.outcome]
    ids = _ids(rows.column("user"))
    saw = crossed(ids, replace(rows, notes=[]).variants()[1]) > 0
    mixed = saw.sum(axis=0) > 1
    if mixed.all() and len(mixed) < LEAST_UNITS:
        raise BadParameter(
            f"{rows.table.name}: every visitor saw several variants, according to column '{user}'. If that is not a "
            f"visitor ID, add --columns user=none (in Python columns={{'user': None}})"
        )
    if mixed[ids].mean() > 0.5 or goal == "min" or names.NO_SUM.search(phrase(outcome)):
        rows.columns.setdefault("unit", rows.columns.pop("user"))
        return
    lost = saw[:, mixed].sum(axis=1)
    if mixed.any() and _independence_p(np.stack([lost, saw.sum(axis=1) - lost])) < BY_CHANCE:
        shares = " and ".join(f"{100 * share:.2g} %" for share in np.sort(lost / saw.sum(axis=1))[[0, -1]])
        what = f"leaving out visitors who saw several variants takes between {shares} of a variant's visitors"
        if "user" not in rows.reading.columns:
            rows.doubts.append(Doubt(what, rows.reading.naming(user=user), rows.reading.naming(unit=user)))
        rows.notes.append(what)
    rows.keep(~mixed[ids], "of visitors who saw several variants")
    frame = rows.table.frame
    ids = ids[~mixed[ids]]
    joined = frame.iloc[np.sort(np.unique(ids, return_index=True)[1])]
    if len(joined) < len(frame):
        for role in {rows.outcome, "revenue"} & rows.columns.keys():
            of_visitor = frame.assign(value=rows.numbers(role, empty_is_0=True)).groupby(ids, sort=False)["value"]
            values = of_visitor.max() if is_yes_no(rows.column(role)) else of_visitor.sum()
            joined = joined.assign(**{rows.columns[role]: values.to_numpy()})
        rows.table = reshaped(rows.table, joined.reset_index(drop=True))
        rows.notes.append(f"joined {len(frame):,} rows to {len(joined):,} visitors by '{user}'")


def _independence_p(counts: FloatArray) -> float:
    """P-value of the chi-squared test that the rows and the columns of a table of counts are independent."""
    from scipy.special import chdtrc

    counts = counts[counts.sum(axis=1) > 0][:, counts.sum(axis=0) > 0]
    expected = np.outer(counts.sum(axis=1), counts.sum(axis=0)) / counts.sum()
    freedom = (counts.shape[0] - 1) * (counts.shape[1] - 1)
    if not freedom:
        return 1.0
    return float(chdtrc(freedom, ((counts - expected) ** 2 / expected).sum()))


def find_unit(rows: Rows, sample: Sample, period: str | None) -> Unit | None:
    """The unit that was named, or that a column shows; None if there is none. The ``period`` is left to `strata`."""
    named = rows.reading.columns
    frame = rows.table.frame
    if "unit" in rows.columns:
        number = _ids(rows.column("unit"))
        counts = crossed(number, sample.variant)
        incomplete = _are_pairs(counts) and not counts.all()
        return Unit(rows.columns["unit"], number, bool((counts > 0).sum(axis=0).max() == 1), incomplete)
    if "unit" in named or ("user" in named and "user" not in rows.columns):
        return None
    nested = []
    pairing = []
    for name in rows.others():
        is_result = is_number(frame[name]) and names.is_outcome(name) and not names.IDENTIFIER.search(phrase(name))
        if is_result or not frame[name].dropna().duplicated().any():
            continue
        number = _ids(frame[name])
        filled = frame[name].notna().to_numpy()
        cells = crossed(number, sample.variant)
        counts = cells[:, : number[filled].max() + 1]  # empty cells are no evidence of a design
        if name != period and (rows.is_label(name) or counts.shape[1] > MOST_SEGMENTS) and _is_nested(counts):
            nested.append((counts.shape[1], Unit(name, number, is_nested=True)))
        elif rows.are_totals or not rows.is_label(name):
            continue
        elif filled.mean() > 0.5 and counts.any(axis=1).all() and _are_pairs(counts):
            if not names.ROW_NUMBER.fullmatch(phrase(name)) and (name != period or counts.max() == 1):
                pairing.append(Unit(name, number, is_nested=False, is_stratum=not cells.all()))
        elif _is_id(rows, name, counts) and _dispersion_p(sample, number) < BY_CHANCE:
            pairing.append(Unit(name, number, is_nested=False))
    for entries, unit in sorted(nested, key=lambda found: found[0]):
        if _was_randomised(rows, sample, unit, entries):
            return unit
    return max(pairing, key=lambda unit: unit.number.max(), default=None)


def _was_randomised(rows: Rows, sample: Sample, unit: Unit, entries: int) -> bool:
    """Whether a column whose entries stay in one variant is the unit. If it may be a property, that is a `Doubt`."""
    name = str(unit.column)
    column = rows.table.frame[name]
    is_called_id = bool(names.IDENTIFIER.search(phrase(name)))
    most_variants = (crossed(unit.number, sample.variant) > 0).sum(axis=0).max()
    each = "each" if most_variants == 1 else "nearly every"
    what = f"{each} entry of '{name}' has one variant, so these may be what was randomised"
    by_row = rows.reading.naming(unit="none")
    by_unit = rows.reading.naming(unit=name)
    if entries < MANY_UNITS or (is_number(column) and not is_called_id and _lie_apart(column, sample.variant)):
        rows.doubts.append(Doubt(what, by_row, by_unit))
        rows.notes.append(what)
        return False
    if entries <= MOST_SEGMENTS and not is_called_id and _dispersion_p(sample, unit.number) >= OVERDISPERSED:
        rows.doubts.append(Doubt(what, by_unit, by_row))  # such as the pages of each variant
    return True


def _lie_apart(column: Any, variant: IntArray) -> bool:
    """Whether the variants have different ranges of a number, as of a measurement. Randomised ids are interleaved."""
    filled = column.notna().to_numpy()
    usual = crossed(column[filled].factorize(sort=True)[0], variant[filled]).argmax(axis=0)
    by_chance = len(usual) * (1 - ((np.bincount(usual) / len(usual)) ** 2).sum())
    return bool(np.count_nonzero(np.diff(usual)) < by_chance / 3)


def _is_nested(counts: FloatArray) -> bool:
    """Whether most repeated entries of a column stay in one variant, beyond chance; ``counts`` are rows, (K, L)."""
    from scipy.special import bdtrc

    rows = counts.sum(axis=0)
    alone = (counts > 0).sum(axis=0) == 1
    repeated = rows > 1
    if (counts[:, alone] > 0).sum(axis=1).min() < 2 or rows[repeated & alone].sum() < rows[repeated].sum() / 2:
        return False
    by_chance = float(((counts.sum(axis=1, keepdims=True) / rows.sum()) ** rows[repeated]).sum(axis=0).mean())
    return bool(bdtrc(int(alone[repeated].sum()) - 1, int(repeated.sum()), by_chance) < BY_CHANCE)


def _are_pairs(counts: FloatArray) -> bool:
    """Whether many entries of a column are in several variants, each as often as the others; ``counts`` is (K, L)."""
    shared = (counts > 0).sum(axis=0) > 1
    usual = np.array([np.bincount(own[own > 0].astype(np.int64)).argmax() for own in counts])
    regular = (counts == usual[:, None]).sum() >= 0.9 * (counts > 0).sum()
    return bool(regular and shared.sum() >= max(LEAST_UNITS, usual.max()) and shared.mean() >= 0.2)


def _is_id(rows: Rows, name: str, counts: FloatArray) -> bool:
    """Whether a column names many things, none of which has much of the table."""
    is_called = any(pattern.search(phrase(name)) for pattern in (names.IDENTIFIER, names.TEST_ITEM))
    is_name = is_called or (not is_number(rows.table.frame[name]) and counts.shape[1] > MOST_SEGMENTS)
    is_spread = counts.shape[1] >= MANY_UNITS and counts.sum(axis=0).max() <= counts.sum() / 10
    return is_name and bool(is_spread) and not holds_times(rows.table, name)


def _dispersion_p(sample: Sample, unit: IntArray) -> float:
    """P-value that differences between variants vary from unit to unit only as much as visitors explain."""
    from scipy.special import chdtrc

    clustered = replace(sample, unit=unit)
    first = int(sample.seen.sum(axis=1).argmax())
    found = [compare(clustered, first, k) for k in range(len(sample.names)) if k != first]
    tests = [(min(group.n for group in one.test) - 1, one.dispersion) for one in found if one is not None]
    p = [float(chdtrc(freedom, freedom * dispersion)) for freedom, dispersion in tests if freedom > 0]
    return min(p, default=1.0) * max(len(p), 1)


def row_as_unit(rows: Rows, sample: Sample) -> Unit | None:
    """Each row of a table of totals as a unit, if no columns tell the rows of a variant apart: they may be users."""
    if "unit" in rows.reading.columns or np.bincount(sample.variant).min() < LEAST_ROWS:
        return None
    counts = crossed(rows.levels(*keys(rows)), sample.variant)
    most = 2 if is_yes_no(rows.column(rows.outcome)) else 1  # a row for yes, and one for no
    if counts.max() > most or (counts > 0).sum(axis=0).mean() < 1.2:
        return Unit(None, np.arange(len(sample.size)), is_nested=True)
    return None


def rows_are_drawn(rows: Rows, sample: Sample) -> bool:
    """Whether chance may have given rows of totals their variant: not if each part has equally many of each."""
    counts = crossed(rows.levels(*keys(rows)), sample.variant)
    return bool(counts.shape[1] == 1 or (np.ptp(counts, axis=0) == 0).mean() < 0.9)


def unit_of_totals(rows: Rows, sample: Sample, period: tuple[str, IntArray] | None) -> Unit | None:
    """Rows, periods or segments of a table of totals, if they vary more than independent visitors would."""
    if "unit" in rows.reading.columns or np.bincount(sample.variant).min() < LEAST_ROWS:
        return None
    by_row = row_as_unit(rows, sample)
    if by_row is not None and np.bincount(sample.variant).min() >= MANY_UNITS:
        return by_row
    candidates = [by_row] if by_row else []
    if period is not None and period[1].max() + 1 >= LEAST_UNITS:
        candidates.append(Unit(period[0], period[1], is_nested=False))
    parts = [Unit(name, rows.levels(name), is_nested=False) for name in keys(rows) if not period or name != period[0]]
    candidates += [part for part in parts if part.number.max() + 1 >= 2 * LEAST_UNITS]
    return next((unit for unit in candidates if _dispersion_p(sample, unit.number) < OVERDISPERSED), None)


def describe(unit: Unit) -> str:
    """A unit in words."""
    n = int(unit.number.max()) + 1
    if unit.column is None:
        return f"a row ({count(n, 'row')}), not each of its visitors"
    if unit.is_nested:
        return f"'{unit.column}' ({n:,} of them)"
    return f"'{unit.column}' ({n:,} of them), which pairs the rows"
