"""The information program of many replications at once, solved again as their estimates move."""

from __future__ import annotations

import math

import numpy as np
import pytest
from information_programs import INF, WORKED, check_feasible, random_instance, standard

from bandits.theory import simplex, simplex_batch
from bandits.theory.information_lp import WarmSimplex, lower_bound, precisions


def drifting(rng, sigma, means, size, rounds):
    """Running precision-weighted estimates while arms are played in turn: yields arrays (K, B)."""
    p = precisions(sigma)
    total, estimate = np.full((means.size, 1), 1e-9), np.zeros((means.size, size))
    for t in range(rounds):
        seen = p[t % means.size][:, None]
        sd = np.where(seen > 0, 1 / np.sqrt(np.maximum(seen, 1e-300)), 0.0)
        total = total + seen
        shown = means[:, None] + sd * rng.normal(size=estimate.shape)
        estimate = estimate + np.where(seen > 0, (shown - estimate) * seen / total, 0.0)
        yield estimate


@pytest.mark.slow
@pytest.mark.parametrize(("n", "kind"), [(2, "lp"), (5, "lp"), (10, "lp"), (20, "lp"), (30, "lp"), (5, "graves_lai")])
def test_re_solving_along_drifting_estimates_equals_solving_afresh(n, kind):
    rng = np.random.default_rng(n)
    means, sigma = random_instance(rng, n, blind=kind == "graves_lai")
    size, every = 16, np.arange(16)
    warm, c = WarmSimplex(precisions(sigma), size, kind=kind), np.zeros((n, size))
    compared = 0
    for t, estimate in enumerate(drifting(rng, sigma, means, size, 400)):
        if t < n:
            continue
        warm.solve(estimate, every, c)
        for b in every[t % 16 :: 16]:
            cold = lower_bound(estimate[:, b], sigma, kind)
            gap = estimate[:, b].max() - estimate[:, b]
            if np.delete(gap, gap.argmin()).min() > 1e-5:  # above the floor of the gaps
                assert gap @ c[:, b] == pytest.approx(cold.value, rel=3e-9)
                check_feasible(estimate[:, b], sigma, c[:, b], 2e-9)
                assert c[estimate[:, b].argmax(), b] == 0.0
                compared += 1
    assert compared > 300
    assert warm.rescued == 0
    assert warm.restarts <= warm.solves // 50


@pytest.mark.slow
@pytest.mark.parametrize("n", [4, 10, 25])
def test_a_lane_does_not_depend_on_the_batch(n):
    rng = np.random.default_rng(n)
    means, sigma = random_instance(rng, n, blind=True)
    size = 70
    whole, parts = (WarmSimplex(precisions(sigma), size, kind="graves_lai") for _ in range(2))
    alone = WarmSimplex(precisions(sigma), 1, kind="graves_lai")
    one, two, three = np.full((n, size), -1.0), np.full((n, size), -1.0), np.zeros((n, 1))
    for t, estimate in enumerate(drifting(rng, sigma, means, size, n + 40)):
        if t < n:
            continue
        explore = np.flatnonzero(rng.random(size) < 0.7)
        whole.solve(estimate, explore, one)
        shuffled = rng.permutation(explore)
        for part in np.array_split(shuffled, 3):
            parts.solve(estimate, part, two)
        if 17 in explore:
            alone.solve(np.ascontiguousarray(estimate[:, 17:18]), np.zeros(1, dtype=np.int64), three)
            assert (three[:, 0] == one[:, 17]).all()
        assert (one == two).all()
    assert (one >= 0).all()
    assert whole.solves == parts.solves > 0


def test_a_recheck_of_the_sorted_tableau_gives_the_bits_of_the_simplex():
    """Also in a solver that has nothing but the state of another one, as in a policy that was loaded."""
    rng = np.random.default_rng(7)
    means, sigma = random_instance(rng, 10)
    size, every = 40, np.arange(40)
    warm, c = WarmSimplex(precisions(sigma), size), np.zeros((10, size))
    for estimate in drifting(rng, sigma, means, size, 200):
        warm.solve(estimate, every, c)
    loaded, again = WarmSimplex(precisions(sigma), size), np.zeros((10, size))
    loaded.state = warm.state
    loaded.solve(estimate, every, again)
    _, block = loaded._room
    assert block.proved[:8].all()
    assert (again == c).all()
    work = simplex.new_work(10, 10)
    for lane in range(32, size):
        assert simplex_batch.solve_lane(warm._program, warm.state, lane, block, work) == simplex.SOLVED
        assert (work.c * warm._program.column_scale == c[:, lane]).all()
    assert (c[:, 32:] > 0).sum() > 8


def test_lanes_that_are_not_listed_stay_as_they_are():
    warm, c = WarmSimplex(precisions(standard(1, 1, 1)), 3), np.full((3, 3), 7.0)
    warm.solve(np.tile(np.array([[1.0], [0.5], [0.0]]), 3), np.array([1]), c)
    assert c[:, 1] == pytest.approx([0, 8, 2])
    assert (c[:, [0, 2]] == 7.0).all()
    warm.solve(np.zeros((3, 3)), np.array([], dtype=np.int64), c)
    assert warm.solves == 1


def test_near_ties_are_floored():
    """Equal means count as 1e-6 apart, and means at 0 and 1e9 make that 1e3."""
    warm, c = WarmSimplex(precisions(standard(1, 1, 1)), 2), np.zeros((3, 2))
    warm.solve(np.array([[1.0, 1e9], [1.0, 1e9], [0.5, 0.0]]), np.array([0, 1]), c)
    assert c[:, 0] == pytest.approx([0, 2e12, 8])
    assert c[:, 1] == pytest.approx([0, 2e-6, 2e-18])


def test_the_batch_leaves_out_invisible_and_noiseless_arms():
    sigma = standard(1, 1, INF, 0)
    warm, c = WarmSimplex(precisions(sigma), 1), np.zeros((4, 1))
    warm.solve(np.array([[1.0], [0.5], [0.2], [0.1]]), np.array([0]), c)
    assert c[:, 0] == pytest.approx([0, 8, 0, 0])


def test_the_batch_refuses_what_is_no_number():
    warm, c = WarmSimplex(precisions(standard(1, 1)), 3), np.zeros((2, 3))
    for wrong in (math.nan, INF, -INF):
        means = np.array([[0.0, 1.0, 0.0], [1.0, wrong, 1.0]])
        with pytest.raises(ValueError, match=r"lane 1 .*not finite"):
            warm.solve(means, np.arange(3), c)
    warm.solve(np.array([[0.0, 1.0, 0.0], [1.0, 0.5, 1.0]]), np.arange(3), c)
    assert c.tolist() == [[2.0, 0.0, 2.0], [0.0, 8.0, 0.0]]


@pytest.mark.parametrize(
    ("precision", "message"),
    [
        (np.ones((2, 3)), r"shape \(2, 3\), expected \(K, K\)"),
        (np.array([[1.0, -1.0], [0.0, 1.0]]), r"precision\[0, 1\] = -1, expected at least 0"),
    ],
)
def test_the_batch_checks_its_precisions(precision, message):
    with pytest.raises(ValueError, match=message):
        WarmSimplex(precision, 2)


def test_the_batch_checks_shapes_and_kind():
    warm = WarmSimplex(precisions(standard(1, 1)), 3)
    with pytest.raises(ValueError, match=r"shapes \(3, 2\) and \(2, 3\), expected \(2, 3\)"):
        warm.solve(np.zeros((3, 2)), np.arange(3), np.zeros((2, 3)))
    with pytest.raises(ValueError, match="kind must be 'lp' or 'graves_lai', got 'exact'"):
        WarmSimplex(np.ones((2, 2)), 1, kind="exact")


@pytest.mark.parametrize("kind", ["lp", "graves_lai"])
def test_a_lane_that_fails_is_rescued_by_highs_and_counted(monkeypatch, kind):
    real = simplex_batch.solve_listed

    def failing(program, state, room, means, lanes, allocation, status):
        real(program, state, room, means, lanes, allocation, status)
        allocation[:, lanes[1]] = -1.0
        status[1] = simplex.FAILED
        return simplex.FAILED

    monkeypatch.setattr(simplex_batch, "solve_listed", failing)
    sigma, means, _, _, allocation, _ = WORKED["E11" if kind == "lp" else "E11 exact"]
    warm, c = WarmSimplex(precisions(np.array(sigma)), 3, kind=kind), np.zeros((3, 3))
    warm.solve(np.tile(np.array(means)[:, None], 3), np.arange(3), c)
    assert c == pytest.approx(np.tile(np.array(allocation)[:, None], 3), abs=1e-7)
    assert (warm.rescued, warm.restarts, warm.solves) == (1, 0, 3)
