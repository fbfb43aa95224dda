"""The independence number of a feedback graph: a quick lower bound for agents, and the exact value for the analysis."""

from functools import cache
from typing import Any

import numpy as np

from ..feedback_graph import FeedbackGraph

_MAX_EXACT_ARMS = 32  # the search for an independent set is exhaustive up to this many arms
_MIN_DENSITY = 0.25  # of a graph in whose complement networkx finds the largest clique within seconds,
_MAX_STRANGERS = 120  # if an arm has at most this many non-neighbours on average
_SOLVER_SECONDS = 30.0


def compute_independence_number(graph: FeedbackGraph) -> int:
    """Return the size of the largest set of arms of which none observes another.

    The problem is NP-hard. While more than 32 arms are left, an arm of least degree is taken without a search, so on
    large graphs the result may be too small.
    """
    arms = np.arange(graph.n_arms)
    ends = np.concatenate([graph.played, graph.seen, arms]), np.concatenate([graph.seen, graph.played, arms])
    undirected = FeedbackGraph.of_edges(graph.n_arms, *ends, sd=1.0)  # undirected, with all self-loops

    degrees = undirected.degrees.astype(np.float64)  # among the arms that are left; infinite for the others
    n_remaining = graph.n_arms
    n_chosen = 0
    while n_remaining > _MAX_EXACT_ARMS:
        n_chosen += 1
        for arm in undirected.seen[undirected.edges_of(int(degrees.argmin()))]:
            if degrees[arm] < np.inf:
                degrees[arm] = np.inf
                degrees[undirected.seen[undirected.edges_of(arm)]] -= 1.0
                n_remaining -= 1

    remaining = frozenset(np.flatnonzero(degrees < np.inf).tolist())
    neighbours = {arm: remaining.intersection(undirected.seen[undirected.edges_of(arm)].tolist()) for arm in remaining}

    @cache
    def search_largest_set(arms: frozenset[int]) -> int:
        """Branch on the arm of least degree: every maximal independent set has that arm or a neighbour."""
        choices = min((neighbours[arm] & arms for arm in arms), key=len, default=())
        return max((1 + search_largest_set(arms - neighbours[arm]) for arm in choices), default=0)

    return n_chosen + search_largest_set(remaining)


def compute_exact_independence_number(graph: FeedbackGraph) -> int | None:
    """Return the independence number; None if the graph is so hard that no largest set was proved in time."""
    if graph.n_arms <= _MAX_EXACT_ARMS:
        return compute_independence_number(graph)

    import networkx

    undirected = networkx.empty_graph(graph.n_arms)
    is_link = graph.played != graph.seen
    undirected.add_edges_from(zip(graph.played[is_link].tolist(), graph.seen[is_link].tolist(), strict=True))
    density = networkx.density(undirected)
    if density >= _MIN_DENSITY and (1 - density) * graph.n_arms <= _MAX_STRANGERS:
        return int(networkx.max_weight_clique(networkx.complement(undirected), weight=None)[1])
    return _solve_integer_program(networkx.incidence_matrix(undirected).T)


def _solve_integer_program(incidence: Any) -> int | None:
    """Choose the most arms, with at most one end of each edge. ``incidence`` is sparse, (E, K)."""
    from scipy.optimize import milp

    ones = np.ones(incidence.shape[1])
    options = {"time_limit": _SOLVER_SECONDS, "mip_rel_gap": 0.0}
    result = milp(-ones, integrality=ones, bounds=(0, 1), constraints=(incidence, -np.inf, 1), options=options)
    return round(-result.fun) if result.status == 0 else None
