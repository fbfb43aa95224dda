"""Copies of a specification with other parameters, as sweeps make them, or with a title or coordinates."""

import dataclasses
import math
from collections.abc import Iterable, Mapping
from inspect import isfunction
from typing import Any

from ....errors import BadParameter
from ....plugins.secret_digests import mark_secrets
from ....text.labels import as_call, drop_last_settings, get_parts, get_title
from ..classes import read_parameters
from ..parameters import outline_value
from ..values import to_plain_data
from .entry import get_class_attribute, is_user_defined, list_aliases, select_entry
from .fields import SpecFields, fill_fields
from .nesting import list_nested_parameters, read_nested_spec
from .resolution import resolve_parameters
from .texts import format_label, get_title_label, list_label_settings


def add_delays[S: SpecFields](spec: S, arrivals: Mapping[str, Any]) -> S:
    """Return a copy with these parameters of `Arrivals`; refuse a name that the class itself takes."""
    accepted = read_parameters(select_entry(spec).target)
    for name in arrivals:
        if name in accepted:
            reason = f"it has its own parameter '{name}'. Rename that parameter in its class"
            if list_aliases(spec).get("message_delay") == name:
                reason = "it only has a message_delay. Use multi_agent(of=bernoulli(means=[...]), n_learners=...)"
            raise BadParameter(f"rewards of {format_label(spec)} cannot be delayed: {reason}")
    return change_parameters(spec, arrivals)


def add_coordinates[S: SpecFields](spec: S, coordinates: Mapping[str, Any]) -> S:
    """Return a copy with further coordinates, as plain data."""
    values = to_plain_data(coordinates)
    for name, value in values.items():
        if not name.isidentifier():
            raise BadParameter(f"a coordinate needs a name of letters, digits and underscores, got {name!r:.60}")
        is_text = isinstance(value, str) and value.strip() and value.isprintable()
        if not is_text and not (isinstance(value, int | float) and math.isfinite(value)):
            raise BadParameter(f"the coordinate {name} must be a finite number or one line of text, got {value!r:.60}")
    return dataclasses.replace(spec, coordinates={**spec.coordinates, **values})


def collect_coordinates(spec: SpecFields) -> dict[str, Any]:
    """Return the coordinates of a specification and of the nested ones. Of two with one name, the outer one counts."""
    nested = [value for value in spec.given.values() if isinstance(value, SpecFields) and value.kind == spec.kind]
    inner = {name: value for each in nested for name, value in collect_coordinates(each).items()}
    return mark_secrets({**inner, **spec.coordinates})


def get_typed_title(spec: SpecFields) -> str:
    """Return the title, as a label, without the ``changed`` values at its end; "" if there is no title."""
    title = get_title_label(spec)
    return drop_last_settings(title) if spec.changed else title


def set_title[S: SpecFields](spec: S, label: str) -> S:
    """Return a copy whose title is a label with a record; without a title for ""."""
    return dataclasses.replace(spec, title=str(label) or None, title_parts=get_parts(label) if label else None)


def list_typed_titles(values: Iterable[object]) -> list[str]:
    """Return the typed titles of the specifications among some values, and of nested specifications."""
    titles = set()
    for spec in values:
        if isinstance(spec, SpecFields):
            titles.update(list_typed_titles(spec.given.values()))
            if title := get_title(get_title_label(spec)):
                titles.add(str(title))
    return sorted(titles)


def change_parameters[S: SpecFields](spec: S, changes: Mapping[str, Any]) -> S:
    """Return a copy with other parameters."""
    replaced = _list_replaced(spec, changes)
    remaining = {name: value for name, value in spec.given.items() if name not in replaced}
    types = {name: form for name, form in spec.types.items() if name not in {*changes, *replaced}}
    labels = {name: axes for name, axes in spec.labels.items() if name not in {*changes, *replaced}}
    notes = {name: note for name, note in spec.input_notes.items() if name not in {*changes, *replaced}}
    given = _apply_changes(spec, remaining, changes)
    copy = dataclasses.replace(spec, given=given, types=types, labels=labels, input_notes=notes)

    if is_user_defined(spec):
        changes = {name: outline_value(value) for name, value in changes.items()}
    else:  # the text of a function has its address, so show the data that `resolve` has made of the function
        functions = {name: copy.given.get(name, value) for name, value in changes.items() if isfunction(value)}
        changes = {**changes, **functions}
    fill_fields(copy, changed=mark_secrets({**spec.changed, **changes}))
    if spec.title:
        title = as_call(get_typed_title(spec), list_label_settings(_restore_nested(copy, copy.changed)))
        fill_fields(copy, title=str(title), title_parts=get_parts(title))
    return copy


def _restore_nested(spec: SpecFields, values: Mapping[str, Any]) -> dict[str, Any]:
    """Return values in which a text such as ``ucb1(c=2)`` is the nested specification that it has declared."""
    nested = {name: inner for name in values if isinstance(inner := spec.given.get(name), SpecFields)}
    return {**values, **{name: inner for name, inner in nested.items() if format_label(inner) == values[name]}}


def _list_replaced(spec: SpecFields, changes: Mapping[str, Any]) -> set[str]:
    """Return the parameters that the changes remove: other spellings, alternatives, and a former table's digest."""
    replaced = {name for alias, name in list_aliases(spec).items() if alias in changes}
    alternatives = set(get_class_attribute(spec, "alternatives"))
    if alternatives & changes.keys():
        replaced |= alternatives
    if spec.kind == "environment" and "data" in changes and not is_user_defined(spec):
        replaced.add("digest")
    return replaced


def _apply_changes(spec: SpecFields, arguments: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    """Return the given parameters with the changes applied. A dotted name changes a nested specification."""
    changed = dict(arguments) | {path: value for path, value in changes.items() if "." not in path}
    for path, value in changes.items():
        name, dot, rest = path.partition(".")
        if not dot:
            continue
        inner = None
        if name in list_nested_parameters(select_entry(spec)):
            inner = read_nested_spec(spec, name, changed.get(name) or resolve_parameters(spec).data.get(name))
        if inner is None:
            raise BadParameter(f"cannot set {path}: {format_label(spec)} has no agent or environment as its '{name}'")
        changed[name] = change_parameters(inner, {rest: value})
    return changed
