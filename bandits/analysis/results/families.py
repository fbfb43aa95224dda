"""Sweeps: cells that differ in one coordinate, such as a parameter or the horizon, arranged as panels and curves.

Figures use this arrangement directly. A pivot table has a row for each curve of each panel.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from ...errors import BadParameter, did_you_mean, warn_at_caller
from ...shell import shell_quote
from ...text.labels import as_call, format_values
from .cells import CellInfo, name_kind
from .coordinates import Coordinate, find_size, is_number, list_coordinates, make_value_key
from .grouping import group_by
from .horizons import label_without_horizon
from .partial_means import describe_partial_means
from .records import Records
from .summaries import explain_uncounted_column

if TYPE_CHECKING:
    import pandas as pd

Rows = dict[tuple[str, str], dict[Any, CellInfo]]
"""Rows of a table, by panel and curve: the cell in each column."""

_RUN_SETTINGS = ("seed", "run_seed", "T", "run_T")  # cells of different seeds or horizons are not joined into a curve


@dataclass(frozen=True)
class Point:
    """Position of a cell in a sweep.

    Attributes:
        panel, curve: Labels of the panel and the curve that show the cell.
        value: The value of the swept parameter; None if the cell was not swept.
        facts: The cell's metadata.
        is_swept: Whether the cell was swept, which tells the value None from no value.
    """

    panel: str
    curve: str
    value: Any
    facts: CellInfo
    is_swept: bool = field(default=True, kw_only=True)

    def family(self, kind: str) -> str:
        """Return the label of the sweep that the point is part of: an environment's panel, or an agent's curve."""
        return self.panel if kind == "environment" else self.curve


@dataclass(frozen=True)
class Families:
    """A sweep's cells, by panel and curve. A family is a set of cells that differ only in the swept parameter.

    Attributes:
        parameter: Name of the parameter alone.
        kind: "environment" or "agent".
        owner: Registered name of the agent or environment with the parameter; empty if there are several.
        points: One point for each cell.
        values: The parameter's values, in order.
        is_size: Whether the parameter is the horizon, or the number of arms, learners or features.
    """

    parameter: str
    kind: str
    owner: str
    points: list[Point]
    values: list[Any]
    is_size: bool = field(default=False, kw_only=True)

    @property
    def numeric(self) -> bool:
        """Whether all values are finite numbers."""
        return all(is_number(value) and math.isfinite(value) for value in self.values)


def families(cells: Sequence[CellInfo], target: str) -> Families:
    """Arrange the cells of a log into panels and curves along a swept parameter.

    Args:
        cells: The cells.
        target: ``environment.gap`` or ``agent.c``, or with a registered name in front, as for ``Experiment.sweep``.
            The name alone is enough if only one swept parameter has that name. Sizes need no parameter:
            ``horizon``, ``n_arms``, ``n_learners`` and ``n_features``, or T, K, N and d.

    Raises:
        BadParameter: There is no such parameter, or it takes one value only.
    """
    return _arrange_families(cells, _resolve_coordinate(cells, target), target)


def _arrange_families(cells: Sequence[CellInfo], coordinate: Coordinate, target: str) -> Families:
    points = _build_points(cells, coordinate)
    swept = [point for point in points if point.is_swept]
    if not swept:
        raise BadParameter(_explain_not_varied(cells, target, coordinate))
    if coordinate.kind == "environment":
        points = _merge_joint_sweeps(points)

    owners = {point.facts.name_of(coordinate.kind) for point in swept}
    owner = owners.pop() if len(owners) == 1 else ""
    values = _sort_values(point.value for point in swept)
    return Families(coordinate.path, coordinate.kind, owner, points, values, is_size=coordinate.is_size)


def pivot(log: Records, against: str, at: int | None = None, *, column: str | None = None) -> pd.DataFrame:
    """Return the means of a sweep: one row per agent and environment, one column per value of a coordinate.

    An agent without the parameter has the same mean in every column. An environment without the parameter is left out,
    with a warning. None is a value like any other. Messages and bits that were not counted are NaN.

    Args:
        log: The log of the run.
        against: A parameter, such as ``environment.gap``, ``agent.c`` or ``ucb1.c``; or ``horizon``, ``n_arms``,
            ``n_learners`` or ``n_features``, which may be written T, K, N and d.
        at: Round, which must be a checkpoint; by default the horizon.
        column: Log column; the default comes from `Log.column`.

    Raises:
        BadParameter: There is no such parameter, or it does not vary.
    """
    import pandas as pd

    values, rows = arrange_sweep(log.cells, against)
    column = log.column(column)

    def compute_mean(cell: CellInfo | None) -> float:
        if cell is None or explain_uncounted_column(log, cell, column):
            return math.nan
        _, evidence = log.evidence(cell, column, cell.checkpoint(at))
        return float(evidence.mean()) if len(evidence) else math.nan

    means = [[compute_mean(row.get(value)) for value in values] for row in rows.values()]
    for line in (*describe_omitted_environments(log.cells, rows, against), *describe_partial_means(log)):
        warn_at_caller(line)
    index = pd.MultiIndex.from_tuples(rows, names=[name_kind(log.cells, kind) for kind in ("environment", "agent")])
    return pd.DataFrame(means, index=index, columns=make_value_index(values, against))


def make_value_index(values: Sequence[Any], name: str) -> pd.Index:
    """Return the values of `arrange_sweep` as an index in which None stays None."""
    import pandas as pd

    return pd.Index(values, name=name, dtype=object if None in values else None)


def arrange_sweep(cells: Sequence[CellInfo], against: str) -> tuple[list[Any], Rows]:
    """Arrange a sweep as a table. Return the heads of the columns, which are numbers, None or text, and the rows.

    A cell that was not swept, but has a value, gets a row with a single entry.

    Raises:
        BadParameter: There is no such parameter, it does not vary, or two cells would fill the same entry.
    """
    coordinate = _resolve_coordinate(cells, against)
    points = _arrange_families(cells, coordinate, against).points
    cell_values = {}
    for point in points:
        value = coordinate.read(point.facts)
        if point.is_swept or (coordinate.applies_to(point.facts) and value is not None):
            cell_values[point.facts.key] = value

    values = _sort_values(cell_values.values())
    heads = {
        make_value_key(value): value if value is None or is_number(value) else text
        for value, text in zip(values, format_values(values), strict=True)
    }
    rows: Rows = {}
    for point in points:
        if point.facts.key in cell_values:
            columns = [heads[make_value_key(cell_values[point.facts.key])]]
        elif coordinate.kind == "agent":
            columns = list(heads.values())
        else:
            continue
        row = rows.setdefault((point.panel, point.curve), {})
        if row.keys() & set(columns):
            raise BadParameter(
                f"{point.curve} was played twice with {against} = {columns[0]}, and the table has room for one: "
                "load one run at a time"
            )
        row.update(dict.fromkeys(columns, point.facts))
    return list(heads.values()), rows


def describe_omitted_environments(cells: Sequence[CellInfo], rows: Rows, against: str) -> list[str]:
    """Return a line that names the environments which `arrange_sweep` has left out, if there are any."""
    shown = {cell.environment for row in rows.values() for cell in row.values()}
    omitted = dict.fromkeys(cell.environment for cell in cells if cell.environment not in shown)
    return [f"Not shown, as {against} does not vary: {', '.join(omitted)}."] if omitted else []


def list_swept_coordinates(cells: Sequence[CellInfo]) -> list[Coordinate]:
    """Return the coordinates that a sweep has varied. A difference between two agents does not count as a sweep."""
    return [coordinate for coordinate in list_coordinates(cells) if _is_swept(cells, coordinate)]


def format_sweep_values(values: Sequence[Any]) -> list[str]:
    """Format the values of a coordinate for the ticks of an axis. None and infinity are written as in Python."""
    return format_values(str(value) if value in (None, math.inf, -math.inf) else value for value in values)


def format_value(value: Any) -> str:
    """Format a parameter's value for a label."""
    return format_values([value])[0]


def _merge_joint_sweeps(points: Sequence[Point]) -> list[Point]:
    """Merge into one curve the cells of an agent whose parameters were swept jointly with the environment's."""
    groups = group_by(points, lambda point: (point.panel, point.facts.agent_name))
    curve_labels = {}
    for (panel, agent), members in groups.items():
        curves = [point.curve for point in members]
        values = {json.dumps(point.value) for point in members}
        if len(set(curves)) == len(values) == len(members) > 1:
            curve_labels[panel, agent] = _find_shared_title(curves, agent)
    return [replace(p, curve=curve_labels.get((p.panel, p.facts.agent_name), p.curve)) for p in points]


def _sort_values(values: Iterable[Any]) -> list[Any]:
    """Return the distinct values: numbers in increasing order, and then the others in order of declaration."""
    distinct = {make_value_key(value): value for value in values}.values()
    return [*sorted(filter(is_number, distinct)), *(value for value in distinct if not is_number(value))]


def _is_swept(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    if len(_sort_values(map(coordinate.read, cells))) < 2:
        return False
    return any(point.is_swept for point in _build_points(cells, coordinate))


def _resolve_coordinate(cells: Sequence[CellInfo], target: str) -> Coordinate:
    """Return the coordinate that a target names. A swept parameter of that name takes precedence over a size.

    Raises:
        BadParameter: No coordinate matches the target.
    """
    by_target = {}
    for kind in ("agent", "environment"):
        for cell in cells:
            for path in cell.settings_of(kind):
                by_target[f"{cell.name_of(kind)}.{path}"] = Coordinate(kind, path, cell.name_of(kind))
                by_target[f"{kind}.{path}"] = Coordinate(kind, path)
    if target in by_target:
        return _prefer_size(cells, by_target[target])

    swept = list_swept_coordinates(cells)
    parameters = [axis for axis in swept if not axis.is_size]
    matches = [axis for axis in parameters if axis.path == target]
    if not matches:
        matches = [
            axis for axis in parameters if any(target in cell.list_targets(axis.kind, axis.path) for cell in cells)
        ]
    if len(matches) == 1:
        return _prefer_size(cells, matches[0])

    owners = "environment or agent"
    names = [axis.name for axis in swept]
    if name_kind(cells, "agent") == "trial":
        owners = "trial"
        names = [axis.path for axis in swept]
    elif size := find_size(target.removeprefix("environment.")):
        return size
    raise BadParameter(
        f"no {owners} of this run has the parameter '{target}'.{did_you_mean(target, [*names, *by_target])} "
        f"Those that vary: {', '.join(names) or 'none'}."
    )


def _prefer_size(cells: Sequence[CellInfo], parameter: Coordinate) -> Coordinate:
    """Replace a parameter that states a size, such as ``n_arms``, by that size, which a list of means has too."""
    size = find_size(parameter.path.replace("of.", ""), parameter.owner)
    if size is None or any(cell.is_trial for cell in cells):
        return parameter
    is_same = all(parameter.read(cell) in (None, size.read(cell)) for cell in cells)
    return size if is_same and _is_swept(cells, size) else parameter


def _build_points(cells: Sequence[CellInfo], coordinate: Coordinate) -> list[Point]:
    """Assign each cell a panel, a curve and a value of the coordinate."""
    labels: dict[str, str] = {}
    for group in group_by(filter(coordinate.applies_to, cells), lambda cell: cell.name_of(coordinate.kind)).values():
        labels |= _label_families(group, coordinate)

    points = []
    for cell in cells:
        if cell.key not in labels:
            points.append(Point(cell.environment, cell.agent, None, cell, is_swept=False))
        elif coordinate.kind == "agent":
            points.append(Point(cell.environment, labels[cell.key], coordinate.read(cell), cell))
        else:
            curve = label_without_horizon(cell) if coordinate.is_horizon else cell.agent
            points.append(Point(labels[cell.key], curve, coordinate.read(cell), cell))
    return points


def _label_families(same_name_cells: Sequence[CellInfo], coordinate: Coordinate) -> dict[str, str]:
    """Label the family of each swept cell of one registered name: by title, and by the other parameters that differ."""
    values = {cell.key: make_value_key(coordinate.read(cell)) for cell in same_name_cells}

    def group_families(joins_steps: bool) -> dict[tuple[str, ...], list[CellInfo]]:
        differences = _list_differences(same_name_cells, coordinate, joins_steps)
        return group_by(same_name_cells, lambda cell: tuple(differences[cell.key]))

    def has_sweep(family: Sequence[CellInfo]) -> bool:
        return len({values[cell.key] for cell in family}) > 1

    members = group_families(joins_steps=False)
    if coordinate.is_size and not all(map(has_sweep, members.values())):
        members = group_families(joins_steps=True)

    name = same_name_cells[0].name_of(coordinate.kind)
    own_labels = {key: list({getattr(cell, coordinate.kind) for cell in family}) for key, family in members.items()}
    titles = {key: _find_shared_title(own_labels[key], name) for key in members}
    title_counts = Counter(titles.values())
    labels: dict[str, str] = {}
    for key, family in members.items():
        label = titles[key]
        if coordinate.is_horizon and len(own_labels[key]) == 1:
            label = own_labels[key][0]
        elif title_counts[label] > 1 or label == name or len(title_counts) == 1:
            label = as_call(label, key)
        if has_sweep(family):
            labels |= {cell.key: label for cell in family}
    return labels


def _list_differences(cells: Sequence[CellInfo], coordinate: Coordinate, joins_steps: bool) -> dict[str, list[str]]:
    """Return the other settings in which cells differ, by key. Cells with equal texts form a family.

    A setting that changes with the coordinate, as in a joint sweep, shows all its values, and so splits no family. With
    ``joins_steps``, this includes a count or list that changes in steps, as in M = 1, 2, 2, 4 for N = 4, 8, 16, 32.
    """
    settings = {cell.key: _list_settings(cell, coordinate) for cell in cells}
    positions = {cell.key: coordinate.read(cell) for cell in cells}
    differences: dict[str, list[str]] = {key: [] for key in settings}
    for name in dict.fromkeys(name for names in settings.values() for name in names):
        values = {key: by_name.get(name) for key, by_name in settings.items()}
        if len(_sort_values(values.values())) < 2:
            continue

        texts = dict(zip(values, format_values(values.values()), strict=True))
        has_lists = any(isinstance(value, list | dict) for value in values.values())
        is_count = name.rpartition(".")[2].startswith("n_")
        if name not in _RUN_SETTINGS and _follows_sweep(positions, values, joins_steps and (has_lists or is_count)):
            if coordinate.is_size and has_lists:  # such as the K means, which go without saying
                continue
            by_position = {make_value_key(positions[key]): value for key, value in values.items()}
            texts = dict.fromkeys(values, format_value(list(by_position.values())))
        for key, text in texts.items():
            if name in settings[key]:
                differences[key].append(f"{name}={text}")
    return differences


def _follows_sweep(positions: Mapping[str, Any], values: Mapping[str, Any], joins_steps: bool) -> bool:
    """Return whether a setting's values are a function of the positions in the sweep. Both are given by cell key."""
    if len(_sort_values(value for key, value in values.items() if positions[key] is not None)) < 2:
        return False  # such as the means of an instance that has no gap
    pairs = {(make_value_key(positions[key]), make_value_key(value)) for key, value in values.items()}
    is_function = len(dict(pairs)) == len(pairs)
    is_one_to_one = len({value for _, value in pairs}) == len(pairs)
    return is_function and (is_one_to_one or joins_steps)


def _list_settings(cell: CellInfo, coordinate: Coordinate) -> dict[str, Any]:
    """Return every other setting that can distinguish cells of one registered name. A trial's last step is implied."""
    settings = cell.settings_of(coordinate.kind, coordinate.path)
    if coordinate.is_horizon:  # each horizon is a run, and may have its own seed
        return settings
    if coordinate.is_size:
        settings = {path: value for path, value in settings.items() if path.replace("of.", "") != coordinate.path}

    horizon = None if cell.is_trial else cell.horizon
    for name, value in (("seed", cell.seed), ("T", horizon)):
        settings[f"run_{name}" if name in settings else name] = value
    settings.pop(coordinate.path, None)
    return settings


def _find_shared_title(labels: Sequence[str], name: str) -> str:
    """Return the title that all labels share before their brackets; otherwise the registered name."""
    titles = {_cut_title(label) for label in labels}
    if len(titles) == 1:
        return titles.pop() or name
    return name


def _cut_title(label: str) -> str:
    """Return the text before a label's last top-level bracket, or "" if the label has no brackets."""
    starts = [k for k, letter in enumerate(label) if letter == "(" and label.count("(", 0, k) == label.count(")", 0, k)]
    return label[: max(starts, default=0)].strip()


def _explain_not_varied(cells: Sequence[CellInfo], target: str, coordinate: Coordinate) -> str:
    """Return the error message for a coordinate that no sweep varied."""
    owners = list(filter(coordinate.applies_to, cells))
    values = _sort_values(value for cell in owners if (value := coordinate.read(cell)) is not None)
    if not values:
        problem = "is null throughout"
    elif len(values) == 1:
        problem = f"is {json.dumps(values[0])} throughout"
    else:
        problem = f"takes one value for each {coordinate.kind}"

    if coordinate.is_horizon:
        remedy = "make a run for each --horizon, and load the runs together"
    elif coordinate.is_size:
        remedy = f"run or select environments that differ in {coordinate.path} alone"
    else:
        sweep = f"{owners[0].name_of(coordinate.kind)}.{coordinate.path}=[...]"
        remedy = f"run with --sweep {shell_quote(sweep)} to vary it"
    swept = [axis.name for axis in list_swept_coordinates(cells) if axis.name != coordinate.name]
    hint = f"; what varies: {', '.join(swept)}" if swept else ""
    return f"{target} {problem}: {remedy}{hint}"
