"""The stored form of a specification: the JSON object in run folders and saved policies.

    {"name": "gaussian", "parameters": {"means": [0.1, 0.9]}, "defaults": {"sd": 1.0, ...}, "title": "easy"}

The defaults are stored, so that a run goes on with them after the class has changed. Other fields are stored only if
they are set.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any

from ....errors import BadParameter, UsageError
from ....text.label_json import export_label
from ....text.labels import get_parts, make_title
from .. import releases
from ..values import REMARKS, to_json_data
from .fields import SpecFields, SpecKind
from .given import store_new_values
from .resolution import list_declared_forms, list_recorded
from .texts import get_title_label

_COPIED_FIELDS = ("defaults", "version", "release", "labels", "input_notes")
_DESCRIPTIONS = ("title_parts", "own_coordinates")  # in no key, however deeply nested
_KNOWN_FIELDS = ("name", "parameters", "title", *_DESCRIPTIONS, "groups", "types", *_COPIED_FIELDS)


def write_fields(spec: SpecFields) -> dict[str, Any]:
    """Return the stored form of a specification, in which given values still have their secrets."""
    store_new_values(spec)
    types = {name: form for name, form in spec.types.items() if form}
    stored: dict[str, Any] = {"name": spec.name, "parameters": to_json_data(spec.given)}
    with suppress(UsageError):  # the mistake is reported when the spec is played
        stored["defaults"] = {name: v for name, v in list_recorded(spec).items() if name not in spec.given}
        types |= {name: form for name, form in list_declared_forms(spec).items() if form}

    title = get_title_label(spec)
    optional = {
        "title": spec.title,
        "title_parts": None if get_parts(title) == get_parts(make_title(title)) else export_label(title),
        "own_coordinates": dict(spec.coordinates) or None,
        "version": spec.version,
        "groups": list(spec.groups) or None,
        "types": types or None,
        "release": spec.release,
        "labels": spec.labels or None,
        "input_notes": spec.input_notes or None,
    }
    return stored | {name: value for name, value in optional.items() if value is not None}


def drop_remarks(stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return a stored form for a key that hashes it: without the notes of its layers, coordinates and title parts."""
    fields = {name: value for name, value in _drop_descriptions(stored).items() if name not in REMARKS}
    inner = stored["parameters"].get("of")
    if isinstance(inner, Mapping) and "parameters" in inner:
        fields["parameters"] |= {"of": drop_remarks(inner)}
    return fields


def _drop_descriptions(stored: Any) -> Any:
    if not isinstance(stored, Mapping):
        return stored
    return {name: _drop_descriptions(value) for name, value in stored.items() if name not in _DESCRIPTIONS}


def read_fields(kind: SpecKind, data: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments of `Spec` for a stored form, without the title, coordinates and groups.

    Raises:
        BadParameter: A field or a release is unknown.
    """
    check_known_fields(data, _KNOWN_FIELDS, f"{kind} '{data['name']}'")
    if "release" in data:
        releases.check_release(data["release"])

    copied = {name: data[name] for name in _COPIED_FIELDS if name in data}
    return copied | {
        "kind": kind,
        "name": data["name"],
        "given": data["parameters"],
        "types": dict.fromkeys(data["parameters"]) | data.get("types", {}),
    }


def check_known_fields(data: Mapping[str, Any], known: Iterable[str], what: str) -> None:
    """Refuse a stored declaration with unknown fields: ignoring a field would change the results.

    Args:
        data: The stored declaration.
        known: The fields that this version reads.
        what: Name of the declaration, for the message.

    Raises:
        BadParameter: A field is unknown.
    """
    if unknown := sorted(data.keys() - set(known)):
        raise BadParameter(f"{what} has '{unknown[0]}', which this version does not know")
