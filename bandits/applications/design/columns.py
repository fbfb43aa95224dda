"""Roles of columns. The variant and the outcome are taken unasked only where no other column could be meant."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any
from weakref import WeakKeyDictionary

from ...errors import BadParameter
from ...io.tables.cells import numbers_in
from ...io.tables.columns import is_lists, is_number
from ...io.tables.table import Table
from . import names
from .names import GOALS, USUAL, key_of, phrase, role_of
from .questions import Reading

OUTCOMES = ("conversions", "rate", "mean", "revenue")  # of several, the first is judged
MOST_VARIANTS = 50
MOST_CODES = 4  # different numbers in a column that may number the variants
MOST_VISITS = 20  # of a visitor, on average
SAME = 0.95  # share of the rows in which two columns agree if they say the same
YES_NO = {"yes", "no", "y", "n", "true", "false", "t", "f", "1", "0", "1.0", "0.0"}
# Evidence that a column is the variant: its name can mean nothing else, usually means it, or may mean it
CERTAIN = 4
LIKELY = 2
POSSIBLE = 1
_TIMES: WeakKeyDictionary[Table, dict[str, list[Any]]] = WeakKeyDictionary()


def find_columns(table: Table, named: Mapping[str, str | None]) -> dict[str, str]:
    """The name of the column of each role, where there is one.

    Args:
        table: A row for each visitor, or totals.
        named: Columns that the user named, by their role; None or "none" where there is no such column.

    Raises:
        BadParameter: A role or a column that is named does not exist, or a column could be one of several.
    """
    for role in named:
        if role not in USUAL:
            raise BadParameter(f"unknown column role '{role}': choose from {', '.join(USUAL)}")
    given = {role: name for role, name in named.items() if name not in (None, "none") and role != "stratum"}
    columns = {role: table.find(name) for role, name in given.items() if name}
    closed = {"variant", *named}  # roles that no usual name may fill
    if columns.keys() & set(OUTCOMES):
        closed.update(OUTCOMES[:3])  # they would be judged in place of the outcome that was named
    by_key = _by_key(unused(table, columns))
    for role in USUAL.keys() - closed:
        if usual := next((by_key[key] for key in USUAL[role].split() if key in by_key), None):
            columns[role] = usual
    for role, fits in (("user", _are_ids), ("visitors", _are_counts), ("date", _are_periods)):
        if role in columns and role not in named and not fits(table, columns[role]):
            del columns[role]
    if "user" in columns and "visitors" not in named:  # a row for each visitor, who may have had several sessions
        columns.pop("visitors", None)
    if "variant" not in columns:
        columns["variant"] = _variant(table, unused(table, columns), Reading(named))
    if "visitors" in columns:
        _find_summaries(table, columns, closed)
    if "conversions" not in columns and not given.keys() & set(OUTCOMES):
        columns |= _outcome(table, columns, Reading(named))
    return columns


def unused(table: Table, columns: Mapping[str, str]) -> list[str]:
    """Columns without a role, except those that hold lists."""
    frame = table.frame
    return [name for name in frame.columns if name not in columns.values() and not _holds_lists(frame[name])]


def _by_key(columns: list[str]) -> dict[str, str]:
    """Index columns by `key_of`. "no_orders" may be their number, but not beside "orders", which has the same key."""
    return {key_of(name): name for name in sorted(columns, key=names.is_negated, reverse=True)}


def _holds_lists(column: Any) -> bool:
    return column.dtype == object and is_lists(column)


def variant_evidence(table: Table, name: str) -> int | None:
    """Score the evidence, from name and entries, that a column is the variant; None if it cannot be."""
    column = table.frame[name]
    usual = USUAL["variant"].split()
    evidence = 0
    if key_of(name) in usual:
        rank = usual.index(key_of(name))
        if rank < usual.index("group"):
            evidence = CERTAIN
        elif rank < usual.index("experience"):
            evidence = LIKELY
        else:
            evidence = POSSIBLE
    elif names.ASSIGNMENT.search(phrase(name)):
        evidence = POSSIBLE
    labels = (table.as_written(name) if evidence else column).dropna().unique()
    if not 1 < len(labels) <= MOST_VARIANTS:
        return evidence if evidence == CERTAIN else None
    if is_number(column) or is_yes_no(column):
        is_code = len(labels) <= MOST_CODES and 2 * len(labels) <= len(column) and not names.is_outcome(name)
        return evidence if evidence or is_code else None
    if not evidence and (names.is_outcome(name) or numbers_in(map(str, labels)) or holds_times(table, name)):
        return None  # such as 1.250, which can mean two things
    if names.are_variants(labels):
        evidence += LIKELY
        if names.SEVERAL_TESTS.fullmatch(phrase(name)):  # a column "experiment" that holds A and B
            evidence += POSSIBLE
    return evidence


def _variant(table: Table, rest: list[str], reading: Reading) -> str:
    """The column with the most evidence, if no other one could be meant."""
    frame = table.frame
    evidence = {name: found for name in rest if (found := variant_evidence(table, name)) is not None}
    ranked = sorted(evidence, key=lambda name: (-evidence[name], is_number(frame[name]) or is_yes_no(frame[name])))
    if ranked and (evidence[best := ranked[0]] or not is_number(frame[best])):
        rivals = [name for name in ranked[1:] if not say_the_same(frame[best], frame[name])]
        flags = [name for name in rivals if is_yes_no(frame[name])]
        if len(flags) == 1 and not any(map(names.is_outcome, frame.columns)) and not _amounts(table, rest):
            rivals.remove(flags[0])  # only it can be the outcome
        has_control = any(names.CONTROL.search(phrase(label)) for label in frame[best].unique()[:MOST_VARIANTS])
        if evidence[best] > LIKELY or (evidence[best] == LIKELY and (has_control or role_of(best) == "variant")):
            rivals = [name for name in rivals if evidence[name] == evidence[best]]
        elif evidence[best] == POSSIBLE:  # "page" beside "device" is the variant; beside "new_button" it may not be
            rivals = [name for name in rivals if evidence[name] or name in flags]
        if not rivals:
            return best
        ranked = [best, *rivals]
    answers = [reading.naming(variant=name) for name in ranked or ["NAME"]]
    if len(wide := [name for name in rest if is_number(frame[name]) and not is_id(table, name)]) > 1:
        sizes = frame[wide].astype(float).abs().max()
        are_alike = len({is_yes_no(frame[name]) for name in wide}) == 1 and sizes.max() <= 100 * sizes.min()
        if are_alike and set(ranked) <= set(wide) and len(wide) <= MOST_CODES:
            answers.append(reading.naming(variant="+".join(wide)))
    raise _ask_which(table, "says which variant a visitor saw", ranked, reading, answers)


def _find_summaries(table: Table, columns: dict[str, str], closed: set[str]) -> None:
    """Add the columns with a mean and a standard deviation, in a table of totals."""
    numbers = [name for name in unused(table, columns) if is_number(table.frame[name])]
    spreads = [name for name in numbers if names.SD.search(phrase(name))]
    means = [name for name in numbers if names.MEAN.search(phrase(name)) and name not in spreads]
    if len(spreads) == 1 and "sd" not in closed:
        columns["sd"] = spreads[0]
    if len(means) == 1 and "mean" not in closed and ("sd" in columns or "revenue" not in columns):
        columns["mean"] = means[0]
    elif "revenue" in columns and "mean" not in columns and names.MEAN.search(phrase(columns["revenue"])):
        columns["mean"] = columns.pop("revenue")


def _outcome(table: Table, columns: Mapping[str, str], reading: Reading) -> dict[str, str]:
    """The outcome by its role, where no column is called conversions; nothing if a rate or an amount is judged."""
    frame = table.frame
    rest = unused(table, columns)
    per_visitor = "visitors" not in columns
    by_key = _by_key(rest)
    goals = [by_key[key] for key in GOALS.split() if key in by_key]
    flags = [name for name in rest if is_yes_no(frame[name]) and name not in goals]
    what = "is the metric of the test"
    is_vague = per_visitor and key_of(columns.get("revenue", "")) in ("income", "value")  # they may describe a visitor
    if goals:
        is_count = per_visitor and not all(is_yes_no(frame[name]) for name in goals)
        candidates = goals + [name for name in flags if is_count or names.is_outcome(name)]
    elif columns.keys() & set(OUTCOMES) and not is_vague:
        return {}
    else:
        amounts = _amounts(table, rest)
        if is_vague:
            amounts += _amounts(table, [columns["revenue"]])
        candidates = flags + amounts if per_visitor else flags
        results = [name for name in flags + amounts if names.is_outcome(name)]
        if len(results) == 1 and results[0] in flags:
            may_be_covariate = names.EARLIER.search(phrase(results[0]))
            may_be_treatment = amounts and _in_one_variant(frame, columns, results[0])
            if not may_be_covariate and not may_be_treatment:
                candidates = results
        if not (amounts and per_visitor):
            what = "says who converted"
    roles = [("conversions" if name in goals + flags else "revenue", name) for name in candidates]
    if len(roles) == 1:
        return dict(roles)
    example = next(iter(_amounts(table, rest)), "NAME")
    open_roles = ["conversions", "revenue"] if per_visitor else ["conversions", "revenue", "mean"]
    if example != "NAME" and (frame[example] % 1 > 0).any():  # fractions are no counts
        open_roles = [role for role in reversed(open_roles) if role != "conversions"]
        what = "is the metric of the test"
    roles = roles or [(role, example) for role in open_roles]
    raise _ask_which(table, what, candidates, reading, [reading.naming(**{role: name}) for role, name in roles])


def _ask_which(
    table: Table, what: str, candidates: list[str], reading: Reading, answers: list[Reading]
) -> BadParameter:
    """Build the question that asks which column has a role."""
    listed = ", ".join((candidates or list(table.frame.columns))[:10])
    return reading.question(table.name, f"cannot tell which column {what} (candidates: {listed})", answers)


def _in_one_variant(frame: Any, columns: Mapping[str, str], name: str) -> bool:
    """Whether a column never changes in some variant, as one that says who got the treatment."""
    return bool(frame.groupby(columns["variant"])[name].nunique().min() < 2)


def say_the_same(first: Any, second: Any) -> bool:
    """Whether each of two columns tells the other, as a variant's name and its number do."""
    counts = first.to_frame("first").assign(second=second).value_counts()
    agree = min(counts.groupby(level=level).max().sum() for level in (0, 1))
    return bool(len(first) > len(counts) and agree >= SAME * len(first))


def _amounts(table: Table, rest: list[str]) -> list[str]:
    """Columns of numbers that may measure something."""
    numbers = [name for name in rest if is_number(table.frame[name]) and not is_yes_no(table.frame[name])]
    return [name for name in numbers if not is_id(table, name) and not holds_times(table, name)]


def is_id(table: Table, name: str) -> bool:
    """Whether whole numbers name something: by the column's name, or because they count on without a gap."""
    column = table.frame[name]
    if column.dtype.kind not in "iu" or is_yes_no(column):
        return False
    counts = column.value_counts()
    count_on = counts.nunique() == 1 and column.max() - column.min() + 1 == len(counts) > MOST_CODES
    return bool(names.IDENTIFIER.search(phrase(name)) or count_on or (column.is_unique and len(column) > 1000))


def _are_ids(table: Table, name: str) -> bool:
    """Whether a column tells visitors apart; "customer" may also say whether, or of which kind, somebody is one."""
    column = table.frame[name]
    return bool(column.nunique() > column.count() / MOST_VISITS)


def _are_counts(table: Table, name: str) -> bool:
    """Whether a column may count visitors; "size" may also be large or small, and "exposed" yes or no."""
    column = table.frame[name]
    if is_number(column):
        return bool(column.dtype.kind != "b" and (column.min() > 0 or not is_yes_no(column)))
    return any(numbers_in([str(cell)]) for cell in column.dropna().unique()[:100])


def _are_periods(table: Table, name: str) -> bool:
    """Whether a column says when; "time" may also say how long."""
    return key_of(name) != "time" or not is_number(table.frame[name]) or holds_times(table, name)


def time_readings(table: Table, name: str) -> list[Any]:
    """`Table.time_readings`, read once for each table."""
    known = _TIMES.setdefault(table, {})
    if name not in known:
        known[name] = table.time_readings(name)
    return known[name]


def holds_times(table: Table, name: str) -> bool:
    """Whether a column holds dates or times, even if it is open whether the day or the month comes first."""
    try:
        return bool(time_readings(table, name))
    except BadParameter:  # one is no date: it is then a column of labels, unless it is called a date
        return False


def is_yes_no(column: Any) -> bool:
    """Whether a column holds nothing but yes and no, 1 and 0, or a word and its negation."""
    labels = column.dropna().unique()[:10]
    return {str(label).lower() for label in labels} <= YES_NO or names.affirmed(labels) is not None
