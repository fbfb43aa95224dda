"""Linear agents against their formulas, on one logged history, with every parameter away from its default."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest
from scipy.linalg import block_diag
from scipy.optimize import brentq
from scipy.special import expit

from bandits import Context, Feedback, Problem, Streams, agent

K = 3
D = 2
HORIZON = 500
NOISE_SD = 0.4  # R: the largest of the arms' levels
FEATURE_NORM = 1.7  # L
PARAMETER_NORM = 2.3  # S
CONTEXT = Context(n_features=D, per_arm=True, feature_norm=FEATURE_NORM, parameter_norm=PARAMETER_NORM)
GAUSSIAN = Problem(n_arms=K, noise_sd=np.array([0.1, NOISE_SD, 0.2]), horizon=HORIZON, context=CONTEXT)
CLICKS = Problem(n_arms=K, reward_range=(0.0, 1.0), horizon=HORIZON, context=CONTEXT)

# Seven logged rounds, and the features of round 8, in which the scores are compared
ARMS = [0, 2, 1, 2, 2, 0, 2]
REWARDS = np.array([0.9, 0.2, 0.6, 0.0, 0.3, 1.0, 0.1])
N = len(ARMS)
NOW = N + 1
FEATURES = np.random.default_rng(0).uniform(-1, 1, (NOW, K, D))

both_models = pytest.mark.parametrize("disjoint", [False, True], ids=["shared", "disjoint"])


def make_context(t, size=2):
    return np.repeat(FEATURES[t - 1].T[..., None], size, axis=2)


def train_agent(spec, problem=GAUSSIAN, size=2):
    """Return the agent after the logged rounds, which are the same in all lanes."""
    player = spec.build(problem, Streams(1, size))
    for t, (arm, reward) in enumerate(zip(ARMS, REWARDS, strict=True), start=1):
        player.act(t, make_context(t, size))
        player.update(t, np.full(size, arm), Feedback(np.full(size, reward), np.zeros(size)))
    return player


def compute_scores(player):
    """Return the agent's scores in the round after the log, in the first lane, (K,)."""
    scores = np.empty((K, 2))
    player.score(NOW, make_context(NOW), scores)
    return scores[:, 0]


def draw_normals(n):
    """Return the agent's normal numbers in the round after the log, in the first lane."""
    return Streams(1, 2).agent.normals(NOW, n)[:, 0]


class Regression:
    """Discounted ridge regression on the log. A disjoint model has features that are 0 outside the arm's block."""

    def __init__(self, ridge, disjoint=False, gamma=1.0):
        features = np.array([block_diag(*x) for x in FEATURES]) if disjoint else FEATURES
        self.n_models = K if disjoint else 1
        self.d = D * self.n_models
        self.played = features[range(N), ARMS]
        self.x = features[-1]

        weights = gamma ** (N - np.arange(1, NOW))
        self.V = ridge * np.eye(self.d) + (weights * self.played.T) @ self.played
        self.W = ridge * np.eye(self.d) + (weights**2 * self.played.T) @ self.played
        inverse = np.linalg.inv(self.V)
        self.theta = inverse @ self.played.T @ (weights * REWARDS)

        self.means = self.x @ self.theta
        self.widths = np.sqrt(np.diag(self.x @ inverse @ self.W @ inverse @ self.x.T))


def compute_deviation(v, w):
    """Return the agent's draw from N(0, V^-1 W V^-1). Without a discount, W is V."""
    return np.linalg.solve(v, np.linalg.cholesky(w) @ draw_normals(len(v)))


# --- optimism


@pytest.mark.parametrize("name", ["linucb", "linucb_disjoint"])
@pytest.mark.parametrize(
    ("parameters", "alpha"), [({"alpha": 0.7}, 0.7), ({"delta": 0.2}, 1 + np.sqrt(np.log(2 / 0.2) / 2))]
)
def test_linucb_scores_are_upper_confidence_bounds(name, parameters, alpha):
    player = train_agent(agent(name, ridge=0.3, **parameters), CLICKS)

    fit = Regression(0.3, disjoint=name == "linucb_disjoint")
    assert compute_scores(player) == pytest.approx(fit.means + alpha * fit.widths)


@pytest.mark.parametrize(
    ("problem", "ridge", "scale"),
    [
        (replace(CLICKS, reward_range=(-0.4, 1.2)), 0.3, 1.6),
        (GAUSSIAN, 0.01, NOISE_SD),
        (GAUSSIAN, 0.09, 0.3 * PARAMETER_NORM),
        (GAUSSIAN, 4.0, 1.0),
    ],
    ids=["interval", "noise level", "size of the means", "means count as 1 at most"],
)
def test_default_alpha_of_linucb_is_in_units_of_the_reward_scale(problem, ridge, scale):
    player = agent("linucb", ridge=ridge).build(problem, Streams(1, 2))

    assert player.alpha == pytest.approx(scale * (1 + np.sqrt(np.log(2 / 0.05) / 2)))


def test_linucb_learns_the_scale_of_rewards_in_a_wide_interval():
    player = train_agent(agent("linucb"), replace(CLICKS, reward_range=(-30.0, 70.0)))

    fit = Regression(1e-6)
    alpha = REWARDS.std() * (1 + np.sqrt(np.log(2 / 0.05) / 2))
    assert player.models.ridge == pytest.approx(1e-6)
    assert compute_scores(player) == pytest.approx(fit.means + alpha * fit.widths, rel=1e-4)


@both_models
def test_oful_radius_follows_the_determinant(disjoint):
    player = train_agent(agent("oful", delta=0.2, scale=0.7, parameter_norm=1.4, ridge=0.3, disjoint=disjoint))

    fit = Regression(0.3, disjoint)
    volume = np.sqrt(np.linalg.det(fit.V) / 0.3**fit.d)
    beta = 0.7 * np.sqrt(2 * np.log(volume / 0.2)) + np.sqrt(0.3 * fit.n_models) * 1.4
    assert compute_scores(player) == pytest.approx(fit.means + beta * fit.widths)


@both_models
@pytest.mark.parametrize(("given", "feature_norm"), [(None, FEATURE_NORM), (2.6, 2.6)])
def test_closed_radius_of_oful_follows_the_feature_norm(given, feature_norm, disjoint):
    player = train_agent(agent("oful", radius="closed", delta=0.2, feature_norm=given, ridge=0.3, disjoint=disjoint))

    fit = Regression(0.3, disjoint)
    growth = 1 + N * feature_norm**2 / 0.3
    beta = NOISE_SD * np.sqrt(fit.d * np.log(growth / 0.2)) + np.sqrt(0.3 * fit.n_models) * PARAMETER_NORM
    assert compute_scores(player) == pytest.approx(fit.means + beta * fit.widths)


@pytest.mark.parametrize(("reward_range", "largest_reward"), [((-0.8, 0.3), 0.8), ((0.0, 1.6), 1.0)])
def test_unknown_parameter_norm_is_the_largest_reward_over_the_feature_norm(reward_range, largest_reward):
    short_features = Context(n_features=D, per_arm=True, feature_norm=0.6)
    problem = Problem(n_arms=K, reward_range=reward_range, context=short_features)

    player = agent("oful", scale=0.7, ridge=0.3).build(problem, Streams(1, 2))

    assert player.beta(1) == pytest.approx(0.7 * np.sqrt(2 * np.log(1 / 0.05)) + np.sqrt(0.3) * largest_reward / 0.6)


@both_models
@pytest.mark.parametrize("gamma", [0.8, 1.0])
def test_d_linucb_scores_are_discounted_upper_confidence_bounds(gamma, disjoint):
    radius = {"delta": 0.2, "scale": 0.7, "parameter_norm": 1.4, "feature_norm": 2.6}
    player = train_agent(agent("d_linucb", gamma=gamma, alpha=0.6, ridge=0.3, disjoint=disjoint, **radius))

    fit = Regression(0.3, disjoint, gamma)
    discounted_rounds = sum(gamma ** (2 * age) for age in range(N))
    log_determinant = fit.d * np.log(1 + 2.6**2 * discounted_rounds / (fit.d * 0.3))
    beta = np.sqrt(0.3 * fit.n_models) * 1.4 + 0.7 * np.sqrt(2 * np.log(1 / 0.2) + log_determinant)
    assert compute_scores(player) == pytest.approx(fit.means + 0.6 * beta * fit.widths)


@pytest.mark.parametrize("name", ["d_linucb", "d_lin_ts", "d_logistic_thompson"])
def test_default_discount_counts_the_parameters_of_all_arms(name):
    player = agent(name, variation=7.0, disjoint=True).build(CLICKS, Streams(1, 2))

    assert player.models.gamma == pytest.approx(1 - (7 / (D * K * HORIZON)) ** (2 / 3))


# --- sampling


@both_models
@pytest.mark.parametrize(("spec", "gamma"), [(agent("lin_ts"), 1.0), (agent("d_lin_ts", gamma=0.8), 0.8)])
@pytest.mark.parametrize(
    ("parameters", "scale", "ridge"),
    [
        ({"scale": 0.7, "ridge": 0.3}, 0.7, 0.3),
        ({}, NOISE_SD, D * (NOISE_SD / PARAMETER_NORM) ** 2),
        ({"scale": 3.0}, 3.0, 1.0),
        ({"scale": 1e-9}, PARAMETER_NORM / 1000, D / 1000**2),
    ],
    ids=["given", "default", "ridge at most 1", "scale at least S / 1000"],
)
def test_linear_thompson_scores_are_a_posterior_draw(parameters, scale, ridge, spec, gamma, disjoint):
    player = train_agent(spec.with_parameters(disjoint=disjoint, **parameters))

    fit = Regression(ridge, disjoint, gamma)
    sample = fit.theta + scale * compute_deviation(fit.V, fit.W)
    assert compute_scores(player) == pytest.approx(fit.x @ sample)
    assert player.estimate_rewards(make_context(NOW))[:, 0] == pytest.approx(fit.means)


def find_logistic_mode(mean, variance, reward):
    """Solve ``z = mean + (reward - sigmoid(z)) variance``."""
    return brentq(lambda z: mean + (reward - expit(z)) * variance - z, -50, 50)


@both_models
@pytest.mark.parametrize(
    ("spec", "gamma"), [(agent("logistic_thompson"), 1.0), (agent("d_logistic_thompson", gamma=0.8), 0.8)]
)
def test_logistic_thompson_scores_are_a_draw_from_the_laplace_approximation(spec, gamma, disjoint):
    player = train_agent(spec.with_parameters(v=0.7, ridge=0.3, disjoint=disjoint), CLICKS)

    fit = Regression(0.3, disjoint)
    prior = v = w = 0.3 * np.eye(fit.d)
    moment = mode = np.zeros(fit.d)
    for x, reward in zip(fit.played, REWARDS, strict=True):
        z = find_logistic_mode(x @ mode, x @ np.linalg.solve(v, x), reward)
        weight = expit(z) * (1 - expit(z))
        response = z + (reward - expit(z)) / weight
        v = prior + gamma * (v - prior) + weight * np.outer(x, x)
        w = prior + gamma**2 * (w - prior) + weight * np.outer(x, x)
        moment = gamma * moment + weight * response * x
        mode = np.linalg.solve(v, moment)

    assert compute_scores(player) == pytest.approx(fit.x @ (mode + 0.7 * compute_deviation(v, w)))
    assert player.estimate_rewards(make_context(NOW))[:, 0] == pytest.approx(expit(fit.x @ mode))


@pytest.mark.parametrize(("given", "prior_sd"), [(None, PARAMETER_NORM), (0.7, 0.7)])
def test_bootstrap_replicates_start_from_a_normal_prior(given, prior_sd):
    player = agent("bootstrapped_linear", prior_sd=given).build(GAUSSIAN, Streams(1, 500))

    assert player.models.theta.std() == pytest.approx(prior_sd, rel=0.03)  # 4 standard errors


def test_poisson_bootstrap_leaves_out_a_reward_with_probability_one_over_e():
    player = agent("bootstrapped_linear", weights="poisson", prior_sd=0.0).build(GAUSSIAN, Streams(1, 500))

    player.update(1, player.act(1, make_context(1, 500)), Feedback(np.ones(500), np.zeros(500)))

    assert np.mean(player.models.theta[0] == 0) == pytest.approx(1 / np.e, abs=0.03)  # 4 standard errors


def test_bootstrap_plays_by_one_replicate_and_estimates_by_all():
    player = train_agent(agent("bootstrapped_linear", replicates=4, disjoint=True), size=20)

    action = player.act(NOW, make_context(NOW, 20))

    predictions = np.einsum("ki,ijkb->jkb", FEATURES[-1], player.models.theta.reshape(D, 4, K, 20))
    drawn = Streams(1, 20).agent.integers(NOW, 4)
    np.testing.assert_array_equal(action, predictions[drawn, :, range(20)].argmax(axis=1))
    assert player.estimate_rewards(make_context(NOW, 20)) == pytest.approx(predictions.mean(axis=0))


# --- exploration around the greedy arm


@both_models
@pytest.mark.parametrize(
    ("parameters", "epsilon"),
    [
        ({"epsilon": 0.35}, 0.35),
        ({"decay": True, "c": 0.2}, 0.2 * (K * D * np.log(NOW + 1) / NOW) ** (1 / 3)),
        ({"decay": True, "c": 3.0}, 1.0),
    ],
)
def test_epsilon_greedy_explores_uniformly_with_probability_epsilon(parameters, epsilon, disjoint):
    player = train_agent(agent("epsilon_greedy_linear", ridge=0.3, disjoint=disjoint, **parameters), size=4000)

    frequencies = np.bincount(player.act(NOW, make_context(NOW, 4000))) / 4000

    fit = Regression(0.3, disjoint)
    assert player.epsilon(NOW) == pytest.approx(epsilon)
    assert frequencies == pytest.approx(epsilon / K + (1 - epsilon) * np.eye(K)[fit.means.argmax()], abs=0.03)


def weigh_inverse_gaps(predictions, gamma):
    p = 1 / (K + gamma * (predictions.max() - predictions))
    p[predictions.argmax()] += 1 - p.sum()
    return p


def compute_probabilities(player):
    player.act(NOW, make_context(NOW))
    return player._probabilities[:, 0]


def test_squarecb_weighs_the_gaps_of_the_regression_by_gamma():
    player = train_agent(agent("squarecb", gamma=13.0, ridge=0.3))

    assert compute_probabilities(player) == pytest.approx(weigh_inverse_gaps(Regression(0.3).means, 13.0))


@both_models
def test_default_gamma_of_squarecb_follows_the_regret_of_ridge_regression(disjoint):
    player = train_agent(agent("squarecb", delta=0.2, scale=0.7, ridge=0.3, disjoint=disjoint))

    fit = Regression(0.3, disjoint)
    regret = 0.7**2 * fit.d * np.log(1 + HORIZON * FEATURE_NORM**2 / (0.3 * fit.d))
    regret += 0.3 * fit.n_models * PARAMETER_NORM**2
    gamma = np.sqrt(K * HORIZON / (regret + 0.7**2 * np.log(2 / 0.2)))
    assert compute_probabilities(player) == pytest.approx(weigh_inverse_gaps(fit.means, gamma))


def test_default_gamma_of_squarecb_is_divided_by_a_learnt_noise_level():
    player = train_agent(agent("squarecb"), replace(CLICKS, reward_range=(-30.0, 70.0)))

    regret = D * np.log(1 + HORIZON * FEATURE_NORM**2 / (1e-6 * D))
    gamma = np.sqrt(K * HORIZON / (regret + np.log(2 / 0.05))) / REWARDS.std()
    assert compute_probabilities(player) == pytest.approx(weigh_inverse_gaps(Regression(1e-6).means, gamma), rel=1e-4)


@pytest.mark.parametrize(
    "name",
    [
        "linucb_disjoint",
        "d_linucb",
        "d_lin_ts",
        "logistic_thompson",
        "d_logistic_thompson",
        "bootstrapped_linear",
        "neural_ucb",
        "neural_linear",
    ],
)
def test_random_ties_are_uniform_among_arms_with_equal_features(name):
    small_network = {"units": 3, "memory": 1} if name.startswith("neural") else {}
    player = agent(name, tie="random", **small_network).build(CLICKS, Streams(1, 1000))

    action = player.act(1, np.ones((D, K, 1000)))

    assert np.bincount(action, minlength=K) / 1000 == pytest.approx(1 / K, abs=0.06)  # 4 standard errors
