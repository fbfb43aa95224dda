"""Agents that count pending plays, against their formulas: `delayed_ucb`, `delayed_thompson` and `conversion_ucb`."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent

SIZE = 200
ARMS = np.array([0, 1, 2, 0, 1, 0, 0, 2, 0])  # of rounds 1 to 9
REWARDS = [1.0, 0.0, 1.0, 1.0, 1.0, 0.0]  # the last three plays are pending
PULLS = np.array([3, 2, 1])
SUCCESSES = np.array([2, 1, 1])
PENDING = np.array([2, 0, 1])


def train_agent(spec):
    """Return the agent before round 10."""
    player = spec.build(Problem(n_arms=3, reward_range=(0.0, 1.0)), Streams(1, SIZE))
    for t, arm in enumerate(ARMS, start=1):
        player.played(t, np.full(SIZE, arm))
        if t <= len(REWARDS):
            player.update(t, np.full(SIZE, arm), Feedback(np.full(SIZE, REWARDS[t - 1]), np.zeros(SIZE)))
    return player


def test_delayed_ucb_counts_pending_plays_in_the_width():
    player = train_agent(agent("delayed_ucb", c=0.7, scale=1.6))
    index = np.empty((3, SIZE))

    player.index(10, index)

    assert index[:, 0] == pytest.approx(SUCCESSES / PULLS + 1.6 * np.sqrt(0.7 * np.log(10) / (PULLS + PENDING)))


def test_delayed_thompson_imputes_the_posterior_mean_for_pending_plays():
    player = train_agent(agent("delayed_thompson", a=2.5, b=0.7))

    mean = (2.5 + SUCCESSES) / (2.5 + 0.7 + PULLS)
    a = 2.5 + SUCCESSES + mean * PENDING
    b = 0.7 + PULLS - SUCCESSES + (1 - mean) * PENDING
    samples = Streams(1, SIZE).agent.betas(10, np.tile(a[:, None], SIZE), np.tile(b[:, None], SIZE))
    np.testing.assert_array_equal(player.act(10), samples.argmax(axis=0))


@pytest.mark.parametrize(("window", "longest_wait"), [(None, np.inf), (3, 3)])
def test_conversion_ucb_weighs_each_play_by_the_probability_of_a_known_conversion(window, longest_wait):
    player = train_agent(agent("conversion_ucb", mean_delay=2.5, window=window))

    player.act(10)

    age = np.minimum(9 - np.arange(1, 10), longest_wait)
    tau = 1 - np.exp(-(age + 1) / 2.5)
    seen = np.bincount(ARMS, tau)
    width = np.sqrt((PULLS + PENDING) / seen) * np.sqrt(np.log(10) / (2 * seen))
    assert player._index[:, 0] == pytest.approx(SUCCESSES / seen + width)
    assert player.estimate_rewards()[:, 0] == pytest.approx(SUCCESSES / seen)
