"""Former versions of the environments with side observations, for stored runs and pinned experiments."""

from __future__ import annotations

from bandits import former_version
from bandits.simulation.plain.environment import PlainEnvironment

from ._inner_step import InnerStep
from .graph_feedback import GraphFeedback


class _InnerStepV1(InnerStep):
    def _offer_reward(self) -> bool:
        return False

    def list_warnings(self) -> list[str]:
        inner = self._inner
        if isinstance(inner, PlainEnvironment) and not inner.step_may_draw and not inner.keeps_default_reward:
            return []  # such a step gets the logged reward
        return super().list_warnings()


@former_version(1, last_release="0.7.0")
class GraphFeedbackV1(GraphFeedback):
    """Version 1: the reward that ``step`` returns never counts, and a ``reward`` with a default keeps the default."""

    _step_class = _InnerStepV1
