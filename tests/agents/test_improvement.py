"""Expected improvement and the knowledge gradient against numerical integration."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy.integrate import quad
from scipy.stats import norm

from bandits import Feedback, Policy, Problem, Streams, agent
from bandits.agents._improvement import compute_expected_excess, compute_knowledge_gradient


def compute_gradient(intercepts, slopes):
    size = len(intercepts)
    return compute_knowledge_gradient(
        np.array(intercepts, dtype=float), np.array(slopes, dtype=float), np.empty(size, dtype=np.int64), np.empty(size)
    )


def test_knowledge_gradient_matches_closed_forms():
    assert compute_gradient([0, 0], [1, 0]) == pytest.approx(1 / math.sqrt(2 * math.pi), abs=1e-14)
    assert compute_gradient([0, 1], [1, 0]) == pytest.approx(norm.pdf(1) - norm.cdf(-1), abs=1e-14)  # 0.0833155
    assert compute_gradient([3, 1, 2], [0.5, 0.5, 0.5]) == 0


@pytest.mark.parametrize("size", [2, 5, 30])
def test_knowledge_gradient_matches_numerical_integration(size):
    rng = np.random.default_rng(size)
    intercepts, slopes = rng.normal(size=(2, size))
    slopes[: size // 3] = slopes[0]  # some of the same slope

    slope_gaps = np.subtract.outer(slopes, slopes)
    corners = ((intercepts[:, None] - intercepts) / (slope_gaps + np.eye(size) + (slope_gaps == 0))).ravel()
    points = np.unique(np.clip([-9, 9, *corners, *-corners], -9, 9))
    nodes, weights = np.polynomial.legendre.leggauss(20)
    middle = (points[1:] + points[:-1]) / 2
    half = np.diff(points) / 2
    z = (middle[:, None] + half[:, None] * nodes).ravel()
    expected_maximum = (
        (intercepts[:, None] + slopes[:, None] * z).max(axis=0) * norm.pdf(z) * (half[:, None] * weights).ravel()
    ).sum()

    assert compute_gradient(intercepts, slopes) == pytest.approx(expected_maximum - intercepts.max(), abs=1e-10)


@pytest.mark.parametrize("c", [-20.0, -2.0, 0.0, 0.5, 2.99, 3.01, 8.0])
def test_expected_excess_matches_numerical_integration(c):
    value = quad(lambda z: (z - c) * norm.pdf(z), c, c + 40, epsabs=1e-15, points=[0] if c < 0 else None)[0]

    assert compute_expected_excess(c) == pytest.approx(value, abs=1e-13)


def test_improvement_counts_from_the_best_arm_that_was_tried():
    means = np.array([1.0, 3.0, 2.0])
    sd = np.array([0.5, 0.2, 1.0])
    player = agent("gp_ei", center=0.0, spread=1.0).build(Problem(n_arms=3, noise_sd=np.ones(3)), Streams(0, 1))
    player.root[..., 0] = np.diag(sd)
    player.tried[:, 0] = [1.0, 0.0, 1.0]
    out = means[:, None].copy()
    player.score(1, out)
    expected = [s * (norm.pdf(z) + z * norm.cdf(z)) for s, z in zip(sd, (means - 2) / sd, strict=True)]

    np.testing.assert_allclose(out[:, 0], expected, atol=1e-12)


def test_slopes_of_the_knowledge_gradient_follow_from_covariance_and_noise():
    means = np.array([1.0, 1.3, 0.8])
    noise = np.array([0.3, 1.7, 0.6])
    root = np.random.default_rng(0).normal(size=(3, 3))
    player = agent("gp_kg", center=0.0, spread=1.0).build(Problem(n_arms=3, noise_sd=noise), Streams(0, 1))
    player.root[..., 0] = root
    scores = means[:, None].copy()

    player.score(1, scores)

    covariance = root @ root.T
    slopes = covariance / np.sqrt(np.diag(covariance) + noise**2)
    assert scores[:, 0] == pytest.approx([compute_gradient(means, slopes[:, k]) for k in range(3)])


def measure_simple_regret(name: str, noise: float, size: int = 300) -> float:
    """Return the mean simple regret after 30 rounds on 30 arms with smooth means."""
    problem = Problem(n_arms=30, noise_sd=np.full(30, noise))
    player = agent(name, center=0.0, spread=1.0, length=0.2).build(problem, Streams(1, size))
    rng = np.random.default_rng(0)
    means = np.einsum("kj,jb->kb", player.root[..., 0], rng.normal(size=(30, size)))  # from the prior
    for t in range(1, 31):
        action = player.act(t).copy()
        reward = means[action, np.arange(size)] + noise * rng.normal(size=size)
        player.update(t, action, Feedback(reward, reward))
    return float((means.max(axis=0) - means[player.mean.argmax(axis=0), np.arange(size)]).mean())


@pytest.mark.slow
def test_with_noise_the_knowledge_gradient_ends_with_better_arms():
    """0.125 against 0.226, each within 0.025, in a study with 600 replications."""
    assert measure_simple_regret("gp_kg", 1.0) < 0.75 * measure_simple_regret("gp_ei", 1.0)


@pytest.mark.parametrize("name", ["gp_ei", "gp_kg", "gp_ucb", "gp_thompson"])
def test_policy_reports_the_leader(name):
    policy = Policy(agent(name, center=0.0, spread=1.0), Problem(n_arms=5, noise_sd=np.full(5, 0.1)))

    for _ in range(15):
        t, arm = policy.act()
        policy.update(t, reward=-((arm - 3) ** 2) / 4)

    assert policy.leading() == 3
