"""Former versions of the multi-agent environments, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from collections.abc import Sequence

from bandits.network.edges import Edges
from bandits.registry import former_version

from .collaborative import Collaborative


@former_version(1, last_release="0.4.0")
class CollaborativeV1(Collaborative):
    """Version 1, which gives the same results as version 2. Only the keys of stored cells differ."""


@former_version(0, last_release="0.3.0")
class CollaborativeV0(Collaborative):
    """Version 0: random graphs always connect each bandit's learners, and messages in transit survive link failures."""

    def _build_gossip_matrix(
        self, network: str | Sequence[Sequence[float]], edge_probability: float | None, seed: int, connect_bandits: bool
    ) -> Edges | int:
        connect_bandits = connect_bandits or network == "erdos_renyi"
        return super()._build_gossip_matrix(network, edge_probability, seed, connect_bandits)

    def _loses_messages_in_transit(self) -> bool:
        return False
