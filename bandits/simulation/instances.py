"""Random instances: environments that draw a feedback graph, and so a lower bound, for each replication.

Most agents expect one feedback graph for a whole batch. Where the graph is drawn for each replication, they play one
replication at a time. Agents that declare ``graph_per_replication``, or never read a graph, play whole batches. A
replication has the same bits either way.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Sequence
from typing import Any, Protocol

import numpy as np

from ..interfaces import supports
from ..numerics.arrays import FloatArray
from ..registry import Entry
from .cell import Cell
from .pairing import find_chooser

BOUND_COLUMN = "bound_constant"


class SupportsDrawnGraphs(Protocol):
    """An environment that may draw a feedback graph for each replication. At first all lanes have that of the first."""

    @abstractmethod
    def draws_graphs(self) -> bool:
        """Whether replications have different graphs."""

    @abstractmethod
    def use_graphs(self, replications: Sequence[int]) -> None:
        """Play the graphs of these replications, one for all lanes or one for each, and replace ``problem``."""


class SupportsInstanceBounds(Protocol):
    """An environment that may draw an instance for each replication, and knows the lower bound of each."""

    @abstractmethod
    def bound_constants(self, count: int) -> FloatArray | None:
        """The C of ``C ln T`` of the first lanes, (count,), NaN where unknown; None if all have one instance."""


def plays_alone(cell: Cell, environment: Any) -> bool:
    """Return whether each replication needs a batch of its own, because the agent cannot tell their graphs apart."""
    has_learners = environment.problem.n_learners is not None
    if not supports(environment, SupportsDrawnGraphs) or not environment.draws_graphs():
        return False
    if has_learners:  # the lanes of copies are not those of the graphs
        return True
    if find_chooser(cell.agent) is not cell.agent:  # the learner inside sees no graph
        return False
    return _has_unseen_rewards(environment) or not all(map(_takes_graph_per_replication, cell.agent.entries))


def _has_unseen_rewards(environment: Any) -> bool:
    """Return whether some arm has no self-loop: which arms can be observed at all then differs between graphs."""
    return bool(environment.problem.unseen_rewards.size)


def _takes_graph_per_replication(entry: Entry) -> bool:
    """Return whether an agent declares it in its own class, or is known to read no graph."""
    can = entry.abilities
    if "graph_per_replication" in vars(entry.target):
        return bool(entry.target.graph_per_replication)
    return entry.built_in and not can.reads_revealed and "observations" not in can.learns_from


def match_graphs(cell: Cell, environment: Any, first: int, size: int, lanes: int) -> None:
    """Give each lane of a batch its feedback graph, before the agent is built.

    Args:
        cell: The cell.
        environment: Its environment, as built for the batch.
        first: Replication of the first lane.
        size: Number of replications. For an agent that `plays_alone`, several are a trial play, for timing or for the
            probe: all such batches get the same graph, so that they can be compared.
        lanes: Number of lanes, with those that only fill the batch up.
    """
    if not supports(environment, SupportsDrawnGraphs) or not environment.draws_graphs():
        return
    if not plays_alone(cell, environment):
        environment.use_graphs(range(first, first + lanes))
    elif size > 1:
        environment.use_graphs([0])


def with_bounds(log: dict[str, Any], cell: Cell, environment: Any) -> dict[str, Any]:
    """Add the constant of each replication's lower bound to the log of a batch, if the instances differ.

    As for a fixed instance, the constant grows where rewards are missing, and an agent that stops has none.
    """
    arrivals = cell.environment.arrivals
    share = 1.0 if arrivals is None else arrivals.share_seen
    if not supports(environment, SupportsInstanceBounds) or share is None or cell.agent.gives_answers:
        return log
    shape = log["reward"].shape
    constants = environment.bound_constants(shape[-1])
    if constants is None:
        return log
    return log | {BOUND_COLUMN: np.broadcast_to(constants / share, shape)}
