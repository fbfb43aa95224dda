"""The feedback graph of a stored run, from the parameters alone: see `Facts.rebuild_feedback_graph`."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from bandits.feedback_graph import FeedbackGraph
from bandits.network.edges import Edges
from bandits.numerics.streams import Streams
from bandits.registry import find
from bandits.simulation.specs import Spec
from bandits.simulation.specs.values import read_call

from ..stochastic._arms import Arms
from ._feedback_graph import Graphs, build_graphs, has_random_graph
from ._layer_graphs import SIMILAR, LayerGraphs, is_computed
from ._random_edges import read_random_edges

_GRAPH_PARAMETERS = ("graph", "graphs", "directed", "self_loops", "density", "attachments", "draw", "radius", "sigma")
_NOT_STORED = "the graph is computed in play, and not stored. Give its value with with_coordinates"


def rebuild_feedback_graph(
    parameters: Mapping[str, Any], n_arms: int, seeds: Sequence[int]
) -> tuple[FeedbackGraph, float | Edges]:
    """Return the graph, and the probability that each of its edges fires.

    Raises:
        ValueError: Rounds or replications differ in their graphs, or the parameters do not have the graph.
    """
    values: dict[str, Any] = {name: parameters.get(name) for name in (*_GRAPH_PARAMETERS, "edge_sd")}
    values |= {"weights": None, "draw": "each" if parameters.get("prior") else values["draw"] or 0}
    if len(values["graphs"] or ()) > 1:
        raise ValueError("the graph changes with the round. Give one graph in place of graphs")

    if is_computed(values):
        graphs = _compute_similar_arms(parameters.get("of"), values, seeds)
    elif has_random_graph(values) and not seeds:
        raise ValueError("an earlier version has drawn the graph. Run the study again")
    else:
        values |= {"n_arms": n_arms, "sigma": values["sigma"] or 1.0}
        graphs = build_graphs(values, 0, lambda replication: Streams(0, 1, replication).instance.key)
    if graphs.of_replication is not None:
        raise ValueError("each replication draws its own graph. Declare an environment for each of draw=0, 1, 2, ...")

    graphs, probabilities = read_random_edges(graphs, parameters.get("edge_probability", 1.0))
    return graphs.first[0], probabilities


def _compute_similar_arms(of: str | None, values: Mapping[str, Any], seeds: Sequence[int]) -> Graphs:
    """Return the graph "similar" on built-in arms. Any other computed graph would need the user's code."""
    if of is None or values["graph"] != SIMILAR or not seeds:
        raise ValueError(_NOT_STORED)
    name, parameters = read_call(of)
    entry = find("environment", name)
    if entry is None or not entry.built_in or not issubclass(entry.target, Arms):
        raise ValueError(_NOT_STORED)

    spec = Spec("environment", name, parameters)
    streams = Streams(seeds[0], 2)
    inner = spec.build(streams)
    return LayerGraphs(spec, inner, streams, np.ones(inner.problem.n_arms), {**values, "sigma": None}).build()
