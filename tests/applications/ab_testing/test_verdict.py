"""The verdict of an A/B test: table layouts, and numbers against statsmodels and SciPy."""

from __future__ import annotations

import json
import math
import re

import numpy as np
import pandas as pd
import pytest
from scipy import stats

import bandits
from bandits.analysis.statistics.groups import Group
from bandits.applications.ab_testing.judge import judge
from bandits.applications.ab_testing.outcomes import Outcomes
from bandits.errors import BadParameter

TOTALS = "variant,visitors,conversions\nA,1000,50\nB,1000,95\n"


@pytest.fixture
def run_abtest(tmp_path):
    """Return a function that runs `abtest` on the text of a CSV file."""

    def run(text, **options):
        path = tmp_path / "results.csv"
        path.write_text(text)
        return bandits.abtest(str(path), **options)

    return run


def make_visitor_rows():
    """Return the test of TOTALS with a row for each visitor."""
    lines = [f"{i},{name},{int(i < sales)}" for name, sales in (("A", 50), ("B", 95)) for i in range(1000)]
    return "\n".join(["number,variant,converted", *lines]) + "\n"


BY_DAY = "Date,Variation,Users,Orders\n" + "".join(
    f"2026-05-{day:02d},{name},{users},{orders}\n"
    for day in range(1, 5)
    for name, users, orders in (("A", 250, 12 + (day < 3)), ("B", 250, 23 + (day < 4)))
)


@pytest.mark.parametrize(
    "text",
    [
        TOTALS,
        TOTALS.replace("variant,visitors,conversions", "Test Group;Total Users;# Orders").replace(",", ";"),
        TOTALS + "Total,2000,145\n",
        "variation,sessions,conversion rate\nA,1000,5 %\nB,1000,9.5 %\n",
        "group,converted,count\nA,0,950\nA,1,50\nB,no,905\nB,yes,95\n".replace("no", "0").replace("yes", "1"),
        make_visitor_rows(),
        BY_DAY,
        ",A,B\nVisitors,1000,1000\nConversions,50,95\n",
        "A: users,A: orders,B: users,B: orders\n400,20,400,38\n600,30,600,57\n",
        "A,B\n" + "".join(f"{int(i < 50)},{int(i < 95)}\n" for i in range(1000)),
    ],
    ids=[
        "totals",
        "other names",
        "total line",
        "rates",
        "yes and no",
        "visitors",
        "days",
        "turned",
        "side by side",
        "cells",
    ],
)
def test_verdict_is_the_same_in_every_csv_layout(run_abtest, text):
    verdict = run_abtest(text, goal="max")

    assert verdict.winner == "B"
    assert [(variant.name, variant.visitors, round(variant.mean, 9)) for variant in verdict.variants] == [
        ("A", 1000, 0.05),
        ("B", 1000, 0.095),
    ]
    assert verdict.variants[0].p == pytest.approx(0.0001047, rel=1e-3)  # statsmodels, score_test_proportions_2indep
    assert re.match("B won: 9.5 % .* B, 5.0 % .* A .*p = 0.0001", str(verdict))
    assert verdict.days == (4 if text is BY_DAY else None)


def test_more_than_two_variants_are_corrected(run_abtest):
    """C against A alone would be significant: p = 0.03."""
    two = run_abtest("variant,visitors,conversions\nA,1000,50\nC,1000,73\n")
    four = run_abtest("variant,visitors,conversions\nA,1000,50\nC,1000,73\nD,1000,60\nE,1000,61\n")

    assert (two.winner, four.winner, four.leader) == ("C", None, "C")
    z = stats.norm.isf(two.variants[0].p / 2)
    assert four.variants[0].p == pytest.approx(stats.studentized_range.sf(z * math.sqrt(2), 4, np.inf))


def test_suggested_sample_size_gives_80_percent_power():
    """Simulate tests of the suggested size, at the observed rates."""
    verdict = judge(Outcomes(("A", "B"), (Group(4000, 0.05), Group(4000, 0.056))), days=8)

    per_variant = (8000 + verdict.more_visitors) // 2
    assert verdict.more_days == math.ceil(verdict.more_visitors / 1000)  # 8,000 visitors in 8 days
    rates = np.random.default_rng(6).binomial(per_variant, [[0.05], [0.056]], (2, 20_000)) / per_variant
    pooled_rate = rates.mean(axis=0)
    z = (rates[1] - rates[0]) / np.sqrt(pooled_rate * (1 - pooled_rate) * 2 / per_variant)
    assert (z > 1.96).mean() == pytest.approx(0.8, abs=0.01)


def test_sample_ratio_mismatch_is_reported_first(run_abtest):
    text = "variant,visitors,conversions\nA,10480,400\nB,11020,500\n"

    verdict = run_abtest(text)

    assert not verdict.split_as_planned
    assert verdict.split_p == pytest.approx(stats.chisquare([10480, 11020]).pvalue)
    assert re.match("Sample ratio mismatch: planned 50 : 50.*10,480.*11,020.*p = 0.00023", str(verdict))
    assert run_abtest(text.replace("11020", "10620")).split_as_planned


def test_round_unequal_split_suggests_the_split_option(run_abtest):
    text = "variant,visitors,conversions\nA,9012,400\nB,988,50\n"

    assert "If the observed split was planned, add --split 90:10" in str(run_abtest(text))
    assert run_abtest(text, split=(90, 10)).split_as_planned


def test_revenue_is_compared_by_the_welch_test_from_rows_or_sums(run_abtest):
    rng = np.random.default_rng(7)
    amounts = {name: rng.exponential(scale, 400) * (rng.random(400) < 0.3) for name, scale in (("A", 20), ("B", 40))}
    text = "user_id,group,revenue\n" + "".join(
        f"{name}{i},{name},{amount if amount else ''}\n"
        for name, row in amounts.items()
        for i, amount in enumerate(row)
    )

    verdict = run_abtest(text)
    expected = stats.ttest_ind(amounts["B"], amounts["A"], equal_var=False)

    assert (verdict.winner, verdict.unit) == ("B", "revenue")
    assert verdict.variants[0].p == pytest.approx(expected.pvalue, rel=1e-6)
    assert any("empty cells of 'revenue' as 0" in remark for remark in verdict.remarks)

    sums = "".join(f"{name},400,{row.sum()},{(row**2).sum()}\n" for name, row in amounts.items())
    totals = run_abtest(f"group,users,revenue,revenue_squared\n{sums}")
    assert totals.variants[0].p == pytest.approx(expected.pvalue, rel=1e-6)


def test_revenue_totals_without_variance_give_a_leader_but_no_winner(run_abtest):
    verdict = run_abtest("group,users,revenue\nA,400,800\nB,400,1000\n")

    assert (verdict.winner, verdict.leader) == (None, "B")
    assert "Totals" in str(verdict)
    assert "chance" in str(verdict)
    assert json.loads(json.dumps(verdict.as_dict(), allow_nan=False))["variants"][0]["p"] is None


@pytest.mark.parametrize("header", ["rate (%),all", "CVR,x"])
def test_rates_are_read_in_the_right_unit_and_the_overall_row_is_dropped(run_abtest, header):
    unit = 1 if "%" in header else 0.01
    text = f"variant,visitors,{header}\nA,1000,{unit * 0.5},1\nB,1000,{unit * 0.9},1\nOverall,2000,{unit * 0.7},1\n"

    verdict = run_abtest(text)

    assert [(variant.name, variant.mean) for variant in verdict.variants] == [("A", 0.005), ("B", 0.009)]


def test_conversions_are_preferred_to_revenue_unless_revenue_is_chosen(run_abtest):
    text = "user,group,converted,revenue\n" + "".join(
        f"{i},{'AB'[i % 2]},{int(i % 10 < 4)},{(i % 10 < 4) * (5 + i % 7)}\n" for i in range(400)
    )

    verdict = run_abtest(text)

    assert verdict.unit is None
    assert any(remark.endswith("--columns revenue=revenue judges by it") for remark in verdict.remarks)
    assert run_abtest(text, columns={"revenue": "revenue"}).unit == "revenue"


def test_repeated_visits_count_once_and_visitors_of_both_variants_are_dropped(run_abtest):
    text = "user_id,group,converted,spent\n1,A,0,0\n1,A,1,5\n2,A,0,0\n3,B,0,0\n4,B,1,7\n5,A,1,1\n5,B,0,0\n"

    verdict = run_abtest(text)

    assert [(variant.visitors, variant.mean) for variant in verdict.variants] == [(2, 0.5), (2, 0.5)]
    assert any("2 rows" in remark and "several variants" in remark for remark in verdict.remarks)
    assert "joined 5 rows to 4 visitors by 'user_id'" in verdict.remarks


def test_only_numeric_column_is_the_outcome(run_abtest):
    verdict = run_abtest("id,version,minutes\n1,A,1.5\n2,A,2.5\n3,A,2\n4,B,8\n5,B,9\n6,B,10\n", goal="max")

    assert verdict.winner == "B"
    assert all(fact in str(verdict) for fact in ("minutes per visitor", "9.0 with B", "2.0 with A", "p = "))


def test_variant_names_ignore_case_and_unused_revenue_may_be_infinite(run_abtest):
    verdict = run_abtest("variant,day,visitors,orders,revenue\nnew,1,9,1,inf\nOld,1,9,2,1\nNEW,2,9,3,1\nold,2,9,4,1\n")

    assert [(variant.name, variant.visitors) for variant in verdict.variants] == [("new", 18), ("Old", 18)]
    assert "took 'NEW' for 'new'" in verdict.remarks
    assert verdict.days == 2


def test_data_frames_are_accepted_and_left_unchanged():
    frame = pd.DataFrame({"group": [0, 1], "users": [1000, 1000], "signups": [50, 95]})

    assert bandits.abtest(frame).winner == "group 1"
    assert frame.columns.tolist() == ["group", "users", "signups"]

    bought = pd.array([1] * 50 + [None] * 950 + [1] * 95 + [None] * 905, dtype="Int64")
    visitors = pd.DataFrame({"group": ["A"] * 1000 + ["B"] * 1000, "bought": bought})
    for table in (visitors, visitors.fillna({"bought": 0}).groupby("group")["bought"].agg(["count", "sum"])):
        assert [variant.mean for variant in bandits.abtest(table, goal="max").variants] == [0.05, 0.095]


def test_three_visitors_decide_nothing():
    """The exact test says so, though the difference is as large as can be."""
    verdict = judge(Outcomes(("A", "B"), (Group(1, 0.0), Group(2, 1.0))))

    assert (verdict.winner, verdict.more_visitors) == (None, 3)
    assert verdict.variants[0].p == pytest.approx(1 / 3)


def test_equal_variants_are_called_equal(run_abtest):
    verdict = run_abtest("variant,visitors,conversions\nA,1000,50\nB,500,25\n", split=(2, 1))

    assert re.fullmatch("A and B did equally well: 5.0 % .*", str(verdict))


def test_yes_no_column_named_customer_is_no_user_id(run_abtest):
    text = "group,customer,converted\n" + "A,yes,1\nA,no,0\nB,yes,0\nB,no,0\n" * 25

    assert [variant.visitors for variant in run_abtest(text).variants] == [50, 50]


def test_changed_split_is_reported_and_stratified_by_day(run_abtest):
    """Both convert 1 % on the first day and 5 % on the second. By the totals, B would win with 4.6 % against 1.4 %."""
    text = "day,variant,visitors,conversions\n2026-05-01,A,9000,90\n2026-05-01,B,1000,10\n"
    text += "2026-05-02,A,1000,50\n2026-05-02,B,9000,450\n"

    verdict = run_abtest(text)

    assert str(verdict).startswith("The split changed during the test: ")
    assert verdict.winner is None
    assert [variant.mean for variant in verdict.variants] == pytest.approx([0.03, 0.03])


def test_means_day_by_day_have_the_error_of_a_stratified_sample(run_abtest):
    # (variants, days)
    visitors = np.array([[900, 500], [100, 500]])
    conversions = np.array([[90, 60], [12, 70]])
    rows = [f"2026-05-0{d + 1},{'AB'[k]},{visitors[k, d]},{conversions[k, d]}\n" for d in (0, 1) for k in (0, 1)]

    variants = run_abtest("date,variant,visitors,conversions\n" + "".join(rows)).variants

    rates = conversions / visitors
    overall = conversions.sum(axis=1) / visitors.sum(axis=1)
    gap = (rates[1] - rates[0]).mean()  # both days have 1,000 visitors
    variances = overall * (1 - overall) * (0.25 / visitors).sum(axis=1)  # each day has the weight 1 / 2
    error = math.sqrt(variances.sum())

    assert variants[0].lead == pytest.approx(gap)
    assert variants[0].p == pytest.approx(2 * stats.norm.sf(gap / error), rel=0.02)


def test_variants_that_were_shown_one_after_the_other_cannot_be_compared(run_abtest):
    verdict = run_abtest("date,variant,visitors,conversions\n2026-05-01,A,1000,50\n2026-06-01,B,1000,95\n")

    assert str(verdict).startswith("No day")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("variant,visitors,clicks,signups\nA,10,5,2\nB,10,6,3\n", "metric of the test (candidates: signups, clicks)"),
        ("colour,size of text,visitors,orders\nred,big,9,1\nblue,small,9,2\n", "which column says which variant"),
        ("group,day1,day7\n" + "A,1,0\nB,0,1\n" * 5, "who converted (candidates: day1, day7)"),
        ("variant,visitors,rate\nA,1000,0.4\nB,1000,0.5\n", "holds 0.5, which may mean 50 % or 0.5 %"),
        ("design,saw it,orders\nA,9,1\nB,9,2\n", "which column says how many visitors each variant had."),
        ("group,sessions,converted\n" + "A,3,1\nA,1,0\nB,2,0\n" * 10, "each row is one visitor, or 'sessions'"),
    ],
)
def test_ambiguous_table_is_rejected(run_abtest, text, message):
    with pytest.raises(BadParameter) as raised:
        run_abtest(text)
    assert message in str(raised.value)


@pytest.mark.parametrize(
    ("text", "options", "message"),
    [
        ("variant,visitors,conversions\nA,10,50\nB,100,9\n", {}, "A has 50 conversions of 10 visitors"),
        ("variant,day,users,orders\nA,1,9,1\n,2,9,2\nB,1,9,1\n,2,9,3\n", {}, "row 2 has no entry in 'variant'"),
        ("variant,visitors,conversions\nA,10,5\n", {}, "1 different entries, expected 2 to 50 variants"),
        ("variant,visitors,conversions\nA,10,5\nB,0,0\n", {}, "how many visitors each variant had, at least 1"),
        ("variant,orders\n" + "A,1\nB,1\n" * 9, {}, "The visitors who did not convert are needed, too"),
        (
            "test,variant,users,orders\nx,A,9,1\nx,B,9,2\ny,A,9,1\ny,B,9,2\n",
            {},
            "such as x and y: keep the rows of one",
        ),
        ("user,group,bought\n1,A,1\n1,B,0\n2,A,1\n2,B,0\n", {}, "every visitor saw several variants"),
        ("variant,visitors,conversions\n", {}, "has no rows"),
        (TOTALS, {"split": "half"}, "visitors, such as 90:10, got 'half'"),
        (TOTALS, {"columns": {"page": "variant"}}, "unknown column role 'page'"),
        (TOTALS, {"columns": {"variant": "page"}}, "has no column 'page'"),
        (TOTALS, {"split": [1]}, "a share above 0 for each of the 2 variants"),
        (TOTALS, {"alpha": 95}, "alpha, the significance level, must be"),
        (TOTALS, {"days": 0}, "days must be at least 1"),
    ],
)
def test_invalid_table_or_option_is_rejected_in_one_line(run_abtest, text, options, message):
    with pytest.raises(BadParameter) as raised:
        run_abtest(text, **options)
    assert message in str(raised.value)
    assert "\n" not in str(raised.value)
