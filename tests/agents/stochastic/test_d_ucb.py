"""Discounted UCB against a reference that keeps every reward."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent
from bandits.agents import DUCB
from bandits.errors import UnsupportedProblem

UNIT = (0.0, 1.0)


@pytest.mark.parametrize("gamma", [0.6, 0.95, 1.0])
def test_actions_match_the_reference(gamma):
    n_arms = 4
    horizon = 150
    size = 5
    xi = 0.7
    scale = 1.5
    rewards = np.random.default_rng(1).normal(size=(horizon, n_arms, size))
    player = DUCB(Problem(n_arms=n_arms, horizon=horizon), Streams(0, size), gamma=gamma, xi=xi, scale=scale)
    played = [[] for _ in range(size)]

    for t in range(1, horizon + 1):
        action = player.act(t)
        for b in range(size):
            discounts = [gamma ** (len(played[b]) - 1 - s) for s in range(len(played[b]))]
            index = []
            for k in range(n_arms):
                seen = [(w, reward) for w, (arm, reward) in zip(discounts, played[b], strict=True) if arm == k]
                discounted_pulls = sum(w for w, _ in seen)
                if not seen:
                    index.append(math.inf)
                    continue
                mean = sum(w * reward for w, reward in seen) / discounted_pulls
                bonus = 2 * scale * math.sqrt(xi * math.log(sum(discounts)) / discounted_pulls)
                index.append(mean + bonus)

            assert action[b] == int(np.argmax(index))
            played[b].append((action[b], rewards[t - 1, action[b], b]))
        player.update(t, action, Feedback(rewards[t - 1, action, np.arange(size)], np.zeros(size)))

    np.testing.assert_allclose(player.pulls.sum(axis=0), player.rounds, rtol=1e-12)


def test_delayed_rewards_are_discounted_from_the_round_of_arrival(check_delayed_index):
    """Also where several come in one round, or none in many."""
    gamma = 0.9
    xi = 0.7
    scale = 1.5

    def index(t, arrived, k):
        weights = [gamma ** (arrived[-1][0] - s) for s, _, _ in arrived]
        weight = sum(w for w, (_, arm, _) in zip(weights, arrived, strict=True) if arm == k)
        total = sum(w * reward for w, (_, arm, reward) in zip(weights, arrived, strict=True) if arm == k)
        if not weight:
            return math.inf
        return total / weight + 2 * scale * math.sqrt(xi * math.log(sum(weights)) / weight)

    check_delayed_index(DUCB, index, gamma=gamma, xi=xi, scale=scale)


def test_default_discount_is_the_formula():
    def gamma(horizon, changes, scale=None):
        return DUCB(
            Problem(n_arms=2, reward_range=UNIT, horizon=horizon), Streams(0, 1), changes=changes, scale=scale
        ).gamma

    assert gamma(10_000, 1) == pytest.approx(1 - 0.25 * 0.01, rel=1e-15)
    assert gamma(10_000, 4) == pytest.approx(1 - 0.25 * 0.02, rel=1e-15)
    assert gamma(10_000, 1, 0.01) == gamma(10_000, 1), "the same whatever the unit of the rewards"

    with pytest.raises(UnsupportedProblem, match="pass gamma="):
        gamma(None, 1)
    with pytest.raises(UnsupportedProblem, match="T = 4 and changes = 64"):
        gamma(4, 64)


def test_forgetting_pays_when_the_means_change(measure_regret_with_change):
    """With xi = 0.15, whose bonus equals that of SW-UCB: at the default, exploration is most of the regret."""
    regret = measure_regret_with_change(DUCB, xi=0.15)

    assert regret < 0.5 * measure_regret_with_change(DUCB, xi=0.15, gamma=1.0), "a discount that never forgets"
    assert regret < 0.5 * (0.2 * 4000), "uniform play loses 0.2 per round"


@pytest.mark.parametrize("tie", ["first", "random"])
@pytest.mark.parametrize("family", ["bernoulli", "gaussian"])
def test_results_do_not_depend_on_the_batch(check_batch_invariance, family, tie):
    check_batch_invariance(agent("d_ucb", gamma=0.95, tie=tie), family)


@pytest.mark.parametrize(
    ("name", "value"), [("gamma", 0.0), ("changes", 0), ("xi", 0.0), ("xi", np.inf), ("scale", -1.0)]
)
def test_invalid_parameters_are_rejected(name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        DUCB(Problem(n_arms=2, reward_range=UNIT, horizon=100), Streams(0, 1), **{name: value})
