"""Selection of cells by the names and settings of their agents and environments."""

from __future__ import annotations

from collections.abc import Sequence

from ...errors import BadParameter, did_you_mean
from ...text.labels import read_label, split
from .cells import CellInfo, name_kind


def choose(
    cells: Sequence[CellInfo], agents: Sequence[str] | None = None, environments: Sequence[str] | None = None
) -> list[CellInfo]:
    """Return the cells of the agents and environments asked for, by default all.

    An agent or environment is selected by its label, by the label's part before ":" or "(", or by its registered name.
    An environment is also selected by one setting in its label, such as ``density=0.3``, or by several that must all
    hold: ``n_learners=8,n_bandits=2``, also in brackets behind a name.

    Raises:
        BadParameter: No agent or environment has that name.
    """
    selection = list(cells)
    for kind, names in (("agent", agents), ("environment", environments)):
        if names is None:
            continue
        names = [names] if isinstance(names, str) else names
        known_names: set[str] = set().union(*(cell.list_names(kind) for cell in cells))
        conditions = {name: _read_conditions(name, kind) for name in names if name not in known_names}
        for name, parts in conditions.items():
            if not any(parts <= cell.list_names(kind) for cell in cells):
                available = ", ".join(dict.fromkeys(getattr(cell, kind) for cell in cells))
                remedy = did_you_mean(min(parts - known_names, default=""), known_names) or f" There are: {available}."
                raise BadParameter(f"no {name_kind(cells, kind)} of this run is called '{name}'.{remedy}")
        selection = [
            cell
            for cell in selection
            if (own := cell.list_names(kind)) & set(names) or any(parts <= own for parts in conditions.values())
        ]
    return selection


def _read_conditions(text: str, kind: str) -> set[str]:
    """Return the names that an environment must all have: those in ``a=1,b=2``, or in ``name(a=1, b=2)``."""
    name, settings = read_label(text)
    parts = settings or split(text)
    if kind != "environment" or not all("=" in part for part in parts):
        return {text}
    return {*parts, name} if settings else set(parts)
