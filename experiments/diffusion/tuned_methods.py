"""A method that a study tunes: candidates for its parameters, and the trials that it becomes.

All methods of a study call the network about equally often: one that needs more calls for a step has fewer steps.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from bandits import trial
from bandits.simulation.specs import Spec

__all__ = ["TunedMethod"]


@dataclass(frozen=True)
class TunedMethod:
    """A method with candidates for its parameters.

    A ``task`` below is the trial without a method, such as ``trial("edit_mnist", edit="digit")``.

    Attributes:
        name: What the trial calls it.
        grid: Candidates for its parameters.
        calls: Calls of the network for each step; guidance, a ``scale`` other than 1, takes one more.
        fixed: Parameters that make it what it is.
    """

    name: str
    grid: Sequence[Mapping[str, float]]
    calls: int = 1
    fixed: Mapping[str, Any] = field(default_factory=dict)

    def with_steps(self, task: Spec, steps: int, parameters: Mapping[str, Any], **more: Any) -> Spec:
        """The trial with so many steps; options of the task stay."""
        given = {"method": self.name, **task.given}
        options = {**given.pop("options", {}), **self.fixed, **parameters}
        return trial(task.name, **given, steps=steps, options=options, **more)

    def with_calls(self, task: Spec, calls: int, parameters: Mapping[str, Any], **more: Any) -> Spec:
        """The trial with about so many calls of the network."""
        for_each = self.calls + (parameters.get("scale", 1.0) != 1)
        return self.with_steps(task, max(2, round(calls / for_each)), parameters, **more)

    def candidates(self, task: Spec, calls: int, **more: Any) -> list[Spec]:
        """Every candidate with about so many calls of the network, on validation images."""
        return [self.with_calls(task, calls, setting, part="validation", **more) for setting in self.grid]
