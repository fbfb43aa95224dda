"""Play planned by dynamic programming: against a recursion, published indices, and the regret that theory gives."""

from functools import cache

import numpy as np
import pytest
from scipy import stats

from bandits import Policy, agent, environment, simulate
from bandits.agents.stochastic import gittins
from bandits.agents.stochastic.bayes_optimal import plan
from bandits.errors import UnsupportedProblem

indices = gittins.tabulate_indices


@cache
def value(left, *state):
    """Wins to be expected in the rounds that are left, after so many successes and failures of both arms."""
    if not left:
        return 0.0
    worth = []
    for arm in (0, 2):
        win = (1 + state[arm]) / (2 + state[arm] + state[arm + 1])
        won, lost = (tuple(n + (i == entry) for i, n in enumerate(state)) for entry in (arm, arm + 1))
        worth.append(win * (1 + value(left - 1, *won)) + (1 - win) * value(left - 1, *lost))
    return max(worth)


def test_the_plan_is_worth_what_a_recursion_says():
    for horizon in (1, 2, 11):
        assert plan(1.0, 1.0, horizon).value == pytest.approx(value(horizon, 0, 0, 0, 0), rel=1e-12)


@pytest.mark.slow
def test_the_regret_is_what_theory_says_and_nobody_s_is_smaller():
    """The better of two uniform means is 2/3 on average."""
    ours, others = (
        simulate(
            environment("bernoulli", prior="uniform", n_arms=2), agent(name), horizon=60, replications=20_000, seed=1
        ).to_pandas()
        for name in ("bayes_optimal", "gittins")
    )
    regret, theirs = (log[log.t == 60].regret.to_numpy() for log in (ours, others))
    assert abs(regret.mean() - (60 * 2 / 3 - plan(1.0, 1.0, 60).value)) < 4 * stats.sem(regret)
    assert (theirs - regret).mean() > -3 * stats.sem(theirs - regret)


def test_gittins_indices_after_many_plays_are_those_of_a_longer_table():
    """What they exceed the mean by, at discount 0.9: the agent's own table ends after 100 plays."""
    longer = np.zeros((320, 320))
    gittins.fill_indices(1.0, 1.0, 0.9, longer)
    for n in (40, 60, 100, 200):
        index = np.empty((1, 1))
        gittins.look_up(np.full((1, 1), n / 2), np.full((1, 1), float(n)), 1.0, 1.0, indices(1.0, 1.0, 0.9), index)
        assert index[0, 0] - 0.5 == pytest.approx(longer[n, n // 2] - 0.5, rel=0.08)


def test_gittins_indices_are_those_of_published_tables():
    """Of Beta(1, 1), (2, 1), (1, 2) and (2, 2); quoted from memory."""
    for discount, published in ((0.9, (0.7029, 0.8001, 0.5001, 0.6346)), (0.99, (0.8699, 0.9102, 0.7005, 0.7844))):
        table = indices(1.0, 1.0, discount)
        assert table[(0, 1, 1, 2), (0, 1, 0, 1)] == pytest.approx(np.array(published), abs=1.1e-4)


def test_it_plans_for_two_arms_and_a_short_horizon():
    for horizon, n_arms in ((201, 2), (10, 3)):
        with pytest.raises(UnsupportedProblem, match="use ids or thompson_beta"):
            simulate(environment("bernoulli", means=[0.5] * n_arms), agent("bayes_optimal"), horizon=horizon)


def test_a_service_that_gets_more_visitors_than_planned_plays_the_better_mean():
    policy = Policy(agent("bayes_optimal"), environment("bernoulli", means=[0.4, 0.6]), horizon=5)
    arms = []
    for _ in range(8):
        t, arm = policy.act()
        arms.append(arm)
        policy.update(t, float(arm == 1))
    assert arms[-3:] == [1, 1, 1]
