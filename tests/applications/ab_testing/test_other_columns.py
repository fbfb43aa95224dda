"""Extra columns of an A/B table: irrelevant covariates, and columns that reveal units, strata or running totals."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import abtest
from bandits.errors import BadParameter

N = 2000
UNIFORMS = np.random.default_rng(1).random((4, N))
IS_B = UNIFORMS[0] < 0.5
CLEAN = pd.DataFrame({"variant": np.where(IS_B, "B", "A"), "converted": 1 * (UNIFORMS[1] < 0.1 + 0.05 * IS_B)})
IS_SECOND_HALF = np.arange(N) >= N / 2
RAMP = pd.DataFrame(  # Equal variants; the share of B and the conversion rate both rise halfway.
    {
        "variant": np.where(UNIFORMS[0] < 0.1 + 0.8 * IS_SECOND_HALF, "B", "A"),
        "converted": 1 * (UNIFORMS[1] < 0.05 + 0.2 * IS_SECOND_HALF),
    }
)
WEEKLY = pd.DataFrame(
    {"week": np.repeat([f"week {k}" for k in range(1, 13)], 2), "variant": ["A", "B"] * 12}
    | {"visitors": 1001 + 3 * np.arange(24) % 17, "conversions": 50 + np.arange(24) % 5}
)


@pytest.mark.parametrize(
    "column",
    [
        np.where(CLEAN.converted, np.where(UNIFORMS[2] < 0.5, "pro", "basic"), None),
        np.where(IS_B & (UNIFORMS[2] < 0.2), np.where(UNIFORMS[3] < 0.5, "X1", "X2"), None),
        (18 + 22 * UNIFORMS[2] + 20 * IS_B).astype(int),
    ],
    ids=["plan of buyers", "coupon of one variant", "age"],
)
def test_visitor_covariate_is_not_taken_for_a_unit(column):
    verdict = abtest(CLEAN.assign(other=column))

    assert verdict.winner == "B"
    assert verdict.variants[0].p == abtest(CLEAN).variants[0].p


@pytest.mark.parametrize("name", ["id", "user_id"])
def test_rows_that_were_numbered_after_sorting_have_no_strata(name):
    rows = CLEAN.assign(day=(7 * UNIFORMS[2]).astype(int)).sort_values(["day", "variant"]).drop(columns="day")
    numbered = rows.assign(**{name: range(N)})

    assert str(abtest(numbered)).splitlines()[1:] == str(abtest(CLEAN)).splitlines()[1:]


def test_ids_with_a_decimal_point_are_units():
    user = np.repeat(np.arange(200), 10)
    rows = pd.DataFrame({"variant": CLEAN.variant[user].to_numpy(), "converted": CLEAN.converted[user].to_numpy()})

    by_fraction, by_number = (abtest(rows.assign(cid=cid)) for cid in (1e9 * UNIFORMS[2, user], user))

    assert by_fraction.design["unit"] == "cid"
    assert [variant.low for variant in by_fraction.variants] == pytest.approx(
        [variant.low for variant in by_number.variants]
    )


@pytest.mark.parametrize(
    ("name", "column"),
    [("ts_ms", 1_770_000_000_000 + 60_000 * np.arange(N)), ("visitor_id", range(N)), ("tick", np.arange(N) // 2)],
)
def test_traffic_ramp_is_detected_along_any_numeric_time_column(name, column):
    rows = RAMP.assign(**{name: column})

    with pytest.raises(BadParameter, match=f"--columns stratum={name}"):
        abtest(rows)
    assert abtest(rows, columns={"stratum": name}).winner is None


def test_traffic_ramp_is_detected_with_several_rows_per_period():
    early = [("A", 901, 45), ("B", 99, 4)]
    late = [("A", 102, 11), ("B", 903, 90)]
    rows = [(f"2026-05-0{day}", *row) for day in range(1, 7) for row in (early if day < 4 else late)]
    rows += [(day, variant, visitors + 7, conversions) for day, variant, visitors, conversions in rows]

    verdict = abtest(pd.DataFrame(rows, columns=["date", "variant", "visitors", "conversions"]))

    assert verdict.design["strata"] == ["date"]
    assert verdict.winner != "B"


def test_duplicate_rows_of_totals_count_once():
    verdict = abtest(pd.concat([WEEKLY, WEEKLY.tail(8)]))

    assert sum(variant.visitors for variant in verdict.variants) == WEEKLY.visitors.sum()


def test_running_totals_are_detected_in_any_row_order():
    running = WEEKLY.assign(**WEEKLY.groupby("variant")[["visitors", "conversions"]].cumsum())
    running = running.sample(frac=1, random_state=0)

    with pytest.raises(BadParameter, match="--cumulative"):
        abtest(running)
    assert sum(variant.visitors for variant in abtest(running, cumulative=True).variants) == WEEKLY.visitors.sum()


def test_tables_of_frequencies_are_not_taken_for_visitors():
    long = pd.DataFrame({"variant": list("AABB"), "Kauf": ["nein", "ja"] * 2, "Anzahl": [900, 100, 850, 150]})

    with pytest.raises(BadParameter, match="--columns conversions=Kauf,visitors=Anzahl"):
        abtest(long, columns={"conversions": "Kauf"}, goal="max")

    crossed = pd.DataFrame({"variant": ["A", "B"], "0": [900, 850], "1": [100, 150]})
    for table, columns in ((long, {"conversions": "Kauf", "visitors": "Anzahl"}), (crossed, None)):
        verdict = abtest(table, columns, goal="max")
        assert [variant.mean for variant in verdict.variants] == [0.1, 0.15]


def test_conversions_coded_1_and_2_are_ambiguous():
    with pytest.raises(BadParameter, match="less is better if 1 means yes"):
        abtest(CLEAN.assign(converted=2 - CLEAN.converted))


@pytest.mark.parametrize(
    ("columns", "impossible_reading"),
    [
        ({"variant": ["A", "B"], "n": [200, 210], "Mittelwert": [10.1, 11.4]}, "conversions="),
        ({"cases": [3, 8, 5, 9, 7], "population": [4450, 5590, 6770, 6810, 7460]}, "cases+population"),
    ],
)
def test_error_suggests_no_reading_that_the_values_rule_out(columns, impossible_reading):
    with pytest.raises(BadParameter, match="cannot tell") as error:
        abtest(pd.DataFrame(columns))
    assert impossible_reading not in str(error.value)


def test_sheet_that_would_change_the_winner_is_not_left_out(tmp_path):
    def write_workbook(*conversions):
        with pd.ExcelWriter(path := tmp_path / f"{conversions[1][0]}.xlsx") as sheets:
            for k, counts in enumerate(conversions):
                month = pd.DataFrame({"variant": ["A", "B"], "visitors": 1001 + k, "conversions": counts})
                month.to_excel(sheets, sheet_name=f"month {k}", index=False)
        return path

    assert abtest(write_workbook([50, 95], [55, 90])).winner == "B"

    with pytest.raises(BadParameter, match="B wins on the first, and no variant on all together"):
        abtest(write_workbook([50, 95], [90, 55]))
