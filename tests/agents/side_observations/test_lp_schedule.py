"""The linear program of the LP agents: the floor on the gaps, the schedule of solutions, and padded batches."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment
from bandits.agents.side_observations import lp_thompson
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.theory.information_lp import lower_bound

RANDOM_GRAPH = environment("gaussian_side_observations", graph="random", n_arms=7, density=0.2, sigma=[0.5, 2.0])
LP_AGENTS = ["lp_tracking", "lp_thompson", "ossb", "wgs"]
SD = np.array([3.0, 4.0, 1.5, 2.5])


def build_without_edges(spec, sd=SD):
    return spec.build(Problem(n_arms=4, observation_sd=np.where(np.eye(4), sd, np.inf)), Streams(0, 2))


def solve_at(player, means):
    """Return the first replication's allocation. Without edges, the exact solution is 2 sd^2 / gap^2."""
    player.mean[player.side.visible, 0] = means
    player.solve(np.array([0, -1]))
    return player.allocation[:, 0].tolist()


@pytest.fixture(params=[*LP_AGENTS, "sparse lp_thompson"])
def name_with_any_solver(request, monkeypatch):
    if request.param.startswith("sparse"):
        monkeypatch.setattr(lp_thompson, "MANY_ARMS", 4)
    return request.param.removeprefix("sparse ")


@pytest.mark.parametrize(
    ("means", "floored_gaps"),
    [([9.0, 8.9, 7.0, -1.0], [0.03 * 10, 2, 10]), ([9.0, 8.9, 8.0, 7.0], [0.03 * SD.max(), 1, 2])],
    ids=["range above noise", "noise above range"],
)
def test_gap_floor_is_relative_to_the_range_of_means_or_the_noise(name_with_any_solver, means, floored_gaps):
    player = build_without_edges(agent(name_with_any_solver, gap_floor=0.03))

    assert solve_at(player, means) == pytest.approx([0, *(2 * (SD[1:] / floored_gaps) ** 2)])


def test_unobservable_arm_does_not_change_the_allocation_of_other_arms(name_with_any_solver):
    player = build_without_edges(agent(name_with_any_solver), sd=[np.inf, 1.2, 1.5, 0.7])

    assert solve_at(player, [-1.0, -1.5, -3.0])[1:] == pytest.approx([0, 2 * (1.5 / 0.5) ** 2, 2 * (0.7 / 2) ** 2])


@pytest.mark.parametrize("name", LP_AGENTS)
@pytest.mark.parametrize(("information", "solved_gap"), [(12.9, 1.0), (13.1, 2.0)])
def test_growth_is_the_share_of_new_information_that_renews_a_solution(name, information, solved_gap):
    player = build_without_edges(agent(name, growth=0.3))
    player.information[:] = 10.0
    solve_at(player, [1.0, 0.0, 0.0, 0.0])

    player.information[2] = information

    assert solve_at(player, [2.0, 0.0, 0.0, 0.0])[1:] == pytest.approx(2 * (SD[1:] / solved_gap) ** 2)


@pytest.mark.parametrize(("more_rounds", "solved_gap"), [(10, 1.0), (11, 2.0)])
def test_sparse_solution_is_kept_until_the_rounds_grow_by_a_quarter(more_rounds, solved_gap, monkeypatch):
    monkeypatch.setattr(lp_thompson, "MANY_ARMS", 4)
    player = build_without_edges(agent("lp_thompson"))
    player.pulls[:] = 10
    solve_at(player, [1.0, 0.0, 0.0, 0.0])

    player.pulls[2] += more_rounds

    assert solve_at(player, [2.0, 0.0, 0.0, 0.0])[1:] == pytest.approx(2 * (SD[1:] / solved_gap) ** 2)


def test_solution_is_kept_until_leader_changes_or_information_grows():
    arms = RANDOM_GRAPH.build(Streams(2, 2))
    player = agent("ossb", growth=0.3).build(arms.problem, Streams(2, 2, used=1))
    leader = None
    information = allocation = np.zeros(7)
    n_solutions = 0

    for t in range(1, 400):
        action = player.act(t)
        is_outdated = player.mean[:, 0].argmax() != leader or (player.information[:, 0] > 1.3 * information).any()
        if is_outdated and player.information[:, 0].all():
            leader = player.mean[:, 0].argmax()
            information = player.information[:, 0].copy()
            allocation = lower_bound(player.mean[:, 0], arms.problem.observation_sd).allocation
            n_solutions += 1
        np.testing.assert_allclose(player.allocation[:, 0], allocation, rtol=1e-6)
        player.update(t, action, arms.step(t, action))

    assert player.solver.solves == n_solutions < 200


def test_default_growth_is_in_no_key():
    assert agent("lp_tracking", growth=0.0).identity == agent("lp_tracking").identity
    assert "growth" not in agent("lp_tracking").declared


@pytest.mark.parametrize("growth", [0.0, 0.2])
@pytest.mark.parametrize("compiled", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_padded_batch_equals_full_block(growth, compiled):
    cell = Cell(RANDOM_GRAPH, agent("lp_tracking", growth=growth), 3, (300,), 40)

    expected = SimulationJob(cell, 40, compiled=False).run(0, 40).slice(30, 4)

    assert SimulationJob(cell, 3, compiled=compiled).run(30, 4).equals(expected)
