"""Turn a user's feedback graph or noise matrix, in any form, into the plain lists that a run stores."""

from __future__ import annotations

import math
import os
from collections.abc import Collection, Mapping, Sized
from numbers import Real
from typing import Any

import numpy as np

from bandits.io.tables.frames import is_frame
from bandits.io.tables.matrices import names_file, read_matrix

from .._graphs import Edges, Nodes, is_graph_object, read_graph

__all__ = ["resolve"]

_MEANINGS = {"sigma": "'sigma' (standard deviations)", "precision": "'precision' (1 / variance)", "ignore": "'ignore'"}


def resolve(parameters: Mapping[str, Any], meanings: Collection[str] = tuple(_MEANINGS)) -> dict[str, Any]:
    """Replace a file or frame for sigma by its matrix, and a graph by its edges, or with weights by its noise matrix.

    ``meanings`` are the values that the environment allows for ``weights``.

    Raises:
        ValueError: The file holds no square matrix, the graph's nodes are not the arms 0..K-1, or the meaning of its
            weights or self-loops is not given.
    """
    plain = dict(parameters)
    sigma, graph, means = (parameters.get(name) for name in ("sigma", "graph", "means"))
    n_arms = len(means) if isinstance(means, Sized) else parameters.get("n_arms")
    if isinstance(means, str) or not isinstance(n_arms, Real | None):
        return plain  # the check of types refuses it
    arms = Nodes("graph", "arm", None if n_arms is None else int(float(n_arms)))
    if isinstance(sigma, str | os.PathLike) or is_frame(sigma):
        plain["sigma"] = _square(sigma, arms.n)
    if graph is None or (isinstance(graph, str | int | float) and not names_file(graph)):
        return plain
    if parameters.get("weights") is None and _are_cliques(graph, bool(parameters.get("directed")), arms.n):
        return plain
    read = read_graph(graph, arms)
    if n_arms is None:
        plain["n_arms"] = read.n
    return _with_graph(plain, read, meanings)


def _square(source: Any, n_arms: int | None) -> list[list[float]]:
    """The matrix in a file or frame, an empty cell standing for infinity."""
    rows = read_matrix(source, "sigma", n_arms).rows
    for r, row in enumerate(rows, start=1):
        if len(row) != len(rows):
            raise ValueError(
                f"{'the table' if is_frame(source) else source}: row {r} of {len(rows)} has {len(row)} entries, "
                "expected a K x K matrix for sigma"
            )
    return [[math.inf if level is None else level for level in row] for row in rows]


def _are_cliques(graph: Any, directed: bool, n_arms: int | None) -> bool:
    """Whether these are lists of arms that cannot be a matrix: none names an arm twice, but for a self-loop [i, i]."""
    if n_arms is None or is_graph_object(graph) or not isinstance(graph, list | tuple | np.ndarray):
        return False
    rows = read_matrix(graph, "graph").rows
    if not all(entry is not None and entry.is_integer() for row in rows for entry in row):
        return False
    if [len(row) for row in rows] == [n_arms] * n_arms:
        return n_arms == 2 and (rows == [[0, 1], [1, 0]] or (directed and rows == [[1, 0], [0, 1]]))
    if any(len(row) == 3 and isinstance(row[2], Mapping) for row in graph if isinstance(row, list | tuple)):
        return False  # edges with their attributes
    large = [row for row in rows if len(row) > 2]
    return all(len(set(row)) == len(row) for row in large) and len(set(map(frozenset, large))) == len(large)


def _with_graph(parameters: dict[str, Any], graph: Edges, meanings: Collection[str]) -> dict[str, Any]:
    """The parameters with the graph as sorted pairs, or as a noise matrix if its weights count."""
    directed = _is_directed(graph, parameters.get("directed"))
    edges = graph.edges
    if directed and graph.directed is False:  # a symmetric matrix
        edges = edges + [(j, i, weight) for i, j, weight in edges if i != j]
    looped = {i for i, j, _ in edges if i == j}
    self_loops = parameters.get("self_loops")
    weights = parameters.pop("weights", None)
    if self_loops is None and graph.from_matrix and 0 < len(looped) < graph.n:
        raise ValueError(
            f"only {len(looped)} of the {graph.n} arms have a self-loop in the adjacency matrix. Pass self_loops=True "
            "if every arm observes itself, or self_loops=False if only these do."
        )
    allowed = " or ".join(_MEANINGS[meaning] for meaning in meanings)
    if weights not in (None, *meanings):
        raise ValueError(f"weights must be {allowed}, got {weights!r}")
    for i, j, weight in edges if weights is None else ():
        if weight != 1.0:
            raise ValueError(
                f"the edge ({i}, {j}) of the graph has the weight {weight:g}. Say what weights mean: weights={allowed}."
            )
    if weights in ("sigma", "precision"):
        own = math.inf if self_loops is False else parameters.get("sigma", 1.0)
        levels = _levels(graph._replace(edges=edges, directed=directed), weights, own)
        return {k: v for k, v in parameters.items() if k not in ("graph", "directed", "self_loops")} | {"sigma": levels}
    pairs = {(i, j) if directed else (min(i, j), max(i, j)) for i, j, _ in edges if i != j or self_loops is False}
    listed = [[i, j] for i, j in sorted(pairs)]
    if graph.n == 2 and len(listed) == 2 and self_loops is False:
        listed.append(listed[-1])  # two pairs of two arms would look like a matrix
    return parameters | {"graph": listed} | ({"directed": True} if directed else {})


def _is_directed(graph: Edges, stated: bool | None) -> bool:
    if stated is None or graph.directed is None:
        return bool(stated or graph.directed)
    if stated != graph.directed and not (stated and graph.from_matrix):
        kind = "directed" if graph.directed else "undirected"
        raise ValueError(f"the graph is {kind}, but directed={stated}: leave directed out")
    return stated


def _levels(graph: Edges, weights: str, own: Any) -> list[list[float]]:
    """The noise matrix of a weighted graph; an arm without a self-loop observes itself at the level ``own``."""
    if not isinstance(own, Real):
        raise ValueError("sigma must be one number beside a weighted graph: the level at which an arm observes itself")
    found: dict[tuple[int, int], float] = {}
    for i, j, weight in graph.edges:
        level = weight if weights == "sigma" else 1.0 / math.sqrt(weight) if weight else math.inf
        for pair in [(i, j)] if graph.directed else [(i, j), (j, i)]:
            if found.setdefault(pair, level) != level:
                raise ValueError(
                    f"the edge ({i}, {j}) of the graph has two weights. Keep one, or pass directed=True for a list of "
                    "directed edges."
                )
    return [[found.get((i, j), float(own) if i == j else math.inf) for j in range(graph.n)] for i in range(graph.n)]
