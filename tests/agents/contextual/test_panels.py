"""Linear algebra on panels against NumPy. The kernels run as Python, where an index beyond an array is an error."""

import numpy as np
import pytest
from numpy.testing import assert_allclose

from bandits.agents.contextual._regression import panels

pytestmark = pytest.mark.parametrize("d", [9, 16, 23])  # the last panel has 1, 8 and 7 rows


@pytest.fixture(autouse=True)
def _run_kernels_as_python(monkeypatch):
    for name, value in list(vars(panels).items()):
        if hasattr(value, "py_func"):
            monkeypatch.setattr(panels, name, value.py_func)


@pytest.fixture
def gram(d):
    rows = np.random.default_rng(0).normal(size=(2 * d, d))
    return rows.T @ rows


@pytest.fixture
def x(d):
    return np.random.default_rng(1).normal(size=d)


def pack(matrix):
    return matrix[np.tril_indices_from(matrix)]


def pad(vector):
    return np.pad(vector, (0, -vector.size % 8))


def test_product_is_added_to_the_output(d, gram, x):
    out = pad(np.ones(d))

    panels.product(pack(gram), d, pad(x), out, np.empty(64))

    assert_allclose(out[:d], 1 + gram @ x)


def test_quadratic_forms_match_numpy(d, gram):
    vectors = np.random.default_rng(2).normal(size=(d, 8))
    eight = np.empty(8)

    first = panels.square(pack(gram), d, pad(vectors[:, 0]), pad(np.ones(d)), np.empty(64))
    panels.write_eight_squares(pack(gram), d, vectors.ravel(), eight, np.empty(64))

    assert_allclose(eight, np.diag(vectors.T @ gram @ vectors))
    assert first == eight[0]


def test_triangular_solves_match_numpy(d, gram, x):
    lower = np.linalg.cholesky(gram)
    forward, backward = pad(x), pad(x)

    panels.solve_lower(pack(lower), d, forward, np.empty(64))
    panels.solve_upper(pack(lower), d, backward)

    assert_allclose(lower @ forward[:d], -x)
    assert_allclose(lower.T @ backward[:d], -x)


def test_rank_one_updates_match_numpy(d, gram, x):
    matrix, lower = pack(gram), pack(np.linalg.cholesky(gram))

    panels.add_outer(matrix, d, 0.3, pad(x))
    panels.rotate_in(lower, d, pad(x), np.empty(d), np.empty(d), np.empty(64))

    assert_allclose(matrix, pack(gram + 0.3 * np.outer(x, x)))
    assert_allclose(lower, pack(np.linalg.cholesky(gram + np.outer(x, x))))


def test_factor_and_inverse_match_numpy(d, gram):
    lower, inverse = np.empty((2, d * (d + 1) // 2))

    panels.cholesky(pack(gram), d, 1e-6, lower)
    panels.invert_factor(lower.copy(), d, inverse)

    assert_allclose(lower, pack(np.linalg.cholesky(gram)))
    assert_allclose(inverse, pack(np.linalg.inv(gram)))
