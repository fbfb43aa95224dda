"""Former versions of the multi-agent environments, for stored runs and for experiments that are pinned to a release."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from bandits import former_version
from bandits.network.edges import Edges
from bandits.numerics.learner_streams import LearnerStreams
from bandits.numerics.streams import Stream
from bandits.protocol import Feedback, IntArray

from ._inner import Arrival, ArrivingLearners
from ._objective import MixedObjective
from .collaborative import Collaborative
from .multi_agent import MultiAgent, differs_from_first_version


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


class _LearnerStreamsV1(LearnerStreams):
    @property
    def shared_context(self) -> Stream:
        return self.context


class _ArrivingLearnersV1(ArrivingLearners):
    def _compute_shares(self) -> None:
        return None

    def _play_bandits(self, t: int, arm: IntArray) -> list[Feedback]:
        return [self._play(bandit, t, arm) for bandit in range(len(self.environments))]


@former_version(2, last_release="0.9.0")
class MultiAgentV2(MultiAgent):
    """Version 2: agents are not told that ``own_share=0`` gives all learners one objective, and so do not pool them."""

    differs_between_versions = staticmethod(differs_from_first_version)
    _declares_objective = False


@former_version(1, of=MultiAgent, last_release="0.6.0")
class MultiAgentV1(MultiAgentV2):
    """As version 2, and an arriving learner is told the whole horizon, and its play is a step of every bandit.

    Also, users are matched with learners by position, each learner of `jumping` has its own change points, and
    ``own_share`` always measures regret against the best arm of each round.
    """

    _learner_streams = _LearnerStreamsV1
    _arriving_learners = _ArrivingLearnersV1

    @staticmethod
    def resolve(parameters: Mapping[str, Any]) -> dict[str, Any]:
        return {name: value for name, value in MultiAgent.resolve(parameters).items() if name != "users"}

    def _choose_objective(self) -> type[MixedObjective]:
        return MixedObjective

    def _check_arrivals(self) -> None:
        """Accept every environment."""

    def _describe_sharing(self, arrival: Arrival) -> str | None:
        return super()._describe_sharing(arrival) if arrival == "all" else None
