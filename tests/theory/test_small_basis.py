"""The solver of allocation programs with many arms: against HiGHS, and against the tableau."""

from __future__ import annotations

import numpy as np
import pytest
from scipy.optimize import linprog

from bandits import Policy, Streams, agent, environment, simulate
from bandits.theory import information_lp
from bandits.theory.information_lp import WarmSimplex, lower_bound, precisions


def world(n_arms, density, sigma, **more):
    return environment(
        "gaussian_side_observations", graph="random", n_arms=n_arms, density=density, sigma=sigma, **more
    )


@pytest.mark.parametrize(("density", "sigma", "unit"), [(0.3, [0.5, 2], 1), (0.03, 1.0, 1), (0.1, [1e3, 1e5], 1e4)])
def test_it_finds_the_optimum_of_highs_without_help(density, sigma, unit):
    rng, env = np.random.default_rng(0), world(80, density, sigma).build(Streams(0, 2))
    precision, plays = precisions(env.sigma), np.zeros((80, 1))
    solver = WarmSimplex(precision, 1)
    for t in range(1, 21):
        means = env.means + rng.normal(size=80) / t
        solver.solve(unit * means[:, None], np.arange(1), plays)
        gap, open_ = means.max() - means, precision[means.argmax()] == 0
        least = linprog(gap, A_ub=-(unit**2) * precision.T[open_], b_ub=-2 / gap[open_] ** 2).fun
        assert gap @ plays[:, 0] == pytest.approx(least, rel=1e-6)
    assert solver.exchanges > 100
    assert (solver.restarts, solver.rescued, solver.state.age[:, 1].sum()) == (0, 0, 0), "no tableau was needed"


@pytest.mark.parametrize("name", ["lp_tracking", "lp_thompson", "ossb"])
@pytest.mark.parametrize("sigma", [1.0, [0.5, 2]])
def test_agents_make_the_pulls_that_the_tableau_gives(name, sigma, monkeypatch):
    def regret():
        return simulate(world(40, 0.15, sigma), agent(name), horizon=400, replications=4).to_pandas().regret

    small = regret()
    monkeypatch.setattr(information_lp, "_SMALL_BASIS_RANGE", 0.5)
    assert regret().equals(small)


def test_blind_leaders_and_means_that_are_no_numbers_go_to_the_tableau():
    env = world(25, 0.3, [0.5, 2], self_loops=False).build(Streams(0, 2))
    solver, plays = WarmSimplex(precisions(env.sigma), 1, kind="graves_lai"), np.zeros((25, 1))
    solver.solve(env.means[:, None].copy(), np.arange(1), plays)
    exact = lower_bound(env.means, env.sigma, "graves_lai").value
    assert (env.means.max() - env.means) @ plays[:, 0] == pytest.approx(exact)
    with pytest.raises(ValueError, match="not finite"):
        solver.solve(np.full((25, 1), np.nan), np.arange(1), plays)


def test_a_saved_policy_goes_on_without_its_basis(tmp_path):
    env = world(30, 0.2, [0.5, 2])
    policy = Policy(agent("lp_tracking"), env)
    policy.play(env, 100)
    policy.save(tmp_path / "policy.npz")
    loaded, seen = Policy.load(tmp_path / "policy.npz"), np.random.default_rng(0).normal(size=(50, 30))
    for values in seen:
        choices = [each.act() for each in (policy, loaded)]
        assert choices[0].arm == choices[1].arm
        shown = np.where(np.isfinite(policy.problem.observation_sd[choices[0].arm]), values, np.nan)
        for each, choice in zip((policy, loaded), choices, strict=True):
            each.update(choice.t, values[choice.arm], observations=shown)
