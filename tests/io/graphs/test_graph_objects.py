"""Dicts that only resemble tables, and gossip matrices with rounding errors."""

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from scipy import sparse

from bandits import Streams, environment
from bandits.errors import BadParameter
from bandits.io.graphs.graph import Nodes
from bandits.io.graphs.read import read_graph


@pytest.mark.parametrize(
    "neighbours",
    [
        {0: [1, 1], 1: [2, 0], 2: [0, 1]},  # drawn with replacement
        {0: [1, 3, 1, 3], 1: [0, 2, 0, 2], 2: [1, 3, 1, 3], 3: [0, 2, 0, 2]},
        {0: [2, 3], 1: [2, 4]},
        {0: {}, 1: {}},
        nx.grid_2d_graph(2, 3).adj,
        nx.Graph([(0, "hub"), (1, "hub")]).adj,
    ],
)
def test_dict_of_neighbours_is_read(neighbours):
    graph = read_graph(neighbours, Nodes("graph", "arm", 10))

    expected = nx.DiGraph({node: list(row) for node, row in neighbours.items()})
    assert nx.is_isomorphic(nx.DiGraph(graph.ends.tolist()), nx.DiGraph(expected.edges))
    assert graph.n == len(expected)


def label_nodes(matrix):
    return pd.DataFrame(matrix, list("abcd"), list("abcd"))


@pytest.mark.parametrize("convert", [np.array, sparse.csr_array, label_nodes, nx.from_numpy_array])
def test_weight_that_is_negative_by_rounding_is_zero(convert):
    exact = np.array([[0, 0.1, 0.3, 0.6], [0.1, 0.9, 0, 0], [0.3, 0, 0.7, 0], [0.6, 0, 0, 0.4]])

    def read_gossip(corner):
        network = convert(exact + np.diag([corner, 0, 0, 0]))
        return environment("collaborative", means=[[0.2, 0.8]], network=network).build(Streams(0, 2)).gossip

    np.testing.assert_array_equal(read_gossip(-2e-16), read_gossip(0))
    np.testing.assert_array_equal(read_gossip(-6e-8), read_gossip(0))
    with pytest.raises(BadParameter, match="at least 0"):
        read_gossip(-1e-4)
