"""Design detection in A/B tables: ambiguous tables, units, pairs and strata; numbers against SciPy."""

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
VARIANT = np.array(["A", "B"])[ROW % 2]
CONVERTED = 1 * (ROW // 2 % 10 < 1 + ROW % 2)  # 10 % with A, 20 % with B
FLAG = np.random.default_rng(0).integers(0, 2, 2000)
AMOUNT = np.random.default_rng(0).gamma(5, 10, 2000)


def make_table(data):
    """A frame from columns, or from lines with | between them."""
    return pd.read_csv(io.StringIO(data.replace("|", "\n"))) if isinstance(data, str) else pd.DataFrame(data)


def draw_table(design, seed=1):
    return make_table(CALIBRATION[design](np.random.default_rng(seed)))


@pytest.mark.slow
def test_equal_variants_get_a_winner_in_5_percent_at_most():
    """Within sampling error, of each design and of all together; the script plays more tests of each."""
    winners = {design.__name__: CALIBRATION["play"](design, 12)["winner"] for design in CALIBRATION["DESIGNS"]}

    assert max(winners.values()) <= stats.binom.isf(0.01, 12, 0.05), winners
    assert sum(winners.values()) <= stats.binom.isf(0.01, 12 * len(winners), 0.05), winners


@pytest.mark.parametrize(
    ("data", "question"),
    [
        (
            {"gender": VARIANT, "new_button": FLAG, "booked": CONVERTED},
            "--columns variant=gender or --columns variant=new_button",
        ),
        ({"page": np.where(FLAG, "home", "cart"), "new": ROW % 2, "booked": CONVERTED}, "(candidates: page, new)"),
        ({"user": ROW, "new_ui": ROW % 2, "stayed": CONVERTED}, "--columns variant=new_ui or"),
        (
            {"group": VARIANT, "arrived": FLAG, "basket": AMOUNT},
            "--columns conversions=arrived or --columns revenue=basket",
        ),
        (
            {"group": VARIANT, "deposit_converted": CONVERTED, "transactions": ROW % 7},
            "transactions, deposit_converted",
        ),
        ({"group": VARIANT, "income": AMOUNT, "stayed": CONVERTED}, "(candidates: stayed, income)"),
        ({"group": VARIANT, "bounced": CONVERTED}, "less or more of 'bounced' is better. Add --goal min or --goal max"),
        ({"group": VARIANT, "loadTimeMs": AMOUNT}, "--goal min"),
        ({"arm": np.where(FLAG, "placebo", "drug"), "polyps": AMOUNT}, "--goal min"),
        ("variant,users,revenue|A,9000,3.1|B,1000,2.4", "--columns revenue=revenue or --columns mean=revenue"),
        ("arm,stone,patients,successes|x,s,87,81|x,l,263,192|y,s,270,234|y,l,80,55", "'patients' counts visitors"),
        ("flag_test_id,variant,users,orders|1,A,90,2|1,B,90,3|2,A,70,8|2,B,70,6", "keep the rows of one"),
        ("kind,variant,users,orders|x,A,913,20|x,B,921,30|y,A,913,80|y,B,921,60", "the same visitors for each"),
        ("variant,users,orders|A,5000,250|B,5020,260|stray,60,14", "stray has only 60 visitors"),
        (draw_table("running_totals"), "--cumulative or --no-cumulative"),
        (draw_table("missing_outcomes"), "--missing drop or --missing zero"),
        (draw_table("users_who_saw_both"), "--columns user=user_id or --columns unit=user_id"),
        (draw_table("a_split_that_differs_by_device"), "--columns stratum=none or --columns stratum=device"),
    ],
    ids=lambda value: value[:40] if isinstance(value, str) else "",
)
def test_ambiguous_table_is_rejected_with_the_options_to_choose(data, question):
    with pytest.raises(BadParameter) as raised:
        abtest(make_table(data))
    assert question in str(raised.value)


@pytest.mark.parametrize(
    "data",
    [
        {"experiment": VARIANT, "browser": np.where(FLAG, "x", "y"), "converted": CONVERTED},
        {"variant": VARIANT, "is_mobile": FLAG, "age": AMOUNT.round(), "clicked": CONVERTED},
        {"variant": VARIANT, "in_cart": CONVERTED | FLAG, "converted": CONVERTED, "revenue": CONVERTED * AMOUNT},
        {"variant": VARIANT, "minutes": AMOUNT + 40 * CONVERTED + 10 * (ROW % 2), "converted": CONVERTED},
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
def test_verdict_is_the_same_in_every_table_layout(data):
    frame = make_table(data)

    verdict = abtest(frame, {"visitors": "cumulative users"} if "week" in frame else None)

    assert verdict.winner == "B"
    assert [(variant.visitors, variant.mean) for variant in verdict.variants] == [(1000, 0.1), (1000, 0.2)]


def test_each_variant_may_have_a_sheet_or_a_frame(tmp_path):
    parts = {name: make_table({"converted": CONVERTED[name == VARIANT][::5]}) for name in "AB"}
    with pd.ExcelWriter(tmp_path / "test.xlsx") as book:
        for name, part in parts.items():
            part.to_excel(book, sheet_name=name, index=False)

    for data in (parts, tmp_path / "test.xlsx"):
        means = [(variant.name, variant.mean) for variant in abtest(data).variants]
        assert means == [(name, part["converted"].mean()) for name, part in parts.items()]


def test_version_numbers_are_read_as_text(tmp_path):
    (tmp_path / "test.csv").write_text("version,users,orders\n2.1,900,40\n2.10,900,80\n")

    assert abtest(tmp_path / "test.csv").winner == "2.10"


def test_less_is_better_mirrors_the_verdict():
    less = abtest(make_table({"group": VARIANT, "bounced": CONVERTED}), goal="min")
    more = abtest(make_table({"group": VARIANT, "ok": 1 - CONVERTED}), goal="max")

    assert less.winner == more.winner == "A"
    for name in ("lead", "lead_low", "lead_high", "p", "chance", "risk"):
        assert getattr(less.variants[1], name) == pytest.approx(getattr(more.variants[1], name))

    assert "fewer cases of bounced" in str(less)


def test_means_and_standard_deviations_use_the_welch_test():
    verdict = abtest(make_table("arm,n,mean,sd|A,40,3.1,1.2|B,15,4.1,1.9"), goal="max")

    expected = stats.ttest_ind_from_stats(3.1, 1.2, 40, 4.1, 1.9, 15, equal_var=False)
    assert verdict.variants[0].p == pytest.approx(expected.pvalue)
    assert abtest(make_table("variant,users,revenue_per_user|A,9000,3.1|B,1000,2.4")).variants[0].mean == pytest.approx(
        3.1
    )


def get_p_value(verdict):
    return next(variant.p for variant in verdict.variants if variant.p is not None)


def test_units_of_equal_size_give_the_t_test_of_unit_means():
    frame = draw_table("users_with_25_rows")
    means = frame.groupby(["variant", "who"])["clicked"].mean()

    verdict = abtest(frame)

    assert verdict.design["unit"] == "who"
    assert get_p_value(verdict) == pytest.approx(stats.ttest_ind(means["A"], means["B"], equal_var=False).pvalue)
    assert verdict.assigned == (len(means["A"]), len(means["B"]))


def test_ratio_has_the_error_of_the_delta_method():
    frame = draw_table("clicks_per_impression")
    variance = 0
    for _, rows in frame.groupby("variant"):
        gradient = np.array([1, -rows["clicks"].sum() / rows["impressions"].sum()]) / rows["impressions"].mean()
        variance += gradient @ np.cov(rows["clicks"], rows["impressions"]) @ gradient / len(rows)

    loser = max(abtest(frame).variants, key=lambda variant: variant.lead)

    assert loser.lead_high - loser.lead == pytest.approx(1.96 * variance**0.5, rel=0.06)  # CR2 and t are wider


def test_models_on_the_same_questions_use_the_mcnemar_test():
    question = np.arange(500)
    wide = make_table({"question": question, "small": (question < 340) | (question >= 498), "large": question < 360})

    for frame in (wide, wide.melt("question", var_name="model", value_name="correct")):
        verdict = abtest(frame, goal="max")
        assert (verdict.winner, verdict.design["paired"]) == ("large", True)
        # the small model wins 2 of 22 discordant pairs
        assert get_p_value(verdict) == pytest.approx(stats.binomtest(2, 22).pvalue)


def test_paired_amounts_use_the_paired_t_test_on_complete_pairs():
    first = AMOUNT[:30]
    second = AMOUNT[:20] + np.random.default_rng(1).normal(1, 2, 20)
    frame = make_table({"id": [*range(30), *range(20)], "group": ["A"] * 30 + ["B"] * 20, "score": [*first, *second]})

    assert get_p_value(abtest(frame, goal="max")) == pytest.approx(stats.ttest_rel(first[:20], second).pvalue)


def test_small_group_without_large_orders_does_not_lose():
    """Welch's test alone would call the small group worse."""
    large = np.tile([0.0] * 97 + [10, 20, 300], 18)
    small = np.tile([0.0] * 97 + [10, 20, 15], 2)

    assert stats.ttest_ind(large, small, equal_var=False).pvalue < 0.001

    verdict = abtest(make_table({"variant": ["A"] * 1800 + ["B"] * 200, "revenue": [*large, *small]}), split="90:10")
    assert get_p_value(verdict) == pytest.approx(stats.ttest_ind(large, small).pvalue, rel=0.1)


@pytest.mark.parametrize("periods", [("5/1/2026", "5/2/2026"), (20260501, 20260502), (1, 2), ("early", "late")])
def test_traffic_ramp_is_detected_in_any_period_format(periods):
    frame = make_table("variant,users,orders|A,9000,270|B,1000,27|A,5000,300|B,5000,275").assign(
        x=np.repeat(periods, 2)
    )

    verdict = abtest(frame, split="70:30")

    # Means of the two periods' rates: A has 3 % and 6 %, B has 2.7 % and 5.5 %.
    assert [variant.mean for variant in verdict.variants] == pytest.approx([0.045, 0.041])
    assert str(verdict).startswith("The split changed")

    totals = frame.groupby("variant")[["users", "orders"]].sum()
    assert "only if the split never changed" in str(abtest(totals, split="70:30"))


def test_variants_are_compared_on_common_days():
    stopped = make_table("day,variant,users,orders|1,A,900,45|1,B,900,54|1,C,900,9|2,A,9000,450|2,B,9000,540")

    assert [variant.visitors for variant in abtest(stopped).variants] == [9900, 9900, 900]
    assert abtest(stopped).winner == "B"

    without_common_days = abtest(make_table("day,variant,users,orders|1,A,900,20|2,A,900,25|3,B,900,90|4,B,900,95"))
    assert (without_common_days.winner, without_common_days.leader) == (None, "B")


def test_warnings_of_outliers_and_opposite_effects_precede_the_verdict():
    assert str(abtest(draw_table("one_huge_order"))).startswith("The largest revenue of one visitor, 9,000, outweighs")

    opposite = make_table("place,variant,users,orders|cart,A,5000,250|cart,B,5000,500|menu,A,3000,300|menu,B,3000,200")
    assert str(abtest(opposite)).startswith("A is better than B where 'place' is menu")


def test_missing_ids_count_as_visitors_and_missing_outcomes_are_dropped_or_zero():
    verdict = abtest(
        make_table({"user_id": np.where(CONVERTED, ROW, np.nan), "variant": VARIANT, "converted": CONVERTED})
    )

    assert [variant.visitors for variant in verdict.variants] == [1000, 1000]
    unknown = make_table({"variant": VARIANT, "converted": np.where(ROW < 1000, CONVERTED, np.nan)})
    assert [variant.mean for variant in abtest(unknown).variants] == [0.1, 0.2]
    assert [variant.mean for variant in abtest(unknown, missing="zero").variants] == [0.05, 0.1]
