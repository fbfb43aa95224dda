"""Former versions of the diffusion trials, for stored runs."""

from __future__ import annotations

from bandits.registry import former_version
from bandits.simulation.specs import Spec

from .memcontrol_trial import MemControl


@former_version(1, last_release="0.5.0")
class MemControlV1(MemControl):
    """TPE takes categories and whole numbers for real numbers."""

    def _choose_optimiser(self) -> Spec:
        optimiser = super()._choose_optimiser()
        if optimiser.name == "tpe":
            return optimiser.with_parameters(typed_ranges=False)
        return optimiser
