"""Parsing of dates and times, and cyclic features for the hour, the weekday and the month."""

from __future__ import annotations

import calendar
import re
from typing import Any

import numpy as np

from ...protocol import FloatArray
from .cells import is_missing, quoted
from .dates import looks_like_date, readings_of

SAMPLE = 200  # different cells that show whether a column holds dates
FEWEST_DIGITS = 3  # of a date or a time, as in 9:30; to count them is much quicker than to parse
WEEKDAYS = tuple(calendar.day_name)
MONTHS = tuple(calendar.month_name)[1:]
SECONDS = 9.5e8, 4.1e9  # from 2000 to 2100, since 1970
SERIAL = 36_526, 54_789  # from 2000 to 2050, in the days of spreadsheets
NAMED = re.compile(r"time|date|stamp|epoch|_at$|^ts$", re.IGNORECASE)
DATED = re.compile(
    r"(^|(?<!per) )(date|datetime|day|week|month|time|timestamp|at|datum|tag|fecha|d[ií]a|data|jour)$|^date "
)


class UnreadableTimes(ValueError):
    """A column holds times, but they cannot all be read.

    Attributes:
        column: Its name.
        reason: The cell, what is wrong with it, and the remedy.
    """

    def __init__(self, column: str, problem: str) -> None:
        super().__init__(column, problem)
        self.column = column
        self.reason = f"{problem} Write dates like 2026-03-31"

    def __str__(self) -> str:
        return f"column {quoted(self.column)} holds {self.reason}"


def times_in(column: Any) -> Any:
    """The times that a column holds, by the local clock; None if it holds others.

    Raises:
        UnreadableTimes: Nothing tells whether the day or the month comes first, or a cell among dates is none.
    """
    readings = time_readings(column)
    if len(readings) > 1:
        cell = column[readings[0].notna() & (readings[0] != readings[1])].iloc[0]
        raise UnreadableTimes(column.name, f"{cell}: is the day first, or the month?")
    return readings[0] if readings else None


def time_readings(column: Any, *, dated: bool = False) -> list[Any]:
    """Every reading of a column as times, the one with the shortest span first; none if it holds others.

    ``dated`` says that the column holds times whatever its name, as where the user said so.

    Raises:
        UnreadableTimes: Most cells are dates, but one is not.
    """
    import pandas as pd

    dated = dated or bool(DATED.search(_words(column.name)))
    if column.dtype.kind == "M":
        return [column.dt.tz_localize(None)]
    if column.dtype.kind in "iuf":
        if column.notna().any() and (times := _times_of_numbers(column, dated)) is not None:
            return [times]
        return []
    try:
        codes, cells = pd.factorize(column)
    except TypeError:  # lists
        return []
    texts = pd.Series(cells).astype(str)  # a spreadsheet may have dates among texts
    sample = [text for text in texts[:SAMPLE] if not is_missing(text)]
    if not sample or np.mean([len(re.findall(r"\d", text)) < FEWEST_DIGITS for text in sample]) > 0.5:
        return []
    if np.isnat(readings_of(sample)[0]).mean() > 0.5:
        return []
    readings = readings_of(texts)
    blank = texts.str.fullmatch(r"\W*").to_numpy(bool)
    unread = (k for k in np.flatnonzero(np.isnat(readings[0])) if not is_missing(texts[k]))
    if (k := next(unread, None)) is not None:
        if not all(map(looks_like_date, sample)) and not dated:
            return []
        row = np.argmax(codes == k) + 1
        raise UnreadableTimes(column.name, f"{quoted(texts[k])} in row {row}, which is no date like the others.")
    never = np.datetime64("NaT", "us")
    rows = [np.append(np.where(blank, never, times), never)[codes] for times in readings]
    return sorted((pd.Series(times, column.index, name=column.name) for times in rows), key=lambda t: t.max() - t.min())


def _times_of_numbers(column: Any, dated: bool) -> Any:
    """Times from 20260501, and, below a name that says so, from Unix times and the serial numbers of spreadsheets."""
    import pandas as pd

    low, high = float(column.min()), float(column.max())
    named = dated or NAMED.search(str(column.name))
    for form, more in {"%Y%m%d": 1, "%Y%m%d%H": 1e2, "%Y%m%d%H%M": 1e4, "%Y%m%d%H%M%S": 1e6}.items():
        if 1970e4 * more < low <= high < 2100e4 * more and (named or more == 1) and not (column % 1).any():
            times = pd.to_datetime(column.dropna().astype(np.int64).astype(str), format=form, errors="coerce")
            if times.notna().all():
                return times.reindex(column.index)
    for unit, factor in {"s": 1, "ms": 1e3, "us": 1e6, "ns": 1e9}.items():
        if named and SECONDS[0] * factor <= low <= high <= SECONDS[1] * factor:
            return pd.to_datetime(column, unit=unit)
    if dated and SERIAL[0] <= low <= high <= SERIAL[1]:
        return pd.to_datetime(column, unit="D", origin="1899-12-30").dt.round("s")
    return None


def _words(name: Any) -> str:
    """A name in lower case, with spaces between its words and without what follows in brackets."""
    return " ".join(re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])|\(.*", " ", str(name)))).lower()


def clock(times: Any) -> dict[str, list[FloatArray]]:
    """Features of times: two for each of the hour, the weekday and the month, if it varies.

    They are the position on a round dial, so that midnight is near to both 11 pm and 1 am.
    """
    parts = {
        "hour": (times.dt.hour + times.dt.minute / 60) / 24,
        "weekday": times.dt.day_of_week / 7,
        "month": (times.dt.month - 1) / 12,
    }
    features = {}
    for name, turn in parts.items():
        if turn.nunique() > 1:
            angle = 2 * np.pi * turn.to_numpy(np.float64)
            features[name] = [np.sin(angle).round(12), np.cos(angle).round(12)]  # the same on every machine
    return features
