"""Random instances: environments that draw a feedback graph, and so a lower bound, for each replication.

Most agents expect one feedback graph for a whole batch. Where the graph is drawn for each replication, such agents play
one replication at a time. Agents that declare ``graph_per_replication``, or never read a graph, play whole batches. A
replication has the same bits either way. The same holds for the networks of a team: see `_takes_lane_networks`.
"""

from abc import abstractmethod
from collections.abc import Sequence
from typing import Any, Protocol, cast

import numpy as np

from ...interfaces import supports
from ...numerics.arrays import FloatArray
from ...protocol import Environment, Problem
from ...registry import Entry
from ..cell import Cell
from ..playing.pairing import find_chooser
from ..playing.warm_start.declaration import find_warm_start

BOUND_COLUMN = "bound_constant"


class SupportsDrawnGraphs(Protocol):
    """An environment that may draw a feedback graph for each replication. All lanes start with lane 0's graph."""

    @abstractmethod
    def draws_graphs(self) -> bool:
        """Return whether replications have different graphs."""

    @abstractmethod
    def use_graphs(self, replications: Sequence[int]) -> None:
        """Play the graphs of these replications, one for all lanes or one for each, and replace ``problem``."""


class SupportsDrawnNetworks(Protocol):
    """A multi-agent environment, whose drawn graphs may be networks between the learners."""

    @abstractmethod
    def draws_only_networks(self) -> bool:
        """Return whether replications differ in their networks, and in no feedback graph."""


class SupportsInstanceBounds(Protocol):
    """An environment that may draw an instance for each replication, and knows the lower bound of each."""

    @abstractmethod
    def bound_constants(self, count: int) -> FloatArray | None:
        """Return C of ``C ln T`` for the first ``count`` lanes, NaN if unknown; None if all share one instance."""


def needs_own_batch(cell: Cell, environment: Environment) -> bool:
    """Return whether each replication needs a batch of its own, because the agent cannot tell their graphs apart."""
    problem = environment.problem
    if not supports(environment, SupportsDrawnGraphs) or not environment.draws_graphs():
        return False
    warm_start = find_warm_start(cell.environment)
    if problem.n_learners is not None:  # copies have a lane per learner, but graphs a lane per replication
        draws_only_networks = supports(environment, SupportsDrawnNetworks) and environment.draws_only_networks()
        return warm_start is not None or not draws_only_networks or not _takes_lane_networks(cell, problem)
    if warm_start is not None and not all(map(_takes_graph_per_replication, warm_start.logger.entries)):
        return True
    if find_chooser(cell.agent) is not cell.agent:  # the learner inside sees no graph
        return False
    if problem.unseen_rewards.size:  # without self-loops, which arms can be observed at all differs between graphs
        return True
    return not all(map(_takes_graph_per_replication, cell.agent.entries))


def _takes_lane_networks(cell: Cell, problem: Problem) -> bool:
    """Return whether an agent can play on `LaneNetworks`: it sends nothing, or is a built-in agent that says so."""
    entry = cell.agent.entries[0]
    if problem.network is None or "active_links" in problem.network.faults:
        return False
    if not may_send_messages(entry):
        return True
    takes = getattr(entry.target, "_takes_lane_networks", None)
    return entry.built_in and takes is not None and bool(takes(cell, problem))


def may_send_messages(entry: Entry) -> bool:
    """Return whether an agent may use the network, unlike independent copies and the baselines that bypass it."""
    return entry.abilities.plays_population and not (entry.built_in and entry.abilities.shares_outside_network)


def _takes_graph_per_replication(entry: Entry) -> bool:
    """Return whether an agent's own class declares ``graph_per_replication``, or the agent reads no graph."""
    abilities = entry.abilities
    if "graph_per_replication" in vars(entry.target):
        return bool(entry.target.graph_per_replication)
    return entry.built_in and not abilities.reads_revealed and "observations" not in abilities.learns_from


def match_graphs(cell: Cell, environment: Environment, first: int, size: int, lanes: int) -> None:
    """Give each lane of a batch its feedback graph, before the agent is built.

    Args:
        cell: The cell.
        environment: The environment, as built for the batch.
        first: Replication of the first lane.
        size: Number of replications. If the agent `needs_own_batch`, a size above 1 means a short play, for timing or
            for the probe. All such batches get the same graph, so that they can be compared.
        lanes: Number of lanes, including the lanes that only pad the batch.
    """
    if not supports(environment, SupportsDrawnGraphs) or not environment.draws_graphs():
        return
    if not needs_own_batch(cell, cast(Environment, environment)):
        environment.use_graphs(range(first, first + lanes))
    elif size > 1:
        environment.use_graphs([0])


def add_bound_column(log: dict[str, Any], cell: Cell, environment: Environment) -> dict[str, Any]:
    """Add the constant of each replication's lower bound to the log of a batch, if the instances differ.

    As for a fixed instance, the constant grows where rewards are missing, and an agent that stops gets no bound.
    """
    arrivals = cell.environment.arrivals
    observed_share = 1.0 if arrivals is None else arrivals.share_seen
    if not supports(environment, SupportsInstanceBounds) or observed_share is None or cell.agent.gives_answers:
        return log
    if find_warm_start(cell.environment) is not None:  # an agent that has logged rounds may stay below the bound
        return log
    shape = log["reward"].shape
    constants = environment.bound_constants(shape[-1])
    if constants is None:
        return log
    return log | {BOUND_COLUMN: np.broadcast_to(constants / observed_share, shape)}
