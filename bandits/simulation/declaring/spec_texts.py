"""Formatting of specifications, and advice for users who mistake a `Spec` for a live agent or environment."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from .typed_values import Form, join_value

_ADVICE = {
    "environment": (
        "an environment. Run it with simulate(), watch it with step_through(), or step it with to_gymnasium()"
    ),
    "agent": "an agent. Run it with simulate(), watch it with step_through(), or call it through a Policy",
    "trial": "a trial. Put it into a NeuralExperiment, and run that",
}
# Typical attributes of agents and environments, here and in other libraries
_ATTRIBUTES = frozenset(
    {"step", "reset", "observe", "pull", "draw", "sample", "render", "bound", "problem", "n_arms", "means"}
    | {"action_space", "observation_space", "run", "play", "simulate"}
    | {"act", "update", "choose", "select", "select_arm", "predict", "fit", "partial_fit", "learn", "save"}
)


def advise_on_attribute(kind: str, name: str) -> str | None:
    """Return the message for an attribute that only an agent or environment in play has; None for other names."""
    if name not in _ATTRIBUTES:
        return None
    return f"{kind}(...) has no '{name}': it only describes {_ADVICE[kind]}"


def format_call(name: str, values: Mapping[str, str]) -> str:
    """Return a name with its parameters in brackets, if it has any."""
    if not values:
        return name
    arguments = ", ".join(f"{key}={value}" for key, value in values.items())
    return f"{name}({arguments})"


def format_value(data: object, form: Form) -> str:
    """Return a stored parameter as it is written in Python."""
    if form is None:
        return repr(data)
    if form["type"] not in ("code", "distribution"):  # the repr of these objects is only a memory address
        with suppress(ValueError):
            return repr(join_value(data, form))
    return str(data)
