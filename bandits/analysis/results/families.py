"""Parameter sweeps: cells that differ in one parameter (``Experiment.sweep``), arranged as panels and curves.

A figure draws them so, and a pivot table has a row for each curve of each panel.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from ...errors import BadParameter, did_you_mean
from ...text.labels import as_call, format_values
from .cells import CellInfo, name_kind, varied
from .grouping import grouped
from .records import Records

if TYPE_CHECKING:
    import pandas as pd

Rows = dict[tuple[str, str], dict[Any, CellInfo]]
"""Rows of a table, by panel and curve: the cell in each column."""


@dataclass(frozen=True)
class Point:
    """Position of a cell in a sweep: its panel, its curve, and its parameter's value; None if that does not vary."""

    panel: str
    curve: str
    value: Any
    facts: CellInfo

    def family(self, kind: str) -> str:
        """Return the label of the sweep that the point is part of: an environment's panel, or an agent's curve."""
        return self.panel if kind == "environment" else self.curve


@dataclass(frozen=True)
class Families:
    """Cells by panel and curve.

    Attributes:
        parameter: Name of the parameter alone.
        kind: "environment" or "agent".
        owner: Registered name of what has it, where that is one; else empty.
        points: One for each cell.
        values: The values that it takes, in order.
    """

    parameter: str
    kind: str
    owner: str
    points: list[Point]
    values: list[Any]

    @property
    def numeric(self) -> bool:
        """Whether all values are numbers."""
        return all(isinstance(value, int | float) and not isinstance(value, bool) for value in self.values)


def families(cells: Sequence[CellInfo], target: str) -> Families:
    """Sort the cells of a log by a parameter.

    Args:
        cells: The cells.
        target: ``environment.gap`` or ``agent.c``, or with a registered name in front, as for ``Experiment.sweep``.
            The name alone is enough if only one swept parameter has it.

    Raises:
        BadParameter: There is no such parameter, or it takes one value only.
    """
    kind, owner, parameter = _resolve_parameter(cells, target)
    points = _points(cells, kind, owner, parameter)
    of_family = _values_by_family(points, kind)
    if max(map(len, of_family.values()), default=0) < 2:
        only = sorted(set[str]().union(*of_family.values()))
        raise BadParameter(_not_varied(cells, target, kind, parameter, only))
    if kind == "environment":
        points = _joined(points)
    fixed = {family for family, values in of_family.items() if len(values) < 2}
    for i, point in enumerate(points):
        if point.family(kind) in fixed:
            points[i] = Point(*_names(point.facts), None, point.facts)
    values = {json.dumps(point.value): point.value for point in points if point.value is not None}
    owners = {point.facts.name_of(kind) for point in points if point.value is not None}
    owner = owners.pop() if len(owners) == 1 else ""
    sweep = Families(parameter, kind, owner, points, list(values.values()))
    if sweep.numeric:
        sweep.values.sort()
    return sweep


def pivot(log: Records, against: str, at: int | None = None, *, column: str | None = None) -> pd.DataFrame:
    """Return the means of a sweep: one row per agent and environment, one column per value of a parameter.

    An agent without the parameter has the same mean in every column.

    Args:
        log: What was logged.
        against: The parameter, such as ``environment.gap``, ``agent.c`` or ``ucb1.c``.
        at: Round; by default the horizon. It must be a checkpoint.
        column: Log column; by default that of `Log.column`.

    Raises:
        BadParameter: There is no such parameter, or it does not vary.
    """
    import pandas as pd

    values, rows = arranged(log.cells, against)
    column = log.column(column)

    def mean(facts: CellInfo) -> float:
        _, evidence = log.evidence(facts, column, facts.checkpoint(at))
        return float(evidence.mean()) if len(evidence) else math.nan

    means = [{value: mean(facts) for value, facts in row.items()} for row in rows.values()]
    index = pd.MultiIndex.from_tuples(rows, names=[name_kind(log.cells, kind) for kind in ("environment", "agent")])
    return pd.DataFrame(means, index=index, columns=pd.Index(values, name=against))


def arranged(cells: Sequence[CellInfo], against: str) -> tuple[list[Any], Rows]:
    """Arrange a sweep as a table: the values of the parameter, which are its columns, and its rows.

    Raises:
        BadParameter: There is no such parameter, it does not vary, or two cells would have one place.
    """
    sweep = families(cells, against)
    own = {}  # of agents that were not swept, and have one value
    if sweep.kind == "agent" and against.removeprefix("agent.").removeprefix("trial.") == sweep.parameter:
        own = {
            point.facts.cell: point.facts.settings_of("agent", sweep.parameter).get(sweep.parameter)
            for point in sweep.points
        }
        known = {json.dumps(value): value for value in (*sweep.values, *own.values()) if value is not None}
        sweep = replace(sweep, values=list(known.values()))
        if sweep.numeric:
            sweep.values.sort()
    names = sweep.values
    if not sweep.numeric:
        names = format_values(names)
    rows: Rows = {}
    for point in sweep.points:
        if point.value is None and sweep.kind == "environment":
            continue
        value = own.get(point.facts.cell, point.value)
        here = names if value is None else [names[sweep.values.index(value)]]
        row = rows.setdefault((point.panel, point.curve), {})
        if row.keys() & set(here):
            raise BadParameter(
                f"{point.curve} was played twice with {against} = {here[0]}, and the table has room for one: load one "
                "run at a time"
            )
        row.update(dict.fromkeys(here, point.facts))
    return names, rows


def shown_value(value: Any) -> str:
    """A parameter's value as a label shows it."""
    return format_values([value])[0]


def _joined(points: Sequence[Point]) -> list[Point]:
    """Put an agent whose parameters change with the environment's value, as in a joint sweep, on one curve."""
    groups = grouped(points, lambda point: (point.panel, point.facts.agent_name))
    called = {}
    for (panel, agent), members in groups.items():
        curves = [point.curve for point in members]
        values = {json.dumps(point.value) for point in members}
        if len(set(curves)) == len(values) == len(members) > 1:
            called[panel, agent] = _shared_title(curves, agent)
    return [replace(p, curve=called.get((p.panel, p.facts.agent_name), p.curve)) for p in points]


def _values_by_family(points: Sequence[Point], kind: str) -> dict[str, set[str]]:
    """The values of a parameter, as JSON, within each family: it varies where one has two."""
    groups = grouped((point for point in points if point.value is not None), lambda point: point.family(kind))
    return {family: {json.dumps(point.value) for point in members} for family, members in groups.items()}


def _axes(cells: Sequence[CellInfo]) -> list[str]:
    """Return the swept parameters, such as ``agent.c``; one that only differs between agents is not swept."""
    axes = []
    for target in varied(cells, nested=True):
        kind, _, parameter = target.partition(".")
        points = _points(cells, kind, "", parameter)
        if any(len(values) > 1 for values in _values_by_family(points, kind).values()):
            axes.append(target)
    return axes


def _names(facts: CellInfo) -> tuple[str, str]:
    return facts.environment, facts.agent


def _resolve_parameter(cells: Sequence[CellInfo], target: str) -> tuple[str, str, str]:
    """Kind, registered name (or nothing) and name of the parameter that is meant.

    Raises:
        BadParameter: There is none.
    """
    every = [(kind, facts) for kind in ("environment", "agent") for facts in cells]
    known = [f"{kind}.{name}" for kind, facts in every for name in facts.settings_of(kind)]
    owned = [f"{facts.name_of(kind)}.{name}" for kind, facts in every for name in facts.settings_of(kind)]
    if target not in known and target not in owned:
        axes = _axes(cells)
        paths = [(kind, path) for kind, _, path in (axis.partition(".") for axis in axes)]
        meant = [axis for axis in paths if axis[1] == target]
        meant = meant or [axis for axis in paths if any(target in facts.list_targets(*axis) for facts in cells)]
        if len(meant) == 1:
            return meant[0][0], "", meant[0][1]
        owners = "environment or agent"
        if name_kind(cells, "agent") == "trial":
            owners = "trial"
            axes = [path for _, path in paths]
        raise BadParameter(
            f"no {owners} of this run has the parameter '{target}'."
            f"{did_you_mean(target, [*axes, *known, *owned])} Those that vary: {', '.join(axes) or 'none'}."
        )
    first, _, parameter = target.partition(".")
    if target in known:
        return first, "", parameter
    if any(facts.environment_name == first for facts in cells):
        return "environment", first, parameter
    return "agent", first, parameter


def _points(cells: Sequence[CellInfo], kind: str, owner: str, parameter: str) -> list[Point]:
    """Assign each cell its panel, its curve and its value of the parameter."""
    labels: dict[str, str] = {}
    for name, alike in grouped(cells, lambda facts: facts.name_of(kind)).items():
        if owner in ("", name):
            labels |= _label_families(alike, kind, parameter)

    points = []
    for facts in cells:
        value = facts.settings_of(kind, parameter).get(parameter) if facts.cell in labels else None
        panel, curve = _names(facts)
        if value is not None and kind == "environment":
            panel = labels[facts.cell]
        elif value is not None:
            curve = labels[facts.cell]
        points.append(Point(panel, curve, value, facts))
    return points


def _label_families(alike: Sequence[CellInfo], kind: str, parameter: str) -> dict[str, str]:
    """Label the family of each cell of one registered name: by its title, and by the other parameters that differ.

    A parameter that changes in step with the swept one, as in a joint sweep, shows all its values.
    """
    settings = {facts.cell: _list_settings(facts, kind, parameter) for facts in alike}
    apart: dict[str, list[str]] = {cell: [] for cell in settings}
    for name in dict.fromkeys(name for own in settings.values() for name in own if name != parameter):
        values = {cell: own.get(name) for cell, own in settings.items()}
        distinct = {json.dumps(value): value for value in values.values()}
        if len(distinct) < 2:
            continue
        texts = format_values(values.values())
        pairs = {(json.dumps(settings[cell].get(parameter)), json.dumps(value)) for cell, value in values.items()}
        if len(pairs) == len(distinct) == len(dict(pairs)) and name not in ("seed", "run_seed", "T"):
            texts = format_values([list(distinct.values())]) * len(values)
        for cell, text in zip(values, texts, strict=True):
            if name in settings[cell]:
                apart[cell].append(f"{name}={text}")

    members = grouped(alike, lambda facts: tuple(apart[facts.cell]))
    name = alike[0].name_of(kind)
    titles = {key: _shared_title([getattr(facts, kind) for facts in own], name) for key, own in members.items()}
    uses = Counter(titles.values())
    labels = {
        key: title if uses[title] == 1 and title != name and len(uses) > 1 else as_call(title, key)
        for key, title in titles.items()
    }
    return {cell: labels[tuple(own)] for cell, own in apart.items()}


def _list_settings(facts: CellInfo, kind: str, parameter: str) -> dict[str, Any]:
    """Return all in which two cells of one registered name can differ. A trial's last step follows from the rest."""
    settings = facts.settings_of(kind, parameter)
    seed = "run_seed" if "seed" in settings else "seed"
    return settings | {seed: facts.seed, "T": None if facts.is_trial else facts.horizon}


def _shared_title(labels: Sequence[str], name: str) -> str:
    """Return the title that all labels share before their brackets; otherwise the registered name."""
    titles = {_cut_title(label) for label in labels}
    if len(titles) == 1:
        return titles.pop() or name
    return name


def _cut_title(label: str) -> str:
    """Return what stands before the last brackets of a label, which may have others inside; empty without any."""
    starts = [k for k, letter in enumerate(label) if letter == "(" and label.count("(", 0, k) == label.count(")", 0, k)]
    return label[: max(starts, default=0)].strip()


def _not_varied(cells: Sequence[CellInfo], target: str, kind: str, parameter: str, values: Sequence[str]) -> str:
    """Return the error message for a parameter that no sweep varied."""
    elsewhere = [name for name in _axes(cells) if name != f"{kind}.{parameter}"]
    name = next(facts.name_of(kind) for facts in cells if parameter in facts.settings_of(kind))
    vary = f"; what varies: {', '.join(elsewhere)}" if elsewhere else ""
    if not values:
        much = "is null throughout"
    elif len(values) == 1:
        much = f"is {values[0]} throughout"
    else:
        much = f"takes one value for each {kind}"
    return f"{target} {much}: run with --sweep '{name}.{parameter}=[...]' to vary it{vary}"
