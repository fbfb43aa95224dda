"""Expected improvement and the knowledge gradient: their scores beside numerical integration."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy.integrate import quad
from scipy.stats import norm

from bandits import Feedback, Policy, Problem, Streams, agent
from bandits.agents.stochastic._improvement import compute_expected_excess, compute_knowledge_gradient


def risen(a, b):
    size = len(a)
    return compute_knowledge_gradient(
        np.array(a, dtype=float), np.array(b, dtype=float), np.empty(size, dtype=np.int64), np.empty(size)
    )


def test_the_rise_of_two_lines_is_the_one_by_hand():
    assert risen([0, 0], [1, 0]) == pytest.approx(1 / math.sqrt(2 * math.pi), abs=1e-14)
    assert risen([0, 1], [1, 0]) == pytest.approx(norm.pdf(1) - norm.cdf(-1), abs=1e-14)  # 0.0833155
    assert risen([3, 1, 2], [0.5, 0.5, 0.5]) == 0


@pytest.mark.parametrize("size", [2, 5, 30])
def test_the_rise_of_many_lines_is_that_of_numerical_integration(size):
    draw = np.random.default_rng(size)
    a, b = draw.normal(size=(2, size))
    b[: size // 3] = b[0]  # some of the same slope
    corners = ((a[:, None] - a) / (np.subtract.outer(b, b) + np.eye(size) + (np.subtract.outer(b, b) == 0))).ravel()
    points = np.unique(np.clip([-9, 9, *corners, *-corners], -9, 9))
    nodes, weights = np.polynomial.legendre.leggauss(20)
    middle, half = (points[1:] + points[:-1]) / 2, np.diff(points) / 2
    z = (middle[:, None] + half[:, None] * nodes).ravel()
    value = ((a[:, None] + b[:, None] * z).max(axis=0) * norm.pdf(z) * (half[:, None] * weights).ravel()).sum()
    assert risen(a, b) == pytest.approx(value - a.max(), abs=1e-10)


@pytest.mark.parametrize("c", [-20.0, -2.0, 0.0, 0.5, 2.99, 3.01, 8.0])
def test_what_a_normal_number_has_above_a_level_is_its_integral(c):
    value = quad(lambda z: (z - c) * norm.pdf(z), c, c + 40, epsabs=1e-15, points=[0] if c < 0 else None)[0]
    assert compute_expected_excess(c) == pytest.approx(value, abs=1e-13)


def test_improvement_counts_from_the_best_arm_that_was_tried():
    means, sd = np.array([1.0, 3.0, 2.0]), np.array([0.5, 0.2, 1.0])
    player = agent("gp_ei", center=0.0, spread=1.0).build(Problem(n_arms=3, noise_sd=np.ones(3)), Streams(0, 1))
    player.root[..., 0], player.tried[:, 0], out = np.diag(sd), [1.0, 0.0, 1.0], means[:, None].copy()
    player.score(1, out)
    by_hand = [s * (norm.pdf(z) + z * norm.cdf(z)) for s, z in zip(sd, (means - 2) / sd, strict=True)]
    np.testing.assert_allclose(out[:, 0], by_hand, atol=1e-12)


def lost(name: str, noise: float, size: int = 300) -> float:
    """What the arm that looks best after 30 of 30 arms and rounds lacks, on average, where neighbours are similar."""
    problem = Problem(n_arms=30, noise_sd=np.full(30, noise))
    player = agent(name, center=0.0, spread=1.0, length=0.2).build(problem, Streams(1, size))
    draw = np.random.default_rng(0)
    means = np.einsum("kj,jb->kb", player.root[..., 0], draw.normal(size=(30, size)))  # from the prior
    for t in range(1, 31):
        action = player.act(t).copy()
        reward = means[action, np.arange(size)] + noise * draw.normal(size=size)
        player.update(t, action, Feedback(reward, reward))
    return float((means.max(axis=0) - means[player.mean.argmax(axis=0), np.arange(size)]).mean())


@pytest.mark.slow
def test_with_noise_the_knowledge_gradient_ends_with_better_arms():
    """0.125 against 0.226, each within 0.025, in a study with 600 replications."""
    assert lost("gp_kg", 1.0) < 0.75 * lost("gp_ei", 1.0)


@pytest.mark.parametrize("name", ["gp_ei", "gp_kg", "gp_ucb", "gp_thompson"])
def test_a_policy_says_which_arm_looks_best_so_far(name):
    policy = Policy(agent(name, center=0.0, spread=1.0), Problem(n_arms=5, noise_sd=np.full(5, 0.1)))
    for _ in range(15):
        t, arm = policy.act()
        policy.update(t, reward=-((arm - 3) ** 2) / 4)
    assert policy.leading() == 3
