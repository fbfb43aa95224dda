"""Columns beside the variant and the outcome: those that must change nothing, and those that hide a design."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import abtest
from bandits.errors import BadParameter

N = 2000
DRAW = np.random.default_rng(1).random((4, N))
IS_B = DRAW[0] < 0.5
CLEAN = pd.DataFrame({"variant": np.where(IS_B, "B", "A"), "converted": 1 * (DRAW[1] < 0.1 + 0.05 * IS_B)})
LATE = np.arange(N) >= N / 2
RAMP = pd.DataFrame(
    {"variant": np.where(DRAW[0] < 0.1 + 0.8 * LATE, "B", "A"), "converted": 1 * (DRAW[1] < 0.05 + 0.2 * LATE)}
)
DAILY = pd.DataFrame(
    {"week": np.repeat([f"week {k}" for k in range(1, 13)], 2), "variant": ["A", "B"] * 12}
    | {"visitors": 1001 + 3 * np.arange(24) % 17, "conversions": 50 + np.arange(24) % 5}
)


@pytest.mark.parametrize(
    "column",
    [
        np.where(CLEAN.converted, np.where(DRAW[2] < 0.5, "pro", "basic"), None),
        np.where(IS_B & (DRAW[2] < 0.2), np.where(DRAW[3] < 0.5, "X1", "X2"), None),
        (18 + 22 * DRAW[2] + 20 * IS_B).astype(int),
    ],
    ids=["plan of those who bought", "coupon of one variant", "age"],
)
def test_a_property_of_visitors_is_no_unit(column):
    verdict = abtest(CLEAN.assign(other=column))
    assert verdict.winner == "B"
    assert verdict.variants[0].p == abtest(CLEAN).variants[0].p


@pytest.mark.parametrize("name", ["id", "user_id"])
def test_rows_that_were_numbered_after_sorting_have_no_strata(name):
    rows = CLEAN.assign(day=(7 * DRAW[2]).astype(int)).sort_values(["day", "variant"]).drop(columns="day")
    assert str(abtest(rows.assign(**{name: range(N)}))).splitlines()[1:] == str(abtest(CLEAN)).splitlines()[1:]


def test_ids_with_a_decimal_point_are_units():
    user = np.repeat(np.arange(200), 10)
    rows = pd.DataFrame({"variant": CLEAN.variant[user].to_numpy(), "converted": CLEAN.converted[user].to_numpy()})
    by_fraction, by_number = (abtest(rows.assign(cid=cid)) for cid in (1e9 * DRAW[2, user], user))
    assert by_fraction.design["unit"] == "cid"
    assert [each.low for each in by_fraction.variants] == pytest.approx([each.low for each in by_number.variants])


@pytest.mark.parametrize(
    ("name", "column"),
    [("ts_ms", 1_770_000_000_000 + 60_000 * np.arange(N)), ("visitor_id", range(N)), ("tick", np.arange(N) // 2)],
)
def test_a_ramp_is_seen_along_any_number_that_counts_time(name, column):
    rows = RAMP.assign(**{name: column})
    with pytest.raises(BadParameter, match=f"--columns stratum={name}"):
        abtest(rows)
    assert abtest(rows, columns={"stratum": name}).winner is None


def test_a_ramp_is_seen_where_a_period_has_several_rows_of_a_variant():
    early, late = [("A", 901, 45), ("B", 99, 4)], [("A", 102, 11), ("B", 903, 90)]
    rows = [(f"2026-05-0{day}", *row) for day in range(1, 7) for row in (early if day < 4 else late)]
    rows += [(day, variant, visitors + 7, yes) for day, variant, visitors, yes in rows]
    verdict = abtest(pd.DataFrame(rows, columns=["date", "variant", "visitors", "conversions"]))
    assert verdict.design["strata"] == ["date"]
    assert verdict.winner != "B"


def test_copies_of_rows_of_totals_count_once():
    verdict = abtest(pd.concat([DAILY, DAILY.tail(8)]))
    assert sum(variant.visitors for variant in verdict.variants) == DAILY.visitors.sum()


def test_running_totals_are_seen_in_any_order():
    running = DAILY.assign(**DAILY.groupby("variant")[["visitors", "conversions"]].cumsum())
    running = running.sample(frac=1, random_state=0)
    with pytest.raises(BadParameter, match="--cumulative"):
        abtest(running)
    assert sum(variant.visitors for variant in abtest(running, cumulative=True).variants) == DAILY.visitors.sum()


def test_tables_of_frequencies_are_not_taken_for_visitors():
    long = pd.DataFrame({"variant": list("AABB"), "Kauf": ["nein", "ja"] * 2, "Anzahl": [900, 100, 850, 150]})
    with pytest.raises(BadParameter, match="--columns conversions=Kauf,visitors=Anzahl"):
        abtest(long, columns={"conversions": "Kauf"})
    crossed = pd.DataFrame({"variant": ["A", "B"], "0": [900, 850], "1": [100, 150]})
    for verdict in (abtest(long, columns={"conversions": "Kauf", "visitors": "Anzahl"}), abtest(crossed)):
        assert [variant.mean for variant in verdict.variants] == [0.1, 0.15]


def test_conversions_coded_1_and_2_get_a_question():
    with pytest.raises(BadParameter, match="less is better if 1 means yes"):
        abtest(CLEAN.assign(converted=2 - CLEAN.converted))


@pytest.mark.parametrize(
    ("columns", "unfit"),
    [
        ({"variant": ["A", "B"], "n": [200, 210], "Mittelwert": [10.1, 11.4]}, "conversions="),
        ({"cases": [3, 8, 5, 9, 7], "population": [4450, 5590, 6770, 6810, 7460]}, "cases+population"),
    ],
)
def test_a_question_offers_no_reading_that_the_values_rule_out(columns, unfit):
    with pytest.raises(BadParameter, match="cannot tell") as question:
        abtest(pd.DataFrame(columns))
    assert unfit not in str(question.value)


def test_a_sheet_that_would_change_the_winner_is_not_left_out(tmp_path):
    def workbook(*conversions):
        with pd.ExcelWriter(path := tmp_path / f"{conversions[1][0]}.xlsx") as sheets:
            for k, yes in enumerate(conversions):
                month = pd.DataFrame({"variant": ["A", "B"], "visitors": 1001 + k, "conversions": yes})
                month.to_excel(sheets, sheet_name=f"month {k}", index=False)
        return path

    assert abtest(workbook([50, 95], [55, 90])).winner == "B"
    with pytest.raises(BadParameter, match="B wins on the first, and no variant on all together"):
        abtest(workbook([50, 95], [90, 55]))
