"""Discounted Thompson sampling."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import DiscountedThompson

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0), horizon=1000)


def test_gamma_one_equals_thompson_beta():
    agents = [
        agent("discounted_thompson", gamma=1.0, a=2.0, b=3.5),
        agent("thompson_beta", a=2.0, b=3.5, sampler="plain"),
    ]

    log = simulate(environment("bernoulli", means=[0.6, 0.5, 0.2]), agents, horizon=300, replications=20)

    discounted, undiscounted = (log.values(facts)[1] for facts in log.cells)
    np.testing.assert_array_equal(discounted, undiscounted)


def test_default_discount_follows_the_number_of_changes():
    assert DiscountedThompson(COINS, Streams(0, 2), changes=3).gamma == pytest.approx(1 - math.sqrt(3 / 1000) / 4)


def test_posteriors_match_the_discounted_sums():
    gamma = 0.9
    rng = np.random.default_rng(1)
    player = DiscountedThompson(COINS, Streams(0, 2), gamma=gamma)
    played = []
    for t in range(1, 61):
        action = player.act(t).copy()
        reward = rng.random(2)
        player.update(t, action, Feedback(reward, np.zeros(2)))
        played.append((action, reward))

    for b in range(2):
        for k in range(3):
            weighted_rewards = [(gamma ** (60 - t), reward[b]) for t, (a, reward) in enumerate(played, 1) if a[b] == k]
            assert player.pulls[k, b] == pytest.approx(math.fsum(w for w, _ in weighted_rewards))
            assert player.reward_sum[k, b] == pytest.approx(math.fsum(w * r for w, r in weighted_rewards))


@pytest.mark.parametrize(("name", "value"), [("gamma", 0.0), ("changes", 0), ("a", 0.0), ("b", math.inf)])
def test_invalid_parameters_are_rejected(name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        DiscountedThompson(COINS, Streams(0, 1), **{name: value})
