"""Designs of click logs: direction, units, periods and several tests."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import clicks
from bandits.errors import BadParameter

ROW = np.arange(2000)
AB = np.array(["A", "B"])[ROW % 2]
YES = 1 * (ROW // 2 % 10 < 1 + ROW % 2)  # 10 % with A, 20 % with B


def answer(log, **more):
    return clicks(pd.DataFrame(log), **{"propensity": "shares", "features": [], "agents": []} | more)


def test_less_is_better_if_the_user_says_so():
    log = {"action": AB, "bounced": YES}
    with pytest.raises(BadParameter, match="--goal min or --goal max"):
        answer(log, reward="bounced")
    arms = answer(log, reward="bounced", goal="min").arms
    assert (arms.best["arm"], arms.best["per_1000"], arms.decided) == ("A", pytest.approx(900), True)


def test_users_with_many_rows_count_once():
    rng, user = np.random.default_rng(5), ROW % 80
    log = {"who": user, "action": AB, "reward": 1 * (rng.random(2000) < rng.beta(0.5, 2, 80)[user])}
    means = np.bincount(user, log["reward"]) / 25
    expected = stats.ttest_ind(means[::2], means[1::2]).pvalue
    assert answer(log).arms.rows[1]["p"] == pytest.approx(expected, abs=0.02)
    assert answer(log, columns={"unit": None}).arms.rows[1]["p"] < expected / 5


def test_a_split_that_changed_is_not_taken_for_a_fixed_one():
    """Both arms have 10 % on the first day and 50 % on the second. In all, B has 43 % and A 24 %."""
    late = ROW >= 1000
    log = {
        "action": np.where(np.where(late, ROW % 2, ROW % 10 == 0), "B", "A"),
        "reward": 1 * (1 + 4 * late > ROW // 10 % 10),
    }
    arms = answer(log | {"seen": np.where(late, "5/2/2026", "5/1/2026")}).arms
    assert [row["per_1000"] for row in arms.rows] == pytest.approx([300, 300])
    with pytest.raises(BadParameter, match="--columns stratum=none or --columns stratum=batch"):
        answer(log | {"batch": 1 * late})
    assert not answer(log | {"batch": 1 * late}, columns={"stratum": "batch"}).arms.decided


@pytest.mark.parametrize(
    ("log", "question"),
    [
        ({"action": AB, "reward": YES, "experiment_key": ROW // 1000 + 7}, "keep the rows of one"),
        ({"page": np.where(ROW // 2 % 2, "x", "y"), "group": AB, "reward": YES}, "--action page or --action group"),
        ({"action": AB, "impressions": 900 + ROW % 7, "clicks": 40 + ROW % 5}, "'impressions' counts visitors"),
        ({"action": AB, "reward": YES, "date": np.where(ROW % 2, "2026-05-01", "2026-06-01")}, "no entry of 'date'"),
    ],
)
def test_a_log_that_would_mislead_is_refused(log, question):
    with pytest.raises(BadParameter, match=question):
        answer(log)


def test_features_may_be_named_in_another_case():
    assert answer({"action": AB, "reward": YES, "AGE": ROW // 2 % 7}, features=["age"]).log["features"] == ["AGE"]
