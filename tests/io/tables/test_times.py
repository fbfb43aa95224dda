"""Parsing dates and times, and cyclic time features."""

import numpy as np
import pandas as pd
import pytest

from bandits.io.tables.table import Table
from bandits.io.tables.times import make_cyclic_features

TIMES = ["2026-03-31 14:30", "2026-04-05 00:00", "2026-12-24 23:59"]


def parse_times(values, name="when"):
    return Table("visits.csv", pd.DataFrame({name: values})).times(name)


@pytest.mark.parametrize(
    "form",
    [
        "%Y-%m-%dT%H:%M",
        "%Y-%m-%d %H:%M:00+02:00",
        "%d.%m.%Y %H:%M",
        "%m/%d/%Y %I:%M %p",
        "%d/%m/%Y %H:%M",
        "%d %b %Y %H:%M",
    ],
)
def test_times_are_read_in_every_usual_spelling(form):
    expected = pd.to_datetime(TIMES)
    parsed = parse_times(expected.strftime(form).tolist())

    assert (parsed.to_numpy() == expected.to_numpy()).all()


@pytest.mark.parametrize("form", ["%Y/%m/%d %H:%M", "%Y.%m.%d %H:%M"])
def test_leading_year_implies_year_month_day(form):
    """In day-first order, 2026/05/02 would be in February."""
    expected = pd.to_datetime(["2026-05-02 10:00", "2026-05-03 11:30"])

    assert (parse_times(expected.strftime(form).tolist()).to_numpy() == expected.to_numpy()).all()


def test_unix_times_are_recognised_by_the_column_name():
    seconds = pd.to_datetime(pd.Series(TIMES)).astype("datetime64[s]").astype("int64")

    for factor in (1, 1000):
        assert (parse_times(seconds * factor, "timestamp").to_numpy() == pd.to_datetime(TIMES).to_numpy()).all()

    assert parse_times(seconds, "visitor") is None


def test_words_are_not_times_and_missing_times_stay_missing():
    assert parse_times(["A", "B", "may"]) is None
    assert parse_times(["2026-03-31", None]).isna().tolist() == [False, True]


def test_ambiguous_day_and_month_are_refused():
    with pytest.raises(ValueError, match=r"'when' holds 1/2/2026: .* 2026-03-31"):
        parse_times(["1/2/2026", "3/4/2026"])


def test_hour_feature_wraps_around_midnight():
    """Half past eleven at night is as near to midnight as half past twelve."""
    features = make_cyclic_features(
        pd.Series(pd.to_datetime(["2026-03-31 00:00", "2026-03-31 00:30", "2026-03-31 23:30", "2026-03-31 12:00"]))
    )

    assert list(features) == ["hour"]
    midnight, later, earlier, noon = np.stack(features["hour"], axis=1)
    assert np.linalg.norm(later - midnight) == pytest.approx(np.linalg.norm(earlier - midnight))
    assert np.linalg.norm(noon - midnight) == 2


DAYS = pd.date_range("2026-03-10", periods=30)


@pytest.mark.parametrize(
    "form",
    ["%d-%m-%Y", "%m-%d-%Y", "%Y%m%d", "%d-%b-%y", "%d%b%Y", "%d/%m/%y", "%y/%m/%d", "%d. %m. %Y", "%A, %B %d, %Y",
     "%a %d %b %Y", "%Y-%b-%d", "%Y年%m月%d日", "%G-W%V-%u", "%m.%d.%Y"],
)  # fmt: skip  # cases in rows
def test_dates_are_read_in_every_usual_spelling(form):
    assert parse_times([day.strftime(form) for day in DAYS]).tolist() == DAYS.tolist()


@pytest.mark.parametrize(
    "text",
    ["2026-05-21T14:30:00Z", "2026-05-21 14:30:00.000+02", "2026-05-21 14:30 CEST", "21-05-2026 14:30 -0700",
     "2026-05-21T14:30+02:00[Europe/Berlin]", "Thu May 21 2026 14:30:00 GMT+0200 (Central European Summer Time)",
     "Thu, 21 May 2026 14:30:00 GMT", "Thu May 21 14:30:00 UTC 2026", "21/May/2026:14:30:00 +0200", "20260521T143000Z",
     "May 21st, 2026 at 2:30 p.m.", "21. Mai 2026, 14:30 Uhr", "21 de mayo de 2026 14:30",
     "2026-05-21 14:30 Asia/Tokyo", 202605211430, 46163 + 14.5 / 24, pd.Timestamp("2026-05-21 14:30", tz="Asia/Tokyo")],
)  # fmt: skip  # cases in rows
def test_times_keep_the_local_clock(text):
    parsed = parse_times([text, None], "date")

    assert parsed[0] == pd.Timestamp("2026-05-21 14:30")
    assert pd.isna(parsed[1])


def test_numeric_dates_are_recognised_by_digits_or_column_name():
    assert parse_times([20260501, 20260502], "x").tolist() == list(pd.date_range("2026-05-01", periods=2))
    assert parse_times([20260501, 20260541], "x") is None
    assert parse_times([46143, 46144], "Day").tolist() == list(pd.date_range("2026-05-01", periods=2))
    assert parse_times([46143, 46144], "visitors_per_day") is None
    assert Table("", pd.DataFrame({"x": [46143]})).time_readings("x", dated=True)[0][0] == pd.Timestamp("2026-05-01")


@pytest.mark.parametrize("words", [["1.2.10", "1.2.11", "1.3.0"], ["18-24", "25-34"], ["May", "June"], ["A 1", "B 2"]])
def test_labels_are_not_parsed_as_dates(words):
    assert parse_times(words) is None


def test_both_readings_of_an_ambiguous_date_are_offered():
    readings = Table("visits.csv", pd.DataFrame({"when": ["5/1/2026", "5/2/2026"]})).time_readings("when")

    assert [reading.dt.strftime("%b %d").tolist() for reading in readings] == [
        ["May 01", "May 02"],
        ["Jan 05", "Feb 05"],
    ]


@pytest.mark.parametrize("cell", ["2026-02-30", "soon", "2026-03-01 25:00"])
def test_invalid_cell_among_dates_is_named(cell):
    with pytest.raises(ValueError, match=f"'when' holds '{cell}' in row 4"):
        parse_times(["2026-02-27", "n/a", "2026-02-28", cell])
