"""The solver of allocation programs with many arms: against HiGHS, and against the tableau."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.optimize import linprog

from bandits import Policy, Streams, agent, environment, simulate
from bandits.theory import information_lp, sparse_products
from bandits.theory.information_lp import WarmSimplex, lower_bound, precisions


def make_random_graph(n_arms, density, sigma, **options):
    return environment(
        "gaussian_side_observations", graph="random", n_arms=n_arms, density=density, sigma=sigma, **options
    )


@pytest.mark.parametrize(("density", "sigma", "unit"), [(0.3, [0.5, 2], 1), (0.03, 1.0, 1), (0.1, [1e3, 1e5], 1e4)])
def test_small_basis_matches_highs_without_fallback(density, sigma, unit):
    rng = np.random.default_rng(0)
    env = make_random_graph(80, density, sigma).build(Streams(0, 2))
    precision = precisions(env.sigma)
    plays = np.zeros((80, 1))
    solver = WarmSimplex(precision, 1)

    for t in range(1, 21):
        means = env.means + rng.normal(size=80) / t
        solver.solve(unit * means[:, None], np.arange(1), plays)
        gap = means.max() - means
        is_unobserved = precision[means.argmax()] == 0
        expected = linprog(gap, A_ub=-(unit**2) * precision.T[is_unobserved], b_ub=-2 / gap[is_unobserved] ** 2).fun
        assert gap @ plays[:, 0] == pytest.approx(expected, rel=1e-6)

    assert solver.exchanges > 100
    assert (solver.restarts, solver.rescued, solver.state.age[:, 1].sum()) == (0, 0, 0), "no tableau was needed"


@pytest.mark.slow
@pytest.mark.parametrize("name", ["lp_tracking", "lp_thompson", "ossb"])
@pytest.mark.parametrize("sigma", [1.0, [0.5, 2]])
def test_small_basis_and_tableau_give_the_same_regret(name, sigma, monkeypatch):
    def simulate_regrets():
        return simulate(make_random_graph(40, 0.15, sigma), agent(name), horizon=400, replications=4).to_pandas().regret

    small = simulate_regrets()
    monkeypatch.setattr(information_lp, "_SMALL_BASIS_RANGE", 0.5)

    assert simulate_regrets().equals(small)


@pytest.mark.parametrize(
    ("density", "sigma", "has_sparse_inverse"), [(0.02, [0.5, 2], True), (0.035, 1.0, True), (0.11, [0.5, 2], False)]
)
def test_sparse_products_have_the_bits_of_dense_products(density, sigma, has_sparse_inverse, monkeypatch):
    rng = np.random.default_rng(1)
    env = make_random_graph(70, density, sigma).build(Streams(0, 2))
    sparse = WarmSimplex(precisions(env.sigma), 3)
    with monkeypatch.context() as patch:
        patch.setattr(sparse_products, "_SPARSE_COST", 71)  # no row is listed, and lists have no room
        dense = WarmSimplex(precisions(env.sigma), 3)
    plays, expected = np.zeros((2, 70, 3))
    n_listed = 0

    for t in range(1, 200):
        means = env.means[:, None] + rng.normal(size=(70, 3)) / t
        sparse.solve(means, np.arange(3), plays)
        dense.solve(means, np.arange(3), expected)
        n_listed += sparse._bases.entries.size.max() > 0
        assert plays.tobytes() == expected.tobytes()

    assert (sparse.exchanges, sparse.restarts) == (dense.exchanges, dense.restarts)
    assert (n_listed > 0) == has_sparse_inverse


def test_corrupt_sparse_inverse_fails_the_certificate_and_restarts():
    env = make_random_graph(70, 0.02, [0.5, 2]).build(Streams(0, 2))
    solver = WarmSimplex(precisions(env.sigma), 1)
    means = env.means[:, None].copy()
    plays, expected = np.zeros((2, 70, 1))
    solver.solve(means, np.arange(1), expected)

    solver._bases.entries.value[0] *= 1.001
    solver.solve(means, np.arange(1), plays)

    assert (solver.restarts, solver.rescued) == (1, 0)
    assert plays.tobytes() == expected.tobytes()


def test_leader_without_self_loop_and_nan_means_fall_back_to_the_tableau():
    env = make_random_graph(25, 0.3, [0.5, 2], self_loops=False).build(Streams(0, 2))
    solver = WarmSimplex(precisions(env.sigma), 1, kind="graves_lai")
    plays = np.zeros((25, 1))
    solver.solve(env.means[:, None].copy(), np.arange(1), plays)

    exact = lower_bound(env.means, env.sigma, "graves_lai").value

    assert (env.means.max() - env.means) @ plays[:, 0] == pytest.approx(exact)

    with pytest.raises(ValueError, match="not finite"):
        solver.solve(np.full((25, 1), np.nan), np.arange(1), plays)


def test_saved_policy_resumes_without_a_stored_basis(tmp_path):
    env = make_random_graph(30, 0.2, [0.5, 2])
    policy = Policy(agent("lp_tracking"), env)
    policy.play(env, 100)
    policy.save(tmp_path / "policy.npz")
    loaded = Policy.load(tmp_path / "policy.npz")
    seen = np.random.default_rng(0).normal(size=(50, 30))

    for values in seen:
        choices = [each.act() for each in (policy, loaded)]
        assert choices[0].arm == choices[1].arm
        shown = np.where(np.isfinite(policy.problem.observation_sd[choices[0].arm]), values, np.nan)
        for each, choice in zip((policy, loaded), choices, strict=True):
            each.update(choice.t, values[choice.arm], observations=shown)
