"""Parsing of dates and times, and cyclic features for the hour, the weekday and the month."""

from __future__ import annotations

import calendar
import re
from datetime import time, timedelta
from typing import TYPE_CHECKING, Any, Literal, get_args

import numpy as np

from ...protocol import FloatArray
from .cells import is_missing, quote_cell
from .dates import looks_like_date, parse_readings

if TYPE_CHECKING:
    import pandas as pd

Cycle = Literal["hour", "weekday", "month"]
CYCLES = get_args(Cycle)
YEAR = 360  # days
SAMPLE_CELLS = 200  # distinct cells used to detect a column of dates
MIN_DIGITS = 3  # in a date or a time, as in 9:30; counting digits is much faster than parsing
DATE_PARTS = 3  # day, month and year; a ratio such as 10/12 or a time of day has fewer parts
WEEKDAYS = tuple(calendar.day_name)
MONTHS = tuple(calendar.month_name)[1:]
UNIX_TIME_RANGE = 9.5e8, 4.1e9  # the years 2000 to 2100, in Unix time
SERIAL_DAY_RANGE = 36_526, 54_789  # the years 2000 to 2050, in the serial days of spreadsheets
ISO_DATE = re.compile(r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?P<zone>Z|[+-]\d\d(?::?\d\d)?)?)?")
CLOCK_TIME = re.compile(r"([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d(?:\.\d+)?))?(?:\s*([ap])\.?m\.?)?", re.IGNORECASE)
TIMESTAMP_NAME = re.compile(r"time|date|stamp|epoch|_at$|^ts$", re.IGNORECASE)
DATE_NAME = re.compile(
    r"(^|(?<!per) )(date|datetime|day|week|month|time|timestamp|at|datum|tag|fecha|d[ií]a|data|jour)$|^date "
)


class UnreadableTimes(ValueError):
    """A column holds times, but some cells cannot be parsed.

    Attributes:
        column: The name of the column.
        reason: The cell, the problem, and the remedy.
    """

    def __init__(self, column: str, problem: str) -> None:
        super().__init__(column, problem)
        self.column = column
        self.reason = f"{problem} Write dates like 2026-03-31"

    def __str__(self) -> str:
        return f"column {quote_cell(self.column)} holds {self.reason}"


def parse_times(column: pd.Series) -> Any:
    """Parse a column as local times; None if the column holds no times.

    Raises:
        UnreadableTimes: The order of day and month is ambiguous, or a cell among dates is not a date.
    """
    readings = list_time_readings(column)
    if len(readings) > 1:
        cell = column[readings[0].notna() & (readings[0] != readings[1])].iloc[0]
        raise UnreadableTimes(column.name, f"{cell}: is the day first, or the month?")
    return readings[0] if readings else None


def holds_dates(column: pd.Series) -> bool:
    """Return whether a column has texts such as 2026-03-31 or 31.03.2026, even if `parse_dates` must refuse them."""
    try:
        return parse_dates(column) is not None
    except UnreadableTimes:
        return True


def parse_dates(column: pd.Series) -> pd.Series | None:
    """Return texts such as 2026-03-31 or 31.03.2026 as the times of a Parquet file; None for other columns.

    Clock times, such as 13:08, become durations since midnight.

    Raises:
        UnreadableTimes: The order of day and month is ambiguous, or a cell among dates is not a date.
    """
    import pandas as pd

    kind = pd.api.types.infer_dtype(column)
    if kind in ("string", "time", "mixed") and (durations := _parse_clock_times(column)) is not None:
        return durations
    if kind != "string":
        return None
    if (times := _parse_iso_dates(column)) is not None:
        return times

    sample = [cell for cell in column.dropna().unique()[:SAMPLE_CELLS] if not is_missing(cell)]
    n_dates = sum(len(re.findall(r"\d+|[^\W\d]{3,}", cell.partition(":")[0])) >= DATE_PARTS for cell in sample)
    is_dated = DATE_NAME.search(_normalise_name(column.name)) or all(map(looks_like_date, sample))
    return parse_times(column) if 2 * n_dates > len(sample) and is_dated else None


def parse_clock_time(cell: object) -> timedelta | None:
    """Return the duration since midnight of a `datetime.time`, or of a text such as 13:08 or 1:08 pm; else None."""
    if isinstance(cell, time):
        return timedelta(hours=cell.hour, minutes=cell.minute, seconds=cell.second, microseconds=cell.microsecond)
    match = CLOCK_TIME.fullmatch(cell.strip()) if isinstance(cell, str) else None
    if match is None:
        return None

    hour, minute, second, half = match.groups()
    hours = int(hour) % 12 + 12 * (half.lower() == "p") if half else int(hour)
    return timedelta(hours=hours, minutes=int(minute), seconds=float(second or 0))


def _parse_clock_times(column: pd.Series) -> pd.Series | None:
    """Parse a column whose filled cells are all clock times; None for any other column."""
    import pandas as pd

    durations = {}
    for cell in column.dropna():
        if not isinstance(cell, str | time):
            return None
        if cell not in durations:
            durations[cell] = parse_clock_time(cell)
            if durations[cell] is None and not is_missing(cell):
                return None
    if all(duration is None for duration in durations.values()):
        return None
    return pd.Series([*map(durations.get, column)], column.index, "timedelta64[us]", column.name)


def _parse_iso_dates(column: pd.Series) -> pd.Series | None:
    """Parse texts such as 2026-03-31T14:30Z. Unlike in `parse_times`, a time with an offset is converted to UTC."""
    import pandas as pd

    dates = []
    has_zones = False
    for cell in column.dropna().unique():
        if match := ISO_DATE.fullmatch(cell):
            dates.append(cell)
            has_zones |= bool(match["zone"])
        elif not is_missing(cell):
            return None
    try:
        return pd.to_datetime(column.where(column.isin(dates)), format="ISO8601", utc=has_zones) if dates else None
    except ValueError:  # such as 2026-02-30
        return None


def list_time_readings(column: pd.Series, *, dated: bool = False) -> list[pd.Series]:
    """Parse a column in every possible date order, shortest time span first; empty if the column holds no times.

    ``dated`` says that the column holds times whatever its name, for example because the user said so.

    Raises:
        UnreadableTimes: Most cells are dates, but one is not.
    """
    import pandas as pd

    dated = dated or bool(DATE_NAME.search(_normalise_name(column.name)))
    if column.dtype.kind == "M":
        return [column.dt.tz_localize(None)]
    if column.dtype.kind in "iuf":
        times = _parse_numeric_times(column, dated) if column.notna().any() else None
        return [] if times is None else [times]

    try:
        codes, cells = pd.factorize(column)
    except TypeError:  # lists
        return []
    texts = pd.Series(cells).astype(str)  # a spreadsheet may have dates among texts
    sample = [text for text in texts[:SAMPLE_CELLS] if not is_missing(text)]
    if not sample or np.mean([len(re.findall(r"\d", text)) < MIN_DIGITS for text in sample]) > 0.5:
        return []
    if np.isnat(parse_readings(sample)[0]).mean() > 0.5:
        return []

    readings = parse_readings(texts)
    blank = texts.str.fullmatch(r"\W*").to_numpy(bool)
    unparsed = (bad_code for bad_code in np.flatnonzero(np.isnat(readings[0])) if not is_missing(texts[bad_code]))
    bad_code = next(unparsed, None)
    if bad_code is not None:
        if not all(map(looks_like_date, sample)) and not dated:
            return []
        row = np.argmax(codes == bad_code) + 1
        raise UnreadableTimes(
            column.name, f"{quote_cell(texts[bad_code])} in row {row}, which is no date like the others."
        )

    not_a_time = np.datetime64("NaT", "us")
    rows = [np.append(np.where(blank, not_a_time, times), not_a_time)[codes] for times in readings]
    return sorted((pd.Series(times, column.index, name=column.name) for times in rows), key=lambda t: t.max() - t.min())


def _parse_numeric_times(column: pd.Series, dated: bool) -> pd.Series | None:
    """Parse numbers like 20260501; if the column's name suggests times, also Unix times and spreadsheet serials."""
    import pandas as pd

    low, high = float(column.min()), float(column.max())
    has_time_name = dated or TIMESTAMP_NAME.search(str(column.name))
    for form, scale in {"%Y%m%d": 1, "%Y%m%d%H": 1e2, "%Y%m%d%H%M": 1e4, "%Y%m%d%H%M%S": 1e6}.items():
        if 1970e4 * scale < low <= high < 2100e4 * scale and (has_time_name or scale == 1) and not (column % 1).any():
            times = pd.to_datetime(column.dropna().astype(np.int64).astype(str), format=form, errors="coerce")
            if times.notna().all():
                return times.reindex(column.index)

    for unit, factor in {"s": 1, "ms": 1e3, "us": 1e6, "ns": 1e9}.items():
        if has_time_name and UNIX_TIME_RANGE[0] * factor <= low <= high <= UNIX_TIME_RANGE[1] * factor:
            return pd.to_datetime(column, unit=unit)
    if dated and SERIAL_DAY_RANGE[0] <= low <= high <= SERIAL_DAY_RANGE[1]:
        return pd.to_datetime(column, unit="D", origin="1899-12-30").dt.round("s")
    return None


def _normalise_name(name: object) -> str:
    """Return a name in lower case, with spaces between words and without what follows in brackets."""
    return " ".join(re.findall(r"[^\W_]+", re.sub(r"(?<=[a-z])(?=[A-Z])|\(.*", " ", str(name)))).lower()


def make_cyclic_features(times: pd.Series) -> dict[Cycle, list[FloatArray]]:
    """Return cyclic features of times: a sine and a cosine for each of hour, weekday and month that varies.

    The two features are a position on a circle, so that midnight is near to both 11 pm and 1 am. A missing time is at
    the centre.
    """
    phases: dict[Cycle, pd.Series] = {
        "hour": (times.dt.hour + times.dt.minute / 60) / 24,
        "weekday": times.dt.day_of_week / 7,
        "month": (times.dt.month - 1) / 12,
    }
    if (times.max() - times.min()).days < YEAR:  # in a shorter table, the month is a trend and not a season
        del phases["month"]

    features = {}
    for name, phase in phases.items():
        if phase.nunique() > 1:
            angle = 2 * np.pi * phase.to_numpy(np.float64)
            waves = np.nan_to_num([np.sin(angle), np.cos(angle)])
            features[name] = list(waves.round(12))  # the same on every machine
    return features
