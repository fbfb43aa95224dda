"""Kernels and caches that only save time give the bits of the plain way."""

import numpy as np
import pytest

from bandits import Streams, agent, environment
from bandits.agents.contextual.kernel_ucb import KernelUCB
from bandits.agents.stochastic.kl_ucb import bernoulli_indices, kl_ucb_index
from bandits.simulation.cell import Cell


def test_vectorised_kl_indices_equal_the_scalar_index():
    rng = np.random.default_rng(0)
    pulls = np.floor(10.0 ** rng.uniform(0, 7, (6, 101)))
    mean = np.round(rng.choice([0.0, 1e-6, 0.3, 0.9, 1.0], pulls.shape) * pulls) / pulls
    offset = rng.choice([0.0, -5.0, 400.0], pulls.shape)
    indices = np.empty(pulls.shape)

    bernoulli_indices(mean, pulls, offset, 3.0, indices)

    assert indices.ravel().tolist() == [*map(kl_ucb_index, mean.flat, pulls.flat, (3.0 + offset).flat)]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["gp_ucb", "gp_thompson"])
def test_gaussian_process_has_the_same_bits_in_both_memory_orders(name):
    world = environment("bernoulli", means=0.5 + 0.4 * np.sin(np.arange(9)), missing=0.2)
    cell = Cell(world, agent(name), 3, (60,), 8)

    def play(size):
        arms = cell.build_environment(Streams(3, size))
        player = cell.build_agent(arms, Streams(3, size))
        for t in range(1, 61):
            action = player.act(t)
            player.update(t, action, arms.step(t, action))
        return player.agent.root

    by_lane, along_lanes = play(2), play(8)

    assert by_lane.flags.f_contiguous
    assert along_lanes.flags.c_contiguous
    np.testing.assert_array_equal(by_lane, along_lanes[..., :2])


@pytest.mark.slow
@pytest.mark.parametrize("shared", [False, True])
def test_kernel_regression_that_reuses_its_solution_equals_one_that_solves_again(shared):
    arms = environment("linear", n_arms=10, n_features=3, shared=shared).build(Streams(1, 3))
    reusing, solving = (KernelUCB(arms.problem, Streams(1, 3)) for _ in range(2))

    for t in range(1, 61):
        context = arms.observe(t)
        action = reusing.act(t, context)
        solving.act(t, context)
        solving.estimate_rewards(context + 1.0)  # replaces the solutions of `act`
        feedback = arms.step(t, action)
        reusing.update(t, action, feedback)
        solving.update(t, action, feedback)

    np.testing.assert_array_equal(reusing.factor, solving.factor)
    np.testing.assert_array_equal(reusing.whitened, solving.whitened)
