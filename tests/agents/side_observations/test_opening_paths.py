"""The short cuts of an opening, and the chunks of observations, give the results of the plain paths."""

import numpy as np
import pytest

from bandits import Streams, environment, simulate
from bandits.agents import PooledUCB
from bandits.agents.side_observations._side_information import small_graphs
from bandits.environments import GaussianSideObservations
from bandits.environments.side_observations._graph_bandit import GraphBandit

MEANS = [0.9, 0.5, 0.1, 0.3, 0.2, 0.6]


class Cautious(PooledUCB):
    def index(self, t, out):
        out[:] = self.mean + 0.7 * self.width


class WithOwnMethod(GaussianSideObservations):
    def open_with_lists(self):
        raise AssertionError("the engine must not call a user's method by this name")


@pytest.mark.parametrize("kind", ["gaussian_side_observations", "bernoulli_side_observations", WithOwnMethod])
def test_opening_in_python_and_with_lists_equals_the_compiled_dense_opening(kind, monkeypatch):
    instance = environment(kind, means=MEANS, graph="random", density=0.45, draw=2)

    monkeypatch.setattr(small_graphs, "_budget", 10**9)
    short = simulate(instance, ["ucb_n", Cautious], horizon=40, replications=5).to_pandas()
    monkeypatch.setattr(small_graphs, "_budget", 0)
    monkeypatch.setattr(GraphBandit, "open_with_lists", lambda self: None)
    plain = simulate(instance, ["ucb_n", Cautious], horizon=40, replications=5).to_pandas()

    assert short.equals(plain)


def test_lists_that_are_longer_than_a_chunk_are_absorbed_whole():
    streams = Streams(3, 3)
    world = GaussianSideObservations(streams, means=np.linspace(0, 1, 400), graph="full", edge_probability=0.8)
    player = PooledUCB(world.problem, streams)
    action = np.array([7, 399, 0])
    tables = []

    for t in (1, 2, 3):
        feedback = world.step(t, action)
        tables.append(feedback.revealed(world.problem, action).table(400))
        player.update(t, action, feedback)

    np.testing.assert_array_equal(player.information, np.count_nonzero(tables, axis=0))
    np.testing.assert_allclose(player.mean * player.information, np.sum(tables, axis=0), atol=1e-12)
