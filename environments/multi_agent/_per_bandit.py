"""The parameter ``per_bandit`` of `multi_agent`, whose values may be labelled by arm."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from bandits.labels.alignment import ARM, LABELS, align, has_dicts, has_labels
from bandits.labels.matching import Labels
from bandits.simulation.specs import Spec, to_plain_data

from .._labels import find_arm_labels

__all__ = ["store_per_bandit"]

# The axes of the parameters of inner environments, with the bandits in front
_AXES = {
    "means": "bandit arm | bandit - arm",
    "sd": "bandit | bandit arm",
    "sigma": "bandit | bandit arm | bandit arm arm",
    "rewards": "bandit - arm",
    "features": "bandit arm feature",
    "parameter": "bandit feature | bandit arm feature",
    "positions": "bandit arm | bandit arm -",
    "low": "bandit | bandit arm",
    "high": "bandit | bandit arm",
}


def store_per_bandit(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parameters with ``per_bandit`` as lists, in which the arms of all bandits have one order.

    Raises:
        ValueError: ``per_bandit`` is no dict of lists, or the names of its arms differ in part.
    """
    stored = dict(parameters)
    if parameters.get("per_bandit") is None:
        return stored
    if isinstance(parameters["per_bandit"], Mapping) and "of" in parameters:
        stored = _align_bandits(stored)

    table = to_plain_data(stored["per_bandit"])
    if not isinstance(table, Mapping) or not all(isinstance(row, list) and row for row in table.values()):
        raise ValueError(f"per_bandit must be like {{'means': [[0.1, 0.9], [0.8, 0.2]]}}, got {table!r:.60}")
    return stored | {"per_bandit": table}


def _align_bandits(parameters: dict[str, Any]) -> dict[str, Any]:
    """Align the values of all bandits with each other, and with the labelled parameters that stay in ``of``."""
    of = parameters["of"]
    table = parameters["per_bandit"]
    recorded = parameters.get(LABELS, {}).get("per_bandit", {})
    if not recorded and not any(map(has_labels, table.values())):
        return parameters

    takes_dicts = not of.built_in or (of.takes("means") and of.takes("graph"))  # and matches them with its graph
    paths = [path for path, values in table.items() if not (takes_dicts and has_dicts(values))]
    axes = {path: _AXES.get(path.rpartition(".")[2], "bandit") for path in paths}
    aligned, record = align(table, axes, _find_fixed_order(of, table), dict.fromkeys(paths, recorded))

    labels = {axis: names for by_axis in record.values() for axis, names in by_axis.items()}
    if not labels:
        return parameters
    return parameters | {"per_bandit": aligned, LABELS: {**parameters.get(LABELS, {}), "per_bandit": labels}}


def _find_fixed_order(of: Spec, table: Mapping[str, Any]) -> dict[str, Labels]:
    """Return, by axis, the labels of what ``per_bandit`` leaves unchanged: a graph, a layer or another parameter."""
    kept = [labels for name, labels in of.labels.items() if name not in table]
    order = {axis: tuple(names) for by_axis in kept for axis, names in by_axis.items()}
    if (of.inner_environment or of.takes("graph")) and (arms := find_arm_labels(of)):
        order[ARM] = arms
    return order
