"""Read a graph from an adjacency matrix, an edge list or a networkx object, in memory or in a file.

Feedback graphs and gossip networks share this reader. The nodes are 0..n-1. Small tables can be both a matrix and an
edge list: where these two readings differ, neither is taken.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from bandits.io.tables.matrices import Matrix, read_matrix

__all__ = ["Edges", "Nodes", "edges_of", "is_graph_object", "read_graph"]

Rows = Sequence[Sequence[float | None]]


class Nodes(NamedTuple):
    """What is known of the nodes, and the words for messages.

    Attributes:
        graph: The parameter that holds the graph, such as "network".
        word: What a node is, such as "learner". The parameter for their number is ``n_{word}s``.
        n: Their number, if other parameters give it.
    """

    graph: str
    word: str
    n: int | None


class Edges(NamedTuple):
    """A graph of n nodes as its edges (i, j, weight); an undirected edge is listed once.

    Attributes:
        directed: None for an edge list, which does not say.
        from_matrix: Whether it was an adjacency matrix, which also says which nodes have no self-loop.
    """

    n: int
    edges: list[tuple[int, int, float]]
    directed: bool | None
    from_matrix: bool = False


def is_graph_object(graph: Any) -> bool:
    """Whether it has the interface of a networkx graph."""
    return all(hasattr(graph, name) for name in ("nodes", "edges", "is_directed"))


def read_graph(source: Any, nodes: Nodes) -> Edges:
    """Read a graph in any form.

    Raises:
        ValueError: It is no graph on these nodes, or can be read in two ways.
    """
    if not is_graph_object(source):
        return edges_of(read_matrix(source, nodes.graph, nodes.n), nodes)
    n = len(source.nodes)
    if set(source.nodes) != set(range(n)):
        raise ValueError(
            f"the nodes of the {nodes.graph} must be the {nodes.word}s 0..{n - 1}. Relabel them with "
            "networkx.convert_node_labels_to_integers."
        )
    edges = [(int(i), int(j), about.get("weight", 1.0)) for i, j, about in source.edges(data=True)]
    return _checked(Edges(n, edges, bool(source.is_directed())), nodes)


def edges_of(table: Matrix, nodes: Nodes) -> Edges:
    """Read a table as an adjacency matrix, in which 0 or an empty cell is no edge, or as rows i, j and maybe a weight.

    Raises:
        ValueError: It is neither, or both.
    """
    rows, header = table
    if header is not None and {"source", "target"} <= set(header):  # as networkx names the columns
        columns = [header.index(name) for name in ("source", "target", "weight") if name in header]
        if "weight" not in header and len(header) > 2:
            raise _no_weight(header, nodes)
        return _of_list([[row[c] for c in columns] for row in rows], nodes)
    square = bool(rows) and all(len(row) == len(rows) for row in rows)
    listed = all(len(row) in (2, 3) and all(map(_is_node, row[:2])) for row in rows)
    if square and (not listed or (nodes.n in (None, len(rows)) and _is_matrix(rows, nodes))):
        return _of_matrix(rows, nodes)
    if not listed:
        raise ValueError(
            f"{nodes.graph} has {len(rows)} rows such as {_shown(rows[0])}, expected a square adjacency matrix, or a "
            f"row [i, j] or [i, j, weight] for each edge, with {nodes.word}s numbered from 0"
        )
    if square and len(rows) == 3 and not _is_simple(rows):
        return _of_matrix(rows, nodes)  # of another size
    if header is not None and len(header) == 3 and header[2].lower() not in ("weight", "2"):
        raise _no_weight(header, nodes)
    return _of_list(rows, nodes)


def _is_matrix(rows: Rows, nodes: Nodes) -> bool:
    """Whether a table of 2 x 2 or 3 x 3 is an adjacency matrix, although each row may be an edge."""
    binary = all(entry in (None, 0, 1) for row in rows for entry in row)
    loops = {bool(row[i]) for i, row in enumerate(rows)}
    if len(rows) == 2 and binary:
        if [list(row) for row in rows] == [[0, 1], [1, 0]]:  # the same graph in both readings
            return False
    elif not _is_simple(rows) or any((end or 0) >= (nodes.n or math.inf) for row in rows for end in row[:2]):
        return True
    elif len(loops) == 2:
        return False
    raise ValueError(
        f"{nodes.graph} = [{', '.join(map(_shown, rows))}] may be an adjacency matrix or a list of edges. Pass a "
        "networkx graph, or a table with the columns source and target."
    )


def _is_simple(rows: Rows) -> bool:
    """Whether the rows, read as edges, join different nodes, and no two nodes twice."""
    pairs = {frozenset(row[:2]) for row in rows}
    return len(pairs) == len(rows) and all(len(pair) == 2 for pair in pairs)


def _of_matrix(rows: Rows, nodes: Nodes) -> Edges:
    matrix = np.array([[entry or 0.0 for entry in row] for row in rows])
    directed = bool((matrix != matrix.T).any())
    ends = np.argwhere((matrix if directed else np.triu(matrix)) != 0).tolist()
    return _checked(Edges(len(rows), [(i, j, float(matrix[i, j])) for i, j in ends], directed, True), nodes)


def _of_list(rows: Rows, nodes: Nodes) -> Edges:
    edges = []
    for i, j, *weight in rows:
        for end in (i, j):
            if end is None or not _is_node(end) or not 0 <= end < (nodes.n or math.inf):
                expected = "a number from 0" if nodes.n is None else f"0..{nodes.n - 1}"
                raise ValueError(f"{nodes.graph} contains {nodes.word} {_shown([end])[1:-1]}, expected {expected}")
        edges.append((int(i or 0), int(j or 0), 1.0 if not weight or weight[0] is None else weight[0]))
    named = {end for edge in edges for end in edge[:2]}
    if nodes.n is None and (not named or len(named) <= max(named)):
        missing = next(k for k in range(len(named) + 1) if k not in named)
        raise ValueError(
            f"no edge of the {nodes.graph} has {nodes.word} {missing}. Number the {nodes.word}s from 0, or pass "
            f"n_{nodes.word}s if some have no edge."
        )
    return _checked(Edges(nodes.n or len(named), edges, None), nodes)


def _checked(graph: Edges, nodes: Nodes) -> Edges:
    if nodes.n not in (None, graph.n):
        raise ValueError(f"the {nodes.graph} has {graph.n} nodes, but there are {nodes.n} {nodes.word}s")
    for i, j, weight in graph.edges:
        if not isinstance(weight, int | float | np.number | np.bool_) or not 0 <= weight < math.inf:
            raise ValueError(
                f"the edge ({i}, {j}) of the {nodes.graph} has the weight {weight!r}, expected a finite number of at "
                "least 0"
            )
    return graph._replace(edges=[(i, j, float(weight)) for i, j, weight in graph.edges])


def _is_node(entry: float | None) -> bool:
    return entry is not None and float(entry).is_integer()


def _shown(row: Sequence[float | None]) -> str:
    return (
        "[" + ", ".join("null" if entry is None else f"{entry:g}" for entry in row[:6]) + ", ..." * (len(row) > 6) + "]"
    )


def _no_weight(header: list[str], nodes: Nodes) -> ValueError:
    return ValueError(
        f"the edge list of the {nodes.graph} has the columns {', '.join(header)}. Name the weights 'weight', or keep "
        "only the two columns of nodes."
    )
