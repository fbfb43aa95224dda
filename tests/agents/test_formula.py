"""An agent made of a formula plays as one that was written by hand."""

from __future__ import annotations

import copy

import cloudpickle
import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, index_policy, register_agent, simulate
from bandits.agents.stochastic._formula import FormulaPolicy
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.numerics.kernels import log

COINS = Problem(n_arms=3, reward_range=(0.0, 1.0))


@index_policy
def ucb1_as_formula(mean, pulls, t, scale, *, c: float = 2.0):
    """UCB1."""
    return mean + np.sqrt(c * log(t)) * (scale * (1.0 / np.sqrt(pulls)))


@pytest.mark.slow
@pytest.mark.parametrize("late", [{}, {"delay": 7}, {"missing": 0.3}], ids=str)
@pytest.mark.parametrize("tie", ["first", "random"])
def test_ucb1_as_a_formula_plays_like_the_tuned_one(late, tie):
    register_agent("ucb1_as_formula")(ucb1_as_formula)
    arms = environment("bernoulli", means=[0.1, 0.5, 0.45, 0.3], **late)
    logs = [simulate(arms, agent(name, c=1.0, tie=tie), horizon=500, seed=1) for name in ("ucb1_as_formula", "ucb1")]
    formula, tuned = (one.to_pandas().drop(columns=["cell", "agent"]) for one in logs)
    assert formula.equals(tuned)


def played(policy, rewards, problem=COINS):
    """An agent after rewards (t, arm, reward) in two replications that saw the same."""
    player = policy(problem, Streams(seed=0, size=2))
    for t, (arm, reward) in enumerate(rewards, start=1):
        player.update(t, np.full(2, arm), Feedback(reward=np.full(2, reward), regret=np.zeros(2)))
    return player


def test_a_formula_sees_the_variance_of_all_rewards_so_far():
    @index_policy
    def spread(variance):
        return variance

    rewards = [(0, 0.25), (1, 0.5), (2, 1.0), (0, 1.0), (1, 0.75), (0, 0.0)]
    out = np.empty((3, 2))
    played(spread, rewards).index(7, out)
    assert out[:, 0] == pytest.approx([np.var([0.25, 1.0, 0.0]), np.var([0.5, 0.75]), 0.0])


def test_rewards_of_one_arm_that_arrive_together_count_one_after_the_other():
    @index_policy
    def spread(variance):
        return variance

    player, rewards, out = spread(COINS, Streams(seed=0, size=2)), np.array([0.25, 1.0, 0.0]), np.empty((3, 2))
    player.learn_each(4, np.zeros(3, dtype=np.int64), rewards, np.ones(3, dtype=np.int64))
    player.index(5, out)
    assert out[0].tolist() == pytest.approx([0.0, np.var(rewards)])


def test_arms_without_a_reward_come_first_unless_the_formula_knows_what_they_are_worth():
    def optimist(mean, pulls, *, prior: float = 0.4):
        return (prior + mean * pulls) / (1.0 + pulls)

    assert played(index_policy(optimist), [(0, 1.0)]).act(2).tolist() == [1, 1]
    assert played(index_policy(unplayed=True)(optimist), [(0, 1.0)]).act(2).tolist() == [0, 0]


def test_a_formula_that_asks_for_the_horizon_is_played_where_it_is_known():
    @index_policy
    def planner(mean, pulls, horizon, n_arms):
        return mean + horizon / (n_arms * pulls)

    assert planner.uses_horizon
    with pytest.raises(UnsupportedProblem, match="needs the horizon"):
        planner(COINS, Streams(seed=0, size=2))
    known = Problem(n_arms=3, horizon=30)
    out = np.empty((3, 2))
    played(planner, [(0, 1.0), (1, 0.0), (2, 0.0), (2, 1.0)], known).index(5, out)
    assert out[:, 1].tolist() == [11.0, 10.0, 5.5]


def test_a_formula_for_rewards_between_0_and_1_declines_others():
    with pytest.raises(UnsupportedProblem, match="needs bounded rewards, got Gaussian"):
        simulate(environment("gaussian", means=[0.0, 1.0]), agent("ucb_chernoff"), horizon=10, replications=2)


def test_what_a_formula_cannot_have_is_named():
    with pytest.raises(BadParameter, match=r"'reward'.* mean, pulls"):
        index_policy(lambda mean, reward: mean + reward)
    with pytest.raises(TypeError, match="returns None, expected a number"):
        index_policy(lambda mean: None)(COINS, Streams(seed=0, size=2))


def test_a_copy_of_the_agent_goes_on_alone():
    player = played(ucb1_as_formula, [(0, 1.0), (1, 0.0), (2, 0.0)])
    other = copy.deepcopy(player)
    other.update(4, np.array([0, 0]), Feedback(reward=np.zeros(2), regret=np.zeros(2)))
    assert player.pulls[:, 0].tolist() == [1, 1, 1]
    assert other.pulls[:, 0].tolist() == [2, 1, 1]


def test_a_formula_of_a_script_or_notebook_can_be_sent_to_a_worker():
    @index_policy
    def pessimist(mean):
        return -mean

    sent = cloudpickle.loads(cloudpickle.dumps(pessimist))
    assert played(sent, [(0, 1.0), (1, 0.0), (2, 1.0)]).act(4).tolist() == [1, 1]


def test_a_class_may_ask_for_the_horizon_to_derive_a_parameter_of_its_formula():
    class Mine(FormulaPolicy):
        uses_horizon = True
        formula = staticmethod(lambda mean: mean)

    assert Mine.uses_horizon


def test_each_parameter_of_a_formula_gets_its_own_value():
    """Also with the oldest numba: `make pythons` runs this."""

    @index_policy
    def weighed(mean, pulls, t, *, a=2.0, b=3.0):
        return mean + 10.0 * pulls + 100.0 * t + 1000.0 * a + 10_000.0 * b

    index = np.empty((3, 2))
    played(weighed, [(0, 1.0), (1, 0.0), (2, 1.0)]).index(4, index)
    assert index[:, 0].tolist() == [32_411.0, 32_410.0, 32_411.0]
