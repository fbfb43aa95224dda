"""The size of a batch counts the edges of its drawn networks."""

from bandits import Experiment, environment
from bandits.simulation.cells.batch_size import choose_lanes

COINS = environment("bernoulli", means=[0.2, 0.8])


def count_lanes(player, **network):
    team = environment("multi_agent", of=COINS, n_learners=300, network="erdos_renyi", **network)
    (cell,) = Experiment(name="study", environments=[team], agents=[player], horizon=3, replications=64).cells()
    return choose_lanes(cell, cell.build_sample().problem)


def test_only_dense_drawn_networks_that_an_agent_uses_make_a_batch_smaller():
    n_edges = 300 * 299 * 0.5

    assert count_lanes("consensus_ucb", edge_probability=0.5, draw="each") * n_edges < 600_000
    assert count_lanes("consensus_ucb", edge_probability=0.02, draw="each") == 64
    assert count_lanes("consensus_ucb", edge_probability=0.5) == 64
    assert count_lanes("ucb1", edge_probability=0.5, draw="each") == 64
