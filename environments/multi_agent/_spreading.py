"""Check before a run whether gossip of arms can bring each learner a best arm of its bandit.

An arm spreads from the learners whose sticky sets contain the arm, and only through honest learners for which the arm
is optimal. Other learners stop recommending it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from bandits.interfaces import SupportsStickyArms, supports
from bandits.network import Network
from bandits.network.edges import Edges, matrix_to_edges, pairs_to_edges
from bandits.protocol import Abilities, BoolArray, FloatArray, IntArray

from ._topologies import mark_reached

__all__ = ["Unreached", "find_unreached", "list_spreading_warnings"]

_LIKELY = 0.05  # probability of a miss from which random sticky sets cannot be relied on
_MOST_NAMED = 24  # learners of one bandit in a warning


class Unreached(NamedTuple):
    """The learners of one bandit that no best arm reaches, and the cause in words."""

    bandit: int
    learners: IntArray
    cause: str


def find_unreached(agent: object, network: Network, bandit: IntArray, wanted: BoolArray) -> list[Unreached]:
    """Find the learners that no best arm reaches; there are none if the agent has no sticky sets.

    Args:
        agent: The agent.
        network: The agent's network.
        bandit: The bandit of each learner, (N,).
        wanted: Whether a learner keeps recommending a known arm, (N, K).
    """
    if not supports(agent, SupportsStickyArms):
        return []

    edges = _collect_gossip_edges(agent, network, bandit)
    share = getattr(agent, "sticky_share", None)
    served = ~wanted.any(axis=1)  # malicious learners need nothing
    has_source = np.zeros_like(served)

    for arm in np.flatnonzero(wanted.any(axis=0)):
        wants_arm = wanted[:, arm]
        paths = edges.select(wants_arm[edges.asker] & wants_arm[edges.partner])
        if isinstance(share, np.ndarray):
            served |= _mark_likely_served(paths, wants_arm, share)
            has_source |= wants_arm
        else:
            sources = wants_arm & agent.keeps(np.full_like(bandit, arm)).all(axis=1)
            served |= wants_arm & mark_reached(paths, sources)
            has_source |= wants_arm & sources.any()

    groups = []
    for m in np.unique(bandit[~served]):
        missed = np.flatnonzero(~served & (bandit == m))
        if not has_source[missed[0]]:
            cause = f"no honest learner keeps arm {wanted[missed[0]].argmax()}"
        elif network.silent:
            cause = "no message arrives"
        else:
            cause = "no path of gossip"
        groups.append(Unreached(int(m), missed, cause))
    return groups


def list_spreading_warnings(
    agent: object, network: Network, missed: Sequence[Unreached], names: Sequence[str]
) -> list[str]:
    """Warn of the learners that are ``missed``, by their ``names``, or else of a budget that may end too soon."""
    if missed:
        parts = [f"bandit {m}: learners {_list_names(group, names)} ({cause})" for m, group, cause in missed]
        return ["some learners may never hear of their best arm, so expect linear regret on " + "; ".join(parts)]
    if "budget" in network.faults and supports(agent, SupportsStickyArms):
        return ["a learner that has not heard of its best arm when its budget of messages ends has linear regret"]
    return []


def _list_names(learners: IntArray, names: Sequence[str]) -> str:
    listed = ", ".join(names[i] for i in learners[:_MOST_NAMED])
    if learners.size <= _MOST_NAMED:
        return listed
    return f"{listed} and {learners.size - _MOST_NAMED:,} more"


def _collect_gossip_edges(agent: object, network: Network, bandit: IntArray) -> Edges:
    """Return an edge from each learner to every learner that can answer with an arm."""
    edges = network.neighbours
    contacts = getattr(agent, "contacts", None)
    if isinstance(contacts, np.ndarray) and contacts.shape == (bandit.size, bandit.size):
        contacts = matrix_to_edges(contacts != 0)
    if isinstance(contacts, Edges):
        asker = np.append(edges.asker, contacts.asker)
        edges = pairs_to_edges(bandit.size, asker, np.append(edges.partner, contacts.partner))

    if Abilities.of(agent).knows_bandits:
        edges = edges.select(bandit[edges.asker] == bandit[edges.partner])
    if network.silent:
        edges = edges.select(np.zeros(edges.partner.size, dtype=np.bool_))
    return edges


def _mark_likely_served(paths: Edges, wants_arm: BoolArray, share: FloatArray) -> BoolArray:
    """Mark the learners (N,) that an arm is likely to reach, given each learner's sticky probability ``share``.

    A component with all learners that want the arm counts as served: the agent itself warns of the risk that no learner
    keeps the arm.
    """
    from scipy.sparse.csgraph import connected_components

    n_components, component = connected_components(paths.to_scipy(), connection="strong")
    miss = np.ones(n_components)  # probability that no learner of the component keeps the arm
    np.multiply.at(miss, component, 1.0 - share)
    has_all = np.bincount(component) == wants_arm.sum()
    return mark_reached(paths, wants_arm & (has_all | (miss <= _LIKELY))[component])
