"""Discounted linear agents against weighted least squares, and the environment `changing_linear`."""

from __future__ import annotations

import math
from dataclasses import replace

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.errors import BadParameter, UnsupportedProblem

ARM_FEATURES = environment("changing_linear", n_arms=4, n_features=3, starts=[1, 20])
SHARED_CONTEXT = environment("changing_linear", n_arms=3, n_features=2, shared=True, drift=0.1, sd=0.5)
ABRUPT_CHANGES = environment(
    "changing_linear", n_arms=20, n_features=2, starts=[1, 1001, 2001], parameters=[[1, 0], [-1, 0], [0, 1]]
)


def fit_discounted_ridge(record, d, gamma, ridge, t):
    """Theta and the matrices V and W of its spread, from pairs of a round and an observation."""
    v = ridge * np.eye(d)
    w = ridge * np.eye(d)
    moment = np.zeros(d)
    for s, x, reward in record:
        weight = gamma ** (t - s)
        v = v + weight * np.outer(x, x)
        w = w + weight**2 * np.outer(x, x)
        moment += weight * reward * x
    return np.linalg.solve(v, moment), v, w


@pytest.mark.slow
@pytest.mark.parametrize("env_spec", [ARM_FEATURES, SHARED_CONTEXT], ids=["one parameter", "one per arm"])
def test_d_linucb_matches_weighted_least_squares(env_spec):
    """The index, written out, of every arm in 60 rounds; some replications do not learn in some rounds."""
    gamma = 0.9
    ridge = 0.5
    size = 4
    env = env_spec.build(Streams(5, size))
    player = agent("d_linucb", gamma=gamma, ridge=ridge, delta=0.1).build(env.problem, Streams(5, size))
    n_arms = env.problem.n_arms
    d = env.problem.context.n_features
    disjoint = not env.problem.context.per_arm
    n_models = n_arms if disjoint else 1
    scale = float(env.problem.noise_sd.max())
    records = [[[] for _ in range(n_models)] for _ in range(size)]
    latest = np.zeros(size, dtype=int)

    for t in range(1, 61):
        x = env.observe(t).copy()
        action = player.act(t, x).copy()
        features = x[:, None].repeat(n_arms, axis=1) if disjoint else x
        discounted_rounds = (1 - gamma ** (2 * (t - 1))) / (1 - gamma**2)
        log_determinant = d * n_models * math.log(1 + discounted_rounds / (d * n_models * ridge))
        beta = math.sqrt(ridge * n_models) + scale * math.sqrt(2 * math.log(10) + log_determinant)  # 10 = 1 / delta

        for b in range(size):
            index = []
            for a in range(n_arms):
                theta, v, w = fit_discounted_ridge(records[b][a if disjoint else 0], d, gamma, ridge, latest[b])
                u = np.linalg.solve(v, features[:, a, b])
                index.append(theta @ features[:, a, b] + beta * math.sqrt(u @ w @ u))
            assert index[action[b]] == pytest.approx(max(index), rel=1e-10)

        feedback = env.step(t, action)
        seen = (np.arange(size) + t) % 3 > 0
        player.update_some(t, action, feedback, seen)
        for b in np.flatnonzero(seen):
            latest[b] = t
            record = records[b][action[b] if disjoint else 0]
            record.append((t, features[:, action[b], b].copy(), feedback.reward[b]))


def test_samples_have_the_covariance_of_the_estimate():
    """20,000 replications that have seen the same five observations: mean theta, covariance R^2 V^-1 W V^-1."""
    size = 20_000
    gamma = 0.7
    ridge = 0.5
    env = environment("linear", features=[[1.0, 0.0], [0.6, 0.8]], parameter=[1.0, 0.5], sd=0.0).build(Streams(1, size))
    player = agent("d_lin_ts", gamma=gamma, ridge=ridge, scale=2.0).build(env.problem, Streams(1, size))
    record = []

    for t in range(1, 6):
        x = env.observe(t)
        player.act(t, x)
        action = np.full(size, t % 2)
        feedback = env.step(t, action)
        player.update(t, action, feedback)
        record.append((t, x[:, t % 2, 0], feedback.reward[0]))

    theta, v, w = fit_discounted_ridge(record, 2, gamma, ridge, 5)
    drawn = player.models.sample(6, player.scale, Streams(1, size).agent)[:, 0]
    inverse = np.linalg.inv(v)
    covariance = 4.0 * inverse @ w @ inverse
    assert drawn.mean(axis=1) == pytest.approx(theta, abs=4 * math.sqrt(covariance.max() / size))
    assert np.cov(drawn) == pytest.approx(covariance, abs=4 * math.sqrt(2 / size) * covariance.max())


@pytest.mark.parametrize(
    ("link", "discounted", "undiscounted"),
    [("identity", "d_lin_ts", "lin_ts"), ("logistic", "d_logistic_thompson", "logistic_thompson")],
)
def test_gamma_one_equals_undiscounted_thompson_sampling(link, discounted, undiscounted):
    logs = [
        simulate(ARM_FEATURES.with_parameters(link=link), spec, horizon=300, replications=8)
        for spec in (agent(discounted, gamma=1), agent(undiscounted))
    ]

    assert logs[0].to_pandas()["regret"].to_numpy() == pytest.approx(logs[1].to_pandas()["regret"].to_numpy())


def test_default_discount_matches_the_paper():
    """The paper's first experiment: d = 2, T = 6000, and a parameter that travels 4 + sqrt(2)."""
    problem = environment("linear", n_arms=50, n_features=2).build(Streams(0, 2)).problem
    player = agent("d_linucb", variation=4 + math.sqrt(2)).build(replace(problem, horizon=6000), Streams(0, 2))

    assert player.gamma == pytest.approx(0.9941173985691094, rel=1e-12)


@pytest.mark.slow
def test_discounting_costs_before_a_change_and_pays_after():
    regret = {}
    for name in ("d_linucb", "d_lin_ts", "linucb", "lin_ts"):
        parameters = {"variation": 4.0} if name.startswith("d_") else {}
        log = simulate(
            ABRUPT_CHANGES, agent(name, **parameters), horizon=3000, replications=20, checkpoints=[1000, 3000]
        ).to_pandas()
        regret[name] = [log[log.t == t]["regret"].mean() for t in (1000, 3000)]

    for discounted, undiscounted in (("d_linucb", "linucb"), ("d_lin_ts", "lin_ts")):
        assert regret[discounted][0] > regret[undiscounted][0]
        assert regret[discounted][1] < 0.6 * regret[undiscounted][1]


# --- the environment


def test_parameters_change_at_the_given_rounds():
    env = ABRUPT_CHANGES.build(Streams(3, 2))
    seen = {}

    for t in (1, 1000, 1001, 2000, 2001, 2002):
        x = env.observe(t)
        seen[t] = env.theta[:, 0, 1].tolist()
        assert env.means[:, 1] == pytest.approx(x[:, :, 1].T @ env.theta[:, 0, 1])

    assert seen == {1: [1, 0], 1000: [1, 0], 1001: [-1, 0], 2000: [-1, 0], 2001: [0, 1], 2002: [0, 1]}


def test_drawn_parameter_is_that_of_linear_until_an_independent_draw_at_the_change_point():
    options = {"features": "cube", "shared": True, "link": "logistic", "parameter_norm": 2.5}
    changing = environment("changing_linear", n_arms=3, n_features=2, starts=[1, 3], **options).build(Streams(4, 400))
    stationary = environment("linear", n_arms=3, n_features=2, **options).build(Streams(4, 400))

    for t in (1, 2):
        np.testing.assert_array_equal(changing.observe(t), stationary.observe(t))
        np.testing.assert_array_equal(changing.means, stationary.means)

    changing.observe(3)
    assert np.linalg.norm(changing.theta, axis=0) == pytest.approx(2.5)
    assert abs(np.corrcoef(changing.theta.ravel(), stationary.theta.ravel())[0, 1]) < 0.1


def test_parameter_norm_is_that_of_the_longest_given_parameter():
    spec = ABRUPT_CHANGES.with_parameters(parameters=[[1, 0], [3, -4], [0, 2]])

    assert spec.build(Streams(0, 2)).problem.context.parameter_norm == 5


def test_drift_has_the_given_step_length():
    """In 20 dimensions a step of 1 % is nearly all across the parameter: its length stays, and it moves by 0.01 S."""
    env = environment("changing_linear", n_arms=2, n_features=20, drift=0.01, parameter_norm=3.0).build(Streams(4, 400))
    env.observe(1)
    before = env.theta.copy()
    env.observe(2)
    steps = np.linalg.norm(env.theta - before, axis=0)

    assert np.sqrt((steps**2).mean()) == pytest.approx(0.03 * math.sqrt(19 / 20), rel=0.04)
    assert np.linalg.norm(env.theta, axis=0) == pytest.approx(3.0)


@pytest.mark.parametrize(
    ("parameters", "message"),
    [
        ({"starts": [2, 5]}, "starts must be increasing rounds, the first one 1"),
        ({"starts": []}, "starts must be increasing rounds"),
        ({"drift": -0.1}, "drift must be at least 0"),
        ({"parameters": [[1, 0]], "starts": [1, 5]}, "parameters must be 2 lists, one for each of starts, got 1"),
        ({"parameters": [[1, 0]], "drift": 0.1}, "Remove parameters"),
        ({"parameters": [[1, 0, 0]]}, "parameter must be 2 numbers"),
    ],
)
def test_invalid_environment_parameter_is_rejected(parameters, message):
    with pytest.raises(BadParameter, match=message):
        environment("changing_linear", n_arms=2, n_features=2, **parameters).build(Streams(0, 2))


@pytest.mark.parametrize(
    ("parameters", "horizon", "error", "message"),
    [
        ({"gamma": 0.0}, 10, BadParameter, "gamma must lie in"),
        ({"variation": 0.0}, 10, BadParameter, "variation must be positive"),
        ({}, None, UnsupportedProblem, "needs the horizon to choose the discount"),
        ({"variation": 100.0}, 10, UnsupportedProblem, "gives no discount for T = 10"),
    ],
)
@pytest.mark.parametrize("name", ["d_linucb", "d_lin_ts"])
def test_invalid_discount_is_rejected(name, parameters, horizon, error, message):
    problem = replace(ARM_FEATURES.build(Streams(0, 2)).problem, horizon=horizon)

    with pytest.raises(error, match=message):
        agent(name, **parameters).build(problem, Streams(0, 2))
