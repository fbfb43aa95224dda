"""Matrices with a probability for each pair of nodes: of arms on a feedback graph, or of learners on a network.

A declaration holds a small matrix as its rows. A large matrix is held as its *entries*: three lists, with the row, the
column and the value of each positive entry and of the whole diagonal. So a sparse matrix stays sparse.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from numbers import Real
from typing import Any

import numpy as np

from bandits import checks
from bandits.labels.alignment import align
from bandits.labels.matching import make_number_labels
from bandits.network.edges import Edges, pairs_to_edges

Probabilities = float | Sequence[Sequence[float]]

_MAX_DENSE_NODES = 100  # at least 3, so that entries never look like a matrix


def is_matrix(value: object) -> bool:
    """Return whether a stored value consists of rows of numbers."""
    if not isinstance(value, list | tuple) or not value or not isinstance(value[0], list | tuple):
        return False
    return len(value[0]) > 0 and isinstance(value[0][0], Real)


def holds_entries(rows: Sequence[Sequence[float]]) -> bool:
    """Return whether the rows of a stored matrix are its entries."""
    return len(rows) == 3 and all(len(row) > _MAX_DENSE_NODES for row in rows)


def store_probabilities(parameters: Mapping[str, Any], name: str, nodes: Sequence[str] | None) -> dict[str, Any]:
    """Return the parameters with the matrix ``name``, if there is one, in stored form.

    Args:
        parameters: The parameters of an environment.
        name: The parameter that may be an array, a SciPy matrix or a data frame.
        nodes: The names of the nodes, which order the labels of a data frame; None if nodes have only numbers.
    """
    matrix: Any = parameters.get(name)
    if hasattr(matrix, "columns") or isinstance(matrix, Mapping):
        labels = tuple(nodes or make_number_labels(len(matrix)))
        matrix = align({name: matrix}, {name: "node node"}, {"node": labels}).values[name]
    if hasattr(matrix, "tocoo") and matrix.shape[0] <= _MAX_DENSE_NODES:
        matrix = matrix.toarray()
    if isinstance(matrix, np.ndarray) and matrix.ndim == 2:
        matrix = matrix.tolist()

    if hasattr(matrix, "tocoo") or (is_matrix(matrix) and len(matrix) > _MAX_DENSE_NODES):
        matrix = _list_entries(name, matrix)
    return {**parameters, name: matrix} if name in parameters else dict(parameters)


def _list_entries(name: str, matrix: Any) -> list[list[float]]:
    from scipy.sparse import coo_array

    sparse = coo_array(matrix if hasattr(matrix, "tocoo") else checks.matrix(name, matrix, "node", "node"), copy=True)
    if sparse.shape[0] != sparse.shape[1]:
        raise ValueError(f"{name} must be a square matrix, got the shape {sparse.shape}")
    sparse.sum_duplicates()
    nodes = list(range(sparse.shape[0]))
    is_pair = (sparse.row != sparse.col) & (sparse.data != 0)
    values = np.append(sparse.diagonal(), sparse.data[is_pair]).astype(np.float64)
    return [nodes + sparse.row[is_pair].tolist(), nodes + sparse.col[is_pair].tolist(), values.tolist()]


def read_probabilities(name: str, rows: Sequence[Sequence[float]], n_nodes: int, node: str) -> Edges:
    """Check a stored matrix, and return its positive entries. ``node`` is "arm" or "learner", for messages.

    Raises:
        ValueError: The matrix has another size, or an entry is no probability.
    """
    table = checks.matrix(name, rows, node, node)
    if holds_entries(rows):
        first, second = table[:2].astype(np.int64)
        values = table[2]
        shape = (first.max() + 1, second.max() + 1)
    else:
        first, second = np.nonzero(table)
        values = table[first, second]
        shape = (len(table), table.shape[1])
    if shape != (n_nodes, n_nodes):
        raise ValueError(
            f"{name} is a {shape[0]} x {shape[1]} matrix, expected {n_nodes} x {n_nodes}: give a row and a column for "
            f"each {node}"
        )

    for entry in np.flatnonzero((values < 0) | (values > 1))[:1]:
        raise ValueError(f"{name}[{first[entry]}][{second[entry]}] must be in [0, 1], got {values[entry]:g}")
    edges = pairs_to_edges(n_nodes, first, second, values)
    return edges.select(edges.weight > 0)
