"""Former versions of the multi-agent algorithms, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from typing import Any

from bandits.network import Design, Network
from bandits.protocol import IntArray
from bandits.registry import former_version

from ._consensus import Consensus
from ._sticky import Sticky
from .clustered_thompson import ClusteredThompson
from .consensus_thompson import ConsensusThompson
from .consensus_ucb import ConsensusUCB
from .gosine_context_aware import GosineContextAware
from .gossip import GossipWrapper


@former_version(1, last_release="0.4.0")
class ClusteredThompsonV1(ClusteredThompson):
    """Every learner holds a record of every other one."""

    @staticmethod
    def _count_slots(n_learners: int) -> int:
        return n_learners


@former_version(2, last_release="0.5.0")
class ConsensusThompsonV2(ConsensusThompson):
    """With Gaussian rewards, every learner first plays every arm."""

    def act(self, t: int, context: Any = None) -> IntArray:
        if self._gaussian:
            return Consensus.act(self, t)
        return super().act(t)


@former_version(1, of=ConsensusThompson, last_release="0.3.0")
class ConsensusThompsonV1(ConsensusThompsonV2):
    """As version 2, and a learner that is cut off counts each of its rewards N times."""

    def _expects_outages(self, network: Network) -> bool:
        return False


@former_version(1, last_release="0.3.0")
class ConsensusUCBV1(ConsensusUCB):
    """A learner that is cut off counts each of its rewards N times."""

    def _expects_outages(self, network: Network) -> bool:
        return False


@former_version(1, last_release="0.3.0")
class GosineContextAwareV1(GosineContextAware):
    """A reply that is handed over counts for the learner that asked."""

    def _ask_partners(self, t: int) -> None:
        self.network.pull(t, self.offers, hand_over=self.members, charge_asker=True)


@former_version(1, last_release="0.3.0")
class GossipWrapperV1(GossipWrapper):
    """All sticky sets have the size that the bandit with the fewest learners needs."""

    def _choose_sticky_sizes(
        self, design: Design, n_arms: int, sticky: Sticky, size: int | None, gamma: float
    ) -> IntArray:
        sizes = super()._choose_sticky_sizes(design, n_arms, sticky, size, gamma)
        sizes.fill(sizes.max())
        return sizes
