"""Least squares from the normal equations, against NumPy and SciPy on the data themselves."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.optimize import lsq_linear

from bandits.agents.solver_tuning._least_squares import residual_sum, solve_in_box, solve_least_norm


def fit(features, y):
    return solve_least_norm(features.T @ features, features.T @ y)


def fit_in_box(features, y, bound, start=None):
    m = features.shape[1]
    x = fit(features, y) if start is None else np.array(start, dtype=np.float64)
    steps = solve_in_box(features.T @ features, features.T @ y, bound, x)
    assert steps < 20 * m, "the active-set method did not end"
    return x


def draw_chebyshev_features(n, rng, low=-1.0, high=0.5):
    x = rng.uniform(low, high, n)
    return np.polynomial.chebyshev.chebvander(x, 5)


@pytest.mark.parametrize("n", [1, 2, 4, 5, 6, 7, 30, 3000])
def test_least_norm_solution_matches_numpy(n):
    rng = np.random.default_rng(n)

    for _ in range(20):
        features = rng.normal(size=(n, 6))
        y = rng.normal(size=n)
        expected = np.linalg.lstsq(features, y, rcond=None)[0]
        assert fit(features, y) == pytest.approx(expected, rel=1e-6, abs=1e-6 * np.abs(expected).max())


def test_repeated_observations_leave_the_shortest_solution():
    features = np.tile([[1.0, 0.5, -0.5, -1.0, -0.5, 0.5]], (9, 1))

    assert fit(features, np.full(9, 2.0)) == pytest.approx(2.0 * features[0] / (features[0] ** 2).sum(), rel=1e-12)
    assert (fit(np.zeros((3, 4)), np.ones(3)) == 0).all()


@pytest.mark.parametrize("n", [6, 8, 15, 40, 2000])
@pytest.mark.parametrize("size", [0.01, 0.3, 3.0])
def test_box_constrained_solution_matches_scipy(n, size):
    """Where it is unique: the same point; the objective always."""
    rng = np.random.default_rng(n)
    active_bounds = 0

    for _ in range(25):
        features = draw_chebyshev_features(n, rng)
        y = rng.normal(size=n)
        bound = size * rng.exponential(size=6)
        x = fit_in_box(features, y, bound)
        assert (np.abs(x) <= bound).all()
        expected = lsq_linear(features, y, (-bound, bound), method="bvls", tol=1e-14)
        assert ((features @ x - y) ** 2).sum() <= 2 * expected.cost * (1 + 1e-9) + 1e-12
        if np.linalg.cond(features) < 1e3:
            assert x == pytest.approx(expected.x, abs=1e-6 * size)
        active_bounds += (np.abs(x) == bound).sum()

    assert active_bounds > 0 or (size > 1 and n > 40)


def test_box_constrained_objective_matches_scipy_when_underdetermined():
    rng = np.random.default_rng(5)

    for n in (1, 2, 3, 5):
        for _ in range(25):
            features = draw_chebyshev_features(n, rng)
            y = rng.normal(size=n)
            bound = rng.exponential(size=6)
            x = fit_in_box(features, y, bound)
            assert (np.abs(x) <= bound).all()
            cost = 2 * lsq_linear(features, y, (-bound, bound), method="bvls").cost
            assert ((features @ x - y) ** 2).sum() <= cost * (1 + 1e-6) + 1e-9


def test_zero_bound_fixes_a_coordinate_from_any_start():
    rng = np.random.default_rng(6)
    features = draw_chebyshev_features(50, rng)
    y = rng.normal(size=50)
    bound = np.array([0.2, 0.0, 0.1, 0.0, 0.05, 1.0])
    x = fit_in_box(features, y, bound)

    assert (x[[1, 3]] == 0).all()
    for start in (np.zeros(6), np.full(6, 9.0), np.full(6, -9.0)):
        assert fit_in_box(features, y, bound, start) == pytest.approx(x, abs=1e-9)


def test_residual_sum_is_that_of_the_data():
    rng = np.random.default_rng(7)
    features = draw_chebyshev_features(200, rng)
    y = rng.normal(size=200)
    x = rng.normal(size=6)

    got = residual_sum(features.T @ features, features.T @ y, y @ y, x)

    assert got == pytest.approx(((features @ x - y) ** 2).sum(), rel=1e-12)
    exact = draw_chebyshev_features(3, rng)
    y = exact @ x
    assert 0 <= residual_sum(exact.T @ exact, exact.T @ y, y @ y, x) < 1e-12
