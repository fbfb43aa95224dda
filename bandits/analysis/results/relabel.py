"""New labels for the agents and environments of a log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...errors import BadParameter, did_you_mean
from ...text.labels import abbreviate_matrices, drop_settings, round_labels, shorten_paths
from .cells import CellInfo, name_kind
from .coordinates import find_implied_digests


def relabel_cells(cells: Sequence[CellInfo], labels: Mapping[str, str]) -> list[CellInfo]:
    """Return the cells with new labels: see `Log.relabel`."""
    if not isinstance(labels, Mapping) or not all(isinstance(new, str) and new.strip() for new in labels.values()):
        raise BadParameter(f"labels must map names to new labels, such as {{'ucb1': 'UCB'}}, got {labels!r:.60}")
    known_names = {name for cell in cells for kind in ("agent", "environment") for name in cell.list_names(kind)}
    if unknown := [str(name) for name in labels if name not in known_names]:
        remedy = did_you_mean(unknown[0], known_names) or " 'bandits show' lists them."
        kinds = " or ".join(name_kind(cells, kind) for kind in ("agent", "environment"))
        raise BadParameter(f"no {kinds} of this run is called '{unknown[0]}'.{remedy}")

    # The label of one chosen setting renames only the cells of that setting.
    cells = [replace(cell, agent=cell.tuned_as[0]) if labels.keys() & cell.tuned_as else cell for cell in cells]
    for kind in ("agent", "environment"):
        cells = _apply_labels(cells, kind, _resolve_labels(cells, kind, labels))
    return list(cells)


def round_cell_labels(cells: Sequence[CellInfo], keep_paths: bool) -> list[CellInfo]:
    """Return the cells with rounded labels that have no needless digests, and short paths unless these are kept."""
    digests = find_implied_digests(cells)
    short = {cell.environment: drop_settings(cell.environment, digests) for cell in cells}
    if len(set(short.values())) == len(short):
        cells = _apply_labels(cells, "environment", short)
    for kind in ("agent", "environment"):
        cells = _apply_labels(cells, kind, round_labels({getattr(cell, kind) for cell in cells}))
        if not keep_paths:
            cells = _apply_labels(cells, kind, shorten_paths({getattr(cell, kind) for cell in cells}))
    return list(cells)


def abbreviate_cell_labels(cells: Sequence[CellInfo]) -> list[CellInfo]:
    """Return the cells with `abbreviate_matrices` applied to their labels. The stored labels still select cells."""
    for kind in ("agent", "environment"):
        cells = _apply_labels(cells, kind, abbreviate_matrices(getattr(cell, kind) for cell in cells))
    return list(cells)


def _apply_labels(cells: Sequence[CellInfo], kind: str, new_labels: Mapping[str, str]) -> list[CellInfo]:
    relabelled = []
    for cell in cells:
        old = getattr(cell, kind)
        if new_labels[old] != old:
            changes: dict[str, Any] = {kind: new_labels[old], "declared_as": {kind: old, **cell.declared_as}}
            cell = replace(cell, **changes)
        relabelled.append(cell)
    return relabelled


def _resolve_labels(cells: Sequence[CellInfo], kind: str, labels: Mapping[str, str]) -> dict[str, str]:
    """Map each current label to its new label. If a name matches several labels, each keeps its parameters."""
    new_labels = {getattr(cell, kind): getattr(cell, kind) for cell in cells}
    for name, label in labels.items():
        matches = {getattr(cell, kind) for cell in cells if name in cell.list_names(kind)}
        for old in matches:
            _, bracket, parameters = old.partition("(")
            new_labels[old] = label if len(matches) == 1 else label + bracket + parameters
    new_labels |= {old: labels[old] for old in new_labels if old in labels}

    old_by_new: dict[str, str] = {}
    for old, label in new_labels.items():
        if old_by_new.setdefault(label, old) != old:
            raise BadParameter(
                f"'{old_by_new[label]}' and '{old}' would both be called '{label}': give each its own label"
            )
    return new_labels
