"""Build the gossip matrix from a named topology, a matrix, a file or a graph, and compute reachability."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Sized
from dataclasses import replace
from numbers import Real
from typing import Any

import numpy as np

from bandits.io.graphs.graph import Graph, Nodes, numbered, of_matrix
from bandits.io.graphs.names import by_name, given_names, keys_as_names, matched, values_in_order
from bandits.io.graphs.read import is_edge_list, is_given_graph, load, read_graph
from bandits.io.tables.matrices import Cells, names_file, read_matrix, square_matrix
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, FloatArray, IntArray

__all__ = ["NETWORKS", "gossip_matrix", "reached", "resolve"]


NETWORKS = ("complete", "ring", "star", "grid", "erdos_renyi", "same_bandit")
MAX_LEARNERS = 5_000  # of a given network: a declaration holds its N x N gossip matrix
_ATTEMPTS = 10_000
_LEARNERS = 24  # the default of the environment


def gossip_matrix(
    network: str | Sequence[Sequence[float]],
    bandit: IntArray,
    edge_probability: float | None,
    seed: int,
    connect_bandits: bool = False,
) -> FloatArray:
    """Probability that the row's learner asks the column's, shape (N, N), checked.

    Args:
        network: One of `NETWORKS`, each uniform over neighbours, or N lists of N numbers.
        bandit: The bandit that each learner learns, shape (N,).
        edge_probability: Probability of each edge of "erdos_renyi", 0.3 if None.
        seed: Decides the random graph, the same for all replications.
        connect_bandits: Draw the random graph anew until the learners of each bandit are connected.
    """
    if edge_probability is not None and network != "erdos_renyi":
        raise ValueError(f"edge_probability={edge_probability} applies only to network='erdos_renyi': leave it out")
    if connect_bandits and network != "erdos_renyi":
        raise ValueError("connect_bandits=True applies only to network='erdos_renyi': leave it out")
    if not isinstance(network, str):
        return _stochastic(network, bandit.size)
    if network == "erdos_renyi":
        probability = 0.3 if edge_probability is None else edge_probability
        return _in_proportion(_random_graph(bandit, probability, seed, connect_bandits).astype(np.float64))
    if network in NETWORKS:
        return _in_proportion(_edges(network, bandit))
    raise ValueError(
        f"network must be {', '.join(NETWORKS)}, an N x N gossip matrix, or the name of a file, such as network.csv, "
        f"got '{network}'"
    )


def resolve(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Replace a file by the means in it and a graph by its gossip matrix, whose size is the default of ``n_learners``.

    The names of the nodes go to ``learner_names``, and an ``assignment`` by name becomes a list in their order.

    Raises:
        ValueError: A file holds no table of numbers, or the network is no graph on the learners.
    """
    plain = dict(parameters)
    if names_file(parameters.get("means")):
        plain["means"] = _means_in(parameters["means"])
    n = parameters.get("n_learners")
    assignment = parameters.get("assignment")
    if n is None and isinstance(assignment, Sized):
        n = len(assignment)
    if not isinstance(n, Real | None):
        return plain  # the check of types refuses it
    learners = Nodes("network", "learner", MAX_LEARNERS, None if n is None else int(float(n)))
    names = given_names(parameters.get("learner_names"), learners)
    keyed = by_name(assignment, "assignment")
    if keyed is not None and not all(isinstance(bandit, Real) for bandit in keyed.values()):
        raise ValueError(f"assignment must be the number of a bandit for each learner, got {assignment!r:.60}")
    size = None
    if names is not None:
        size = len(names)
        learners = replace(learners, n=size)
    if is_given_graph(parameters.get("network"), NETWORKS):
        plain["network"], names = _read(parameters["network"], learners, names, assignment)
        size = len(plain["network"])
    if keyed is not None:
        names = names or keys_as_names(keyed)
        plain["assignment"] = values_in_order(keyed, names or numbered(len(keyed)), "assignment")
        size = size or len(keyed)
    plain.pop("learner_names", None)
    if names is not None:
        plain["learner_names"] = list(names)
    if size not in (None, _LEARNERS):  # stored declarations that rely on the default stay as they are
        plain.setdefault("n_learners", size)
    return plain


def _means_in(file: Any) -> list[list[float | None]]:
    rows = read_matrix(file, "means").rows
    for r, row in enumerate(rows, start=1):
        if None in row:
            raise ValueError(f"{file}: row {r}, column {row.index(None) + 1} is empty, expected an arm's mean")
    return rows


def _read(
    network: Any, learners: Nodes, names: tuple[str, ...] | None, assignment: Any
) -> tuple[list[list[float]], tuple[str, ...] | None]:
    """The gossip matrix of a network in any form, and the names of its learners.

    A gossip matrix that is given as such is checked later, by `_stochastic`.
    """
    found = load(network, learners)
    if isinstance(found, Cells) and not is_edge_list(found, learners):
        table = square_matrix(found)
        rows = [[entry or 0.0 for entry in row] for row in table.rows]
        if _holds_probabilities(rows, learners.n):
            if table.header is None or len(table.header) != len(rows):
                return rows, names
            graph = matched(
                of_matrix(np.array(rows), learners, table.header), learners, names, "assignment", assignment
            )
            return _weight_matrix(graph).tolist(), graph.names
    graph = matched(read_graph(found, learners), learners, names, "assignment", assignment)
    weights = _weight_matrix(graph)
    if graph.form == "matrix" and _sum_to_one(weights).all():  # a sparse gossip matrix
        return weights.tolist(), graph.names
    np.fill_diagonal(weights, 0.0)
    return _in_proportion(weights).tolist(), graph.names


def _holds_probabilities(rows: list[list[float]], n: int | None) -> bool:
    """Whether the rows are meant as a gossip matrix, rightly or wrongly, and not as edges or their weights.

    Weights are 0 and 1; or they have a zero diagonal, and are whole or symmetric. Other rows that do not sum to 1 are
    more probably a mistake.
    """
    if len({len(row) for row in rows}) != 1:
        return not all(len(row) in (2, 3) for row in rows)
    matrix = np.array(rows)
    height, width = matrix.shape
    whole = matrix == np.round(matrix)
    may_be_edges = width in (2, 3) and (whole & (matrix >= 0))[:, :2].all()
    if may_be_edges and height != width:
        return False
    if width == (n or height) and (matrix >= 0).all() and _sum_to_one(matrix).all():
        return True
    if may_be_edges:
        return False
    if height != width:
        return bool(width == 1)
    weights = not matrix.diagonal().any() and (whole.all() or (matrix == matrix.T).all())
    return not (weights or np.isin(matrix, (0, 1)).all())


def _weight_matrix(graph: Graph) -> FloatArray:
    """Weight with which the row's learner asks the column's, (N, N).

    An edge of a directed graph points from the learner that asks to the one that is asked. Parallel edges add up, but
    an undirected edge list may name an edge in both directions.
    """
    weights = np.zeros((graph.n, graph.n))
    repeats = graph.form == "edges" and not graph.directed
    for i, j, weight in graph.edges():
        if repeats and weights[i, j] not in (0.0, weight):
            raise ValueError(
                f"the edge {graph.edge_name(i, j)} of the network has the weights {weights[i, j]:g} and {weight:g}, "
                "but an edge list is undirected. Pass a matrix or a networkx.DiGraph, or begin the file with the line "
                "'# directed'."
            )
        if repeats:
            weights[i, j] = weight
        else:
            weights[i, j] += weight
        if not graph.directed:
            weights[j, i] = weights[i, j]
    return weights


def _sum_to_one(matrix: FloatArray) -> BoolArray:
    """Mark the rows that sum to 1, as closely as float32 can, or to 0."""
    total = matrix.sum(axis=1)
    right: BoolArray = (np.abs(total - 1.0) <= 1e-6) | (total == 0.0)
    return right


def _stochastic(rows: Sequence[Sequence[float]], n: int) -> FloatArray:
    """Check that there are n rows of n probabilities, or of zeros for a learner that asks nobody."""
    for i, row in enumerate(rows):
        if len(row) != n:
            raise ValueError(f"network[{i}] has {len(row)} entries, expected {n}: one for each learner")
    if len(rows) != n:
        raise ValueError(f"network has {len(rows)} rows, expected {n}: one for each learner")
    matrix = np.array(rows, dtype=np.float64)
    for i, j in np.argwhere(~(matrix >= 0) | np.isinf(matrix)):
        raise ValueError(f"network[{i}][{j}] = {matrix[i, j]:g} is not a probability: entries are at least 0")
    for asker in np.flatnonzero(~_sum_to_one(matrix)):
        raise ValueError(
            f"row {asker} of network sums to {matrix[asker].sum():.10g}, expected 1 (or all zeros if it never asks). "
            "If the entries are weights, divide each row by its sum."
        )
    return _in_proportion(matrix)


def _in_proportion(weights: FloatArray) -> FloatArray:
    """Divide each row by its sum; a row of zeros stays."""
    total = weights.sum(axis=1, keepdims=True)
    shares: FloatArray = np.divide(weights, total, out=np.zeros_like(weights), where=total > 0)
    return shares


def _edges(network: str, bandit: IntArray) -> FloatArray:
    """Adjacency matrix of a named graph that is not random."""
    n = bandit.size
    learner = np.arange(n)
    apart = learner[:, None] - learner[None, :]
    if network == "complete":
        edges = apart != 0
    elif network == "same_bandit":
        edges = (apart != 0) & (bandit[:, None] == bandit[None, :])
    elif network == "ring":
        edges = (apart != 0) & ((apart % n == 1) | (-apart % n == 1))
    elif network == "star":
        edges = (apart != 0) & ((learner[:, None] == 0) | (learner[None, :] == 0))
    else:  # a grid, as square as n allows
        width = next(w for w in range(int(np.sqrt(n)), 0, -1) if n % w == 0)
        row, column = learner // width, learner % width
        steps = np.abs(row[:, None] - row[None, :]) + np.abs(column[:, None] - column[None, :])
        edges = steps == 1
    return np.asarray(edges, dtype=np.float64)


def _random_graph(bandit: IntArray, edge_probability: float, seed: int, connect_bandits: bool) -> BoolArray:
    """Erdos-Renyi graph; to ``connect_bandits``, it is drawn anew until each one's learners are connected."""
    if not 0 < edge_probability <= 1:
        raise ValueError(f"edge_probability must lie in (0, 1], got {edge_probability}")
    n = bandit.size
    upper = np.triu_indices(n, 1)
    stream = Streams(seed, 1).network
    alike = bandit[:, None] == bandit
    firsts = alike.argmax(axis=1) == np.arange(n)  # one learner of each bandit
    for attempt in range(_ATTEMPTS):
        edges = np.zeros((n, n), dtype=np.bool_)
        edges[upper] = stream.uniforms(attempt, upper[0].size)[:, 0] < edge_probability
        edges |= edges.T
        if not connect_bandits or reached(edges & alike, firsts).all():
            return edges
    raise ValueError(
        f"no random graph with edge_probability {edge_probability} connects the learners of each bandit, "
        f"in {_ATTEMPTS} attempts. Increase edge_probability, or leave out connect_bandits."
    )


def reached(edges: BoolArray, sources: BoolArray) -> BoolArray:
    """Mark the learners that have a path to one of the sources (n,); edge (i, j) means that i asks j."""
    heard = sources.copy()
    while True:
        more = heard | (edges & heard[None, :]).any(axis=1)
        if (more == heard).all():
            return heard
        heard = more
