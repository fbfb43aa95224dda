"""A specification's part of the key of a cell, and the versions that go with the key.

The part is a list: ``[name, parameters, *versions, details]``. The versions are left out if all of them are 1, and the
details if there are none.

Two parts of the engine have a version of their own, because a change there can change the numbers of any class. Raise
such a version once in a release that changes its part. New cells then get other keys, and are never pooled with stored
cells, while stored runs go on under their keys: see `bandits.runs.stored_keys`.
"""

from typing import Any

from ...memo import memoised
from .. import releases
from ..parameters import normalise_form_for_key
from .entry import drop_naming_parameters, select_entry
from .fields import SpecFields
from .resolution import find_inner_specs, list_declared, list_declared_forms, list_entries, resolve_parameters

READING = "reading of tables"  # and of graphs and folders of data, as far as they are read during play
BINDING = "binding of classes"  # how the engine calls a user's agent or environment, plain or on arrays
ENGINE_VERSIONS = {READING: 3, BINDING: 4}


@memoised
def compute_identity(spec: SpecFields) -> list[Any]:
    """Return the list that identifies an agent, environment or trial, apart from the versions of the engine."""
    identity: list[Any] = [spec.name, drop_naming_parameters(spec, list_declared(spec))]
    versions = [entry.version for entry in list_entries(spec)]
    if set(versions) != {1}:
        identity += versions
    if details := _list_details(spec):
        identity.append(details)
    return identity


@memoised
def list_versions(spec: SpecFields) -> dict[str, int]:
    """Return the versions by name: of nested classes, of the class, of a built-in parent, and of the engine."""
    versions: dict[str, int] = {}
    for inner in find_inner_specs(spec).values():
        versions |= list_versions(inner)

    entry = select_entry(spec)
    versions[entry.name] = entry.version
    if parent := releases.find_parent(entry):
        versions[parent.name] = parent.version
    if entry.is_plain or not (entry.built_in or entry.kind == "trial"):
        versions[BINDING] = ENGINE_VERSIONS[BINDING]
    if any(is_digest(name) and value for name, value in resolve_parameters(spec).data.items()):
        versions[READING] = ENGINE_VERSIONS[READING]
    return versions


def is_digest(parameter: str) -> bool:
    """Return whether a parameter holds the digest of the user's data."""
    return parameter == "digest" or parameter.endswith("_digest")


def _list_details(spec: SpecFields) -> dict[str, Any]:
    """Return what only users' classes have in a key: types, and the parent's version."""
    if select_entry(spec).built_in and not spec.types and not find_inner_specs(spec):
        return {}

    forms = drop_naming_parameters(spec, list_declared_forms(spec))
    details: dict[str, Any] = {name: normalise_form_for_key(form) for name, form in forms.items()}
    details |= {name: _list_details(inner) or None for name, inner in find_inner_specs(spec).items()}
    if (parent := releases.find_parent(select_entry(spec))) and parent.version != 1:
        details["parent version"] = parent.version
    return {name: detail for name, detail in details.items() if detail is not None}
