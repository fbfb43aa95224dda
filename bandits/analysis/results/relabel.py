"""New labels for the agents and environments of a log."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ...errors import BadParameter, did_you_mean
from .cells import CellInfo, _names


def relabelled(cells: Sequence[CellInfo], labels: Mapping[str, str]) -> list[CellInfo]:
    """The cells with new labels: see `Log.relabel`."""
    if not isinstance(labels, Mapping) or not all(isinstance(new, str) and new.strip() for new in labels.values()):
        raise BadParameter(f"labels must map names to new labels, such as {{'ucb1': 'UCB'}}, got {labels!r:.60}")
    known = {name for facts in cells for kind in ("agent", "environment") for name in _names(facts, kind)}
    if unknown := [str(name) for name in labels if name not in known]:
        remedy = did_you_mean(unknown[0], known) or " 'bandits show' lists them."
        raise BadParameter(f"no agent or environment of this run is called '{unknown[0]}'.{remedy}")
    for kind in ("agent", "environment"):
        new = _new_labels(cells, kind, labels)
        cells = [
            replace(facts, declared_as={kind: getattr(facts, kind), **facts.declared_as}, **{kind: label})  # type: ignore[arg-type]  # a label
            for facts in cells
            for label in [new[getattr(facts, kind)]]
        ]
    return list(cells)


def _new_labels(cells: Sequence[CellInfo], kind: str, labels: Mapping[str, str]) -> dict[str, str]:
    """The new label of each present one. Several that share a name keep their parameters."""
    new = {getattr(facts, kind): getattr(facts, kind) for facts in cells}
    for name, label in labels.items():
        meant = {getattr(facts, kind) for facts in cells if name in _names(facts, kind)}
        for old in meant:
            _, bracket, parameters = old.partition("(")
            new[old] = label if len(meant) == 1 else label + bracket + parameters
    new |= {old: labels[old] for old in new if old in labels}
    seen: dict[str, str] = {}
    for old, label in new.items():
        if seen.setdefault(label, old) != old:
            raise BadParameter(f"'{seen[label]}' and '{old}' would both be called '{label}': give each its own label")
    return new
