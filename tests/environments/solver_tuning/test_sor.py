"""Successive over-relaxation (SOR) against reference counts, the textbook iteration and closed forms."""

from __future__ import annotations

import numpy as np
import pytest
from textbook_sor import iteration_matrix, sor

from bandits.environments.solver_tuning._sor import SLOTS, SorBatch, finish, sweep
from bandits.environments.solver_tuning._sor_theory import best_omega, jacobi_radius, sor_radius

OMEGAS = [1.0, 1.2, 1.4, 1.5, 1.6, 1.7, 1.8, 1.9, 1.95]
ITERATIONS_FOR_ONES = {  # iterations for b = 1 at OMEGAS, and at omega*
    -0.15: ([2927, 1950, 1252, 971, 724, 503, 293, 189, 392], 147),
    0.0: ([223, 145, 88, 62, 43, 58, 89, 187, 383], 41),
    0.1: ([140, 90, 51, 31, 43, 58, 90, 187, 381], 33),
    0.45: ([64, 39, 25, 30, 42, 55, 89, 185, 379], 23),
}
ITERATIONS_FOR_CORNER = {  # for b = e_1 at 1, 1.4, 1.6, 1.8, and at omega*
    -0.15: ([2265, 968, 560, 226], 117),
    0.0: ([168, 64, 34, 80], 29),
    0.1: ([104, 36, 33, 80], 24),
    0.45: ([45, 19, 33, 79], 14),
}
CLOSED_FORMS = {  # beta, omega*
    -0.15: (0.9968758167, 1.8535941504),
    0.0: (0.9594929736, 1.5603879213),
    0.1: (0.9360907060, 1.4795539950),
    0.45: (0.8624655942, 1.3279192323),
}
every_shift = pytest.mark.parametrize("shift", list(ITERATIONS_FOR_ONES))


@every_shift
def test_iteration_counts_match_the_reference(shift):
    corner = np.zeros((10, 10))
    corner[0, 0] = 1.0
    optimal_omega = CLOSED_FORMS[shift][1]

    for rhs, omegas, (counts, optimal_count) in (
        (np.ones((10, 10)), OMEGAS, ITERATIONS_FOR_ONES[shift]),
        (corner, [1.0, 1.4, 1.6, 1.8], ITERATIONS_FOR_CORNER[shift]),
    ):
        assert [sor(rhs, shift, omega)[0] for omega in omegas] == counts
        assert sor(rhs, shift, optimal_omega)[0] == optimal_count
        omega = np.array([*omegas, optimal_omega])[:, None]
        count, solved = SorBatch(10, 1e-8, 10_000).count(rhs.reshape(-1, 1), np.array([4.0 + shift]), omega)
        assert count[:, 0].tolist() == [*counts, optimal_count]
        assert solved.all()


@every_shift
def test_closed_forms_have_the_printed_digits(shift):
    """Within one unit of the last: beta(0.45) = 0.86246559426 is printed cut off."""
    beta, star = CLOSED_FORMS[shift]

    assert jacobi_radius(shift) == pytest.approx(beta, abs=1e-10)
    assert best_omega(jacobi_radius(shift)) == pytest.approx(star, abs=1e-10)


@pytest.mark.parametrize("omega", [0.7, 1.0, 1.3, 1.56, 1.8])
@pytest.mark.parametrize("shift", [-0.1, 0.3])
def test_spectral_radius_is_that_of_the_iteration_matrix(omega, shift):
    radius = np.abs(np.linalg.eigvals(iteration_matrix(6, shift, omega))).max()

    assert sor_radius(omega, jacobi_radius(shift, 6)) == pytest.approx(radius, rel=1e-6)


@pytest.mark.parametrize("n", [1, 3, 10])
def test_batched_solver_matches_the_textbook_solver(n):
    rng = np.random.default_rng(n)
    size = 7
    omegas = np.array([0.3, 1.0, 1.55, 1.9, 1.2])
    shift = rng.uniform(-0.15, 0.45, size)
    rhs = rng.normal(size=(n * n, size))
    batch = SorBatch(n, 1e-8, 400)
    omega = np.repeat(omegas[:, None], size, axis=1)
    count, solved = batch.count(rhs, 4.0 + shift, omega)

    for b in range(size):
        for k in range(omegas.size):
            alone, ended = sor(rhs[:, b].reshape(n, n), shift[b], omegas[k], cap=400)
            assert (count[k, b], solved[k, b]) == (alone, ended)

    if n == 10:
        assert 0 < solved.sum() < solved.size, "some must meet the cap"

    least, arm = batch.best(rhs, 4.0 + shift, omega)
    assert (least == count.min(axis=0)).all()
    assert (arm == count.argmin(axis=0)).all()


def test_iteration_count_is_independent_of_the_batch():
    """One system alone runs in the scalar loop, many in the vector loop."""
    rng = np.random.default_rng(0)
    size = 3 * SLOTS
    shift = rng.uniform(-0.15, 0.45, size)
    rhs = rng.normal(size=(100, size))
    omega = rng.uniform(1.0, 1.95, (8, size))
    batch = SorBatch(10, 1e-10, 10_000)
    count, _ = batch.count(rhs, 4.0 + shift, omega)

    for b in range(0, size, 7):
        lane = np.s_[:, b : b + 1]
        for k in range(8):
            alone, _ = batch.count(np.ascontiguousarray(rhs[lane]), 4.0 + shift[b : b + 1], omega[k : k + 1, b : b + 1])
            assert alone[0, 0] == count[k, b]


def test_ties_go_to_the_lowest_omega():
    rhs = np.ones((1, 1))
    least, arm = SorBatch(1, 1e-8, 100).best(rhs, np.array([4.0]), np.array([[0.5], [1.0], [1.0]]))

    assert (least, arm) == (1, 1)


def test_solver_reports_non_convergence():
    count, solved = SorBatch(10, 1e-8, 50).count(np.ones((100, 1)), np.array([3.85]), np.ones((1, 1)))

    assert (count, solved) == (50, 0)


def test_scalar_and_the_vector_loop_compute_the_same_bits():
    """Two sweeps in one slot, and the residual that `finish` compares with its target in the other loop."""
    n = 6
    s = 5
    rng = np.random.default_rng(1)
    delta = np.zeros((n + 2, (n + 2) * SLOTS))
    cube = delta.reshape(n + 2, n + 2, SLOTS)
    cube[1:-1, 1:-1] = rng.normal(size=(n, n, SLOTS))
    keep = np.full(n * SLOTS, -0.7)
    step = np.full(n * SLOTS, 0.37)
    before = delta.copy()
    norm = np.empty(SLOTS)

    for sweeps in (1, 2, 3):
        sweep(delta, keep, step, np.empty(n * SLOTS), np.empty(n * SLOTS), norm)
        alone = np.empty((n + 3, n + 2))
        arguments = before, s, -0.7, 0.37
        taken = finish(*arguments, norm[s], 0, sweeps, alone)
        assert taken == (sweeps, False)
        assert (alone[: n + 2] == cube[:, :, s]).all()
        assert finish(*arguments, np.nextafter(norm[s], np.inf), 0, sweeps, alone)[1]
