"""Quantities of an environment that are coordinates: those of its network, of its feedback graph and of its bound.

A run stores none of a graph's quantities. Each is computed when it is first asked for, from the stored parameters of
built-in classes, so no code of a user runs.
"""

import math
from collections.abc import Callable
from typing import Any, NamedTuple

from ....environment_facts import Facts
from ....errors import BadParameter, BanditsError, UnsupportedProblem
from ....errors.doubts import silence_warnings
from ....network import Network
from ....numerics.streams import STREAM_VERSION
from ....registry import Entry, find
from ....simulation.specs.values import read_call
from ....theory.independence import compute_exact_independence_number
from ..cells import CellInfo

_MAX_LEARNERS = 5_000  # distances and eigenvalues need a dense matrix
_DIGITS = 7  # as of `Mixer.second_eigenvalue`
_NETWORK_PARAMETERS = ("network", "edge_probability", "connect_bandits", "draw", "learner_names")
_GRAPH_PARAMETERS = (
    "graph", "graphs", "directed", "self_loops", "density", "attachments", "draw", "radius", "edge_sd", "arm_names",
)  # fmt: skip


class Quantity(NamedTuple):
    """A quantity of an environment.

    Attributes:
        title: The label of an axis.
        applies_to: Returns whether a cell has what the quantity describes.
        compute: Returns a cell's value, or raises a `ValueError` with the reason and the remedy.
        parameters: The names of the parameters that describe the graph.
    """

    title: str
    applies_to: Callable[[CellInfo], bool]
    compute: Callable[[CellInfo], float]
    parameters: tuple[str, ...] = ()


def read_quantity(cell: CellInfo, name: str) -> float | None:
    """Return one of `QUANTITIES`; None if the cell lacks the network, graph or bound.

    Raises:
        BadParameter: The quantity is undefined, or unknown.
    """
    if not QUANTITIES[name].applies_to(cell):
        return None
    if (name, cell.seed) not in cell.quantities:
        try:
            with silence_warnings():  # the run has stored the warnings on its graph
                cell.quantities[name, cell.seed] = QUANTITIES[name].compute(cell)
        except (ValueError, BanditsError) as reason:
            raise BadParameter(
                f"{cell.environment} has no {name.rpartition('.')[2]}: {reason}, or select the other environments"
            ) from None
    return cell.quantities[name, cell.seed]


def _find_layer(cell: CellInfo, fact: str) -> tuple[Callable[..., Any], dict[str, Any], list[int]]:
    """Return the function that rebuilds a graph, the parameters of its layer, and the seeds: see `Facts`."""
    name, parameters = cell.environment_name, dict(cell.environment_parameters)
    while (entry := find("environment", name)) and entry.built_in:
        if rebuild := getattr(Facts.of(entry.user_class), fact):
            return rebuild, parameters, _list_seeds(cell, entry)
        varying = {path.rpartition(".")[2] for path in parameters.get("per_bandit") or ()}
        if varying & {*_GRAPH_PARAMETERS, "sigma", "edge_probability"}:
            raise ValueError("each bandit may have its own graph. Give a value with with_coordinates")
        name, parameters = read_call(parameters.get("of", "unknown()"))
    raise ValueError("your class builds the graph, which the run does not store. Give its value with with_coordinates")


def _list_seeds(cell: CellInfo, entry: Entry) -> list[int]:
    """Return the seeds of a cell; none if this version of the class may draw other graphs from them."""
    is_current = cell.environment_versions.get(entry.name, 1) == entry.version and cell.streams in (0, STREAM_VERSION)
    return [int(seed) for seed in cell.seed.split("+")] if is_current else []


# --- Networks


def _has_network(cell: CellInfo) -> bool:
    return cell.n_learners is not None and cell.facts.rebuild_network is not None


def _rebuild_network(cell: CellInfo) -> Network:
    rebuild, parameters, seeds = _find_layer(cell, "rebuild_network")
    if not cell.assignment and parameters["network"] in ("same_bandit", "erdos_renyi"):
        raise ValueError("the run does not record the bandits of the learners. Run the study again")
    network: Network = rebuild(parameters, cell.assignment or [0] * (cell.n_learners or 0), seeds)
    return network


def _compute_network_degree(cell: CellInfo) -> float:
    network = _rebuild_network(cell)
    return network.n_learners - 1.0 if network.complete else network.neighbours.partner.size / network.n_learners


def _compute_diameter(cell: CellInfo) -> int:
    from scipy.sparse.csgraph import shortest_path

    network = _rebuild_network(cell)
    if network.complete:
        return min(1, network.n_learners - 1)
    _check_network(network)
    return int(shortest_path(network.neighbours.to_scipy(), unweighted=True).max())


def _compute_spectral_gap(cell: CellInfo) -> float:
    network = _rebuild_network(cell)
    if network.complete and network.n_learners > _MAX_LEARNERS:  # only a named network is so large and dense
        return 1.0
    _check_network(network)
    try:
        return round(1.0 - network.mixer().second_eigenvalue, _DIGITS)
    except UnsupportedProblem:
        raise ValueError("the network is directed, and has no mixing matrix. Add the reverse edges") from None


def _check_network(network: Network) -> None:
    """Refuse a network that is too large, or in which some learner cannot reach another."""
    from scipy.sparse.csgraph import connected_components

    if network.n_learners > _MAX_LEARNERS:
        raise ValueError(f"it is computed for at most {_MAX_LEARNERS:,} learners. Give its value with with_coordinates")
    n_components, _ = connected_components(network.neighbours.to_scipy(), connection="strong")
    if n_components > 1:
        raise ValueError(f"the network is disconnected, with {n_components} strong components. Connect them")


# --- Feedback graphs


def _has_feedback_graph(cell: CellInfo) -> bool:
    return cell.has_feedback_graph


def _rebuild_feedback_graph(cell: CellInfo) -> Any:
    rebuild, parameters, seeds = _find_layer(cell, "rebuild_feedback_graph")
    return rebuild(parameters, cell.n_arms, seeds)


def _compute_graph_degree(cell: CellInfo) -> float:
    graph, probabilities = _rebuild_feedback_graph(cell)
    return math.fsum(graph.probabilities(probabilities)[graph.played != graph.seen]) / int(graph.n_arms)


def _compute_independence_number(cell: CellInfo) -> int:
    number = compute_exact_independence_number(_rebuild_feedback_graph(cell)[0])
    if number is None:
        raise ValueError("the search for its exact value takes too long. Give the value with with_coordinates")
    return number


# --- Lower bounds


def _has_bound(cell: CellInfo) -> bool:
    return cell.own_bounds or cell.bound_constant is not None


def _get_bound_constant(cell: CellInfo) -> float:
    if cell.own_bounds:
        raise ValueError("each replication draws its own instance. Use plot('constant'), or draw=0, 1, 2, ...")
    if cell.bound_constant is None or math.isnan(cell.bound_constant):
        raise ValueError("the constant differs between segments of rounds, or between pooled seeds. Use another axis")
    return cell.bound_constant


QUANTITIES = {
    "network.degree": Quantity(
        "mean degree of the network", _has_network, _compute_network_degree, _NETWORK_PARAMETERS
    ),
    "network.diameter": Quantity("diameter", _has_network, _compute_diameter, _NETWORK_PARAMETERS),
    "network.spectral_gap": Quantity("spectral gap", _has_network, _compute_spectral_gap, _NETWORK_PARAMETERS),
    "graph.degree": Quantity(
        "mean degree of the feedback graph", _has_feedback_graph, _compute_graph_degree, _GRAPH_PARAMETERS
    ),
    "graph.independence_number": Quantity(
        "independence number", _has_feedback_graph, _compute_independence_number, _GRAPH_PARAMETERS
    ),
    "bound_constant": Quantity("constant of the lower bound", _has_bound, _get_bound_constant),
}
