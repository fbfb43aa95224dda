"""The tour under a pin, with the agents that the release recommended."""

from __future__ import annotations

from typing import Any

from bandits import Experiment, agent
from bandits.behaviour import Behaviour
from bandits.simulation.specs import Spec

_FORMER_AGENTS = {"horizon_index": "information_index", "sharing_ucb": "clustered_thompson"}


class Tour(Experiment):
    """An experiment that plays the recommended agents of the release that it is pinned to."""

    def replace(self, **changes: Any) -> Experiment:
        """Return a copy with some fields replaced."""
        tour = super().replace(**changes)
        if Behaviour(changes.get("release")).tour_uses_horizon:
            return tour
        return tour.replace(agents=[_find_former_agent(spec) for spec in tour.agents])


def _find_former_agent(spec: Spec) -> Spec:
    """Return the agent that was recommended in place of this one, or else the agent itself."""
    if spec.name in _FORMER_AGENTS and spec.label.endswith("(recommended)"):
        name = _FORMER_AGENTS[spec.name]
        return agent(name).named(f"{name} (recommended)").in_group(spec.groups[0])
    return spec
