"""`index_policy`: agents defined by an index formula."""

from __future__ import annotations

import copy

import cloudpickle
import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, index_policy, register_agent, simulate
from bandits.agents._formula import FormulaPolicy
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.numerics.kernels import log

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0))


@index_policy
def ucb1_as_formula(mean, pulls, t, scale, *, c: float = 2.0):
    """UCB1."""
    return mean + np.sqrt(c * log(t)) * (scale * (1.0 / np.sqrt(pulls)))


@pytest.mark.slow
@pytest.mark.parametrize("delay_options", [{}, {"delay": 7}, {"missing": 0.3}], ids=str)
@pytest.mark.parametrize("tie", ["first", "random"])
def test_ucb1_as_a_formula_equals_built_in_ucb1(delay_options, tie):
    register_agent("ucb1_as_formula")(ucb1_as_formula)
    arms = environment("bernoulli", means=[0.1, 0.5, 0.45, 0.3], **delay_options)
    logs = [simulate(arms, agent(name, c=1.0, tie=tie), horizon=500, seed=1) for name in ("ucb1_as_formula", "ucb1")]

    formula, built_in = (one.to_pandas().drop(columns=["cell", "agent"]) for one in logs)

    assert formula.equals(built_in)


def train_agent(policy, rewards, problem=COINS):
    """Return an agent whose two replications have both seen these pairs (arm, reward)."""
    player = policy(problem, Streams(seed=0, size=2))
    for t, (arm, reward) in enumerate(rewards, start=1):
        player.update(t, np.full(2, arm), Feedback(reward=np.full(2, reward), regret=np.zeros(2)))
    return player


def test_formula_sees_the_variance_of_all_rewards_so_far():
    @index_policy
    def spread(variance):
        return variance

    rewards = [(0, 0.25), (1, 0.5), (2, 1.0), (0, 1.0), (1, 0.75), (0, 0.0)]
    out = np.empty((3, 2))
    train_agent(spread, rewards).index(7, out)

    assert out[:, 0] == pytest.approx([np.var([0.25, 1.0, 0.0]), np.var([0.5, 0.75]), 0.0])


def test_rewards_of_one_arm_that_arrive_together_count_one_after_the_other():
    @index_policy
    def spread(variance):
        return variance

    player = spread(COINS, Streams(seed=0, size=2))
    rewards = np.array([0.25, 1.0, 0.0])
    out = np.empty((3, 2))
    player.learn_each(4, np.zeros(3, dtype=np.int64), rewards, np.ones(3, dtype=np.int64))
    player.index(5, out)

    assert out[0].tolist() == pytest.approx([0.0, np.var(rewards)])


def test_unplayed_arms_come_first_unless_the_formula_scores_unplayed_arms():
    def optimist(mean, pulls, *, prior: float = 0.4):
        return (prior + mean * pulls) / (1.0 + pulls)

    assert train_agent(index_policy(optimist), [(0, 1.0)]).act(2).tolist() == [1, 1]
    assert train_agent(index_policy(unplayed=True)(optimist), [(0, 1.0)]).act(2).tolist() == [0, 0]


def test_formula_with_a_horizon_argument_requires_the_horizon():
    @index_policy
    def planner(mean, pulls, horizon, n_arms):
        return mean + horizon / (n_arms * pulls)

    assert planner.uses_horizon

    with pytest.raises(UnsupportedProblem, match="needs the horizon"):
        planner(COINS, Streams(seed=0, size=2))

    known = Problem(n_arms=3, horizon=30)
    out = np.empty((3, 2))
    train_agent(planner, [(0, 1.0), (1, 0.0), (2, 0.0), (2, 1.0)], known).index(5, out)
    assert out[:, 1].tolist() == [11.0, 10.0, 5.5]


def test_formula_for_bounded_rewards_rejects_gaussian_arms():
    with pytest.raises(UnsupportedProblem, match="needs bounded rewards, got Gaussian"):
        simulate(environment("gaussian", means=[0.0, 1.0]), agent("ucb_chernoff"), horizon=10, replications=2)


def test_unknown_argument_and_non_numeric_result_are_rejected():
    with pytest.raises(BadParameter, match=r"'reward'.* mean, pulls"):
        index_policy(lambda mean, reward: mean + reward)
    with pytest.raises(TypeError, match="returns None, expected a number"):
        index_policy(lambda mean: None)(COINS, Streams(seed=0, size=2))


def test_deep_copy_has_independent_state():
    player = train_agent(ucb1_as_formula, [(0, 1.0), (1, 0.0), (2, 0.0)])
    other = copy.deepcopy(player)

    other.update(4, np.array([0, 0]), Feedback(reward=np.zeros(2), regret=np.zeros(2)))

    assert player.pulls[:, 0].tolist() == [1, 1, 1]
    assert other.pulls[:, 0].tolist() == [2, 1, 1]


def test_formula_of_a_script_or_notebook_can_be_sent_to_a_worker():
    @index_policy
    def pessimist(mean):
        return -mean

    sent = cloudpickle.loads(cloudpickle.dumps(pessimist))

    assert train_agent(sent, [(0, 1.0), (1, 0.0), (2, 1.0)]).act(4).tolist() == [1, 1]


def test_formula_class_may_declare_uses_horizon():
    class Mine(FormulaPolicy):
        uses_horizon = True
        formula = staticmethod(lambda mean: mean)

    assert Mine.uses_horizon


def test_formula_parameters_are_bound_separately():
    """Also with the oldest numba: `make pythons` runs this."""

    @index_policy
    def weighed(mean, pulls, t, *, a=2.0, b=3.0):
        return mean + 10.0 * pulls + 100.0 * t + 1000.0 * a + 10_000.0 * b

    index = np.empty((3, 2))
    train_agent(weighed, [(0, 1.0), (1, 0.0), (2, 1.0)]).index(4, index)

    assert index[:, 0].tolist() == [32_411.0, 32_410.0, 32_411.0]
