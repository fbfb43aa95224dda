"""Searches that are pinned to a release, and propose the settings that the release proposed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...behaviour import Behaviour
from ...io.store.run_record import RunRecord

_ADDED_BY_PIN = ("release", "types", "plain_parameters")


def pin_versions(begun_with: Mapping[str, str], release: str | None) -> Mapping[str, str]:
    """Return the versions of packages whose behaviour a search has: those of its start, unless it is pinned."""
    return begun_with if release is None else {**begun_with, "bandits": release}


def read_behaviour(begun_with: Mapping[str, str]) -> Behaviour:
    """Return the behaviour of a search that began with these versions of packages."""
    return Behaviour(begun_with.get("bandits", Behaviour.searches_record_versions.last_without))


def drop_implied_pin(declaration: Mapping[str, Any], stored: RunRecord) -> dict[str, Any]:
    """Return a neural experiment's declaration as it compares with that of a stored search.

    A pin to the release that began an unpinned search changes nothing, and is left out.

    Args:
        declaration: The output of `NeuralExperiment.as_json`.
        stored: The record of the stored search.
    """
    release = declaration.get("release")
    if release is None or release != stored.first_release or stored.pin is not None:
        return dict(declaration)

    def unpin(entry: Mapping[str, Any]) -> dict[str, Any]:
        added = _ADDED_BY_PIN if entry.get("plain_parameters") else ("release",)
        return {name: value for name, value in entry.items() if name not in added}

    return unpin(declaration) | {name: list(map(unpin, declaration[name])) for name in ("trials", "against", "about")}
