"""Memory check: reject a cell that does not fit before the run starts, so that no worker is killed mid-run."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping
from typing import Any, Protocol

import numpy as np

from ...errors import BadParameter
from ...interfaces import supports
from ...numerics.memory import memory
from ...protocol import Agent, Environment, Problem
from ...text.wording import file_size
from ..playing.loop import MIN_LANES
from ..specs import Spec
from ..state import walk_state

_MIN_CHECKED_SIZE = 1000  # arms times learners times features: smaller problems are not worth checking
_MEMORY_SHARE = 0.8  # for the arrays of all workers; the rest is for Python, logs and temporary arrays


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


def check_memory(label: str, environment: Environment, agent: Agent, workers: int, history_size: int = 0) -> None:
    """Refuse a cell if the workers cannot each hold the arrays of the smallest batch.

    Args:
        label: The cell, for the message.
        environment: The environment, built for the smallest batch.
        agent: The agent, built for the same batch.
        workers: Processes that will share this machine's memory.
        history_size: The result of `estimate_history_size`.

    Raises:
        BadParameter: The memory is too small.
    """
    problem = environment.problem
    n_features = problem.context.n_features if problem.context else 1
    if problem.n_arms * (problem.n_learners or 1) * n_features < _MIN_CHECKED_SIZE and not history_size:
        return

    required_bytes = _count_array_bytes((environment, agent)) + MIN_LANES * history_size
    available = memory()
    requirement = f"{label} needs {file_size(required_bytes)} of memory"
    remedy = "use fewer arms, features or learners"
    if 2 * MIN_LANES * history_size > required_bytes:
        remedy = "set a lower max_observations"
    if required_bytes > available:
        raise BadParameter(f"{requirement}, but this machine has {file_size(available)}: {remedy}")

    max_workers = max(1.0, _MEMORY_SHARE * available / max(required_bytes, 1))
    if workers > max_workers:
        raise BadParameter(
            f"{requirement} in each of {workers} workers, but this machine has {file_size(available)}: use --workers "
            f"{int(max_workers)}, or {remedy}"
        )


def _count_array_bytes(holder: object) -> int:
    """Return the size of the arrays in an object. Views of one array count once, memory-mapped files not at all."""
    arrays = (leaf.value for leaf in walk_state(holder) if isinstance(leaf.value, np.ndarray))
    owners = (array.base if isinstance(array.base, np.ndarray) else array for array in arrays)
    return sum({id(owner): owner.nbytes for owner in owners if not isinstance(owner, np.memmap)}.values())
