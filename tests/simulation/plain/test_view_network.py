"""`view.network`: the adjacency of the whole network, which all learners share."""

import copy

import networkx as nx
import numpy as np
import pytest
from compiled_plays import COINS, compare_with_python

from bandits import environment, simulate

ONE_WAY = nx.DiGraph([(0, 1), (1, 2), (2, 0), (3, 0)])


def collect_views(team, replications=2):
    """Return the views of all learners that a short simulation constructs."""
    views = []

    class Watcher:
        def __init__(self, view):
            views.append(view)

        def act(self):
            return 0

        def update(self, arm, reward):
            pass

    simulate(team, Watcher, horizon=2, replications=replications)
    return views


@pytest.mark.parametrize(
    ("network", "graph"),
    [(ONE_WAY, ONE_WAY), ("ring", nx.cycle_graph(4)), ("complete", nx.complete_graph(4))],
    ids=["directed", "ring", "complete"],
)
def test_network_is_the_adjacency_of_the_graph(network, graph):
    view = collect_views(environment("multi_agent", of=COINS, n_learners=4, network=network))[-1]

    assert view.network.dtype == bool
    assert view.network.tolist() == (nx.to_numpy_array(graph, range(4)) > 0).tolist()
    assert view.neighbours == tuple(np.flatnonzero(view.network[:, view.number]))


def test_network_is_built_on_demand_shared_and_read_only():
    first, second = collect_views(environment("multi_agent", of=COINS, n_learners=4, network="ring"))[-2:]
    assert "matrix" not in vars(first._adjacency)

    assert copy.deepcopy(first).network is second.network
    with pytest.raises(ValueError, match="read-only"):
        first.network[0, 2] = True


def test_each_replication_sees_its_drawn_network():
    team = environment("multi_agent", of=COINS, n_learners=6, network="erdos_renyi", draw="each")
    views = collect_views(team, 3)

    assert all(view.neighbours == tuple(np.flatnonzero(view.network[:, view.number])) for view in views)
    assert len({view.network.tobytes() for view in views}) == 3


def test_learners_without_a_network_have_no_links():
    view = collect_views(environment("channels", means=[0.2, 0.5, 0.8], n_players=2))[-1]

    assert view.network.tolist() == [[False, False], [False, False]]


class FollowsLinks:
    def __init__(self, view):
        self.view = view

    def act(self, t):
        return self.view.network[t % 4].argmax()

    def update(self, arm, reward):
        pass


def test_compiled_learner_reads_the_network():
    team = environment("multi_agent", of=COINS, network=ONE_WAY)

    assert compare_with_python(lambda register: (team, register(FollowsLinks))) == []
