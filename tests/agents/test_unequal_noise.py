"""Agents use the noise of each arm: declared levels in teams, and the learnt dispersion of bounded scores."""

from __future__ import annotations

import numpy as np
import pytest
from gossip import build, play
from scipy import stats

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.agents.multi_agent._evidence import arm_evidence, build_prior, likelihood_ratio

TEAM_AGENTS = (
    "centralised_ucb", "chawla_context_aware", "chawla_context_unaware", "clustered_thompson", "consensus_thompson",
    "consensus_ucb", "dducb", "full_sharing", "gosine", "gosine_async", "gosine_context_aware",
    "gosine_context_unaware", "isolated_ucb", "same_bandit_gosine", "sharing_ucb",
)  # fmt: skip  # a list of names
SD = np.array([0.1, 0.2, 0.1, 3.0, 0.0, 0.1, 0.15, 0.1])


def make_team(sd):
    arms = environment("gaussian", means=[0.5, 0.2, 0.9, -2.0, 0.6, 0.3, 0.4, 0.1], sd=sd)
    return environment("multi_agent", of=arms, n_learners=4, peers=2)


def measure_regret(instance, name, horizon):
    return simulate(instance, name, horizon=horizon, replications=8, checkpoints=1).to_pandas()["regret"].mean()


@pytest.mark.slow
@pytest.mark.parametrize("name", TEAM_AGENTS)
def test_one_noisy_arm_does_not_widen_the_bounds_of_the_others(name):
    horizon = 30_000 if name.startswith(("chawla", "gosine")) else 1500  # at first, these recommend the noisy arm

    assert measure_regret(make_team(SD), name, horizon) < 0.8 * measure_regret(make_team(SD.max()), name, horizon)


@pytest.mark.parametrize("player", [agent("gosine"), agent("isolated_ucb", tie="random")], ids=str)
def test_bonus_of_a_slot_has_the_noise_of_its_arm(player):
    env, team = build(make_team(SD), player.with_parameters(alpha=1.3))
    play(env, team, 90)

    index = team.reward_sum / team.pulls + 2 * SD[team.arms] * np.sqrt(1.3 * np.log(91) / team.pulls)

    assert (team.act(91) == np.take_along_axis(team.arms, index.argmax(axis=1)[:, None], axis=1)[:, 0]).all()


def test_bayes_factors_have_the_precision_of_the_arm():
    def log_marginal(*rewards):
        return stats.multivariate_normal(np.full(len(rewards), 0.3), 0.2 + np.eye(len(rewards)) / 7).logpdf(rewards)

    expected = log_marginal(0.4, 0.9, 0.1) - log_marginal(0.4, 0.9) - log_marginal(0.1)

    prior = build_prior(0.3, 0.2, True, np.array([1.0, 7.0]))
    assert arm_evidence(1, 2.0, 1.3, 1.0, 0.1, prior) == pytest.approx(expected)
    assert likelihood_ratio(0.1, 2.0, 1.3, 0.0, 0.0, 0.3, 0.2, True, 7.0) == pytest.approx(np.exp(expected))


def test_dispersion_is_the_variance_over_that_of_clicks():
    """Beta(6, 3) has a tenth of the variance of clicks with the same mean. Arm 1 pays only the ends of the range."""
    player = agent("horizon_index").build(Problem(n_arms=2, reward_range=(1.0, 5.0), horizon=10), Streams(size=2))
    rng = np.random.default_rng(0)

    for t in range(1, 1500):
        player.update(t, np.zeros(2, np.int64), Feedback(1 + 4 * rng.beta(6, 3, 2), np.zeros(2)))
        player.update(t, np.ones(2, np.int64), Feedback(1 + 4.0 * (rng.random(2) < 0.3), np.zeros(2)))

    assert player.dispersion[0] == pytest.approx(0.1, rel=0.1)
    assert player.dispersion[1].tolist() == [1.0, 1.0]


@pytest.mark.slow
def test_horizon_index_gains_on_steady_scores():
    """The control pays only the ends of the range, with the same means."""
    means = np.array([3.6, 4.0, 3.2, 3.8])
    scores = environment("arms", family="clipped_gaussian", means=means, sd=0.15, interval=[1, 5])
    clicks = environment("bernoulli", means=(means - 1) / 4)

    assert measure_regret(scores, "horizon_index", 3000) < 0.25 * 4 * measure_regret(clicks, "horizon_index", 3000)
