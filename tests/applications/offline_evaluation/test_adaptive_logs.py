"""Logs that a bandit collected: calibration of winners and intervals, and which logs count as such."""

from __future__ import annotations

import runpy

import numpy as np
import pandas as pd
import pytest
import snippets
from scipy import stats

from bandits import clicks
from bandits.environments.contextual._click_values import estimate_arm_values

SIMULATION = runpy.run_path(str(snippets.ROOT / "benchmarks/calibration/adaptive_logs.py"))
collect, judge = SIMULATION["collect"], SIMULATION["judge"]


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    """Where frames are kept."""
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("policy", "floor"), [("thompson", 0.001), ("thompson", 0.0), ("softmax", 0.0), ("greedy", 0.01)]
)
def test_equal_arms_rarely_get_a_winner_and_intervals_cover(policy, floor):
    """The rates triple. The bounds are the 99 % quantiles of 100 logs at the promised levels."""
    rng, rates = np.random.default_rng(0), [0.05, 0.05]
    logs = (collect(rng, SIMULATION[policy], floor, rates, 1.0) for _ in range(100))
    winners, covered = zip(*(judge(*log, rates) for log in logs), strict=True)
    assert sum(winner is not None for winner in winners) <= stats.binom.ppf(0.99, 100, 0.05)
    assert 200 * np.mean(covered) >= stats.binom.ppf(0.01, 200, 0.95)


@pytest.mark.slow
@pytest.mark.parametrize("worth", [1.0, 40.0])
def test_the_intervals_of_a_starved_arm_cover(worth):
    rng, rates = np.random.default_rng(0), np.array([0.03, 0.08])
    logs = (collect(rng, SIMULATION["thompson"], 0.001, rates, 0.0) for _ in range(50))
    covered = [judge(arm, worth * click, propensity, worth * rates)[1] for arm, click, propensity in logs]
    assert 100 * np.mean(covered) >= stats.binom.ppf(0.01, 100, 0.95)


def test_the_estimate_is_that_of_weighted_least_squares():
    arm, click, propensity = collect(np.random.default_rng(3), SIMULATION["thompson"], 0.01, [0.1, 0.15, 0.2], 1.0)
    day = np.arange(len(arm)) // 400
    share = pd.DataFrame({"day": day, "arm": arm}).groupby(["day", "arm"]).transform("size").to_numpy() / 400
    root = np.sqrt(np.sqrt(share) / propensity)
    fitted = np.linalg.lstsq(np.c_[np.eye(3)[arm], np.eye(14)[day]] * root[:, None], click * root)[0]
    means = [value["mean"] for value in estimate_arm_values(arm, click, propensity, day, clicks=True)]
    assert means == pytest.approx(fitted[:3] + fitted[3:].mean())


def table_of(floor: float, rates: list[float]) -> pd.DataFrame:
    arm, click, propensity = collect(np.random.default_rng(1), SIMULATION["thompson"], floor, rates, 1.0)
    date = pd.Timestamp("2026-05-01") + pd.to_timedelta(np.arange(len(arm)) // 400, "D")
    return pd.DataFrame({"date": date, "action": arm, "reward": click, "propensity": propensity})


def test_time_is_a_column_or_the_order_of_rows_but_no_order_by_arm_or_reward():
    table = table_of(0.02, [0.1, 0.3])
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


def test_a_floor_is_advised():
    assert "with a probability of at least 0.01." in str(clicks(table_of(0.001, [0.1, 0.3]), agents=[]))


@pytest.mark.parametrize(("likely", "rates"), [(0.8, [[0.1, 0.1], [0.2, 0.2]]), (0.95, [[0.6, 0.1], [0.1, 0.6]])])
def test_a_fixed_policy_keeps_snips_though_its_log_is_sorted_by_segment(likely, rates):
    rng, segment = np.random.default_rng(2), np.repeat([0, 1], 10_000)
    arm = np.where(rng.random(20_000) < likely, segment, 1 - segment)
    click, weight = rng.random(20_000) < np.array(rates)[segment, arm], 1 / np.where(arm == segment, likely, 1 - likely)
    result = clicks(pd.DataFrame({"action": arm, "reward": click, "propensity": 1 / weight}), agents=[])
    snips = [np.average(click[arm == k], weights=weight[arm == k]) for k in (0, 1)]
    assert [value["mean"] for value in result.log["by_arm"]] == pytest.approx(snips)


def test_a_trend_is_no_rule_for_weekdays():
    """The second arm is dropped after two days; then the rate of both rises."""
    rng, day = np.random.default_rng(0), np.arange(28_000) // 4000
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
