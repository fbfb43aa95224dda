"""Graphs with two readings: adjacency lists, and probabilities whose nodes may have another order."""

import itertools

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from scipy.io import mmwrite

from bandits import environment
from bandits.environments import GaussianSideObservations
from bandits.errors import BadParameter
from bandits.numerics.streams import Streams
from bandits.simulation.specs import Spec

MEANS = [0.1, 0.9, 0.3, 0.5, 0.2, 0.4]
INNER = environment("bernoulli", means=MEANS)
GRAPH = nx.Graph()
GRAPH.add_weighted_edges_from([(4, 2, 0.1), (2, 0, 0.9), (2, 5, 0.25), (5, 1, 0.7), (0, 4, 0.4)])
GRAPH.add_node(3)
MATRIX = nx.to_numpy_array(GRAPH, range(6))

each_setting = pytest.mark.parametrize("name", ["bernoulli_side_observations", "graph_feedback", "multi_agent"])


def declare(name, graph, *probabilities, **options):
    if name == "multi_agent":
        options |= dict(zip(["network", "active_links"], [graph, *probabilities], strict=False))
        return environment(name, of=INNER, **options)
    options |= dict(zip(["graph", "edge_probability"], [graph, *probabilities], strict=False))
    return environment(name, **({"of": INNER} if name == "graph_feedback" else {"means": MEANS}), **options)


def get_probabilities(played):
    """Return the probability of each edge between different nodes."""
    if isinstance(played, Spec) and played.name == "multi_agent":
        rule = played.parameters["active_links"]
        return (played.build(Streams(0, 2)).gossip > 0) * np.array(1 if rule == "all" else rule)
    problem = played.build(Streams(0, 2)).problem if isinstance(played, Spec) else played.problem
    matrix = np.zeros((6, 6))
    matrix[problem.feedback_graph.played, problem.feedback_graph.seen] = problem.list_edge_probabilities()
    return matrix - np.eye(6)


@each_setting
def test_adjacency_lists_are_refused_and_both_remedies_work(name):
    rows = [[(node - 1) % 6, (node + 1) % 6] for node in range(6)]

    with pytest.raises(BadParameter, match="may be adjacency lists or edges"):
        get_probabilities(declare(name, rows))

    as_edges = nx.to_numpy_array(nx.Graph(rows), range(6))
    assert np.array_equal(get_probabilities(declare(name, pd.DataFrame(rows))), as_edges)
    assert np.array_equal(get_probabilities(declare(name, dict(enumerate(rows)))), nx.to_numpy_array(nx.cycle_graph(6)))


def test_remedy_for_cliques_gives_the_cliques():
    rows = [list(GRAPH[node]) for node in range(6)]
    with pytest.raises(BadParameter, match="adjacency lists or cliques"):
        get_probabilities(declare("graph_feedback", rows))

    pairs = [pair for row in rows for pair in itertools.combinations(row, 2)]

    assert get_probabilities(declare("graph_feedback", pairs)).sum() == 2 * len(set(map(frozenset, pairs)))


def test_remedy_for_named_adjacency_lists_has_the_names():
    spec = declare("multi_agent", [[*row] for row in ("be", "ac", "bd", "ce", "da")], learner_names=[*"abcde"])

    with pytest.raises(BadParameter, match=r"dict\(zip\(names, rows\)\)"):
        spec.build(Streams(0, 2))


@each_setting
def test_asymmetric_matrix_as_a_dict_is_refused(name):
    matrix = pd.DataFrame(np.triu(np.ones((6, 6))))

    with pytest.raises(BadParameter, match="may be its rows or its columns"):
        get_probabilities(declare(name, matrix.to_dict()))


@each_setting
@pytest.mark.parametrize("convert", [nx.to_numpy_array, nx.to_scipy_sparse_array])
def test_matrix_in_the_order_of_networkx_is_refused(name, convert):
    with pytest.raises(BadParameter, match="zeros show the graph's own order"):
        declare(name, GRAPH, convert(GRAPH), weights="ignore").build(Streams(0, 2))

    for remedy in (GRAPH, nx.to_pandas_adjacency(GRAPH), convert(GRAPH, nodelist=range(6))):
        assert np.array_equal(get_probabilities(declare(name, GRAPH, remedy, weights="ignore")), MATRIX)


def test_order_is_checked_when_a_sweep_adds_the_matrix():
    spec = declare("gaussian_side_observations", GRAPH, weights="sigma")

    with pytest.raises(BadParameter, match="own order"):
        spec.with_parameters(edge_probability=nx.to_numpy_array(GRAPH)).build(Streams(0, 2))


@each_setting
def test_order_that_zeros_cannot_tell_is_refused(name):
    complete = nx.complete_graph(list(GRAPH))
    declare(name, complete, 0.3 * nx.to_numpy_array(complete)).build(Streams(0, 2))  # the order has no effect
    assert np.array_equal(get_probabilities(declare(name, complete, pd.DataFrame(MATRIX))), MATRIX)

    with pytest.raises(BadParameter, match="has no labels"):
        declare(name, complete, MATRIX).build(Streams(0, 2))
    with pytest.raises(BadParameter, match="has the degrees of the graph"):
        declare(name, MATRIX > 0, nx.to_numpy_array(GRAPH)).build(Streams(0, 2))


@pytest.mark.parametrize("matrix", [np.eye(len(GRAPH)), np.ones((len(GRAPH), len(GRAPH)))])
def test_matrix_among_graphs_in_turn_needs_no_labels_if_the_order_has_no_effect(matrix):
    spec = environment("graph_feedback", of=INNER, graphs=[GRAPH, matrix], weights="ignore")

    assert spec.build(Streams(0, 2)).problem.n_arms == len(GRAPH)


def test_matrix_among_graphs_in_turn_is_refused():
    spec = environment("graph_feedback", of=INNER, graphs=[GRAPH, nx.to_numpy_array(GRAPH)], weights="ignore")

    with pytest.raises(BadParameter, match="a matrix without labels"):
        spec.build(Streams(0, 2))


@each_setting
def test_frame_of_numbered_nodes_follows_the_graph_onto_names(name):
    names = {"learner_names" if name == "multi_agent" else "arm_names": [*"fedcba"]}

    spec = declare(name, GRAPH, nx.to_pandas_adjacency(GRAPH), weights="ignore", **names)

    assert np.array_equal(get_probabilities(spec), MATRIX)


@each_setting
def test_weights_are_probabilities_also_of_a_later_graph(name):
    spec = declare(name, GRAPH, weights="probability")
    changed = spec.with_parameters(**{"network" if name == "multi_agent" else "graph": MATRIX[::-1, ::-1]})

    assert np.array_equal(get_probabilities(spec), MATRIX)
    assert np.array_equal(get_probabilities(changed), MATRIX[::-1, ::-1])


def test_constructor_takes_directed_weights_as_probabilities():
    graph = nx.DiGraph(np.tril(MATRIX) + np.triu(MATRIX) / 2)

    played = GaussianSideObservations(Streams(0, 2), means=MEANS, graph=graph, weights="probability")

    assert np.array_equal(get_probabilities(played), nx.to_numpy_array(graph))


@each_setting
@pytest.mark.parametrize(
    "write",
    [
        nx.write_graphml,
        nx.write_weighted_edgelist,
        lambda graph, path: nx.to_pandas_adjacency(graph).to_csv(path),
        lambda graph, path: nx.to_pandas_edgelist(graph).rename(str).to_csv(path, index_label=False, quoting=2),
        lambda graph, path: np.savetxt(path, MATRIX),
        lambda graph, path: mmwrite(path, MATRIX),
    ],
)
def test_probabilities_come_from_any_file_of_a_graph(tmp_path, name, write):
    write(GRAPH, tmp_path / "file.mtx")

    spec = declare(name, GRAPH, str(tmp_path / "file.mtx"), weights="ignore")

    assert np.array_equal(get_probabilities(spec), MATRIX)


@each_setting
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([GRAPH, 0.3], "both give the probabilities"),
        ([nx.path_graph(6)], "have the weight 1"),
        ([2 * MATRIX], "1.8, expected a probability"),
        ([{0: [(1, 0.5)]}], "expected neighbours"),
        ([{"source": [0], "target": [1]}], "a dict of columns"),
    ],
)
def test_bad_graph_of_probabilities_is_refused(name, arguments, message):
    with pytest.raises(BadParameter, match=message):
        declare(name, *arguments, weights="probability").build(Streams(0, 2))
