"""Labelled parameters of environments, which are aligned when the environment is declared."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from bandits.errors import BanditsError
from bandits.labels.alignment import LABELS, align, has_dicts
from bandits.labels.matching import Labels, to_distinct_labels
from bandits.numerics.streams import Streams
from bandits.simulation.specs import Spec

__all__ = ["align_parameters", "find_arm_labels", "make_resolve"]


def align_parameters(
    cls: type, parameters: Mapping[str, Any], axes: Mapping[str, str], fixed: Mapping[str, Labels | None] | None = None
) -> dict[str, Any]:
    """Return an environment's parameters with all labelled values as lists in one order, and with their labels.

    Args:
        cls: The class of the environment. A user's constructor gets a dict as it was given.
        parameters: The argument of ``resolve``.
        axes: See `align`.
        fixed: See `align`.
    """
    if not cls.__init__.__module__.startswith("bandits."):  # type: ignore[misc]  # the function itself is wanted
        axes = {name: shapes for name, shapes in axes.items() if not has_dicts(parameters.get(name))}
    values, record = align(parameters, axes, fixed, parameters.get(LABELS))
    return values | {LABELS: record} if record else values


def make_resolve(**axes: str) -> Any:
    """Return the method ``resolve`` of an environment whose parameters have these axes: see `align`."""

    def resolve(cls: type, parameters: Mapping[str, Any]) -> dict[str, Any]:
        """Put labelled values into one order."""
        return align_parameters(cls, parameters, axes)

    return classmethod(resolve)


def find_arm_labels(environment: Spec) -> Labels | None:
    """Return the labels of an environment's arms, which may come from its table; None if there are none."""
    with suppress(BanditsError, AttributeError):  # the constructor of the layer reports a faulty environment
        if names := environment.build(Streams(0, 2)).problem.arm_names:
            return to_distinct_labels(names)
    return environment.arm_labels
