"""Gossip matrices from named networks, graphs and files."""

from __future__ import annotations

import math

import networkx
import numpy as np
import pytest

from bandits import Streams, environment
from bandits.errors import BadParameter


def build_gossip_matrix(network, **parameters):
    return environment("collaborative", n_bandits=2, network=network, **parameters).build(Streams(4, 2)).gossip


@pytest.mark.parametrize(
    ("network", "neighbours"),
    [
        ("complete", [[1, 2, 3], [0, 2, 3], [0, 1, 3], [0, 1, 2]]),
        ("ring", [[1, 4], [0, 2], [1, 3], [2, 4], [0, 3]]),
        ("star", [[1, 2, 3], [0], [0], [0]]),
        ("grid", [[1, 2], [0, 3], [0, 3, 4], [1, 2, 5], [2, 5], [3, 4]]),  # three rows of two
        ("grid", [[1], [0, 2], [1, 3], [2, 4], [3]]),  # a prime number of learners form a path
        ("same_bandit", [[2, 4], [3], [0, 4], [1], [0, 2]]),
    ],
)
def test_named_networks_are_uniform_over_neighbours(network, neighbours):
    gossip = build_gossip_matrix(network, n_learners=len(neighbours))

    for row, partners in zip(gossip, neighbours, strict=True):
        assert np.flatnonzero(row).tolist() == partners
        assert (row[partners] == 1 / len(partners)).all()


def test_random_graph_is_undirected_and_the_same_in_all_batches():
    gossip = build_gossip_matrix("erdos_renyi", edge_probability=0.4)

    assert ((gossip > 0) == (gossip.T > 0)).all()
    assert gossip.sum(axis=1) == pytest.approx(np.ones(24))
    assert (build_gossip_matrix("erdos_renyi", edge_probability=0.4) == gossip).all()


@pytest.mark.parametrize(
    ("matrix", "first_row"),
    [
        ([[0, 1, 3, 0], [2, 0, 0, 0], [1, 0, 0, 1], [0, 0, 5, 0]], [0, 0.25, 0.75, 0]),
        ([[0, 0.1, 0.4, 0], [0.1, 0, 0, 0], [0.4, 0, 0, 2], [0, 0, 2, 0]], [0, 0.2, 0.8, 0]),
        ([[1, 1, 1, 0], [1, 1, 0, 0], [1, 0, 1, 1], [0, 0, 1, 1]], [0, 0.5, 0.5, 0]),
        ([[0.3, 0.7, 0, 0], [1, 0, 0, 0], [0, 0, 0, 0], [0, 0, 1, 0]], [0.3, 0.7, 0, 0]),
    ],
    ids=["integer weights", "symmetric weights", "adjacency with loops", "probabilities with a loop"],
)
def test_matrix_is_read_as_weights_or_probabilities(matrix, first_row):
    assert build_gossip_matrix(matrix)[0] == pytest.approx(first_row)


@pytest.mark.parametrize(("weights", "shares"), [("strength", [0.25, 0.75]), ("ignore", [0.5, 0.5])])
def test_stored_edges_of_a_large_graph_have_weights(weights, shares):
    path = [[i, i + 1, 1 + 2 * i] for i in range(1001)]
    stored = environment("collaborative", network=path, weights="strength")

    gossip = stored.with_parameters(weights=weights).build(Streams(4, 2)).gossip

    assert gossip[1, [0, 2]] == pytest.approx(shares)


@pytest.mark.parametrize("connect", [False, True])
def test_random_graph_favours_edges_within_a_bandit_only_on_request(connect):
    spec = environment("collaborative", network="erdos_renyi", connect_bandits=connect)
    edges = np.mean([spec.build(Streams(seed, 1)).network.hears for seed in range(20)], axis=0)
    index_difference = np.subtract.outer(np.arange(24), np.arange(24))
    within = edges[(index_difference % 4 == 0) & (index_difference != 0)].mean()

    if connect:
        assert within > 0.38
    else:
        assert within == pytest.approx(0.3, abs=0.04)
    assert edges[index_difference % 4 != 0].mean() == pytest.approx(0.3, abs=0.02)


def test_network_is_read_from_networkx_or_a_file(tmp_path):
    rows = [[0, 1, 0, 0], [0.5, 0, 0.5, 0], [0, 0.5, 0, 0.5], [0, 0, 1, 0]]
    path = tmp_path / "net.csv"
    path.write_text("\n".join(",".join(str(x) for x in row) for row in rows))

    for network in (rows, path, str(path), networkx.path_graph(4)):
        spec = environment("collaborative", n_learners=4, n_bandits=2, network=network)
        assert spec.parameters["network"] == rows, "the declaration holds numbers, not names"
        assert spec.build(Streams(0, 2)).gossip.tolist() == rows

    weighted = networkx.DiGraph([(0, 1, {"weight": 3}), (0, 2), (1, 0), (2, 2)])
    spec = environment("collaborative", n_learners=3, n_bandits=1, network=weighted)
    assert spec.build(Streams(0, 2)).gossip.tolist() == [[0, 0.75, 0.25], [1, 0, 0], [0, 0, 0]]


def test_parallel_edges_add_up_and_invalid_weights_are_rejected():
    double = networkx.MultiGraph([(0, 1, {"weight": 2}), (0, 1), (0, 2)])
    spec = environment("collaborative", n_learners=3, n_bandits=1, network=double)

    assert spec.build(Streams(0, 2)).gossip.tolist() == [[0, 0.75, 0.25], [1, 0, 0], [1, 0, 0]]
    for weight in (-1, "x", math.nan, math.inf):
        wrong = networkx.Graph([(0, 1, {"weight": weight})])
        with pytest.raises(BadParameter, match=r"edge \(0, 1\).* weight"):
            environment("collaborative", n_learners=2, n_bandits=1, network=wrong).build(Streams(0, 2))
