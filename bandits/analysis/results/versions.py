"""The package releases and class versions that stored runs used, found without building agents or environments."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Literal

from ...registry import find
from ...simulation.declaring.releases import find_version, list_versions, versions_differ
from ...version import RELEASES
from .cells import CellInfo

_SPEC_LISTS = ("environments", "agents")


def list_releases(run: Mapping[str, Any]) -> list[str]:
    """Return the releases that a run used: one, or several for a merged run, or none for a neural run."""
    specs = [spec for name in _SPEC_LISTS for spec in run["experiment"].get(name, ())]
    used_releases = [spec.get("release") or get_release(run) for spec in specs]
    return [release for release in RELEASES if release in used_releases]


def get_release(run: Mapping[str, Any]) -> str | None:
    """Return the release that began a run."""
    return (run.get("versions") or {}).get("bandits")


def pin_declaration(run: Mapping[str, Any]) -> dict[str, Any]:
    """Return the declaration in a run.json, pinned so that any later release plays the same versions."""
    declaration = dict(run["experiment"])
    match list_releases(run):
        case []:
            return declaration
        case [release]:
            return {"release": release} | declaration
    for name in _SPEC_LISTS:
        declaration[name] = [{"release": get_release(run)} | spec for spec in declaration[name]]
    return declaration


def infer_versions(cells: Sequence[CellInfo], runs: Mapping[str, Mapping[str, Any]]) -> list[CellInfo]:
    """Fill in the versions that runs up to release 0.5.0 did not record, so that cells of any runs can be compared.

    Args:
        cells: Cells of several runs.
        runs: The entries of each run.json, by run folder.
    """
    releases = {path: get_release(run) for path, run in runs.items()}
    versioned_cells = [cell for cell in cells if cell.agent_versions]
    if not versioned_cells and len(set(releases.values())) <= 1:
        return list(cells)

    def fill_versions(cell: CellInfo) -> CellInfo:
        if cell.agent_versions:
            return cell
        release = releases.get(cell.run)
        return replace(
            cell,
            agent_versions=_infer_cell_versions(cell, "agent", release, versioned_cells),
            environment_versions=_infer_cell_versions(cell, "environment", release, versioned_cells),
        )

    return [fill_versions(cell) for cell in cells]


def _infer_cell_versions(
    cell: CellInfo, kind: Literal["agent", "environment"], release: str | None, versioned_cells: Sequence[CellInfo]
) -> dict[str, int]:
    """Return the versions that the classes of a cell's agent or environment had in a release.

    The parent of a user's class is known from a later run's record, or if the class is registered.
    """
    name = cell.name_of(kind)
    parameters = cell.parameters_of(kind)
    matches = (
        other for other in versioned_cells if (other.name_of(kind), other.parameters_of(kind)) == (name, parameters)
    )
    versions = {}
    if same_setup := next(matches, None):
        versions = dict(same_setup.versions_of(kind))
    elif entry := find(kind, name):
        versions = list_versions(entry, parameters)

    for class_name in versions:
        if (entry := find(kind, class_name)) and entry.built_in and versions_differ(entry, parameters):
            versions[class_name] = find_version(entry, release)
    return versions
