"""The memory of agents that keep their observations, estimated before the first round."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from typing import Any, Protocol

from ...interfaces import supports
from ...protocol import Problem
from ..specs import Spec

USUAL_LIMIT = 1000  # the observations that kernel agents keep by default


class SupportsHistory(Protocol):
    """A built-in agent whose arrays grow with its observations, up to its parameter ``max_observations``."""

    @staticmethod
    @abstractmethod
    def _estimate_history_size(problem: Problem, parameters: Mapping[str, Any], n_observations: int) -> int:
        """Return the bytes of one replication's arrays after this many observations."""


def estimate_history_size(agent: Spec, problem: Problem, horizon: int) -> int:
    """Return the bytes that the growing arrays of an agent, and of the agents inside it, reach in one replication."""
    n_learners = problem.n_learners or 1
    size = 0
    if problem.context is not None and supports(target := agent.entries[0].target, SupportsHistory):
        n_observations = horizon * (problem.n_places or 1)
        size = 2 * n_learners * target._estimate_history_size(problem, agent.parameters, n_observations)  # and a copy

    # A wrapper may give one agent the rewards of all learners, or of all arms.
    per_round = n_learners * (problem.n_arms if problem.has_side_observations else 1)
    inner_agents = (value for value in agent.parameters.values() if isinstance(value, Spec))
    return size + sum(estimate_history_size(inner, problem, horizon * per_round) for inner in inner_agents)
