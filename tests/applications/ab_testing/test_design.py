"""Designs of tables: what is asked, what is refused, and numbers against statsmodels and scipy."""

from __future__ import annotations

import io
import runpy
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import abtest
from bandits.errors import BadParameter

CALIBRATION = runpy.run_path(str(Path(__file__).parents[3] / "benchmarks/calibration/false_winners.py"))
ROW = np.arange(2000)
AB = np.array(["A", "B"])[ROW % 2]
YES = 1 * (ROW // 2 % 10 < 1 + ROW % 2)  # 10 % with A, 20 % with B
FLAG = np.random.default_rng(0).integers(0, 2, 2000)
AMOUNT = np.random.default_rng(0).gamma(5, 10, 2000)


def table(data):
    """A frame from columns, or from lines with | between them."""
    return pd.read_csv(io.StringIO(data.replace("|", "\n"))) if isinstance(data, str) else pd.DataFrame(data)


def drawn(design, seed=1):
    return table(CALIBRATION[design](np.random.default_rng(seed)))


@pytest.mark.slow
def test_equal_variants_get_a_winner_in_5_percent_at_most():
    """Within sampling error, of each design and of all together; the script plays more tests of each."""
    winners = {design.__name__: CALIBRATION["play"](design, 12)["winner"] for design in CALIBRATION["DESIGNS"]}
    assert max(winners.values()) <= stats.binom.isf(0.01, 12, 0.05), winners
    assert sum(winners.values()) <= stats.binom.isf(0.01, 12 * len(winners), 0.05), winners


@pytest.mark.parametrize(
    ("data", "question"),
    [
        ({"gender": AB, "new_button": FLAG, "booked": YES}, "--columns variant=gender or --columns variant=new_button"),
        ({"page": np.where(FLAG, "home", "cart"), "new": ROW % 2, "booked": YES}, "(candidates: page, new)"),
        ({"user": ROW, "new_ui": ROW % 2, "stayed": YES}, "--columns variant=new_ui or"),
        ({"group": AB, "arrived": FLAG, "basket": AMOUNT}, "--columns conversions=arrived or --columns revenue=basket"),
        ({"group": AB, "deposit_converted": YES, "transactions": ROW % 7}, "transactions, deposit_converted"),
        ({"group": AB, "income": AMOUNT, "stayed": YES}, "(candidates: stayed, income)"),
        ({"group": AB, "bounced": YES}, "less or more of 'bounced' is better. Add --goal min or --goal max"),
        ({"group": AB, "loadTimeMs": AMOUNT}, "--goal min"),
        ({"arm": np.where(FLAG, "placebo", "drug"), "polyps": AMOUNT}, "--goal min"),
        ("variant,users,revenue|A,9000,3.1|B,1000,2.4", "--columns revenue=revenue or --columns mean=revenue"),
        ("arm,stone,patients,successes|x,s,87,81|x,l,263,192|y,s,270,234|y,l,80,55", "'patients' counts visitors"),
        ("flag_test_id,variant,users,orders|1,A,90,2|1,B,90,3|2,A,70,8|2,B,70,6", "keep the rows of one"),
        ("kind,variant,users,orders|x,A,913,20|x,B,921,30|y,A,913,80|y,B,921,60", "the same visitors for each"),
        ("variant,users,orders|A,5000,250|B,5020,260|stray,60,14", "stray has only 60 visitors"),
        (drawn("running_totals"), "--cumulative or --no-cumulative"),
        (drawn("missing_outcomes"), "--missing drop or --missing zero"),
        (drawn("users_who_saw_both"), "--columns user=user_id or --columns unit=user_id"),
        (drawn("a_split_that_differs_by_device"), "--columns stratum=none or --columns stratum=device"),
    ],
    ids=lambda value: value[:40] if isinstance(value, str) else "",
)
def test_a_table_with_two_readings_gets_a_question(data, question):
    with pytest.raises(BadParameter) as raised:
        abtest(table(data))
    assert question in str(raised.value)


@pytest.mark.parametrize(
    "data",
    [
        {"experiment": AB, "browser": np.where(FLAG, "x", "y"), "converted": YES},
        {"variant": AB, "is_mobile": FLAG, "age": AMOUNT.round(), "clicked": YES},
        {"variant": AB, "in_cart": YES | FLAG, "converted": YES, "revenue": YES * AMOUNT},
        {"variant": AB, "minutes": AMOUNT + 40 * YES + 10 * (ROW % 2), "converted": YES},
        "tier,variant,n,orders|low,A,200,9|low,B,200,30|average,A,700,71|average,B,700,150|top,A,100,20|top,B,100,20",
        "variant,outcome,count|A,click,100|A,no click,900|B,click,200|B,no click,800",
        "variant,click,no click|A,100,900|B,200,800",
        "result,A,B|bought,100,200|not bought,900,800",
        "variant,users,orders|A,1000,100|B,1000,200|$multiple,60,30",
        "device,variant,users,orders|pc,A,500,55|pc,B,500,90|phone,A,300,30|phone,B,300,70|tv,A,200,15|tv,B,200,40",
        "part,variant,users,orders|Alle,A,1000,100|Alle,B,1000,200|x,A,601,70|x,B,598,110|y,A,399,30|y,B,402,90",
        "week,variant,cumulative users,orders|1,A,400,30|1,B,400,90|2,A,1000,100|2,B,1000,200",
    ],
    ids=range(12),
)
def test_one_test_has_one_verdict_in_any_design(data):
    frame = table(data)
    verdict = abtest(frame, {"visitors": "cumulative users"} if "week" in frame else None)
    assert verdict.winner == "B"
    assert [(one.visitors, one.mean) for one in verdict.variants] == [(1000, 0.1), (1000, 0.2)]


def test_each_variant_may_have_a_sheet_or_a_frame(tmp_path):
    parts = {name: table({"converted": YES[name == AB][::5]}) for name in "AB"}
    with pd.ExcelWriter(tmp_path / "test.xlsx") as book:
        for name, part in parts.items():
            part.to_excel(book, sheet_name=name, index=False)
    for data in (parts, tmp_path / "test.xlsx"):
        found = [(one.name, one.mean) for one in abtest(data).variants]
        assert found == [(name, part["converted"].mean()) for name, part in parts.items()]


def test_versions_stay_apart(tmp_path):
    (tmp_path / "test.csv").write_text("version,users,orders\n2.1,900,40\n2.10,900,80\n")
    assert abtest(tmp_path / "test.csv").winner == "2.10"


def test_less_is_better_mirrors_the_verdict():
    less, more = abtest(table({"group": AB, "bounced": YES}), goal="min"), abtest(table({"group": AB, "ok": 1 - YES}))
    assert less.winner == more.winner == "A"
    for name in ("lead", "lead_low", "lead_high", "p", "chance", "risk"):
        assert getattr(less.variants[1], name) == pytest.approx(getattr(more.variants[1], name))
    assert "fewer cases of bounced" in str(less)


def test_means_and_standard_deviations_are_welchs_test():
    verdict = abtest(table("arm,n,mean,sd|A,40,3.1,1.2|B,15,4.1,1.9"))
    expected = stats.ttest_ind_from_stats(3.1, 1.2, 40, 4.1, 1.9, 15, equal_var=False)
    assert verdict.variants[0].p == pytest.approx(expected.pvalue)
    assert abtest(table("variant,users,revenue_per_user|A,9000,3.1|B,1000,2.4")).variants[0].mean == pytest.approx(3.1)


def p_of(verdict):
    return next(one.p for one in verdict.variants if one.p is not None)


def test_units_with_equally_many_rows_are_a_t_test_of_their_means():
    frame = drawn("users_with_25_rows")
    means = frame.groupby(["variant", "who"])["clicked"].mean()
    verdict = abtest(frame)
    assert verdict.design["unit"] == "who"
    assert p_of(verdict) == pytest.approx(stats.ttest_ind(means["A"], means["B"], equal_var=False).pvalue)
    assert verdict.assigned == (len(means["A"]), len(means["B"]))


def test_a_ratio_has_the_error_of_the_delta_method():
    frame, variance = drawn("clicks_per_impression"), 0
    for _, own in frame.groupby("variant"):
        gradient = np.array([1, -own["clicks"].sum() / own["impressions"].sum()]) / own["impressions"].mean()
        variance += gradient @ np.cov(own["clicks"], own["impressions"]) @ gradient / len(own)
    behind = max(abtest(frame).variants, key=lambda one: one.lead)
    assert behind.lead_high - behind.lead == pytest.approx(1.96 * variance**0.5, rel=0.06)  # CR2 and t are wider


def test_models_on_the_same_questions_are_mcnemars_test():
    question = np.arange(500)
    wide = table({"question": question, "small": (question < 340) | (question >= 498), "large": question < 360})
    for frame in (wide, wide.melt("question", var_name="model", value_name="correct")):
        verdict = abtest(frame)
        assert (verdict.winner, verdict.design["paired"]) == ("large", True)
        assert p_of(verdict) == pytest.approx(stats.binomtest(2, 22).pvalue)


def test_paired_amounts_are_the_paired_t_test_on_what_both_have():
    first, second = AMOUNT[:30], AMOUNT[:20] + np.random.default_rng(1).normal(1, 2, 20)
    frame = table({"id": [*range(30), *range(20)], "group": ["A"] * 30 + ["B"] * 20, "score": [*first, *second]})
    assert p_of(abtest(frame)) == pytest.approx(stats.ttest_rel(first[:20], second).pvalue)


def test_a_small_group_without_large_orders_does_not_lose():
    """Welch's test alone says that it does."""
    large, small = np.tile([0.0] * 97 + [10, 20, 300], 18), np.tile([0.0] * 97 + [10, 20, 15], 2)
    assert stats.ttest_ind(large, small, equal_var=False).pvalue < 0.001
    verdict = abtest(table({"variant": ["A"] * 1800 + ["B"] * 200, "revenue": [*large, *small]}), split="90:10")
    assert p_of(verdict) == pytest.approx(stats.ttest_ind(large, small).pvalue, rel=0.1)


@pytest.mark.parametrize("periods", [("5/1/2026", "5/2/2026"), (20260501, 20260502), (1, 2), ("early", "late")])
def test_a_ramp_is_seen_however_its_periods_are_written(periods):
    frame = table("variant,users,orders|A,9000,270|B,1000,27|A,5000,300|B,5000,275").assign(x=np.repeat(periods, 2))
    verdict = abtest(frame, split="70:30")
    assert [one.mean for one in verdict.variants] == pytest.approx([0.045, 0.041])
    assert str(verdict).startswith("The split changed")
    assert "only if the split never changed" in str(
        abtest(frame.groupby("variant")[["users", "orders"]].sum(), split="70:30")
    )


def test_variants_are_compared_on_the_days_that_they_share():
    stopped = table("day,variant,users,orders|1,A,900,45|1,B,900,54|1,C,900,9|2,A,9000,450|2,B,9000,540")
    assert [one.visitors for one in abtest(stopped).variants] == [9900, 9900, 900]
    assert abtest(stopped).winner == "B"
    apart = abtest(table("day,variant,users,orders|1,A,900,20|2,A,900,25|3,B,900,90|4,B,900,95"))
    assert (apart.winner, apart.leader) == (None, "B")


def test_what_may_mislead_stands_above_the_verdict():
    assert str(abtest(drawn("one_huge_order"))).startswith("The largest revenue of one visitor, 9,000, outweighs")
    opposite = table("place,variant,users,orders|cart,A,5000,250|cart,B,5000,500|menu,A,3000,300|menu,B,3000,200")
    assert str(abtest(opposite)).startswith("A is better than B where 'place' is menu")


def test_visitors_without_an_id_or_an_outcome():
    verdict = abtest(table({"user_id": np.where(YES, ROW, np.nan), "variant": AB, "converted": YES}))
    assert [one.visitors for one in verdict.variants] == [1000, 1000]
    unknown = table({"variant": AB, "converted": np.where(ROW < 1000, YES, np.nan)})
    assert [one.mean for one in abtest(unknown).variants] == [0.1, 0.2]
    assert [one.mean for one in abtest(unknown, missing="zero").variants] == [0.05, 0.1]
