"""Parsing of dates and times, and cyclic features for the hour, the weekday and the month."""

from __future__ import annotations

import calendar
import re
from typing import Any

import numpy as np

from ...protocol import FloatArray

__all__ = ["MONTHS", "WEEKDAYS", "clock", "times_in"]

DATE = re.compile(
    r"""\d{1,4}([-/.])\d{1,2}\1\d{1,4}(\D.*)?  # 2026-03-31T14:30, 31.3.2026, 3/31/26 2:30 PM
    | \d{1,2}\.?[ -][^\W\d]{3,9}\.?,?[ -]\d{4}(\D.*)?  # 31 Mar 2026
    | [^\W\d]{3,9}\.?[ ]\d{1,2},?[ ]\d{4}(\D.*)?  # March 31, 2026
    | \d{1,2}:\d\d(:\d\d(\.\d+)?)?([ ]?[AaPp]\.?[Mm]\.?)?  # 14:30""",
    re.VERBOSE,
)
PARTS = re.compile(r"^(\d{1,2})([-/.])(\d{1,2})\2\d+")  # of a date that does not begin with the year
OFFSET = r"(?<=\d)\s*(?:Z|UTC|GMT|[+-]\d\d:?\d\d)$"  # visitors live by the clock on their wall
SAMPLE = 1000
WEEKDAYS = tuple(calendar.day_name)
MONTHS = tuple(calendar.month_name)[1:]
SECONDS = 9.5e8, 4.1e9  # from 2000 to 2100, since 1970
NAMED = re.compile(r"time|date|stamp|epoch|_at$|^ts$", re.IGNORECASE)


def times_in(column: Any) -> Any:
    """The times that a column holds, as pandas has them; None if it holds others.

    Raises:
        ValueError: Nothing tells whether the day or the month comes first.
    """
    import pandas as pd

    if column.dtype.kind == "M":
        return column
    if column.dtype.kind in "iuf" and NAMED.search(str(column.name)) and column.notna().any():
        units = {"s": 1, "ms": 1000, "us": 1_000_000}
        fit = [unit for unit, factor in units.items() if column.between(*(factor * end for end in SECONDS)).all()]
        return pd.to_datetime(column, unit=fit[0]) if fit else None
    if pd.api.types.infer_dtype(column, skipna=True) != "string":
        return None
    codes, cells = pd.factorize(column)
    if not len(cells) or not all(DATE.fullmatch(cell) for cell in cells[:SAMPLE]):
        return None
    texts = pd.Series(cells, dtype=str).str.replace(OFFSET, "", regex=True)
    form = "ISO8601" if re.match(r"\d{4}-", texts[0]) else "mixed"
    times = pd.to_datetime(texts, format=form, dayfirst=form == "mixed" and _day_first(column, texts), errors="coerce")
    if times.isna().any():
        return None
    return pd.Series(times.reindex([*range(len(cells)), -1]).to_numpy()[codes], column.index, name=column.name)


def _day_first(column: Any, texts: Any) -> bool:
    """Whether 1/2/2026 is in February: a later day of another row tells, and so do points."""
    parts = texts.str.extract(PARTS).dropna()
    if parts.empty:
        return False
    if (parts[1] == ".").all():
        return True
    first, second = parts[0].astype(int), parts[2].astype(int)
    if (first > 12).any() or (second > 12).any() or (first == second).all():
        return bool((first > 12).any())
    raise ValueError(
        f"column '{column.name}' holds {texts[parts.index[0]]}: is the day first, or the month? Write dates like "
        "2026-03-31"
    )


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
