"""Times as people write them, and the hour, weekday and month that they become."""

import numpy as np
import pandas as pd
import pytest

from bandits.io.tables.table import Table
from bandits.io.tables.times import clock

TIMES = ["2026-03-31 14:30", "2026-04-05 00:00", "2026-12-24 23:59"]


def times(values, name="when"):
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
    parsed = times(expected.strftime(form).tolist())
    assert (parsed.to_numpy() == expected.to_numpy()).all()


@pytest.mark.parametrize("form", ["%Y/%m/%d %H:%M", "%Y.%m.%d %H:%M"])
def test_a_date_that_begins_with_the_year_has_its_day_last(form):
    """Read as one that begins with its day, 2026/05/02 would be in February."""
    expected = pd.to_datetime(["2026-05-02 10:00", "2026-05-03 11:30"])
    assert (times(expected.strftime(form).tolist()).to_numpy() == expected.to_numpy()).all()


def test_seconds_since_1970_are_times_where_the_name_says_so():
    seconds = pd.to_datetime(pd.Series(TIMES)).astype("datetime64[s]").astype("int64")
    for factor in (1, 1000):
        assert (times(seconds * factor, "timestamp").to_numpy() == pd.to_datetime(TIMES).to_numpy()).all()
    assert times(seconds, "visitor") is None


def test_words_and_missing_times():
    assert times(["A", "B", "may"]) is None
    assert times(["2026-03-31", None]).isna().tolist() == [False, True]


def test_a_date_that_may_be_two_is_a_question():
    with pytest.raises(ValueError, match=r"'when' holds 1/2/2026: .* 2026-03-31"):
        times(["1/2/2026", "3/4/2026"])


def test_a_clock_has_no_end():
    """Half past eleven at night is as near to midnight as half past twelve."""
    features = clock(
        pd.Series(pd.to_datetime(["2026-03-31 00:00", "2026-03-31 00:30", "2026-03-31 23:30", "2026-03-31 12:00"]))
    )
    assert list(features) == ["hour"]
    midnight, later, earlier, noon = np.stack(features["hour"], axis=1)
    assert np.linalg.norm(later - midnight) == pytest.approx(np.linalg.norm(earlier - midnight))
    assert np.linalg.norm(noon - midnight) == 2
