"""Context features of a click log: choose the usable columns, and convert them to numbers."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache, partial
from typing import Any, cast

import numpy as np

from bandits.io.tables.columns import is_lists, is_number
from bandits.io.tables.files import is_file, read_sparse_table
from bandits.io.tables.identifiers import numeric_ids
from bandits.io.tables.table import Table
from bandits.io.tables.times import UnreadableTimes, clock, times_in
from bandits.problem import Preparation, Source
from bandits.protocol import FloatArray
from bandits.text.wording import count, some

from ._data import OUTCOME, PROPENSITY, snake_case
from ._rows import imputed, preparation_of

__all__ = ["as_numbers", "described", "imputation_note", "reason_to_leave_out", "standard_columns"]

MOST_WORDS = 20  # of a column of words that becomes features
YEAR = 360  # days
MOST_FEATURES = 10  # that are taken without being named: policies take time that grows with their square


def described(
    log: Table, rest: Sequence[str], asked: tuple[str, ...] | None, reward: FloatArray
) -> tuple[dict[str, list[FloatArray]], list[str]]:
    """Return the features by the name of their column, and the columns that were left out, with the reason.

    The columns that were ``asked`` for are taken, or else those of the ``rest`` that can be. ``reward`` is (n,).
    """
    columns: dict[str, list[FloatArray]] = {}
    left_out: list[str] = []
    names = rest if asked is None else map(log.find, asked)
    for name in names:
        column = log.column(name)
        if asked is None and (reason := reason_to_leave_out(log, name, reward)) is not None:
            left_out.append(f"{name} ({reason})")
            continue
        numbers = as_numbers(log, name, column)
        varying = {what: [part for part in parts.values() if _varies(part)] for what, parts in numbers.items()}
        varying = {what: parts for what, parts in varying.items() if parts}
        if not varying:
            left_out.append(f"{name} (always the same)")
        for what, parts in varying.items():
            if asked is None and sum(map(len, columns.values())) + len(parts) > MOST_FEATURES:
                left_out.append(what)
            else:
                columns[what] = parts
    return columns, left_out


def imputation_note(log: Table, used: Iterable[str]) -> str | None:
    """Say which of the features have missing numbers; None if none has."""
    columns = [name for name in used if name in log.frame.columns and is_number(log.frame[name])]
    if with_gaps := [name for name in columns if log.frame[name].isna().any()]:
        return f"Missing numbers are replaced by the mean, with an indicator: {some(with_gaps, 'and')}."
    return None


def standard_columns(columns: Sequence[FloatArray] | FloatArray) -> FloatArray:
    """Columns that vary with mean 0 and standard deviation 1, and a 1 after them: (n, d).

    Means are rounded, so that every machine has the same; logs are too long for exact sums.
    """
    table = np.empty((len(columns[0]), len(columns) + 1))
    for i, column in enumerate(columns):
        mean, sd = _rounded_moments(column)
        table[:, i] = (column - mean) / sd
    table[:, -1] = 1.0
    return table


def log_preparation(
    data: str, digest: str | None, decimal: str | None, used: tuple[str, ...]
) -> Callable[[], Preparation] | None:
    """The `Problem.preparation` of a log with these features. It reads the file again, so only if it is called."""
    if not used or not is_file(data):
        return None
    return partial(_preparation, data, digest, decimal, used)


@lru_cache(maxsize=4)
def _preparation(data: str, digest: str | None, decimal: str | None, used: tuple[str, ...]) -> Preparation:
    log = read_sparse_table(data, digest, decimal)
    numbers: dict[str, dict[Source, FloatArray]] = {}
    # A feature is a column, or a part of its times, such as "hour of visited_at".
    columns = [what if what in log.columns else what.partition(" of ")[2] for what in used]
    for name in dict.fromkeys(columns):
        numbers |= as_numbers(log, name, log.column(name))
    return preparation_of((part for what in used for part in numbers[what].items()), _rounded_moments, keeps=_varies)


def _varies(column: FloatArray) -> bool:
    return bool(column.std() > 0)


def _rounded_moments(column: FloatArray) -> tuple[float, float]:
    return float(f"{column.mean():.10g}"), float(f"{column.std():.10g}")


def as_numbers(log: Table, name: str, column: Any) -> dict[str, dict[Source, FloatArray]]:
    """Numbers by what they describe: those of a column, of its lists, of its times, or one for each of its words."""
    if is_lists(column):
        return {name: {Source(name, "list", i): x for i, x in enumerate(np.ascontiguousarray(log.vectors(name).T))}}
    if (times := log.times(name)) is not None:
        if missing := int(times.isna().sum()):
            raise ValueError(f"{log.name}: column '{name}' is empty in {missing:,} rows, expected a time in every row")
        parts = clock(times)
        if (times.max() - times.min()).days < YEAR:  # else a month is when the log was written, not a season
            parts.pop("month", None)
        return {
            f"{part} of {name}": {Source(name, cast(Any, part), i): wave for i, wave in enumerate(waves)}
            for part, waves in parts.items()
        }
    if is_number(column):
        return {name: imputed(name, log.numbers(name, empty=np.nan))}
    texts = column.astype(object).where(column.notna(), "").astype(str).to_numpy(dtype=object)
    words = sorted(set(texts))
    if len(words) > MOST_WORDS + ("" in words):
        raise ValueError(
            f"{log.name}: column '{name}' holds {len(words):,} different words, expected at most {MOST_WORDS} "
            "categories. Merge some, or leave it out of --features."
        )
    return {name: {Source(name, "word", word): (texts == word).astype(np.float64) for word in words}}


def reason_to_leave_out(log: Table, name: str, reward: FloatArray, *, hashing: bool = False) -> str | None:
    """Return the reason why a column is no feature; None if it may be one. ``hashing`` takes any number of words."""
    column = log.column(name)
    if snake_case(name) in OUTCOME | PROPENSITY:
        return "known only afterwards, by its name"
    if column.isna().all():
        return "empty"
    if is_lists(column):
        return "a list in every row: name it with --features to use its numbers"
    if _follows_clicks(column, reward):
        return "known only afterwards: it changes only with a click"
    try:
        times = times_in(column) is not None
    except UnreadableTimes as error:
        return error.reason
    if hashing and not times and (not is_number(column) or numeric_ids(log, [name])):
        return None
    if (times or is_number(column)) and (missing := int(column.isna().sum())):
        remedy = "" if times else ": name it with --features to impute its mean"
        return f"empty in {count(missing, 'row')}{remedy}"
    if times:
        return None
    if not is_number(column):
        words = column.nunique()
        return f"{words:,} different words" if words > MOST_WORDS else None
    numbers_rows = column.is_monotonic_increasing or not (column % 1).any()
    if numbers_rows and column.is_unique and len(column) > MOST_WORDS:
        return "another number in every row, as an id has"
    return None


def _follows_clicks(column: Any, reward: FloatArray) -> bool:
    """Whether a column, such as the revenue, has one value wherever nothing was earned, and others too often elsewhere.

    A column that was known before would have its other values only on clicks with a probability of share ** others.
    """
    nothing = reward == 0
    if not nothing.any() or column[nothing].nunique(dropna=False) > 1:
        return False
    usual = column[nothing].iloc[0]
    is_empty = usual != usual
    differs = column.notna() if is_empty else column != usual
    others = int(differs.sum())
    return others > 0 and bool((1 - nothing.mean()) ** others < 1e-3)
