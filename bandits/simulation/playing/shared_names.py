"""Warnings about parameters of a user's environment whose names also have a meaning for the engine."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import fields

from ...checks import is_whole
from ...protocol import Environment, Traits
from ..delays.schedule import Arrivals
from ..plain.calls import list_parameters
from ..specs import Spec


def describe_shared_names(spec: Spec, environment: Environment, horizon: int) -> Iterator[str]:
    """Yield a warning for each delay parameter that misses its class, and for a ``horizon`` other than the run's."""
    for layer in spec.layers:
        entry = layer.entries[0]
        if entry.built_in or not callable(entry.user_class):
            continue
        defaults = {parameter.name: parameter.default for parameter in list_parameters(entry.user_class)}

        for name in (field.name for field in fields(Arrivals)):
            if name in defaults and name in layer.given and not layer.takes(name):
                yield (
                    f"'{name}' does not reach the environment {entry.name}, which keeps its default: the engine takes "
                    f"the value for delayed feedback. To pass the value, put a * before '{name}' in the constructor. "
                    "To delay the feedback, rename the constructor's parameter"
                )

        own_horizon = layer.parameters.get("horizon", defaults.get("horizon"))
        is_told = entry.is_plain and "begin" in entry.target.binding.methods and "horizon" not in layer.given
        explained = (horizon, environment.problem.episode, Traits.of(environment).most_rounds)
        if is_whole(own_horizon) and own_horizon not in explained and not is_told:
            yield (
                f"the environment {entry.name} has horizon={own_horizon}, but the run has {horizon} rounds. Set the "
                "same horizon for both, or give the class a method begin(horizon), which gets the run's horizon"
            )
