"""Logs of pages with several places, a row for each: which arms belong there, and what a policy would have had."""

from __future__ import annotations

import re

import numpy as np
import pandas as pd
import pytest

from bandits import agent, clicks, environment, register_agent, simulate
from bandits.errors import BadParameter

COLUMNS = {"action": "item_id", "reward": "click", "propensity": "propensity_score", "position": "position"}


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    """Where frames are kept."""
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))


def written(rates, likely, n=6000, seed=1) -> pd.DataFrame:
    """A log with the columns of the Open Bandit Dataset; both tables are (places, arms)."""
    rng, rates, likely = np.random.default_rng(seed), np.array(rates), np.array(likely)
    place = rng.integers(len(rates), size=n)
    item = np.array([rng.choice(len(rates[0]), p=likely[m]) for m in place])
    clicked = (rng.random(n) < rates[place, item]).astype(int)
    frame = {"item_id": item, "position": place + 1, "click": clicked, "propensity_score": likely[place, item]}
    return pd.DataFrame(frame)


def test_a_policy_gets_the_clicks_of_its_arms_at_their_places():
    """Whatever the log has shown more often: the mean of the rows with item 2 on top, and that with item 0 below."""
    log = written([[0.1, 0.2, 0.5], [0.3, 0.1, 0.1]], [[0.6, 0.2, 0.2], [0.2, 0.2, 0.6]])

    @register_agent("fixed_list")
    class FixedList:
        """Shows the same two items in the same order."""

        plays_lists = True
        learns_from = ()

        def __init__(self, problem, streams):
            self.action = np.repeat([[2], [0]], streams.size, axis=1)

        def act(self, t, context=None):
            return self.action

        def update(self, t, action, feedback):
            pass

    env = environment("logged_pages", data=log, **COLUMNS)
    measured = simulate(env, agent("fixed_list"), horizon=100, replications=400).to_pandas(at=100).reward.mean() / 100
    rate = log.groupby(["position", "item_id"]).click.mean()
    assert measured == pytest.approx(rate[1, 2] + rate[2, 0], abs=0.01)
    assert measured == pytest.approx(0.8, abs=0.08)


def test_the_answer_names_the_arms_of_a_page_and_where_the_best_one_belongs():
    rates = np.outer([1.0, 0.5], [0.5, 0.4, 0.2, 0.1])
    result = clicks(written(rates, np.full((2, 4), 0.25)), **COLUMNS, agents=[])
    assert result.arms.words.startswith("Show item_id 0 and item_id 1 to everybody: together ")
    assert result.arms.decided
    assert "item_id 2 comes next" in result.arms.words
    assert "best one where position is 1" in result.arms.words
    page = result.arms.best  # each stands on top of every second page
    assert page["per_1000"] == pytest.approx(1000 * (0.375 + 0.3), abs=4 * (page["high"] - page["low"]) / 3.92)
    assert "clicks from each other" in str(result.remarks)


def test_the_answer_says_what_is_open():
    result = clicks(written([[0.1, 0.1, 0.1, 0.01]] * 2, np.full((2, 4), 0.25)), **COLUMNS, agents=[])
    assert re.search(r"not show which 2 arms.*better than item_id 3.*not show that the place", result.arms.words)


def test_policies_learn_which_arms_to_show():
    rates = np.outer([1.0, 0.8], [0.9, 0.8, 0.1, 0.1])
    result = clicks(written(rates, np.full((2, 4), 0.25)), **COLUMNS, replications=5, visitors=300)
    brings = {row["policy"]: row["per_1000"] for row in result.learning}
    assert brings["thompson_beta"] > 1.4 * brings["uniform"]
    assert brings["uniform"] == pytest.approx(1000 * 0.475 * 1.8, rel=0.1)


def test_an_arm_that_was_never_shown_at_a_place_leaves_nothing_to_replay():
    log = written([[0.1, 0.2, 0.5]] * 2, [[0.499, 0.5, 0.001], [0.4, 0.3, 0.3]], n=900)
    result = clicks(log, **COLUMNS)
    assert result.learning == ()
    assert "too few visitors" in str(result.remarks)


def test_the_log_of_a_shop_to_try_it_has_places():
    """Attractions .12, .10 and .08, at places that two of three, or fewer, look at: (1 + 0.6 + 0.4) / 3 of 0.30."""
    result = clicks("shop_like", agents=[])
    assert result.arms.best["arm"] == "shirt, boots and jacket"
    assert result.arms.best["per_1000"] == pytest.approx(200, abs=25)
    with pytest.raises(BadParameter, match="shop_like, got 'news_like'"):
        clicks("news_like", position="place")


def test_a_column_with_places_is_pointed_out():
    log = written([[0.1, 0.2]] * 2, [[0.5, 0.5]] * 2, n=600)
    result = clicks(log, **{**COLUMNS, "position": None}, agents=[])
    assert any("add --position position" in line for line in result.remarks)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"position": "spot"}, "has no column 'spot'"),
        ({"features": ["position"]}, "features are not supported for a log of slates"),
        ({"position": "all_alike"}, "column 'all_alike' has 1 positions for 2 arms"),
    ],
)
def test_what_places_cannot_be_is_said_in_one_line(change, message):
    log = written([[0.1, 0.2]] * 2, [[0.5, 0.5]] * 2, n=600).assign(all_alike=1)
    with pytest.raises(BadParameter, match=message) as refusal:
        clicks(log, **{**COLUMNS, **change}, agents=[])
    assert "\n" not in str(refusal.value)
