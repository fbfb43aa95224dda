"""Formatting of specifications, and advice for users who mistake a `Spec` for a live agent or environment."""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from ....io.plugins.secret_digests import mark_secrets
from ..typed_values import Form, join_value
from ..values import format_parameters, to_json_data
from .entry import drop_naming_parameters
from .fields import SpecFields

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


def format_label(spec: SpecFields) -> str:
    """Return the title, or the name with the given parameters, in which long lists are shortened."""
    if spec.title is not None:
        return mark_secrets(spec.title)
    parameters = mark_secrets(drop_naming_parameters(spec, spec.given))
    if parameters:
        return f"{spec.name}({format_parameters(parameters)})"
    return spec.name


def format_full_label(spec: SpecFields) -> str:
    """Return the title, or the name with the given parameters in full."""
    if spec.title is not None:
        return mark_secrets(spec.title)
    parameters = mark_secrets(drop_naming_parameters(spec, spec.given))
    return format_call(spec.name, {name: _format_full_value(value) for name, value in parameters.items()})


def format_declaration(spec: SpecFields) -> str:
    """Return the call that makes a specification."""
    values = [f"{name}={_format_value(data, spec.types.get(name))}" for name, data in spec.given.items()]
    if spec.version is not None and "version" not in spec.given:
        values.append(f"version={spec.version}")
    text = f"{spec.kind}({', '.join([repr(spec.name), *values])})"
    if spec.title is not None:
        text += f".named({spec.title!r})"
    if spec.groups:
        text += f".in_group({', '.join(map(repr, spec.groups))})"
    return text


def format_call(name: str, values: Mapping[str, str]) -> str:
    """Return a name with its parameters in brackets, if it has any."""
    if not values:
        return name
    arguments = ", ".join(f"{key}={value}" for key, value in values.items())
    return f"{name}({arguments})"


def format_nested(name: str, parameters: Mapping[str, Any]) -> str:
    """Return a nested specification with these parameters, as text that `read_call` reads."""
    return format_call(name, {key: repr(value) for key, value in sorted(parameters.items())})


def _format_value(data: object, form: Form) -> str:
    """Return a stored parameter as it is written in Python."""
    if form is None:
        return repr(data)
    if form["type"] not in ("code", "distribution"):  # the repr of these objects is only a memory address
        with suppress(ValueError):
            return repr(join_value(data, form))
    return str(data)


def _format_full_value(value: object) -> str:
    if isinstance(value, SpecFields):
        return format_full_label(value)
    return json.dumps(to_json_data(value))
