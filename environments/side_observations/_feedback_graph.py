"""Build the feedback graph and its noise matrix from a matrix, a named graph, lists of arms or a random instance."""

from __future__ import annotations

import math
import warnings
from collections.abc import Sequence, Sized
from typing import Any, Literal, cast, get_args

import numpy as np

from bandits import checks
from bandits.io.graphs.graph import describe
from bandits.numerics.streams import Stream, Streams
from bandits.protocol import BoolArray, FloatArray
from bandits.theory.information_lp import warn_of_zeros

from ._given_graph import MAX_ARMS, BuiltIn, resolve

__all__ = ["Entry", "Graph", "Sigma", "Weights", "graph_note", "instance", "named_arms", "resolve"]

Entry = float | str | None
Sigma = float | Sequence[float] | Sequence[Sequence[Entry]]
Graph = BuiltIn | Sequence[Sequence[int]]
Weights = Literal["sigma", "precision", "ignore"]

_SEED = 15101508  # of the numbered draws, whatever the seed of the run
_MEANS, _SEES, _LEVELS = 0, 1, 2  # the rounds of the random stream that each draw uses


def instance(
    means: Sequence[float] | None,
    sigma: Sigma,
    graph: Graph | None,
    directed: bool,
    n_arms: int | None,
    density: float | None,
    draw: int,
    self_loops: bool | None = None,
    weights: Weights | None = None,
) -> tuple[FloatArray, FloatArray]:
    """Return the means (K,) and the noise matrix (K, K), infinite where unobserved; draw what is not given.

    The arguments are the parameters of `GaussianSideObservations`.

    Raises:
        ValueError: Parameters contradict each other, one is missing, or an entry is wrong.
    """
    checks.whole("draw", draw, 0, 2**32 - 2)
    given = {"means": means, "sigma": sigma, "graph": graph, "n_arms": n_arms, "self_loops": self_loops}
    # A declaration is resolved already, but a direct call of the constructor is not. None leaves it to the graph.
    read = resolve(given | {"weights": weights, "directed": directed or None})
    means = read["means"]
    sigma = read["sigma"]
    graph = read.get("graph")
    n_arms = read["n_arms"]
    directed = bool(read.get("directed"))
    loops = read.get("self_loops") is not False
    if read.get("weights") is not None:
        raise ValueError(f"weights={weights!r} needs a matrix, edges or a networkx graph as graph. Remove weights.")
    if draw and means is not None and graph != "random":
        raise ValueError(
            f"draw={draw} selects a random instance, but means and graph are both fixed. Remove draw or means, or use "
            "graph='random'."
        )
    if directed and (graph is None or isinstance(graph, str)):
        raise ValueError(
            f"directed needs a list of edges [i, j] as graph, got graph={graph!r}. Pass such a list, or remove "
            "directed."
        )
    rows = _rows(sigma)
    drawn = Streams(_SEED, first=draw).instance
    if means is None:
        k = _n_arms(rows, n_arms)
        mean = drawn.uniforms(_MEANS, k).ravel()
    else:
        mean = checks.vector("means", means)
        k = _n_arms(mean, n_arms)
    if (density is not None) != (graph == "random"):
        raise ValueError(
            f"graph='random' and density (the edge probability) need each other, got graph={graph!r} and "
            f"density={density}. Pass both or neither."
        )
    if rows is not None:
        if graph is not None:
            raise ValueError(
                "sigma is a matrix, which already defines the feedback graph. Remove graph, or pass a scalar sigma."
            )
        if not loops:
            raise ValueError("sigma is a matrix, whose diagonal already defines the self-loops. Remove self_loops.")
        return mean, _observable(_matrix(rows, k))
    low, high = _interval(sigma, graph)
    if density is not None:
        levels = _drawn(drawn, density, low, high, k)
    else:
        levels = np.where(_sees(graph, directed, k), low, np.inf)
    if not loops:
        loopless = np.setdiff1d(np.arange(k), _listed_loops(graph))
        levels[loopless, loopless] = np.inf
    return mean, _observable(levels)


def graph_note(graph: Graph | None, levels: FloatArray) -> str | None:
    """Return the line in which a run says which graph it plays; None for a built-in one, which its label names."""
    if isinstance(graph, str) and graph in get_args(BuiltIn):
        return None
    return f"Feedback graph: {describe(np.isfinite(levels))}."


def named_arms(arm_names: Sequence[str] | None, n_arms: int) -> tuple[str, ...] | None:
    """Return the names of the arms for `Problem`, checked against their number."""
    if arm_names is None:
        return None
    if len(arm_names) != n_arms:
        raise ValueError(f"arm_names has {len(arm_names)} names, but there are {n_arms} arms")
    return tuple(arm_names)


def _listed_loops(graph: Graph | None) -> list[int]:
    """Arms for which the graph itself has a self-loop: pairs [i, i], and the arm that reveals all."""
    if graph is None or isinstance(graph, str):
        return [0] if graph == "revealing" else []
    return [group[0] for group in graph if len(set(group)) == 1]


def _rows(sigma: Sigma) -> Sequence[Sequence[Entry]] | None:
    """Sigma as a matrix, or None where it is one number or a list of numbers."""
    if isinstance(sigma, int | float) or (len(sigma) and all(isinstance(level, int | float) for level in sigma)):
        return None
    return cast(Sequence[Sequence[Entry]], sigma)


def _drawn(stream: Stream, density: float, low: float, high: float, n_arms: int) -> FloatArray:
    """Noise levels (K, K) of a random graph: each arm sees itself, and each other one with probability ``density``."""
    if not 0 <= density <= 1:
        raise ValueError(f"density must lie in [0, 1], got {density:g}: it is the probability of each edge")
    sees, share = (stream.uniforms(table, n_arms**2).reshape(n_arms, n_arms) for table in (_SEES, _LEVELS))
    levels = np.where(sees < density, low + (high - low) * share, np.inf)
    own = low if low == high else low * math.sqrt(high / low)  # the geometric mean; low may be 0 if they are equal
    np.fill_diagonal(levels, own)
    return levels


def _n_arms(of_each: Sized | None, n_arms: int | None) -> int:
    """Number of arms: the length of the means or of the noise matrix, if either is given."""
    if of_each is not None:
        return checks.implied("n_arms", n_arms, len(of_each), "means or sigma")
    if n_arms is None:
        raise ValueError("The number of arms is unknown. Pass means, or n_arms to draw them at random.")
    return checks.whole("n_arms", n_arms, 1, MAX_ARMS)


def _interval(sigma: Any, graph: Graph | None) -> tuple[float, float]:
    """Smallest and largest level where sigma is no matrix."""
    if isinstance(sigma, int | float):
        if graph is None:
            raise ValueError(
                f"A scalar sigma ({sigma:g}) needs a feedback graph. Pass graph=..., or a K x K matrix as sigma."
            )
        if not 0 <= sigma < np.inf:
            raise ValueError(f"A scalar sigma must be at least 0 and finite, got {sigma:g}")
        return float(sigma), float(sigma)
    if graph != "random" or len(sigma) != 2:
        raise ValueError(
            f"sigma is a list of {len(sigma)} numbers. Pass a K x K matrix, or [low, high] with graph='random'."
        )
    low, high = sigma
    if not 0 < low <= high < np.inf:
        raise ValueError(f"sigma=[low, high] must have 0 < low <= high, both finite, got [{low:g}, {high:g}]")
    return float(low), float(high)


def _matrix(sigma: Sequence[Sequence[Entry]], n_arms: int) -> FloatArray:
    """Noise levels (K, K), checked: infinite where nothing is seen."""
    if len(sigma) != n_arms:
        raise ValueError(f"sigma has {len(sigma)} rows, expected {n_arms}: one for each of the means")
    for i, row in enumerate(sigma):
        if len(row) != n_arms:
            raise ValueError(f"sigma[{i}] has {len(row)} entries, expected {n_arms}: sigma is a K x K matrix")
    matrix = np.array([[_level(entry, i, j) for j, entry in enumerate(row)] for i, row in enumerate(sigma)])
    warn_of_zeros(matrix)
    return matrix


def _observable(matrix: FloatArray) -> FloatArray:
    """The noise matrix, with a warning for each arm that no arm observes."""
    for j in np.flatnonzero(~np.isfinite(matrix).any(axis=0)):
        warnings.warn(
            f"arm {j} is never observed: column {j} of sigma is infinite, so no agent can know whether it is the best",
            stacklevel=2,
        )
    return matrix


def _level(entry: Entry, i: int, j: int) -> float:
    """One noise level as a number."""
    wanted = "a noise level is a number of at least 0, or inf for an unobserved arm"
    if entry is None:
        return np.inf
    try:
        level = float(entry)
    except ValueError as error:
        raise ValueError(f"sigma[{i}][{j}] = {entry!r}: {wanted}") from error
    if not level >= 0:
        raise ValueError(f"sigma[{i}][{j}] = {level:g}: {wanted}")
    return level


def _sees(graph: Graph | None, directed: bool, n_arms: int) -> BoolArray:
    """Whether playing the row's arm shows the column's arm, (K, K)."""
    sees = np.eye(n_arms, dtype=np.bool_)
    arms = np.arange(n_arms)
    if graph == "full":
        sees[:] = True
    elif graph == "cycle":
        sees[arms, (arms + 1) % n_arms] = sees[arms, arms - 1] = True
    elif graph in ("star", "revealing"):
        sees[0] = True
        sees[:, 0] |= graph == "star"
    elif graph is not None and not isinstance(graph, str):
        for group in graph:
            for k in group:
                if not 0 <= k < n_arms:
                    raise ValueError(f"graph contains arm {k}, expected 0..{n_arms - 1}")
            if directed and len(group) != 2:
                raise ValueError(
                    f"graph contains {list(group)}, but a directed graph needs pairs [i, j], where playing i observes j"
                )
            players = group[:1] if directed else group
            for played in players:
                sees[played, list(group)] = True
    return sees
