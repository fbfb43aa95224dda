"""Sliding-window UCB against a reference implementation."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent
from bandits.agents import SWUCB
from bandits.errors import UnsupportedProblem

UNIT = (0.0, 1.0)


def compute_index(rewards, t, window, xi, scale):
    """Return the index of an arm from the arm's rewards within the window."""
    if not rewards:
        return math.inf
    pulls = len(rewards)
    return math.fsum(rewards) / pulls + scale * math.sqrt(xi * math.log(min(t, window)) / pulls)


@pytest.mark.parametrize("window", [2, 7, 40, 1000])
def test_actions_match_the_reference(window):
    n_arms = 4
    horizon = 200
    size = 5
    xi = 0.7
    scale = 1.5
    rewards = np.random.default_rng(1).normal(size=(horizon, n_arms, size))
    player = SWUCB(Problem(n_arms=n_arms, horizon=horizon), Streams(0, size), window=window, xi=xi, scale=scale)
    played = [[] for _ in range(size)]

    for t in range(1, horizon + 1):
        action = player.act(t)
        for b in range(size):
            index = []
            for k in range(n_arms):
                seen = [reward for arm, reward in played[b][-window:] if arm == k]
                index.append(compute_index(seen, t, window, xi, scale))

            assert action[b] == int(np.argmax(index))
            played[b].append((action[b], rewards[t - 1, action[b], b]))
        player.update(t, action, Feedback(rewards[t - 1, action, np.arange(size)], np.zeros(size)))

    np.testing.assert_array_equal(player.pulls.sum(axis=0), min(window, horizon))


def test_delayed_rewards_leave_the_window_by_round_of_arrival(check_delayed_index):
    """Also where several come in one round, or none in many."""
    window = 20
    xi = 0.7
    scale = 1.5

    def index(t, arrived, k):
        held = [reward for s, arm, reward in arrived[-window:] if arm == k and s > arrived[-1][0] - window]
        return compute_index(held, t, window, xi, scale)

    check_delayed_index(SWUCB, index, window=window, xi=xi, scale=scale)


def test_default_window_is_the_formula():
    def window(horizon, changes, scale=None):
        return SWUCB(
            Problem(n_arms=2, reward_range=UNIT, horizon=horizon), Streams(0, 1), changes=changes, scale=scale
        ).window

    assert window(10_000, 1) == math.ceil(2 * math.sqrt(1e4 * math.log(1e4)))  # 607
    assert window(10_000, 4) == math.ceil(math.sqrt(1e4 * math.log(1e4)))
    assert window(10_000, 1, 0.01) == window(10_000, 1), "the same whatever the unit of the rewards"
    assert window(10, 1) == 10

    with pytest.raises(UnsupportedProblem, match="pass window="):
        window(None, 1)


def test_forgetting_pays_when_the_means_change(measure_regret_with_change):
    regret = measure_regret_with_change(SWUCB)

    assert regret < 0.5 * measure_regret_with_change(SWUCB, window=4000), "a window that never forgets"
    assert regret < 0.5 * (0.2 * 4000), "uniform play loses 0.2 per round"


def test_memory_is_bounded_by_the_window():
    player = SWUCB(Problem(n_arms=2, reward_range=UNIT, horizon=10_000), Streams(0, 3), window=50)

    assert player.arms.shape == player.rewards.shape == (50, 3)
    assert len(SWUCB(Problem(n_arms=2, reward_range=UNIT, horizon=20), Streams(0, 3), window=50).arms) == 20


@pytest.mark.parametrize("tie", ["first", "random"])
@pytest.mark.parametrize("family", ["bernoulli", "gaussian"])
def test_results_do_not_depend_on_the_batch(check_batch_invariance, family, tie):
    check_batch_invariance(agent("sw_ucb", window=20, tie=tie), family)


@pytest.mark.parametrize(
    ("name", "value"), [("window", 1), ("changes", 0), ("xi", 0.0), ("xi", np.inf), ("scale", -1.0)]
)
def test_invalid_parameters_are_rejected(name, value):
    with pytest.raises(ValueError, match=f"{name} must be .*, got {value}"):
        SWUCB(Problem(n_arms=2, reward_range=UNIT, horizon=100), Streams(0, 1), **{name: value})
