"""Leverage-score sampling, compared with the enumerated probabilities of all samples."""

from __future__ import annotations

from collections import Counter
from itertools import combinations

import numpy as np
import pytest

from bandits.numerics.leverage import chances, leverages, pivotal, polynomials, tree_order, volume


def test_pivotal_sampling_matches_enumerated_probabilities():
    """Halves {0, 1} and {2, 3, 4}: enumerated duel by duel. 20,000 draws; tolerance 4.5 standard errors."""
    p = np.array([0.2, 0.5, 0.3, 0.6, 0.4])
    rng = np.random.default_rng(0)
    n = 20_000

    counts = Counter(tuple(sorted(pivotal(p, np.arange(5), rng.random(5)).tolist())) for _ in range(n))

    expected = {(0, 3): 0.12, (0, 4): 0.08, (1, 3): 0.30, (1, 4): 0.20, (2, 3): 0.18, (2, 4): 0.12}
    assert counts.keys() == expected.keys()
    for items, probability in expected.items():
        standard_error = np.sqrt(probability * (1 - probability) / n)
        assert abs(counts[items] / n - probability) < 4.5 * standard_error


@pytest.mark.parametrize("count", [10, 16, 36])
def test_last_digits_of_the_probabilities_do_not_change_the_sample(count):
    """On a grid, symmetric branches add up to whole numbers. The root always does."""
    points = np.indices((8, 8)).reshape(2, -1).T.astype(float)
    p, order = chances(leverages(polynomials(points, 2)), count), tree_order(points)

    for uniforms in np.random.default_rng(0).random((20, 64)):
        low, high = (pivotal(p * factor, order, uniforms).tolist() for factor in (1 - 1e-14, 1 + 1e-14))
        assert low == high
        assert len(set(low)) == count


def test_volume_sampling_is_proportional_to_squared_determinants():
    """Over all 35 sets of three rows of a 7 x 3 matrix, P(S) is det(X_S)^2 over their sum. 8,000 draws."""
    rng = np.random.default_rng(1)
    n = 8_000
    features = np.linalg.qr(rng.normal(size=(7, 3)))[0]
    squares = {items: np.linalg.det(features[list(items)]) ** 2 for items in combinations(range(7), 3)}

    assert sum(squares.values()) == pytest.approx(1)  # Cauchy and Binet
    inclusion = [sum(probability for items, probability in squares.items() if i in items) for i in range(7)]
    np.testing.assert_allclose(inclusion, leverages(features))

    counts = Counter(tuple(sorted(volume(features, 3, rng.random(3)).tolist())) for _ in range(n))
    for items, probability in squares.items():
        standard_error = np.sqrt(probability * (1 - probability) / n)
        assert abs(counts[items] / n - probability) < 4.5 * standard_error + 1e-12


def test_inclusion_probabilities_are_proportional_and_capped_at_one():
    np.testing.assert_allclose(chances(np.array([1.0, 2.0, 3.0, 4.0]), 1), [0.1, 0.2, 0.3, 0.4])
    np.testing.assert_allclose(chances(np.array([1.0, 1.0, 2.0, 8.0]), 3), [0.5, 0.5, 1.0, 1.0])
    assert (chances(np.ones(4), 4) == 1).all()


def test_polynomials_of_degree_two_span_the_six_terms():
    """1, x, y, x^2, x y and y^2; on a single column of points, those with x have nothing to tell."""
    points = np.random.default_rng(2).normal(size=(40, 2))

    basis = polynomials(points, 2)

    x, y = points.T
    np.testing.assert_allclose(basis.T @ basis, np.eye(6), atol=1e-12)

    target = 3 + x - 2 * x * y + y**2
    np.testing.assert_allclose(basis @ (basis.T @ target), target, atol=1e-10)
    assert polynomials(np.stack([np.ones(40), y], axis=1), 2).shape == (40, 3)


def test_tree_order_keeps_neighbours_in_one_branch():
    """Four corners of a long rectangle, with two items in each: the first cut goes across its length."""
    corners = np.array([[0, 0], [9, 1], [0, 1], [9, 0], [0, 0.1], [9, 0.9], [0.1, 1], [9, 0.1]], dtype=float)

    order = tree_order(corners).tolist()

    assert {frozenset(order[:4]), frozenset(order[4:])} == {frozenset({0, 2, 4, 6}), frozenset({1, 3, 5, 7})}
    assert {frozenset(order[i : i + 2]) for i in range(0, 8, 2)} == {
        frozenset(pair) for pair in ((0, 4), (2, 6), (1, 5), (3, 7))
    }


@pytest.mark.parametrize("sides", [(20, 20), (7, 13), (5, 5, 5)])
def test_rounding_does_not_decide_the_tree_order_of_a_grid(sides, monkeypatch):
    grid = np.stack(np.meshgrid(*(np.linspace(-1, 1, side) for side in sides)), axis=-1).reshape(-1, len(sides))
    expected = tree_order(grid).tolist()
    rng = np.random.default_rng(0)
    eigh = np.linalg.eigh

    def eigh_with_other_signs(matrix):
        values, vectors = eigh(matrix)
        return values, vectors * rng.choice([-1, 1], len(values))

    monkeypatch.setattr(np.linalg, "eigh", eigh_with_other_signs)

    assert tree_order(grid + 1e-15 * rng.standard_normal(grid.shape)).tolist() == expected
