"""Logs that a bandit collected: calibration of winners and intervals, and which logs count as such."""

from __future__ import annotations

import runpy

import numpy as np
import pandas as pd
import pytest
import snippets
from scipy import stats

from bandits import clicks
from bandits.environments.contextual._click_logs.values import estimate_arm_values

SIMULATION = runpy.run_path(str(snippets.ROOT / "benchmarks/calibration/adaptive_logs.py"))
collect = SIMULATION["collect"]
judge = SIMULATION["judge"]


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    """Keep cached data frames in the test's folder."""
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "floor"), [("thompson", 0.001), ("thompson", 0.0), ("softmax", 0.0), ("greedy", 0.01)]
)
def test_equal_arms_rarely_get_a_winner_and_intervals_cover(policy, floor):
    """The rates triple. The bounds are the 99 % quantiles of 100 logs at the promised levels."""
    rng = np.random.default_rng(0)
    rates = [0.05, 0.05]
    logs = (collect(rng, SIMULATION[policy], floor, rates, 1.0) for _ in range(100))
    winners, covered = zip(*(judge(*log, rates) for log in logs), strict=True)

    assert sum(winner is not None for winner in winners) <= stats.binom.ppf(0.99, 100, 0.05)
    assert 200 * np.mean(covered) >= stats.binom.ppf(0.01, 200, 0.95)


@pytest.mark.slow
@pytest.mark.parametrize("click_value", [1.0, 40.0])
def test_intervals_of_a_starved_arm_cover(click_value):
    rng = np.random.default_rng(0)
    rates = np.array([0.03, 0.08])
    logs = (collect(rng, SIMULATION["thompson"], 0.001, rates, 0.0) for _ in range(50))
    covered = [judge(arm, click_value * click, propensity, click_value * rates)[1] for arm, click, propensity in logs]

    assert 100 * np.mean(covered) >= stats.binom.ppf(0.01, 100, 0.95)


def test_arm_values_match_weighted_least_squares():
    arm, click, propensity = collect(np.random.default_rng(3), SIMULATION["thompson"], 0.01, [0.1, 0.15, 0.2], 1.0)
    day = np.arange(len(arm)) // 400  # 14 days of 400 visitors
    share = pd.DataFrame({"day": day, "arm": arm}).groupby(["day", "arm"]).transform("size").to_numpy() / 400
    root_weight = np.sqrt(np.sqrt(share) / propensity)
    design = np.c_[np.eye(3)[arm], np.eye(14)[day]]
    fitted = np.linalg.lstsq(design * root_weight[:, None], click * root_weight)[0]

    means = [value["mean"] for value in estimate_arm_values(arm, click, propensity, day, clicks=True)]

    assert means == pytest.approx(fitted[:3] + fitted[3:].mean())


def make_thompson_log(floor: float, rates: list[float]) -> pd.DataFrame:
    arm, click, propensity = collect(np.random.default_rng(1), SIMULATION["thompson"], floor, rates, 1.0)
    date = pd.Timestamp("2026-05-01") + pd.to_timedelta(np.arange(len(arm)) // 400, "D")
    return pd.DataFrame({"date": date, "action": arm, "reward": click, "propensity": propensity})


def test_time_is_a_column_or_the_order_of_rows_but_no_order_by_arm_or_reward():
    table = make_thompson_log(0.02, [0.1, 0.3])

    result = clicks(table, agents=[])

    assert result.arms.words.startswith("Show action 1 ")
    assert "adaptively weighted" in str(result)
    assert "at least 0.01" not in str(result)

    shuffled = clicks(table.sample(frac=1, random_state=0), agents=[])
    assert shuffled.log["by_arm"] == [pytest.approx(arm) for arm in result.log["by_arm"]]
    table = table.drop(columns="date")
    assert "adaptively weighted" in str(clicks(table, agents=[]))
    for column in ("action", "reward"):
        assert "adaptively weighted" not in str(clicks(table.sort_values(column, kind="stable"), agents=[]))


def test_tiny_propensities_get_the_advice_of_a_floor():
    assert "with a probability of at least 0.01." in str(clicks(make_thompson_log(0.001, [0.1, 0.3]), agents=[]))


@pytest.mark.parametrize(("propensity", "rates"), [(0.8, [[0.1, 0.1], [0.2, 0.2]]), (0.95, [[0.6, 0.1], [0.1, 0.6]])])
def test_fixed_policy_keeps_snips_in_a_log_sorted_by_segment(propensity, rates):
    rng = np.random.default_rng(2)
    segment = np.repeat([0, 1], 10_000)
    arm = np.where(rng.random(20_000) < propensity, segment, 1 - segment)
    click = rng.random(20_000) < np.array(rates)[segment, arm]
    weight = 1 / np.where(arm == segment, propensity, 1 - propensity)

    result = clicks(pd.DataFrame({"action": arm, "reward": click, "propensity": 1 / weight}), agents=[])

    snips = [np.average(click[arm == k], weights=weight[arm == k]) for k in (0, 1)]
    assert [value["mean"] for value in result.log["by_arm"]] == pytest.approx(snips)


def test_trend_is_no_rule_for_weekdays():
    """The second arm is dropped after two days; then the rate of both rises."""
    rng = np.random.default_rng(0)
    day = np.arange(28_000) // 4000
    second = np.where(day < 2, 0.5, 1e-4)
    arm = rng.random(len(day)) < second
    table = {
        "date": pd.Timestamp("2026-05-01") + pd.to_timedelta(day, "D"),
        "action": 1 * arm,
        "reward": rng.random(len(day)) < 0.05 + 0.05 * day,
        "propensity": np.where(arm, second, 1 - second),
    }

    result = clicks(pd.DataFrame(table), agents=[])

    assert (result.rule, result.arms.decided) == (None, False)
