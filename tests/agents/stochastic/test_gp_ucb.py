"""GP-UCB and GP Thompson sampling against the textbook posterior."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, simulate
from bandits.errors import BadParameter, BanditsError

PRICES = [5.0, 7.0, 8.0, 12.0]
LENGTH = 0.4  # as a share of 12 - 5
CENTER = 2.0
SPREAD = 0.7
NOISE = np.array([0.5, 1.0, 0.3, 2.0])


def covariance(x, y):
    """Matern's of order 5/2."""
    r = math.sqrt(5) * np.abs(np.subtract.outer(x, y)) / (7 * LENGTH)
    return SPREAD**2 * (1 + r + r**2 / 3) * np.exp(-r)


def compute_posterior(played, rewards):
    """Mean and covariance of the means after rewards: Rasmussen and Williams (2006), equations (2.23) and (2.24)."""
    x = np.array(PRICES)
    y = np.array(PRICES)[played]
    gain = covariance(x, y) @ np.linalg.inv(covariance(y, y) + np.diag(NOISE[played] ** 2))
    return CENTER + gain @ (np.array(rewards) - CENTER), covariance(x, x) - gain @ covariance(y, x)


@pytest.mark.parametrize("name", ["gp_ucb", "gp_thompson"])
def test_posterior_and_actions_match_the_textbook(name):
    size = 3
    problem = Problem(n_arms=4, noise_sd=NOISE)
    prior = {"positions": PRICES, "length": LENGTH, "center": CENTER, "spread": SPREAD}
    player = agent(name, **prior).build(problem, Streams(1, size))
    source = Streams(2, size)
    draws = Streams(1, size).agent
    played = [[] for _ in range(size)]
    rewards = [[] for _ in range(size)]

    for t in range(1, 31):
        seen = source.context.uniform(t) < 0.8  # some rewards never arrive
        scores = np.empty((4, size))
        for b in range(size):
            mean, cov = compute_posterior(played[b], rewards[b])
            np.testing.assert_allclose(player.mean[:, b], mean, atol=1e-6)
            np.testing.assert_allclose(player.root[..., b] @ player.root[..., b].T, cov, atol=1e-6)
            if name == "gp_ucb":
                beta = 2 * math.log(4 * t**2 * math.pi**2 / (6 * 0.1))
                scores[:, b] = mean + 0.45 * np.sqrt(beta * np.diag(cov))
            else:
                scores[:, b] = mean + player.root[..., b] @ draws.normals(t, 4)[:, b]

        action = player.act(t).copy()
        assert (action == scores.argmax(axis=0)).all()

        reward = 2.0 + source.reward.normal(t)
        player.update_some(t, action, Feedback(reward, reward), seen)
        for b in np.flatnonzero(seen):
            played[b].append(int(action[b]))
            rewards[b].append(reward[b])


def test_width_follows_c_and_delta_and_the_default_prior_spans_the_interval():
    player = agent("gp_ucb", c=0.7, delta=0.3).build(Problem(n_arms=4, reward_range=(-0.2, 1.4)), Streams(1, 2))

    player.act(5)

    beta = 2 * math.log(4 * 5**2 * math.pi**2 / (6 * 0.3))
    assert player._scores == pytest.approx(0.6 + 0.7 * math.sqrt(beta) * 0.8, abs=1e-5)


@pytest.mark.parametrize("name", ["gp_ucb", "gp_thompson", "gp_ei", "gp_kg"])
def test_scale_replaces_the_noise_level_of_the_problem(name):
    prior = {"positions": PRICES, "length": LENGTH, "center": CENTER, "spread": SPREAD}
    player = agent(name, scale=NOISE[2], **prior).build(Problem(n_arms=4, noise_sd=np.ones(4)), Streams(1, 2))

    player.update(1, np.full(2, 2), Feedback(np.full(2, 3.1), np.zeros(2)))

    mean, _ = compute_posterior([2], [3.1])
    assert player.estimate_rewards()[:, 0] == pytest.approx(mean, abs=1e-6)


def test_random_ties_are_uniform_among_equal_prior_means():
    player = agent("gp_ucb", c=0.0, tie="random").build(Problem(n_arms=4, reward_range=(0.0, 1.0)), Streams(1, 1000))

    assert np.bincount(player.act(1)) / 1000 == pytest.approx([0.25] * 4, abs=0.05)


def test_smooth_means_are_similar_where_arms_are_close():
    """Correlations of 10,000 draws: neighbours of 11 arms are a tenth of the row apart."""
    for env, law in (("gaussian", "smooth:0.2"), ("bernoulli", "smooth:0.05,0.15,0.2")):
        means = environment(env, prior=law, n_arms=11).build(Streams(1, 10_000)).means
        correlations = np.corrcoef(means)
        for distance in (0.1, 0.2, 0.5):
            r = math.sqrt(5) * distance / 0.2
            expected = (1 + r + r**2 / 3) * math.exp(-r)
            assert correlations[0, round(10 * distance)] == pytest.approx(expected, abs=0.04)

    assert means.min() > 0.05
    assert means.max() < 0.15
    np.testing.assert_allclose(np.quantile(means, [0.25, 0.5, 0.75]), [0.075, 0.1, 0.125], atol=0.002)


def test_gp_agents_beat_independent_thompson_sampling_on_smooth_means():
    known = {"center": 0.0, "spread": 1.0}
    agents = [agent("gp_ucb", **known), agent("gp_thompson", **known), agent("thompson_gaussian")]
    log = simulate(environment("gaussian", prior="smooth", n_arms=30), agents, horizon=500, replications=50)

    ucb, thompson, independent = log.summary().regret

    assert max(ucb, thompson) < 0.6 * independent
    assert log.summary().bound.isna().all()  # that of Lai and Robbins holds for arms that tell nothing of each other


def test_arms_at_one_position_and_without_noise_do_no_harm():
    env = environment("gaussian", means=[0.1, 0.2, 0.9], sd=0.0)
    spec = agent("gp_thompson", positions=[0, 0, 1], center=0.5, spread=0.5)

    (regret,) = simulate(env, spec, horizon=100, replications=20).summary().regret

    assert regret < 20


def test_positions_can_have_several_numbers_or_come_with_the_problem():
    """Arms 0 and 1 are alike in the first number, 0 and 2 in the second."""
    plane = agent("gp_ucb", positions=[[1, 10], [1, 30], [5, 10]]).build(
        Problem(n_arms=3, reward_range=(0.0, 1.0)), Streams(0, 2)
    )
    corner = plane.root[..., 0] @ plane.root[..., 0].T

    assert corner[0, 1] == pytest.approx(corner[0, 2])
    assert corner[1, 2] < corner[0, 1]

    known = agent("gp_ucb").build(
        Problem(n_arms=3, reward_range=(-1.0, 1.0), arm_values=np.array([1.0, 1.1, 2.0])), Streams(0, 2)
    )
    assert known.root[1, 0, 0] > 0.8 > 0.1 > known.root[2, 0, 0]


def test_unbounded_rewards_require_center_and_spread():
    """With a prior around 0, the agent would stay on the first arm of these for ever."""
    shop = environment("gaussian", means=[1000.0, 1080.0, 1060.0], sd=10.0)

    with pytest.raises(BanditsError, match=r"pass center=.*spread="):
        simulate(shop, agent("gp_ucb", center=1000.0), horizon=10)

    (regret,) = simulate(shop, agent("gp_ucb", center=1000.0, spread=50.0), horizon=300).summary().regret
    assert regret < 1000


def test_gp_agent_is_skipped_with_shuffled_arms():
    env = environment("bernoulli", means=[0.1, 0.2, 0.3])
    agents = [agent("gp_thompson"), agent("uniform")]
    with pytest.warns(UserWarning, match="gp_thompson.* shuffled"):
        log = simulate(env, agents, horizon=10, shuffle_arms=True)

    assert log.summary().agent.tolist() == ["uniform"]


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"length": 0.0}, "length must be at least"),
        ({"length": math.nan}, "length"),
        ({"spread": math.inf}, "spread positive and finite"),
        ({"positions": [1.0]}, "positions must have one number, .* for each of the 2 arms"),
        ({"positions": [[1.0], [1.0, 2.0]]}, "of equal length, for each"),
        ({"positions": [[], []]}, "of equal length, for each"),
        ({"positions": [1.0, math.nan]}, "positions"),
        ({"positions": [1.0, 1e300]}, "positions must"),
        ({"c": -1.0}, "c must be at least 0"),
        ({"delta": 1.0}, "delta must lie in"),
    ],
)
def test_invalid_parameter_is_rejected(parameters, message):
    with pytest.raises((BadParameter, ValueError), match=message):
        simulate(environment("bernoulli", means=[0.1, 0.2]), agent("gp_ucb", **parameters), horizon=5)


@pytest.mark.parametrize("prior", ["smooth:0", "smooth:-1", "smooth:a"])
def test_smooth_prior_needs_a_length(prior):
    with pytest.raises((BadParameter, ValueError), match="smooth"):
        environment("gaussian", prior=prior, n_arms=3).build(Streams(0, 2))
