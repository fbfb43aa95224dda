"""Feedback graphs that differ between replications, for plain agents and environments, with one graph per object."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import cache, partial

import numpy as np

from ...feedback_graph import FeedbackGraph
from ...protocol import Feedback, Problem
from ..checking.observation_checks import check_noise_matrix


def split_graphs(problem: Problem) -> list[Problem]:
    """Return the problem of each lane, with its own graph; or a list of the one problem that all lanes have."""
    if (stack := problem.feedback_graph) is None or stack.n_graphs == 1:
        return [problem]

    problems = []
    unstack = cache(FeedbackGraph.unstack)
    for lane, graph in enumerate(stack.unstack()):
        graph_at = None
        if problem.graph_at is not None:
            graph_at = partial(_select_graph, problem.graph_at, unstack, lane)
        problems.append(problem.replace(observation_sd=graph, graph_at=graph_at))
    return problems


def _select_graph(
    graph_at: Callable[[int], FeedbackGraph], unstack: Callable[[FeedbackGraph], list[FeedbackGraph]], lane: int, t: int
) -> FeedbackGraph:
    return unstack(graph_at(t))[lane]


class OwnGraphs:
    """The graphs that the objects of a plain environment declare, in ``problem.observation_sd``.

    Args:
        reference: The problem of replication 0, whose graph is used in pilot runs.
        problems: The problem of each lane.
        first: Replication of the first lane.

    Raises:
        ValueError: The graphs differ in their self-loops.
    """

    def __init__(self, reference: Problem, problems: Sequence[Problem], first: int) -> None:
        self._replications = np.arange(first, first + len(problems))
        self._is_borrowed = np.zeros(len(problems), dtype=np.bool_)  # lanes that use another replication's graph
        self._graphs: dict[int, FeedbackGraph] = {}

        assert reference.feedback_graph is not None
        for replication, problem in ((0, reference), *enumerate(problems, first)):
            check_noise_matrix(problem)
            graph = problem.feedback_graph
            if graph is None or not np.array_equal(graph.own_sd, reference.feedback_graph.own_sd):
                raise ValueError("the diagonal of observation_sd differs between replications: only other edges may")
            self._graphs[replication] = graph

    def select(self, replications: Sequence[int]) -> FeedbackGraph:
        """Return the graphs of these replications, one for all lanes or one for each."""
        self._is_borrowed = self._replications != np.asarray(replications)
        return FeedbackGraph.stack([self._graphs[replication] for replication in replications])

    def fill_borrowed_lanes(self, feedback: Feedback) -> None:
        """Fill valid observations into lanes that use another replication's graph. These lanes are discarded."""
        assert feedback.observations is not None
        feedback.observations[:, self._is_borrowed] = feedback.reward[self._is_borrowed]
