"""The tour across releases: a pin selects the agents of its release, and every agent keeps its colour."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from bandits import Experiment, agent
from bandits.behaviour import Behaviour
from bandits.simulation.specs import Spec

if TYPE_CHECKING:
    from bandits.simulation.cell import Cell, LeftOut

LP_LABEL = "lp_thompson (LP-based)"
_FORMER_AGENTS = {"horizon_index": "information_index", "sharing_ucb": "clustered_thompson"}


class Tour(Experiment):
    """An experiment that plays the agents of the release that it is pinned to."""

    def replace(self, **changes: Any) -> Experiment:
        """Return a copy with some fields replaced."""
        tour = super().replace(**changes)
        behaviour = Behaviour(changes.get("release"))
        if not behaviour.tour_plays_lp_agent:
            tour = tour.replace(agents=[spec for spec in tour.agents if spec.label != LP_LABEL])
        if not behaviour.tour_uses_horizon:
            tour = tour.replace(agents=[_find_former_agent(spec) for spec in tour.agents])
        return tour

    def plan(self, *arguments: Any, **options: Any) -> tuple[list[Cell], list[LeftOut]]:
        """Plan the LP-based agent last, because the order of the cells decides the colours."""
        cells, left_out = super().plan(*arguments, **options)
        return sorted(cells, key=lambda cell: cell.agent.label == LP_LABEL), left_out


def _find_former_agent(spec: Spec) -> Spec:
    """Return the agent that was recommended in place of this one, or else the agent itself."""
    if spec.name in _FORMER_AGENTS and spec.label.endswith("(recommended)"):
        name = _FORMER_AGENTS[spec.name]
        return agent(name).named(f"{name} (recommended)").in_group(spec.groups[0])
    return spec
