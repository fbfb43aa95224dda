"""Former versions of the multi-agent algorithms, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from typing import Any

from bandits import former_version
from bandits.network import Design, Network
from bandits.protocol import IntArray

from ._consensus import Consensus
from ._sticky import Sticky
from .centralised_ucb import CentralisedUCB
from .chawla_context_aware import ChawlaContextAware
from .chawla_context_unaware import ChawlaContextUnaware
from .clustered_thompson import ClusteredThompson
from .consensus_thompson import ConsensusThompson
from .consensus_ucb import ConsensusUCB
from .dducb import DDUCB
from .full_sharing import FullSharing
from .gosine import Gosine
from .gosine_async import GosineAsync
from .gosine_context_aware import GosineContextAware
from .gosine_context_unaware import GosineContextUnaware
from .gossip import GossipWrapper
from .isolated_ucb import IsolatedUCB
from .same_bandit_gosine import SameBanditGosine
from .sharing_ucb import SharingUCB

# --- release 0.8.0


@former_version(1, last_release="0.8.0")
class CentralisedUCBV1(CentralisedUCB):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class ChawlaContextAwareV1(ChawlaContextAware):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class ChawlaContextUnawareV1(ChawlaContextUnaware):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(2, last_release="0.8.0")
class ClusteredThompsonV2(ClusteredThompson):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(3, last_release="0.8.0")
class ConsensusThompsonV3(ConsensusThompson):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(2, last_release="0.8.0")
class ConsensusUCBV2(ConsensusUCB):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class DDUCBV1(DDUCB):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class FullSharingV1(FullSharing):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class GosineV1(Gosine):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class GosineAsyncV1(GosineAsync):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(2, last_release="0.8.0")
class GosineContextAwareV2(GosineContextAware):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class GosineContextUnawareV1(GosineContextUnaware):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class IsolatedUCBV1(IsolatedUCB):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class SameBanditGosineV1(SameBanditGosine):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


@former_version(1, last_release="0.8.0")
class SharingUCBV1(SharingUCB):
    """Every arm has the noise level of the noisiest arm."""

    _uses_arm_noise = False


# --- earlier releases


@former_version(1, of=ClusteredThompson, last_release="0.4.0")
class ClusteredThompsonV1(ClusteredThompsonV2):
    """Every learner holds a record of every other one."""

    @staticmethod
    def _count_slots(n_learners: int) -> int:
        return n_learners


@former_version(2, of=ConsensusThompson, last_release="0.5.0")
class ConsensusThompsonV2(ConsensusThompsonV3):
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


@former_version(1, of=ConsensusUCB, last_release="0.3.0")
class ConsensusUCBV1(ConsensusUCBV2):
    """A learner that is cut off counts each of its rewards N times."""

    def _expects_outages(self, network: Network) -> bool:
        return False


@former_version(1, of=GosineContextAware, last_release="0.3.0")
class GosineContextAwareV1(GosineContextAwareV2):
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
