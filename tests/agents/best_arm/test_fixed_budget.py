"""The knowledge gradient, and any agent as the sampling rule of a fixed budget."""

from __future__ import annotations

import numpy as np
import pytest
from scipy import integrate, special, stats

from bandits import Problem, Streams, agent, environment, register_agent, simulate, step_through
from bandits.agents.best_arm.knowledge_gradient import KnowledgeGradient, write_log_gradients
from bandits.errors import BanditsError, UnsupportedProblem

ARMS = environment("bernoulli", means=[0.2, 0.5, 0.8])


def compute_log_gradients(means, changes):
    out = np.empty((len(means), 1))
    write_log_gradients(np.array(means)[:, None], np.array(changes)[:, None], out)
    return out[:, 0]


def list_actions(arms, spec, horizon):
    return [now.action for now in step_through(arms, spec, horizon=horizon)]


def test_knowledge_gradient_is_the_expected_rise_of_the_largest_mean():
    means = np.array([0.3, 1.0, -0.5, 0.9])
    changes = np.array([0.5, 0.1, 2.0, 0.05])

    def rise(k):
        others = np.delete(means, k).max()
        best = integrate.quad(lambda z: max(others, means[k] + changes[k] * z) * stats.norm.pdf(z), -9, 9, limit=200)
        return best[0] - means.max()

    assert np.exp(compute_log_gradients(means, changes)) == pytest.approx([rise(k) for k in range(4)], rel=1e-4)


@pytest.mark.parametrize("c", [0.0, 1.0, 2.999, 3.0, 4.5, 7.0, 15.0, 50.0, 1000.0])
def test_log_gradient_is_accurate_where_the_gradient_underflows(c):
    exact = stats.norm.logpdf(c) + np.log1p(-c * np.sqrt(np.pi / 2) * special.erfcx(c / np.sqrt(2)))

    assert compute_log_gradients([0.0, c], [1.0, 1.0])[0] == pytest.approx(exact, rel=1e-11)


def test_knowledge_gradient_tries_each_arm_and_then_the_noisier_arm():
    arms = environment("gaussian", means=[0.0, 0.0], sd=[0.01, 1.0])
    played = list_actions(arms, "knowledge_gradient", 10)

    assert sorted(played[:2]) == [0, 1]
    assert played[2:] == [1] * 8


def test_knowledge_gradient_prefers_close_arms_after_many_pulls():
    player = KnowledgeGradient(Problem(n_arms=3, noise_sd=np.ones(3)), Streams(0, 8), budget=10**6)
    player.pulls[:] = np.array([[9000.0], [9000.0], [8000.0]])
    player.mean[:] = np.array([[0.0], [1.0], [0.9]])

    assert player.act(1).tolist() == [2] * 8


def test_knowledge_gradient_has_less_simple_regret_than_uniform_allocation():
    arms = environment("bernoulli", means=[0.8] + [0.4] * 9)
    agents = [agent("knowledge_gradient"), agent("fixed_budget")]

    rows = simulate(arms, agents, horizon=30, replications=1000, checkpoints=1).to_pandas()

    gradient, uniform = rows.groupby("agent", observed=True, sort=False)["simple_regret"].mean()
    assert gradient < uniform - 0.05  # the standard error is 0.008


@pytest.mark.parametrize("name", ["knowledge_gradient", "fixed_budget"])
def test_ties_favour_no_arm(name):
    equal = environment("bernoulli", means=[0.0] * 3)

    answers = simulate(equal, agent(name), horizon=3, replications=600).to_pandas(at=3)["answer"]

    assert stats.chisquare(np.bincount(answers)).pvalue > 0.001


def test_without_a_sampler_all_arms_take_turns():
    assert np.bincount(list_actions(ARMS, "fixed_budget", 12)).tolist() == [4, 4, 4]


@pytest.mark.parametrize("sampler", ["ucb1", "top_two_thompson", "sequential_halving"])
def test_fixed_budget_does_not_change_the_samplers_actions(sampler):
    assert list_actions(ARMS, agent("fixed_budget", sampler=sampler), 12) == list_actions(ARMS, sampler, 12)


def test_fixed_budget_ignores_the_samplers_stopping_rule():
    arms = environment("bernoulli", means=[0.0, 1.0])

    rows = simulate(arms, agent("fixed_budget", sampler="top_two_thompson", budget=40), horizon=50).to_pandas(at=50)

    assert set(zip(rows["samples"], rows["answer"], strict=True)) == {(40, 1)}


@pytest.mark.parametrize("sampler", ["oracle", "pooled_ucb", "delayed_ucb"])
def test_sampler_that_needs_more_than_rewards_is_rejected(sampler):
    with pytest.raises(UnsupportedProblem, match="the sampler"):
        simulate(ARMS, agent("fixed_budget", sampler=sampler), horizon=10)


class ListSampler:
    """Plays the arms in turn, and keeps the rewards of each replication in a list."""

    def __init__(self, problem, streams):
        self.n_arms = problem.n_arms
        self.rewards = [[] for _ in range(streams.size)]

    def act(self, t, context=None):
        return np.array([len(rewards) % self.n_arms for rewards in self.rewards])

    def update(self, t, action, feedback):
        for rewards, reward in zip(self.rewards, feedback.reward, strict=True):
            rewards.append(reward)


class MaskedListSampler(ListSampler):
    def update_some(self, t, action, feedback, seen):
        for lane in np.flatnonzero(seen):
            self.rewards[lane].append(feedback.reward[lane])


LOSSY = environment("bernoulli", means=[0.7, 0.2, 0.4], missing=0.4)


def test_sampler_learns_only_from_the_rewards_that_arrive():
    register_agent("list_sampler")(MaskedListSampler)
    alone, inside = (
        simulate(LOSSY, player, horizon=30, replications=6).to_pandas(at=30)["regret"].tolist()
        for player in (agent("list_sampler"), agent("fixed_budget", sampler="list_sampler"))
    )

    assert inside == alone
    assert len(set(alone)) > 1


def test_sampler_whose_update_cannot_be_masked_is_refused():
    register_agent("list_sampler")(ListSampler)

    with pytest.raises(BanditsError, match="define update_some"):
        simulate(LOSSY, agent("fixed_budget", sampler="list_sampler"), horizon=30, replications=6)
