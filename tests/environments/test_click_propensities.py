"""Fair logs are taken, whatever is rare in them; logs whose propensities are wrong are refused."""

from __future__ import annotations

import itertools

import numpy as np
import pytest

from bandits.environments.contextual._click_propensities import REJECTION_WEALTH, _place_bets, check_propensities


def refused(shown, propensity, columns, n_arms=2) -> bool:
    columns, arms = {name: [one] for name, one in columns.items()}, list(range(n_arms))
    try:
        check_propensities(shown, propensity, columns, arms, "log", False)
    except ValueError:
        return True
    return False


def visitors(rng, n):
    """Words from common to very rare, and a number with a long tail."""
    words = {f"word {share}": (rng.random(n) < share).astype(float) for share in (0.5, 0.1, 0.01, 0.003)}
    return words | {"number": rng.exponential(size=n)}


@pytest.mark.slow
@pytest.mark.parametrize("n_arms", [2, 10, 80])
def test_no_fair_log_of_a_hundred_is_refused(n_arms):
    """With words that one in 300 visitors has, and arms that one in 800 saw."""
    rng = np.random.default_rng(n_arms)
    for k in range(100):
        n = (100, 1000)[k % 2]
        known = visitors(rng, n)
        chances = np.full((n, n_arms), 1 / n_arms)
        if k % 4 > 1:  # a tenth at random, the rest as the site likes
            chances *= 0.1
            chances[np.arange(n), (known["number"] > 1).astype(int)] += 0.9
        shown = (chances.cumsum(axis=1) < rng.random(n)[:, None]).sum(axis=1).clip(0, n_arms - 1)
        assert not refused(shown, chances[np.arange(n), shown], known, n_arms)


@pytest.mark.parametrize("depends_on", ["word 0.1", "number"])
def test_an_arm_that_went_to_visitors_of_a_kind_is_noticed(depends_on):
    """Half of all saw arm 1, but 3 of 4 where the feature is high, and fewer elsewhere."""
    rng = np.random.default_rng(5)
    known = visitors(rng, 4000)
    high = known[depends_on] > np.quantile(known[depends_on], 0.85)
    likely = np.where(high, 0.75, (0.5 - 0.75 * high.mean()) / (1 - high.mean()))
    shown = (rng.random(4000) < likely).astype(int)
    assert refused(shown, np.full(4000, 0.5), known)
    assert not refused(shown, np.where(shown == 1, likely, 1 - likely), known)


def test_an_arm_that_came_late_is_noticed():
    rng = np.random.default_rng(6)
    shown = np.where(np.arange(3000) < 1000, rng.integers(9, size=3000), rng.integers(10, size=3000))
    assert refused(shown, np.full(3000, 0.1), {}, 10)


@pytest.mark.slow
@pytest.mark.parametrize("chances", [(1 / 3, 1 / 3, 1 / 3), (0.6, 0.3, 0.1), (0.9, 0.05, 0.05)])
def test_bets_against_a_fair_log_win_nothing_on_average(chances):
    """All 729 logs of six visitors, each with its probability. So 1 in 1,000 reaches 1,000, by Markov's inequality."""
    kind, expected = np.array([0, 0, 0, 0, 1, 1]), 0.0
    for shown in itertools.product(range(3), repeat=6):
        likely = np.array(chances)[list(shown)]
        expected += likely.prod() * np.exp(_place_bets("kind", kind, np.array(shown), likely, 3).wealth)
    assert 0.5 < expected < REJECTION_WEALTH / 1000
