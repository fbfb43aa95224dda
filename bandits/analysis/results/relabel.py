"""New labels for the agents and environments of a log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ...errors import BadParameter, did_you_mean
from ...text.labels import round_labels
from .cells import CellInfo, name_kind


def relabelled(cells: Sequence[CellInfo], labels: Mapping[str, str]) -> list[CellInfo]:
    """The cells with new labels: see `Log.relabel`."""
    if not isinstance(labels, Mapping) or not all(isinstance(new, str) and new.strip() for new in labels.values()):
        raise BadParameter(f"labels must map names to new labels, such as {{'ucb1': 'UCB'}}, got {labels!r:.60}")
    known = {name for facts in cells for kind in ("agent", "environment") for name in facts.list_names(kind)}
    if unknown := [str(name) for name in labels if name not in known]:
        remedy = did_you_mean(unknown[0], known) or " 'bandits show' lists them."
        kinds = " or ".join(name_kind(cells, kind) for kind in ("agent", "environment"))
        raise BadParameter(f"no {kinds} of this run is called '{unknown[0]}'.{remedy}")
    for kind in ("agent", "environment"):
        cells = _rename(cells, kind, _new_labels(cells, kind, labels))
    return list(cells)


def round_cell_labels(cells: Sequence[CellInfo]) -> list[CellInfo]:
    """Return the cells with `round_labels`."""
    for kind in ("agent", "environment"):
        cells = _rename(cells, kind, round_labels({getattr(facts, kind) for facts in cells}))
    return list(cells)


def _rename(cells: Sequence[CellInfo], kind: str, new: Mapping[str, str]) -> list[CellInfo]:
    return [
        facts if new[old] == old else replace(facts, declared_as={kind: old, **facts.declared_as}, **{kind: new[old]})  # type: ignore[arg-type]  # a label
        for facts in cells
        for old in [getattr(facts, kind)]
    ]


def _new_labels(cells: Sequence[CellInfo], kind: str, labels: Mapping[str, str]) -> dict[str, str]:
    """The new label of each present one. Several that share a name keep their parameters."""
    new = {getattr(facts, kind): getattr(facts, kind) for facts in cells}
    for name, label in labels.items():
        meant = {getattr(facts, kind) for facts in cells if name in facts.list_names(kind)}
        for old in meant:
            _, bracket, parameters = old.partition("(")
            new[old] = label if len(meant) == 1 else label + bracket + parameters
    new |= {old: labels[old] for old in new if old in labels}
    seen: dict[str, str] = {}
    for old, label in new.items():
        if seen.setdefault(label, old) != old:
            raise BadParameter(f"'{seen[label]}' and '{old}' would both be called '{label}': give each its own label")
    return new
