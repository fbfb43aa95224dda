"""Build the sparse feedback graph from a matrix, a named graph, lists of arms or a random instance."""

from __future__ import annotations

import math
import warnings
from collections.abc import Callable, Mapping, Sequence, Sized
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Literal, NamedTuple, cast, get_args

import numpy as np

from bandits import checks
from bandits.feedback_graph import FeedbackGraph
from bandits.io.graphs.graph import describe_edges
from bandits.numerics.philox import Key
from bandits.numerics.streams import Stream, Streams
from bandits.protocol import FloatArray, Problem
from bandits.theory.information_lp import warn_of_zeros

from ..stochastic._means import Prior, build_means
from ._given_graph import MAX_ARMS, BuiltIn, resolve
from ._topologies import Ends, barabasi_albert, erdos_renyi, listed_edges, named_edges

__all__ = ["Draw", "Entry", "Graph", "Instance", "Sigma", "Weights", "graph_note", "instance", "resolve"]

Draw = int | Literal["each"]
Entry = float | str | None
Sigma = float | Sequence[float] | Sequence[Sequence[Entry]]
Graph = BuiltIn | Sequence[Sequence[int]]
Weights = Literal["sigma", "precision", "ignore"]

_SEED = 15101508  # of the numbered draws, whatever the seed of the run
_MEANS = 0  # the round of the random stream that draws the means; each graph has two after it
_MOST_WARNINGS = 10


class Graphs(NamedTuple):
    """The feedback graphs of a batch.

    Attributes:
        first: The feedback graph, or those that take turns; if replications differ, those of the first.
        of_replication: Returns the graphs of a replication, by its number; None if all have the same.
    """

    first: list[FeedbackGraph]
    of_replication: Callable[[int], list[FeedbackGraph]] | None = None


class Instance(NamedTuple):
    """The means of a batch, (K,), or (K, B) if each replication draws its own; and its feedback graphs."""

    means: FloatArray
    graphs: Graphs


def instance(
    streams: Streams,
    priors: dict[str, Prior],
    *,
    means: Sequence[float] | None,
    prior: str | None,
    sigma: Sigma,
    graph: Graph | None,
    graphs: Sequence[Graph] | None,
    directed: bool,
    n_arms: int | None,
    density: float | None,
    attachments: int | None,
    draw: Draw,
    self_loops: bool | None,
    weights: Weights | None,
    edge_sd: Sequence[float] | None = None,
) -> Instance:
    """Return the instance of a batch; draw what is not given.

    ``priors`` are those that ``prior`` may name. The keywords are the parameters of `GaussianSideObservations`.

    Raises:
        ValueError: Parameters contradict each other, one is missing, or an entry is wrong.
    """
    given = {"means": means, "sigma": sigma, "graph": graph, "n_arms": n_arms, "self_loops": self_loops}
    # A declaration is resolved already, but a direct call of the constructor is not. None leaves it to the graph.
    read = resolve(given | {"weights": weights, "directed": directed or None, "graphs": graphs, "edge_sd": edge_sd})
    means = read["means"]
    _check_draw(draw, prior, has_means=means is not None, has_random_graph=has_random_graph(read))

    k = _n_arms(matrix_rows(read["sigma"]) if means is None else means, read["n_arms"])
    draw = draw if prior is None else "each"
    if means is not None:
        mean = checks.vector("means", means)
    elif draw == "each":
        mean = build_means(streams, priors, means=None, n_arms=k, prior=prior or "uniform")
    else:
        mean = _open_numbered_draw(draw).uniforms(_MEANS, k).ravel()

    key_of = partial(_move_key, streams.instance.key)
    read |= {"n_arms": k, "density": density, "attachments": attachments, "draw": draw}
    return Instance(mean, build_graphs(read, streams.first, key_of))


def build_graphs(read: Mapping[str, Any], first: int, key_of: Callable[[int], Key]) -> Graphs:
    """Return the feedback graphs that an environment's parameters describe.

    Args:
        read: The parameters, after `resolve`.
        first: Number of the batch's first replication.
        key_of: Returns the key of a replication's random numbers, for ``draw="each"``.

    Raises:
        ValueError: Parameters contradict each other, or an entry is wrong.
    """
    graphs_given = _list_graphs(read)
    directed = bool(read.get("directed"))
    loops = read.get("self_loops") is not False
    if (weights := read.get("weights")) is not None:
        raise ValueError(f"weights={weights!r} needs a matrix, edges or a networkx graph as graph. Remove weights.")
    if directed and all(one is None or isinstance(one, str) for one in graphs_given):
        raise ValueError(
            f"directed needs a list of edges [i, j] as graph, got graph={graphs_given[0]!r}. Pass such a list, or "
            "remove directed."
        )
    _check_random(graphs_given, read["density"], read["attachments"])

    k = read["n_arms"]
    if (rows := matrix_rows(read["sigma"])) is not None:
        if graphs_given != [None]:
            raise ValueError(
                "sigma is a matrix, which already defines the feedback graph. Remove graph, or pass a scalar sigma."
            )
        if not loops:
            raise ValueError("sigma is a matrix, whose diagonal already defines the self-loops. Remove self_loops.")
        return Graphs(warn_of_unobserved_arms([FeedbackGraph.of_matrix(_matrix(rows, k))]))

    for_each = read["draw"] == "each"
    key = key_of(first) if for_each else _open_numbered_draw(read["draw"]).key
    density = read["density"] or 0.0
    builder = _Builder(k, read["sigma"], directed, loops, read["edge_sd"], key, density, read["attachments"])
    built = warn_of_unobserved_arms(builder.build_all(graphs_given))
    if for_each and has_random_graph(read):
        return Graphs(built, partial(builder.build_for_replication, graphs_given, key_of))
    return Graphs(built)


def has_random_graph(read: Mapping[str, Any]) -> bool:
    """Return whether resolved parameters name a graph that is drawn."""
    return any(graph in ("random", "barabasi_albert") for graph in _list_graphs(read))


def _list_graphs(read: Mapping[str, Any]) -> list[Any]:
    return list(read["graphs"] or [read.get("graph")])


def _open_numbered_draw(draw: int) -> Stream:
    return Streams(_SEED, first=checks.whole("draw", draw, 0, 2**32 - 2)).instance


def _move_key(key: Key, replication: int) -> Key:
    return key._replace(first=np.uint64(replication))


def _check_draw(draw: Draw, prior: str | None, *, has_means: bool, has_random_graph: bool) -> None:
    """Refuse a ``draw`` or ``prior`` that has nothing to draw, or that contradicts the other."""
    if draw != "each":
        checks.whole("draw", draw, 0, 2**32 - 2)
    if prior is not None and has_means:
        raise ValueError(f"prior={prior!r} draws the means, but means are given. Remove one.")
    if prior is not None and draw not in (0, "each"):
        raise ValueError(
            f"prior={prior!r} draws an instance for each replication, but draw={draw} selects one for all. Remove one."
        )
    if draw and has_means and not has_random_graph:
        raise ValueError(
            f"draw={draw!r} selects a random instance, but means and graph are both fixed. Remove draw or means, or "
            "use graph='random'."
        )


@dataclass(frozen=True)
class _Builder:
    """Builds a feedback graph from the value of ``graph``. Its fields are the environment's other parameters."""

    n_arms: int
    sigma: Sigma
    directed: bool
    loops: bool
    edge_sd: Sequence[float] | None
    key: Key
    density: float
    attachments: int | None

    def build_all(self, graphs: Sequence[Graph]) -> list[FeedbackGraph]:
        """Return the graphs that take turns, or a list of the only one."""
        built = [self.build(graph, table=_MEANS + 1 + 2 * turn) for turn, graph in enumerate(graphs)]
        for turn, other in enumerate(built[1:], 1):
            for arm in np.flatnonzero(other.own_sd != built[0].own_sd):
                raise ValueError(
                    f"arm {arm} observes itself in only one of graphs[0] and graphs[{turn}]. Give all graphs the same "
                    "self-loops, or remove self_loops=False."
                )
        return built

    def build_for_replication(
        self, graphs: Sequence[Graph], key_of: Callable[[int], Key], replication: int
    ) -> list[FeedbackGraph]:
        """Return `build_all` with the random numbers of another replication."""
        return replace(self, key=key_of(replication)).build_all(graphs)

    def build(self, graph: Graph, table: int) -> FeedbackGraph:
        """Return the graph; a random one is drawn from the rounds ``table`` and ``table + 1`` of the stream."""
        low, high = _interval(self.sigma, graph)
        own = low if low == high else low * math.sqrt(high / low)  # the geometric mean; low may be 0 if they are equal
        if graph == "random":
            (played, seen), share = erdos_renyi(self.key, table, self.n_arms, self.density)
            levels = low + (high - low) * share
        else:
            played, seen = self._edges(graph, table)
            levels = np.full(played.size, low)
        if self.edge_sd is not None:
            levels = np.resize(np.array(self.edge_sd, dtype=np.float64), played.size)  # again for the reverse edges
        if self.loops:
            loopless = np.setdiff1d(np.arange(self.n_arms), played[played == seen])
            played = np.concatenate([played, loopless])
            seen = np.concatenate([seen, loopless])
            levels = np.concatenate([levels, np.full(loopless.size, own)])
        return FeedbackGraph.of_edges(self.n_arms, played, seen, levels)

    def _edges(self, graph: Graph, table: int) -> Ends:
        if graph == "barabasi_albert":
            return barabasi_albert(self.key, table, self.n_arms, 3 if self.attachments is None else self.attachments)
        if isinstance(graph, str):
            return named_edges(graph, self.n_arms)
        return listed_edges(graph, self.directed, self.n_arms)


def _check_random(graphs: Sequence[Graph | None], density: float | None, attachments: int | None) -> None:
    """Refuse a parameter of a random graph without that graph."""
    if (density is not None) != ("random" in graphs):
        raise ValueError(
            f"graph='random' and density (the edge probability) need each other, got graph={graphs[0]!r:.80} and "
            f"density={density}. Pass both or neither."
        )
    if attachments is not None and "barabasi_albert" not in graphs:
        raise ValueError(f"attachments={attachments} needs graph='barabasi_albert'. Remove attachments.")


def graph_note(graph: object, problem: Problem, graphs: Graphs, noise_factor: float = 1.0) -> str | None:
    """Return the lines in which a run says which graph it plays, unless its label names it, and what is uncertain."""
    union = problem.feedback_graph
    assert union is not None  # these environments have one
    size = describe_edges(union.n_arms, union.played, union.seen)
    sentences = []
    if graphs.of_replication is not None:
        sentences.append("Each replication has a feedback graph of its own.")
    elif len(graphs.first) > 1:
        sentences.append(f"{len(graphs.first)} feedback graphs take turns. Their union: {size}.")
    elif not (isinstance(graph, str) and graph in get_args(BuiltIn)):
        sentences.append(f"Feedback graph: {size}.")
    if problem.edge_probability < 1:
        sentences.append(f"Edges fire with probability {problem.edge_probability:g}.")
    if noise_factor != 1:
        sentences.append(f"The true noise, for which the bound holds, is {noise_factor:g} times what agents are told.")
    return " ".join(sentences) or None


def matrix_rows(sigma: Sigma) -> Sequence[Sequence[Entry]] | None:
    """Sigma as a matrix, or None where it is one number or a list of numbers."""
    if isinstance(sigma, int | float) or (len(sigma) and all(isinstance(level, int | float) for level in sigma)):
        return None
    return cast(Sequence[Sequence[Entry]], sigma)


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


def warn_of_unobserved_arms(graphs: list[FeedbackGraph]) -> list[FeedbackGraph]:
    """Return the graphs, with a warning for each of the first arms that no arm observes in any of them."""
    observed = np.zeros(graphs[0].n_arms, dtype=np.bool_)
    for graph in graphs:
        observed[graph.seen] = True
    for j in np.flatnonzero(~observed)[:_MOST_WARNINGS]:
        warnings.warn(
            f"arm {j} is never observed: column {j} of sigma is infinite, so no agent can know whether it is the best",
            stacklevel=2,
        )
    return graphs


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
