"""Items that are probably errors, and not alike."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Problem, Streams, agent

N = 12
X = np.random.default_rng(0).normal(size=(N, 2))
SEEN, OTHERS = [3, 5], [0, 1, 2, 4, 6, 7, 8, 9, 10, 11]


def similarity(points):
    """A Gaussian kernel of the width of the paper: ``h^2 = 2 mean squared distance / log((N - 1) / delta^2)``."""
    squares = ((points[:, None] - points) ** 2).sum(axis=2)
    return np.exp(-squares / (4 * squares.sum() / (N * (N - 1)) / np.log((N - 1) / 2e-12)))


def posterior():
    """Mean and covariance of the other items, if the first that was seen is an error and the second is none."""
    x, groups = (X - X.mean(axis=0)) / X.std(axis=0), np.arange(N) % 2
    moments = np.array([[*x[groups == g].mean(axis=0), *np.cov(x[groups == g].T, bias=True).ravel()] for g in groups])
    kernel = similarity(x) * similarity(moments)  # the two main directions only turn the plane
    across = kernel[np.ix_(OTHERS, SEEN)]
    weights = across @ np.linalg.inv(kernel[np.ix_(SEEN, SEEN)])
    return weights @ [100, -100], kernel[np.ix_(OTHERS, OTHERS)] - weights @ across.T


def taught(waiting=()):
    """An agent that has seen the two items in one of two replications, and waits for the labels of some others."""
    away = np.isin(np.arange(N), [*SEEN, *waiting])[:, None]
    problem = Problem(
        n_arms=N, reward_range=(0.0, 1.0), arm_values=X, arm_groups=np.arange(N) % 2, absent=lambda t: away
    )
    player = agent("gp_cdpp", theta=0.5).build(problem, Streams(0, 2))
    player.learn_each(1, np.array([*SEEN, 1]), np.array([1.0, 0.0, 1.0]), np.array([0, 0, 1]))
    return player


def test_the_mean_is_that_of_a_gaussian_process():
    player = taught()
    player.act(2)
    np.testing.assert_allclose(player.mean[OTHERS, 0], posterior()[0], atol=1e-5)


def test_the_next_item_makes_the_determinant_large():
    """Of a slow and obvious search, with two items that wait for their labels."""
    mean, covariance = posterior()
    a = 1 / (1 + np.exp(-mean))
    matrix = 0.5 * covariance + 0.5 * np.diag(a + covariance @ (a * (1 - a) * (1 - 2 * a)) / 2)
    waits = [0, 4]
    size = {i: np.linalg.det(matrix[np.ix_([*waits, i], [*waits, i])]) for i in range(N - 2) if i not in waits}
    assert taught([OTHERS[i] for i in waits]).act(2)[0] == OTHERS[max(size, key=size.get)]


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
