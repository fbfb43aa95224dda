"""The lower bound's linear program, against worked instances, closed forms, HiGHS and cvxpy."""

from __future__ import annotations

import math

import numpy as np
import pytest
from information_programs import (
    CYCLE_6,
    INF,
    WORKED,
    check_certificate,
    check_feasible,
    graph,
    random_instance,
    revealing,
    standard,
)
from scipy.optimize import linprog

from bandits.feedback_graph import FeedbackGraph
from bandits.theory import covering
from bandits.theory.information_lp import lower_bound, precisions


@pytest.mark.parametrize("name", WORKED)
def test_worked_instances_have_the_known_solutions(name):
    """Values that HiGHS computed and printed with eight decimals."""
    sigma, means, kind, value, allocation, dual = WORKED[name]

    bound = lower_bound(means, sigma, kind)

    assert bound.value == pytest.approx(value, abs=1e-8)
    assert bound.allocation == pytest.approx(allocation, abs=1e-8)
    if dual is not None:
        assert bound.dual == pytest.approx(dual, abs=1e-8)
    assert bound.status == ("optimal" if value else "free")
    assert bound.solver == ("simplex" if value else "none")

    same = lower_bound(means, sigma, "graves_lai").value == pytest.approx(lower_bound(means, sigma).value)
    assert same == (name.split()[0] not in ("E7b", "E11", "E8")), "the two kinds differ for a blind best arm only"


def test_binding_arms_have_positive_dual_prices():
    assert lower_bound([0.2, 1, 0.9, 0.85, 0.8], revealing(5)).binding == (0, 2, 3, 4)
    assert lower_bound([1, 0.8, 0.5, 0.6, 0.3, 0.7], CYCLE_6).binding == (3,)


def solve_with_highs(means, sigma):
    """The program without the best arm and what it sees, rows and columns scaled to entries and costs of 1."""
    precision = np.where(np.isfinite(sigma), np.float64(sigma) ** -2.0, 0.0)
    best = means.argmax()
    gap = means.max() - means
    need = 2 / np.where(np.arange(gap.size) == best, np.delete(gap, best).min(), gap) ** 2
    rows = np.flatnonzero(precision[best] == 0)
    columns = np.delete(np.arange(gap.size), best)
    if not rows.size:
        return 0.0

    a = (precision[np.ix_(columns, rows)] / gap[columns, None]).T
    largest = a.max(axis=1)  # HiGHS drops entries below 1e-9
    b = need[rows] / largest
    tight = {"primal_feasibility_tolerance": 1e-10, "dual_feasibility_tolerance": 1e-10}
    unit = np.median(b)
    scaled = a / largest[:, None]
    return linprog(np.ones(columns.size), A_ub=-scaled, b_ub=-b / unit, method="highs", options=tight).fun * unit


@pytest.mark.slow
def test_three_hundred_random_instances_agree_with_highs():
    rng = np.random.default_rng(20)
    worst = 0.0

    for case in range(300):
        n = 2 + case % 29 if case % 20 else int(rng.integers(31, 61))
        density = rng.choice([0.05, 0.2, 0.5])
        spread = rng.choice([0.0, 0.3, 1.5])
        means, sigma = random_instance(rng, n, density=density, spread=spread, blind=case % 5 == 0)
        bound = lower_bound(means, sigma)
        expected = solve_with_highs(means, sigma)
        check_feasible(means, sigma, bound.allocation)
        assert bound.solver == ("simplex" if expected else "none")
        worst = max(worst, abs(bound.value - expected) / max(expected, 1e-300))

    assert worst < 1e-9


def test_lp_value_matches_cvxpy_on_the_unreduced_program():
    """With every row and a free best arm, as in the module's first formula."""
    import cvxpy

    rng = np.random.default_rng(3)

    for n in (3, 7, 15):
        means, sigma = random_instance(rng, n)
        gap = means.max() - means
        need = 2 / np.where(gap > 0, gap, np.delete(gap, gap.argmin()).min()) ** 2
        allocation = cvxpy.Variable(n, nonneg=True)
        problem = cvxpy.Problem(
            cvxpy.Minimize(gap @ allocation), [(precisions(sigma).T / need[:, None]) @ allocation >= 1]
        )
        assert lower_bound(means, sigma).value == pytest.approx(problem.solve(solver="HIGHS"), rel=1e-7)


def test_graves_lai_constant_without_self_loop_matches_cvxpy():
    """The second-order form: inv_pos of the information, no fixed u and no bisection."""
    import cvxpy

    rng = np.random.default_rng(4)

    for n in (3, 4, 6, 9):
        means, sigma = random_instance(rng, n, density=0.6, spread=0.4, blind=True)
        best = means.argmax()
        gap = means.max() - means
        precision = precisions(sigma)
        allocation = cvxpy.Variable(n, nonneg=True)
        information = precision.T @ allocation
        constraints = [allocation[best] == 0, cvxpy.inv_pos(information[best]) <= np.delete(gap, best).min() ** 2 / 2]
        for j in set(range(n)) - {best}:
            if precision[best, j] == 0:
                constraints.append(cvxpy.inv_pos(information[j]) + cvxpy.inv_pos(information[best]) <= gap[j] ** 2 / 2)
        problem = cvxpy.Problem(cvxpy.Minimize(gap @ allocation), constraints)
        expected = problem.solve(solver="CLARABEL")
        assert lower_bound(means, sigma, "graves_lai").value == pytest.approx(expected, rel=1e-6)


def test_exact_constant_lies_between_once_and_twice_the_program():
    rng = np.random.default_rng(5)

    for _ in range(60):
        means, sigma = random_instance(rng, int(rng.integers(2, 12)), blind=True)
        program = lower_bound(means, sigma)
        exact = lower_bound(means, sigma, "graves_lai")
        assert program.value * (1 - 1e-9) <= exact.value <= 2 * program.value * (1 + 1e-9)
        best = means.argmax()
        gap = means.max() - means
        precision = precisions(sigma)
        information = exact.allocation @ precision
        for j in set(range(means.size)) - {best}:
            alone = 0.0 if precision[best, j] else 1 / information[j]
            assert alone + 1 / information[best] <= gap[j] ** 2 / 2 * (1 + 1e-8)


@pytest.mark.parametrize("kind", ["lp", "graves_lai"])
@pytest.mark.parametrize("noise", [1e-140, 1e-6, 1.0, 1e6, 1e140])
@pytest.mark.parametrize("gap", [1e-8, 1.0, 1e8])
def test_bound_scales_with_noise_and_gap_units(kind, noise, gap):
    rng = np.random.default_rng(6)
    means, sigma = random_instance(rng, 8, blind=True)
    unit = lower_bound(means, sigma, kind)
    scaled = lower_bound(means * gap, sigma * noise, kind)

    with np.errstate(over="ignore"):
        assert scaled.value / noise / noise * gap == pytest.approx(unit.value, rel=1e-7)
    assert scaled.binding == unit.binding


def test_solution_is_certified_for_noise_from_1e_minus_6_to_1e6():
    """Precisions over 24 decades: HiGHS refuses some of these, so the dual is the witness."""
    rng = np.random.default_rng(7)
    for case in range(300):
        means, sigma = random_instance(rng, 3 + case % 18, blind=case % 5 == 0)
        check_certificate(means, np.where(np.isfinite(sigma), 10 ** rng.uniform(-6, 6, sigma.shape), INF))


# Closed forms


def test_standard_bandit_is_the_gaussian_lai_robbins_bound():
    rng = np.random.default_rng(8)
    means = rng.random(30)
    sd = rng.uniform(0.1, 3, 30)
    gap = np.delete(means.max() - means, means.argmax())
    expected = (2 * np.delete(sd, means.argmax()) ** 2 / gap).sum()

    assert lower_bound(means, standard(*sd)).value == pytest.approx(expected, rel=1e-12)


def test_disjoint_cliques_play_the_smallest_gap_of_each():
    rng = np.random.default_rng(9)
    block = np.repeat(np.arange(6), 4)
    sigma = np.where(block[:, None] == block, 0.7, INF)
    means = rng.random(24)
    gap = means.max() - means
    expected = sum(2 * 0.49 / gap[block == q].min() for q in range(6) if q != block[means.argmax()])

    assert lower_bound(means, sigma).value == pytest.approx(expected, rel=1e-12)


def test_single_unobserved_arm_uses_the_cheapest_observer():
    rng = np.random.default_rng(10)
    means, sigma = random_instance(rng, 9, density=0.8)
    best = means.argmax()
    hard = means.argmin()
    sigma[best] = 1.0
    sigma[best, hard] = INF
    gap = means.max() - means
    precision = precisions(sigma)
    others = (np.arange(9) != best) & (precision[:, hard] > 0)
    expected = 2 / gap[hard] ** 2 * (gap[others] / precision[others, hard]).min()

    assert lower_bound(means, sigma).value == pytest.approx(expected, rel=1e-12)


def test_rank_one_precision_matrix_needs_one_arm():
    rng = np.random.default_rng(11)
    means = rng.random(7)
    alpha = rng.uniform(0.1, 2, 7)
    beta = rng.uniform(0.1, 2, 7)
    best = means.argmax()
    alpha[best] = 0.0
    gap = means.max() - means
    gap[best] = np.delete(gap, best).min()
    others = np.arange(7) != best
    with np.errstate(divide="ignore"):
        sigma = np.multiply.outer(alpha, beta) ** -0.5
    expected = (gap[others] / alpha[others]).min() * (2 / (beta * gap**2)).max()

    assert lower_bound(means, sigma).value == pytest.approx(expected, rel=1e-12)


def test_revealing_arm_bound_matches_the_closed_form():
    rng = np.random.default_rng(12)

    for _ in range(20):
        means = rng.random(12)
        means[1] = 1.1
        gap = 1.1 - means
        need = 2 / gap[2:] ** 2
        hub_need = 2 / gap[0] ** 2
        # The cost is piecewise linear in the plays n of the revealing arm 0, so the least cost is at a corner.
        corners = [hub_need, *need[need >= hub_need]]
        costs = [gap[0] * n + gap[2:] @ np.maximum(need - n, 0) for n in corners]

        assert lower_bound(means, revealing(12)).value == pytest.approx(min(costs), rel=1e-12)


@pytest.mark.parametrize("n", [3, 5, 7, 9])
def test_odd_cycle_is_covered_by_thirds(n):
    sigma = graph(n + 1, *[(1 + i, 1 + (i + 1) % n) for i in range(n)])

    bound = lower_bound([1.0, *[0.5] * n], sigma)

    assert bound.value == pytest.approx(n / 3 * 2 / 0.5, rel=1e-12)
    if n % 3:  # else three integral covers cost the same
        assert bound.allocation[1:] == pytest.approx(np.full(n, 8 / 3))


# Degenerate inputs


def test_tied_best_arms_are_all_free():
    sigma = standard(1, 1, 1, 1)

    assert lower_bound([0.5] * 4, sigma).value == 0.0

    bound = lower_bound([0.9, 0.9, 0.5, 0.3 + 0.6], sigma)  # 0.3 + 0.6 is 0.9 less rounding
    assert bound.value == pytest.approx(2 / 0.4)
    assert bound.allocation == pytest.approx([0, 0, 2 / 0.16, 0])

    sigma[1, 2] = 3.0
    assert lower_bound([0.9, 0.9, 0.5, 0.9], sigma).value == 0.0
    blind = standard(INF, 1, 1)
    blind[2, 0] = 1.0
    assert lower_bound([1, 1, 0.5], blind).value == pytest.approx(4.0)


def test_bound_diverges_as_two_unobserved_best_arms_tie():
    """The exact constant is 4 / gap^2 where only a worse arm, at a cost of 1, shows the two: infinite for a tie."""
    sigma = [[INF, INF, 1], [INF, INF, INF], [1, 1, 1]]

    for gap in (0.1, 0.01):
        assert lower_bound([1, 1 - gap, 0], sigma, "graves_lai").value == pytest.approx(4 / gap**2, rel=1e-3)

    tied = lower_bound([1, 1, 0], sigma, "graves_lai")
    assert (tied.value, tied.status, tied.binding) == (INF, "infinite", (0, 1))


def test_invisible_arm_makes_the_bound_infinite_and_is_named():
    for kind in ("lp", "graves_lai"):
        bound = lower_bound([1, 0.8, 0.5], standard(1, INF, INF), kind)
        assert (bound.value, bound.status, bound.binding, bound.solver) == (INF, "infinite", (1, 2), "none")
        assert np.isnan(bound.allocation).all()

    assert lower_bound([1, 0.8], standard(INF, 1)).value == INF


def test_noiseless_observation_adds_nothing_to_the_bound():
    assert lower_bound([1, 0.8, 0.5], standard(1, 0, 1)).value == pytest.approx(4.0)
    assert lower_bound([1, 0.8, 0.5], np.zeros((3, 3))).value == 0.0

    sigma = np.full((3, 3), INF)
    sigma[1, 0] = 0.0  # a blind best arm that another shows exactly
    sigma[1, 1] = sigma[2, 2] = 1.0
    exact = lower_bound([1, 0.8, 0.5], sigma, "graves_lai")
    assert exact.value == pytest.approx(lower_bound([1, 0.8, 0.5], sigma).value) == pytest.approx(14.0)


def test_one_arm_costs_nothing():
    for sigma in ([[1.0]], [[INF]], [[0.0]]):
        assert lower_bound([0.3], sigma).value == 0.0


def test_duplicate_arms_leave_the_value_alone():
    means = [1, 0.8, 0.8, 0.6, 0.6]
    sigma = graph(5, (1, 2), (3, 4))

    bound = lower_bound(means, sigma)

    assert bound.value == pytest.approx(2 / 0.2 + 2 / 0.4)
    check_feasible(np.array(means), sigma, bound.allocation)


@pytest.mark.parametrize(
    ("means", "sigma", "message"),
    [
        ([1, 0], [[1, math.nan], [1, 1]], r"sigma\[0, 1\] = nan is not a standard deviation"),
        ([1, 0], [[1, 1], [-2, 1]], r"sigma\[1, 0\] = -2 is not a standard deviation"),
        ([1, 0], [[1, 1]], r"sigma has shape \(1, 2\), expected \(K, K\)"),
        ([1, 0, 2], [[1, 1], [1, 1]], r"sigma has shape \(2, 2\), expected \(3, 3\): there are 3 means"),
        ([1, math.nan], np.ones((2, 2)), r"means\[1\] = nan is not a finite number"),
        ([], np.ones((0, 0)), r"means has shape \(0,\)"),
        ([1, 0], [[1e-80, 1], [1e80, 1]], "too wide"),
        ([1e308, -1e308], np.ones((2, 2)), "the range of the means, .* overflows a double"),
    ],
)
def test_invalid_entries_are_named(means, sigma, message):
    with pytest.raises(ValueError, match=message):
        lower_bound(means, sigma)


def test_unknown_kind_is_rejected():
    with pytest.raises(ValueError, match="kind must be 'lp' or 'graves_lai', got 'exact'"):
        lower_bound([1, 0], np.ones((2, 2)), "exact")


def test_simplex_failure_falls_back_to_highs_and_is_counted(monkeypatch):
    monkeypatch.setattr("bandits.theory.information_lp.solve_simplex", lambda *arguments: None)

    for name in ("E5b", "E10", "E11", "E11 exact"):
        sigma, means, kind, value, allocation, _ = WORKED[name]
        bound = lower_bound(means, sigma, kind)
        assert bound.value == pytest.approx(value, abs=1e-8)
        assert bound.allocation == pytest.approx(allocation, abs=1e-7)
        check_certificate(np.array(means), sigma)
        assert bound.solver == "highs"
        assert bound.retries >= 1


@pytest.mark.parametrize("name", ["E1b", "E5b", "E10"])
def test_sparse_solver_gives_the_known_allocation_and_dual(name, monkeypatch):
    monkeypatch.setattr("bandits.theory.information_lp.MAX_DENSE_ENTRIES", 0)
    sigma, means, kind, _, allocation, dual = WORKED[name]

    bound = lower_bound(means, sigma, kind)

    assert bound.solver == "highs"
    assert bound.allocation == pytest.approx(allocation, abs=1e-7)
    assert bound.dual == pytest.approx(dual, abs=1e-7)


def test_highs_failure_falls_back_to_rational_arithmetic(monkeypatch):
    monkeypatch.setattr("bandits.theory.information_lp.solve_simplex", lambda *arguments: None)
    monkeypatch.setattr(covering, "_TOLERANCE", -1.0)

    for name in ("E1", "E5b", "E10", "E11", "E9"):
        sigma, means, kind, value, allocation, _ = WORKED[name]
        bound = lower_bound(means, sigma, kind)
        assert bound.value == pytest.approx(value, abs=1e-8)
        assert bound.allocation == pytest.approx(allocation, abs=1e-7)
        check_certificate(np.array(means), sigma)
        assert bound.solver == "rational"


@pytest.mark.parametrize("sigma", [[[0.5, 0.0, 0.5]] * 3, [[2.0, 0.0], [1.0, 1.0]]], ids=["exact arm", "submatrix"])
def test_zeros_without_an_infinite_entry_are_exact_observations(sigma):
    """Agents pass such matrices during play: the best arm observes every arm, so exploration is free."""
    assert lower_bound([1.0, 0.5, 0.2][: len(sigma)], sigma).value == 0.0


@pytest.mark.parametrize("adjacency", [np.eye(2), np.eye(2, dtype=bool), [[1, 0], [0, 1]]])
def test_adjacency_matrix_as_sigma_is_refused_and_both_remedies_work(adjacency):
    with pytest.raises(ValueError, match="like an adjacency matrix"):
        lower_bound([1.0, 0.5], adjacency)

    assert lower_bound([1.0, 0.5], np.where(adjacency, 1.0, np.inf)).value == pytest.approx(4.0)
    assert lower_bound([1.0, 0.5], FeedbackGraph.of_matrix(adjacency)).value == 0.0
