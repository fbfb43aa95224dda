"""Formatting of specifications, and advice for users who mistake a `Spec` for a live agent or environment."""

import json
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

from ....plugins.secret_digests import mark_secrets
from ....text.label_json import export_label, import_label
from ....text.labels import LabelParts, Setting, as_call, make_setting, make_text, make_title, print_label
from ..typed_values import Form, join_value
from ..values import format_for_label, is_edge_list, to_json_data, to_plain_data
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
    """Return the title, or the name with the given parameters, in which long lists are shortened. It has a record."""
    return _build_label(spec, _label_value)


def format_full_label(spec: SpecFields) -> str:
    """Return the title, or the name with the given parameters in full. It has a record."""
    return _build_label(spec, _label_full_value)


def get_title_label(spec: SpecFields) -> str:
    """Return the title with its record; "" if there is no title."""
    if spec.title_parts and (label := print_label(spec.title_parts)) == spec.title:
        return label
    return make_title(spec.title or "")


def list_label_settings(parameters: Mapping[str, Any]) -> list[str]:
    """Return the labels of parameters, such as ``c=2``, for `as_call`."""
    return [make_setting(name, _label_value(value)) for name, value in mark_secrets(parameters).items()]


def format_declaration(spec: SpecFields) -> str:
    """Return the call that makes a specification."""
    values = [f"{name}={_format_value(data, spec.types.get(name))}" for name, data in spec.given.items()]
    if spec.version is not None and "version" not in spec.given:
        values.append(f"version={spec.version}")
    text = f"{spec.kind}({', '.join([repr(spec.name), *values])})"
    if spec.title is not None:
        text += f".named({spec.title!r})"
    if spec.coordinates:
        text += "." + format_call("with_coordinates", {name: repr(value) for name, value in spec.coordinates.items()})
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


def _build_label(spec: SpecFields, label_value: Callable[[Any], str]) -> str:
    if spec.title is not None:
        return import_label(mark_secrets(export_label(get_title_label(spec))))
    parameters = mark_secrets(drop_naming_parameters(spec, spec.given))
    return as_call(spec.name, [make_setting(name, label_value(value)) for name, value in parameters.items()])


def _label_value(value: Any) -> str:
    """Return the label of a value. A text, or a list with texts, is marked as the user's, and so stays as it is."""
    if isinstance(value, SpecFields):
        return format_label(value)

    value = value if is_edge_list(value) else to_plain_data(value)
    text = format_for_label(value)
    if isinstance(value, dict) and text.startswith("{"):  # a graph is shown by its size
        items = (Setting(key, make_text(repr(v)) if isinstance(v, str) else repr(v)) for key, v in value.items())
        mapping = print_label(LabelParts("", tuple(items), kind="mapping"))
        return mapping if mapping == text else make_text(text)
    has_text = isinstance(value, str) or (isinstance(value, list) and any(isinstance(item, str) for item in value))
    return make_text(text) if has_text else text


def _label_full_value(value: object) -> str:
    if isinstance(value, SpecFields):
        return format_full_label(value)
    text = json.dumps(to_json_data(value))
    return make_text(text) if isinstance(value, str) else text


def _format_value(data: object, form: Form) -> str:
    """Return a stored parameter as it is written in Python."""
    if form is None:
        return repr(data)
    if form["type"] not in ("code", "distribution"):  # the repr of these objects is only a memory address
        with suppress(ValueError):
            return repr(join_value(data, form))
    return str(data)
