"""`clicks`: the best fixed arm of a log, targeting rules, and replays of learning policies."""

from __future__ import annotations

import re

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import Streams, agent, clicks, environment, register_agent, simulate
from bandits.applications.offline_evaluation.phrases import Unit
from bandits.applications.offline_evaluation.policies import conclusions, rate_policies


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    """Keep cached data frames in the test's folder."""
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))


@pytest.fixture
def write_log(tmp_path):
    """Write a log from the clicks of a thousand visitors of each page."""

    def write(**pages: int) -> str:
        rows = [f"{page},{int(i < n_clicks)}\n" for i in range(1000) for page, n_clicks in pages.items()]
        (tmp_path / "log.csv").write_text("page,click\n" + "".join(rows))
        return str(tmp_path / "log.csv")

    return write


def analyse_log(data: str, propensity: str = "equal", **options):
    return clicks(data, action="page", reward="click", propensity=propensity, agents=[], **options)


def test_best_arm_is_reported_with_p_value_and_wilson_interval(write_log):
    """p of two proportions: z = 0.045 / sqrt(0.0725 * 0.9275 * 2 / 1000) = 3.88."""
    result = analyse_log(write_log(A=50, B=95))

    assert re.match("Show B .* 95 per 1,000 .* 72.5.* A: 95 against 50, p = 0.0001", result.arms.words)
    assert result.arms.words in str(result)
    assert result.arms.decided
    assert result.policies[0]["policy"] == "always B"

    second = result.arms.rows[1]
    assert second["p"] == pytest.approx(2 * stats.norm.sf(3.88), rel=0.02)
    wilson = stats.binomtest(50, 1000).proportion_ci(method="wilson")
    assert (second["low"], second["high"]) == pytest.approx((1000 * wilson.low, 1000 * wilson.high))


@pytest.mark.parametrize(
    ("pages", "pattern"),
    [
        (
            {"a": 50, "b": 55},
            "does not show .* b looks best.* 55 ",
        ),
        ({"a": 50, "b": 95, "c": 91}, "b looks best.* 95 .*better than a.*cannot tell.* c"),
        ({"a": 50, "b": 95, "c": 45}, "Show b .* 95 .* 63.3.*every other"),
        ({"a": 50, "b": 50}, "equally well.* 50 "),
    ],
)
def test_verdict_states_which_differences_are_significant(write_log, pages, pattern):
    assert re.search(pattern, analyse_log(write_log(**pages)).arms.words)


def test_propensities_remove_confounding():
    """Men see page 1 in 4 of 5 cases, women in 1 of 5. Only women click, at 20 %, so both pages are worth 10 %."""
    rng = np.random.default_rng(2)
    woman = rng.random(20_000) < 0.5
    probability_b = np.where(woman, 0.2, 0.8)
    shown = (rng.random(20_000) < probability_b).astype(int)
    clicked = (rng.random(20_000) < 0.2 * woman).astype(float)
    table = pd.DataFrame({"page": shown, "click": clicked, "p": np.where(shown == 1, probability_b, 1 - probability_b)})
    result = analyse_log(table, "p").arms

    for row in result.rows:
        assert row["low"] < 100 < row["high"]
        assert row["high"] - row["low"] < 25

    assert not result.decided


def test_parsing_assumptions_are_printed_without_any_policy(tmp_path):
    (tmp_path / "log.csv").write_text('page,click\na,"1,250"\nb,980\na,0\nb,0\n')

    assert "1,250 as 1250" in str(analyse_log(str(tmp_path / "log.csv")))


def test_vowpal_wabbit_log_needs_no_options(tmp_path):
    """Arm 2 costs nothing where arm 1 costs 1, in the text of Vowpal Wabbit."""
    (tmp_path / "log.vw").write_text("1:1:0.5 | age:30\n2:0:0.5 | age:40\n" * 100)

    result = clicks(str(tmp_path / "log.vw"), agents=[])

    assert result.arms.words.startswith("Show action 2 ")
    assert [row["per_1000"] for row in result.arms.rows] == [1000, 0]


def make_visits(rng, n: int, likes) -> pd.DataFrame:
    """Visitors of whom 3 in 10 click on the page that they like, and 1 in 10 on others."""
    table = pd.DataFrame({"age": rng.integers(20, 60, n), "country": rng.choice(["de", "fr", "nl"], n)})
    minutes = np.random.default_rng(n).integers(0, 60 * 24 * 60, n)
    table["at"] = pd.Timestamp("2026-03-01", tz="Europe/Paris") + pd.to_timedelta(minutes, "min")
    table["page"] = rng.choice(["A", "B"], n)
    table["click"] = rng.random(n) < np.where(table["page"] == likes(table), 0.3, 0.1)
    return table


@pytest.mark.parametrize(
    ("likes", "pattern"),
    [
        (lambda table: np.where(table["age"] < 40, "A", "B"), r"age: show A if it is up to \d\d, B if it is over \d\d"),
        (
            lambda table: np.where(table["country"] == "fr", "A", "B"),
            "country: show B if it is de or nl, A if it",
        ),
        (
            lambda table: np.where(table["at"].dt.hour.between(8, 15), "A", "B"),
            "hour of at: show B if it is before 8:00 or 16:00 or later, A if it is 8:00 to 16:00",
        ),
        (
            lambda table: np.where(table["at"].dt.day_name() == "Sunday", "A", "B"),
            "weekday of at: show B if it is Monday, .* or Saturday, A if it is Sunday",
        ),
    ],
)
def test_targeting_rule_recovers_the_segments(likes, pattern):
    """With the page that each visitor likes, 300 of 1,000 click."""
    table = make_visits(np.random.default_rng(1), 6000, likes)

    result = clicks(table, propensity="equal", agents=[])

    assert re.search(pattern, result.rule)
    # four standard errors
    assert 1000 * result.log["rule"]["mean"] == pytest.approx(300, abs=4000 * result.log["rule"]["error"])


@pytest.mark.slow
def test_log_without_a_pattern_has_no_rule():
    """At most one log in forty has one by chance."""
    logs = (make_visits(np.random.default_rng(seed), 600, lambda table: "A") for seed in range(40))

    results = [clicks(table, propensity="equal", agents=[]).rule for table in logs]

    assert sum(rule is not None for rule in results) <= 2


def test_data_frame_and_obp_arrays_give_the_same_rates():
    shown = np.arange(2000) % 2
    bought = np.repeat([1, 0], [300, 1700]) * (np.arange(2000) % 3 > np.arange(2000) % 2)
    frame = clicks(pd.DataFrame({"page": shown, "bought": bought}), propensity="equal", agents=[])
    feedback = {"action": shown, "reward": bought, "pscore": np.full(2000, 0.5), "context": None, "n_rounds": 2000}

    arrays = clicks(feedback, agents=[])

    assert [row["per_1000"] for row in frame.arms.rows] == [row["per_1000"] for row in arrays.arms.rows] == [100, 50]


def test_shares_that_were_not_equal_are_named_and_can_be_used(tmp_path):
    rows = [f"{'old' if i % 10 == 0 else 'new'},{int(i % 7 == 0)}\n" for i in range(1000)]
    (tmp_path / "log.csv").write_text("page,click\n" + "".join(rows))

    with pytest.raises(ValueError, match=r"'new' to 90 %, 'old' to 10 % of 1,000 visitors.*--propensity shares"):
        analyse_log(str(tmp_path / "log.csv"))
    assert [row["visitors"] for row in analyse_log(str(tmp_path / "log.csv"), "shares").arms.rows] == [100, 900]


@pytest.mark.slow
def test_misspecified_simulator_is_flagged(tmp_path):
    """Arm a is clicked in the middle only, which no logistic regression sees, but this policy knows."""

    class Knows:
        learns_from = ()

        def __init__(self, problem, streams) -> None:
            pass

        def act(self, t, context=None):
            return (np.abs(context[0]) > 0.85).astype(np.int64)

        def update(self, t, action, feedback):
            pass

    register_agent("knows")(Knows)
    rng = np.random.default_rng(1)
    x = rng.uniform(-1, 1, 4000)
    shown = rng.integers(2, size=4000)
    clicked = rng.random(4000) < np.where(shown == 0, 0.6 * (np.abs(x) < 0.5), 0.3)
    lines = [f"{a},{'ab'[b]},{int(c)}" for a, b, c in zip(x, shown, clicked, strict=True)]
    (tmp_path / "log.csv").write_text("\n".join(["x,action,reward", *lines]))
    parameters = {"data": str(tmp_path / "log.csv"), "propensity": "equal"}
    environments = [
        environment("logged", **parameters).named("replay"),
        environment("click_model", **parameters).named("simulator"),
    ]
    log = simulate(environments, [agent("knows"), agent("uniform")], horizon=300, replications=10, checkpoints=2)

    is_off = {row["policy"]: row["simulator_is_off"] for row in rate_policies(log, {"clicks": 1})}

    assert is_off == {"knows": True, "uniform": False}


@pytest.mark.parametrize("worth", [1, 120])
def test_policy_without_sales_gets_the_rule_of_three_as_upper_limit(worth, tmp_path):
    (tmp_path / "log.csv").write_text("action,reward\n" + "a,0\nb,0\n" * 100 + f"a,{worth}\nb,0\n")
    replay = environment("logged", data=str(tmp_path / "log.csv"), propensity="equal").named("replay")
    log = simulate(replay, agent("uniform"), horizon=20, replications=2)

    (row,) = rate_policies(log, replay.build(Streams(1, 2)).about())

    assert (row["per_1000"], row["high"]) == (0, 3 * worth * 1000 / 20)


@pytest.mark.slow
def test_unit_of_sales_does_not_matter():
    """In thousands, all rewards lie in [0, 1], and most are near 0."""
    rng = np.random.default_rng(3)
    results = []
    sales = pd.DataFrame({"action": rng.integers(0, 3, 3000), "age": rng.random(3000).round(2)})
    spent = np.where(rng.random(3000) < 0.2, rng.integers(5, 50, 3000), 0)

    for unit in (1.0, 0.001):
        result = clicks(sales.assign(reward=unit * spent), propensity="equal", visitors=300, replications=3)
        results.append([row["per_1000"] / unit for row in result.learning])

    assert results[0] == pytest.approx(results[1])


def make_policy_row(name: str, mean: float, half_width: float) -> dict:
    return {"policy": name, "per_1000": mean, "low": mean - half_width, "high": mean + half_width}


@pytest.mark.parametrize(
    ("best", "separated", "fragments"),
    [
        (
            make_policy_row("a", 80, 5),
            True,
            ["a would have done better", " 80 ", " 50", "better than b"],
        ),
        (make_policy_row("a", 80, 5), False, ["a would have done better", "cannot tell"]),
        # error 10.2 per 1,000, gain 10, at a level of 5 % / 2: ((2.24 + 0.84) * 10.25 / 10)^2 = 10
        (make_policy_row("a", 60, 20), False, ["does not show that any", " 10 times"]),
        (make_policy_row("a", 40, 5), True, ["does not show that any", "a is better than b."]),
    ],
)
def test_conclusions_follow_from_the_intervals(best, separated, fragments):
    pairs = [{"agent": "a", "other": "b", "separated": separated}]
    shown = make_policy_row("what was shown", 50, 1.96)
    text = " ".join(conclusions([best, make_policy_row("b", 30, 5)], pairs, shown, Unit(clicks=True)))

    for fragment in fragments:
        assert fragment in text
