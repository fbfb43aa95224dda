"""`gp_cdpp`: diverse search for errors with a Gaussian process and a determinantal point process."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Problem, Streams, agent

N = 12
X = np.random.default_rng(0).normal(size=(N, 2))
SEEN = [3, 5]
OTHERS = [0, 1, 2, 4, 6, 7, 8, 9, 10, 11]


def compute_kernel(points):
    """A Gaussian kernel of the width of the paper: ``h^2 = 2 mean squared distance / log((N - 1) / delta^2)``."""
    squares = ((points[:, None] - points) ** 2).sum(axis=2)
    return np.exp(-squares / (4 * squares.sum() / (N * (N - 1)) / np.log((N - 1) / 2e-12)))


def compute_posterior():
    """Mean and covariance of the other items, if the first that was seen is an error and the second is none."""
    x = (X - X.mean(axis=0)) / X.std(axis=0)
    groups = np.arange(N) % 2
    moments = np.array([[*x[groups == g].mean(axis=0), *np.cov(x[groups == g].T, bias=True).ravel()] for g in groups])
    kernel = compute_kernel(x) * compute_kernel(moments)  # the two main directions only turn the plane
    across = kernel[np.ix_(OTHERS, SEEN)]
    weights = across @ np.linalg.inv(kernel[np.ix_(SEEN, SEEN)])
    return weights @ [100, -100], kernel[np.ix_(OTHERS, OTHERS)] - weights @ across.T


def train_agent(waiting=()):
    """An agent that has seen the two items in one of two replications, and waits for the labels of some others."""
    away = np.isin(np.arange(N), [*SEEN, *waiting])[:, None]
    problem = Problem(
        n_arms=N, reward_range=(0.0, 1.0), arm_values=X, arm_groups=np.arange(N) % 2, absent=lambda t: away
    )
    player = agent("gp_cdpp", theta=0.5).build(problem, Streams(0, 2))
    player.learn_each(1, np.array([*SEEN, 1]), np.array([1.0, 0.0, 1.0]), np.array([0, 0, 1]))
    return player


def test_mean_is_that_of_a_gaussian_process():
    player = train_agent()

    player.act(2)

    np.testing.assert_allclose(player.mean[OTHERS, 0], compute_posterior()[0], atol=1e-5)


def test_next_item_maximises_the_determinant():
    """Compare with an exhaustive search, while the labels of two items are pending."""
    mean, covariance = compute_posterior()
    probability = 1 / (1 + np.exp(-mean))
    expected_probability = probability + covariance @ (probability * (1 - probability) * (1 - 2 * probability)) / 2
    matrix = 0.5 * covariance + 0.5 * np.diag(expected_probability)
    pending = [0, 4]
    determinants = {
        i: np.linalg.det(matrix[np.ix_([*pending, i], [*pending, i])]) for i in range(N - 2) if i not in pending
    }

    assert train_agent([OTHERS[i] for i in pending]).act(2)[0] == OTHERS[max(determinants, key=determinants.get)]


@pytest.mark.parametrize(("errors", "sign"), [(9, 1), (10, -1)])
def test_ten_linked_errors_finish_a_pattern(errors, sign):
    """The last item lies in their middle."""
    x = np.random.default_rng(1).normal(size=(12, 5))
    x[11] = x[:9].mean(axis=0)
    problem = Problem(n_arms=12, reward_range=(0.0, 1.0), arm_values=x)
    player = agent("gp_cdpp", neighbours=11).build(problem, Streams(0, 2))
    player.learn_each(1, np.arange(errors), np.ones(errors), np.zeros(errors, dtype=np.int64))

    player.act(2)

    assert sign * player.mean[11, 0] > 1
