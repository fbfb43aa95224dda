"""EXP3 against known values, a reference with the same uniforms, and the regret bound."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents import EXP3
from bandits.errors import UnsupportedProblem

UNIT = (0.0, 1.0)


def make_problem(n_arms, horizon=None):
    return Problem(n_arms=n_arms, reward_range=UNIT, horizon=horizon)


def test_probabilities_and_loss_estimate_match_known_values():
    player = EXP3(make_problem(3), Streams(0, 1), eta=0.5)
    player.loss_sum[:, 0] = 1.0, 0.0, 2.0
    player.distribution(1)

    assert player.p[:, 0] == pytest.approx([0.30719589, 0.50648039, 0.18632372], abs=5e-9)

    player.update(1, np.array([2]), Feedback(np.array([1 - 0.7]), np.zeros(1)))
    assert player.loss_sum[2, 0] - 2.0 == pytest.approx(3.75690217, abs=5e-9)


def test_default_learning_rate_is_the_formula():
    expected = math.sqrt(2 * math.log(10) / 10_000)
    assert EXP3(make_problem(10, 1000), Streams(0, 1)).eta == pytest.approx(expected, rel=1e-14)

    with pytest.raises(UnsupportedProblem, match="pass eta="):
        EXP3(make_problem(10), Streams(0, 1))


@pytest.mark.parametrize("gamma", [0.0, 0.2])
def test_actions_match_the_reference(gamma):
    n_arms = 4
    horizon = 300
    size = 6
    eta = 0.15
    rewards = np.random.default_rng(1).random((horizon, n_arms))
    player = EXP3(make_problem(n_arms), Streams(9, size), eta=eta, gamma=gamma)
    uniform = Streams(9, size).agent.uniform
    loss_sum = [[0.0] * n_arms for _ in range(size)]
    played = set()

    for t in range(1, horizon + 1):
        action = player.act(t)
        for b in range(size):
            weights = [math.exp(-eta * x) for x in loss_sum[b]]
            p = [(1 - gamma) * w / sum(weights) + gamma / n_arms for w in weights]
            u = uniform(t)[b]
            arm = 0
            while u > sum(p[: arm + 1]):
                arm += 1
            assert action[b] == arm

            loss_sum[b][arm] += (1 - rewards[t - 1, arm]) / p[arm]
            played.add((b, arm))
        player.update(t, action, Feedback(rewards[t - 1, action], np.zeros(size)))
        assert np.allclose(player.loss_sum.T, loss_sum, rtol=1e-8)

    assert len(played) == n_arms * size


def test_arms_of_probability_zero_are_never_drawn():
    player = EXP3(make_problem(3), Streams(0, 1000), eta=1.0)
    player.loss_sum[0] = 1e6
    player.loss_sum[2] = 1e6

    for t in range(1, 50):
        assert (player.act(t) == 1).all()


def test_regret_stays_below_the_proved_bound():
    """Lattimore and Szepesvari (2020), Theorem 11.2: sqrt(2 T K log K)."""
    means = [0.9] + 9 * [0.1]
    horizon = 2000
    bound = math.sqrt(2 * horizon * 10 * math.log(10))

    assert bound < 0.5 * 0.72 * horizon, "vacuous: uniform play would pass"

    log = simulate(
        environment("bernoulli", means=means), agent("exp3"), horizon=horizon, replications=200, checkpoints=1
    )
    assert log.to_pandas()["regret"].mean() < bound


def test_regret_under_switching_losses_stays_below_the_bound():
    """The best arm of the first 40 % of the rounds is the worst of the others: the best fixed arm is another one."""
    horizon = 2000
    size = 200
    rewards = np.tile([0.1, 0.7, 0.4], (horizon, 1))
    rewards[: 2 * horizon // 5] = [0.9, 0.3, 0.4]
    player = EXP3(make_problem(3, horizon), Streams(2, size))
    total = np.zeros(size)

    for t in range(1, horizon + 1):
        action = player.act(t)
        reward = rewards[t - 1, action]
        total += reward
        player.update(t, action, Feedback(reward, reward))

    best = rewards.sum(axis=0).max()
    bound = math.sqrt(2 * horizon * 3 * math.log(3))
    assert best - rewards.mean(axis=1).sum() > 1.5 * bound, "vacuous: uniform play would pass"
    assert best - total.mean() < bound


def test_results_do_not_depend_on_the_batch(check_batch_invariance):
    check_batch_invariance(agent("exp3", gamma=0.1), "bernoulli")


def test_invalid_parameters_and_unbounded_rewards_are_rejected():
    with pytest.raises(ValueError, match=r"eta must be positive.*, got -1"):
        EXP3(make_problem(3), Streams(0, 1), eta=-1.0)
    with pytest.raises(ValueError, match=r"gamma must lie in \[0, 1\], got 1.5"):
        EXP3(make_problem(3), Streams(0, 1), eta=1.0, gamma=1.5)
    for reward_range in (None, (0.0, 2.0)):
        with pytest.raises(UnsupportedProblem):
            EXP3(Problem(n_arms=2, reward_range=reward_range), Streams(0, 2), eta=1.0)
