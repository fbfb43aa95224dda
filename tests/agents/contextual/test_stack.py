"""The online stack of experts, against a general solver of its quadratic program."""

import numpy as np
from scipy.optimize import minimize

from bandits.agents.contextual._stacked.stack import restack


def test_weights_solve_the_quadratic_program_in_any_units():
    rng = np.random.default_rng(0)
    n = 400
    errors = rng.normal(size=(n, 3)) * [1.0, 2.0, 1.0]
    errors[:, 2] += 2.0 * errors[:, 0]  # without the bound, this expert would get a negative weight
    products = np.zeros((3, 3, 2))
    weights = np.full((3, 2), 1 / 3)
    for count, error in enumerate(errors, 1):
        restack(error, float(count), products, weights, 0)
        restack(error * 2.0**40, float(count), products, weights, 1)

    age = np.arange(1, n + 1)
    mean = (errors.T * age) @ errors / age.sum()
    matrix = mean + 2 / n * (weights[:, 0] @ mean @ weights[:, 0]) * np.eye(3)
    simplex = {"bounds": [(0, 1)] * 3, "constraints": {"type": "eq", "fun": lambda w: w.sum() - 1}}
    best = minimize(lambda w: w @ matrix @ w, np.full(3, 1 / 3), **simplex).x

    np.testing.assert_allclose(products[..., 0], mean)
    np.testing.assert_allclose(weights[:, 0], best, atol=0.005)
    assert weights[2, 0] == 0.0
    assert np.array_equal(weights[:, 0], weights[:, 1])


def test_two_experts_get_the_exact_penalised_weights_after_each_reward():
    """With two experts, one step solves the program. The first rewards have the largest penalties."""
    products = np.zeros((2, 2, 1))
    weights = np.full((2, 1), 0.5)

    for n, errors in enumerate(np.array([[0.7, -1.9], [1.3, 0.4], [-0.2, 2.1]]), start=1):
        previous_weights = weights[:, 0].copy()
        restack(errors, float(n), products, weights, 0)

        mse = previous_weights @ products[..., 0] @ previous_weights
        direction = np.linalg.solve(products[..., 0] + 2 / n * mse * np.eye(2), np.ones(2))
        np.testing.assert_allclose(weights[:, 0], direction / direction.sum())
