"""The Bayes-optimal policy and Gittins indices, against a recursion and published tables."""

from functools import cache

import numpy as np
import pytest
from scipy import stats
from scipy.optimize import brentq

from bandits import Feedback, Policy, Problem, Streams, agent, environment, simulate
from bandits.agents.stochastic import gittins
from bandits.agents.stochastic.bayes_optimal import plan
from bandits.errors import UnsupportedProblem

indices = gittins.tabulate_indices


def compute_action_value(rounds_left, played, other):
    """Return the expected wins of playing one arm now, and then optimally. Each arm is a Beta posterior (a, b)."""
    a, b = played
    after_win = 1 + compute_optimal_value(rounds_left - 1, (a + 1, b), other)
    after_loss = compute_optimal_value(rounds_left - 1, (a, b + 1), other)
    return (a * after_win + b * after_loss) / (a + b)


@cache
def compute_optimal_value(rounds_left, first, second):
    if not rounds_left:
        return 0.0
    return max(compute_action_value(rounds_left, first, second), compute_action_value(rounds_left, second, first))


@pytest.mark.parametrize("prior", [(1.0, 1.0), (0.75, 4.5)])
@pytest.mark.parametrize("horizon", [1, 2, 11])
def test_planned_value_matches_the_bellman_recursion(horizon, prior):
    assert plan(*prior, horizon).value == pytest.approx(compute_optimal_value(horizon, prior, prior), rel=1e-12)


def test_bayes_optimal_actions_attain_the_bellman_value_of_the_given_prior():
    size = 30
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0), horizon=11)
    player = agent("bayes_optimal", a=0.75, b=4.5).build(problem, Streams(0, size))
    posteriors = np.tile([0.75, 4.5], (size, 2, 1))
    random = np.random.default_rng(0)

    for t in range(1, 12):
        action = player.act(t)
        for arm, posterior in zip(action, posteriors, strict=True):
            state = (12 - t, tuple(posterior[arm]), tuple(posterior[1 - arm]))
            assert compute_action_value(*state) == pytest.approx(compute_optimal_value(*state))

        lost = random.integers(2, size=size)
        posteriors[range(size), action, lost] += 1
        player.update(t, action, Feedback(1.0 - lost, np.zeros(size)))


def calibrate_gittins_index(a, b, discount):
    """Return the sure reward at which retiring is worth as much as playing a Beta(a, b) arm, 25 rounds ahead."""

    def compute_advantage(sure_reward):
        advantage = np.zeros(26)  # of playing on over retiring, by the number of successes
        for n in reversed(range(25)):
            mean = (a + np.arange(n + 1)) / (a + b + n)
            later = np.maximum(advantage, 0)
            advantage = mean - sure_reward + discount * (mean * later[1:] + (1 - mean) * later[:-1])
        return advantage[0]

    return brentq(compute_advantage, 0, 1)


def test_gittins_index_matches_the_calibration_for_the_given_prior_and_discount():
    problem = Problem(n_arms=2, reward_range=(0.0, 1.0))
    player = agent("gittins", a=0.75, b=2.5, discount=0.7).build(problem, Streams(0, 1))
    for t, reward in enumerate([1.0, 0.0, 1.0], start=1):
        player.update(t, np.array([1]), Feedback(np.array([reward]), np.zeros(1)))
    index = np.empty((2, 1))

    player.index(4, index)

    expected = [calibrate_gittins_index(0.75, 2.5, 0.7), calibrate_gittins_index(0.75 + 2, 2.5 + 1, 0.7)]
    assert index[:, 0] == pytest.approx(expected, abs=1e-4)


@pytest.mark.slow
def test_bayes_optimal_regret_matches_theory_and_is_at_most_gittins():
    """The better of two uniform means is 2/3 on average."""
    arms = environment("bernoulli", prior="uniform", n_arms=2)
    names = ("bayes_optimal", "gittins")
    logs = [simulate(arms, agent(name), horizon=60, replications=20_000, seed=1).to_pandas() for name in names]
    regret, gittins_regret = (log[log.t == 60].regret.to_numpy() for log in logs)

    assert abs(regret.mean() - (60 * 2 / 3 - plan(1.0, 1.0, 60).value)) < 4 * stats.sem(regret)
    assert (gittins_regret - regret).mean() > -3 * stats.sem(gittins_regret - regret)


def test_extrapolated_gittins_indices_match_a_longer_table():
    """Compare the exploration bonus, at discount 0.9: the agent's own table ends after 100 plays."""
    longer = np.zeros((320, 320))
    gittins.fill_indices(1.0, 1.0, 0.9, longer)

    for n in (40, 60, 100, 200):
        index = np.empty((1, 1))
        gittins.look_up(np.full((1, 1), n / 2), np.full((1, 1), float(n)), 1.0, 1.0, indices(1.0, 1.0, 0.9), index)
        assert index[0, 0] - 0.5 == pytest.approx(longer[n, n // 2] - 0.5, rel=0.08)


def test_gittins_indices_match_published_tables():
    """Of Beta(1, 1), (2, 1), (1, 2) and (2, 2); quoted from memory."""
    for discount, published in ((0.9, (0.7029, 0.8001, 0.5001, 0.6346)), (0.99, (0.8699, 0.9102, 0.7005, 0.7844))):
        table = indices(1.0, 1.0, discount)
        assert table[(0, 1, 1, 2), (0, 1, 0, 1)] == pytest.approx(np.array(published), abs=1.1e-4)


def test_bayes_optimal_rejects_three_arms_or_a_long_horizon():
    for horizon, n_arms in ((201, 2), (10, 3)):
        with pytest.raises(UnsupportedProblem, match="use ids or thompson_beta"):
            simulate(environment("bernoulli", means=[0.5] * n_arms), agent("bayes_optimal"), horizon=horizon)


def test_policy_is_greedy_beyond_the_planned_horizon():
    policy = Policy(agent("bayes_optimal"), environment("bernoulli", means=[0.4, 0.6]), horizon=5)
    arms = []

    for _ in range(8):
        t, arm = policy.act()
        arms.append(arm)
        policy.update(t, float(arm == 1))

    assert arms[-3:] == [1, 1, 1]
