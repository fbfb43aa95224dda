"""Softmax, Boltzmann-Gumbel exploration and the gradient bandit, against their formulas."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent

SIZE = 20_000
MEANS = (0.2, 0.5, 0.4)


def measure_frequencies(player, t):
    """How often each arm is chosen."""
    return np.bincount(player.act(t), minlength=3) / SIZE


@pytest.mark.parametrize(
    ("spec", "pulls", "weights"),
    [
        (agent("softmax", temperature=0.2), 4, np.exp(np.array(MEANS) / 0.2)),
        (agent("boltzmann_gumbel", scale=0.8), 4, np.exp(np.array(MEANS) / 0.4)),  # 0.8 / sqrt(4)
        (agent("boltzmann_gumbel"), 9, np.exp(np.array(MEANS) * 6)),  # half the interval, over sqrt(9)
    ],
)
def test_action_frequencies_are_the_softmax_of_the_means(spec, pulls, weights):
    player = spec.build(Problem(n_arms=3, reward_range=(0.0, 1.0)), Streams(1, SIZE))

    for t in range(1, 3 * pulls + 1):
        arm = (t - 1) % 3
        player.update(t, np.full(SIZE, arm), Feedback(np.full(SIZE, MEANS[arm]), np.zeros(SIZE)))

    assert measure_frequencies(player, 3 * pulls + 1) == pytest.approx(weights / weights.sum(), abs=4 * 0.5 / SIZE**0.5)


def test_gradient_bandit_matches_the_reference():
    player = agent("gradient_bandit", rate=0.3).build(Problem(n_arms=3), Streams(1, 4))
    rng = np.random.default_rng(0)
    preferences = np.zeros((3, 4))
    seen = [[] for _ in range(4)]

    for t in range(1, 40):
        action = player.act(t)
        p = np.exp(preferences) / np.exp(preferences).sum(axis=0)
        assert player.p == pytest.approx(p, rel=1e-10)

        reward = rng.normal(MEANS, size=(4, 3))[np.arange(4), action]
        for b in range(4):
            baseline = np.mean(seen[b]) if seen[b] else reward[b]
            chosen = np.arange(3) == action[b]
            preferences[:, b] += 0.3 * (reward[b] - baseline) * (chosen - p[:, b])
            seen[b].append(reward[b])
        player.update(t, action, Feedback(reward, np.zeros(4)))
