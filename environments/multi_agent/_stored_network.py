"""The network of a team in a stored run, from the parameters alone: see `Facts.rebuild_network`."""

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from bandits.network import Network
from bandits.numerics.streams import Streams

from ._gossip_matrix import gossip_matrix


def rebuild_network(parameters: Mapping[str, Any], assignment: Sequence[int], seeds: Sequence[int]) -> Network:
    """Return the network without its faults.

    Raises:
        ValueError: Rounds, replications or seeds differ in their networks, or the network cannot be drawn again.
    """
    network = parameters["network"]
    draw = parameters.get("draw", 0)
    if parameters.get("active_links", "all") not in ("all", 1):
        raise ValueError("the network changes with the round. Leave out active_links")
    if draw == "each":
        raise ValueError("each replication draws its own network. Declare an environment for each of draw=0, 1, 2, ...")
    if network == "erdos_renyi" and not seeds:
        raise ValueError("an earlier version has drawn the network. Run the study again")
    if network == "erdos_renyi" and len(seeds) > 1:
        raise ValueError("each of the pooled seeds draws its own network. Load one seed, and vary draw")

    seed = seeds[0] if seeds else 0
    probability = parameters.get("edge_probability") if network == "erdos_renyi" else None
    connects_bandits = parameters.get("connect_bandits", False)
    gossip = gossip_matrix(network, np.array(assignment, dtype=np.int64), probability, seed, connects_bandits, draw)
    return Network(Streams(seed, 1).network, gossip, n_arms=2)
