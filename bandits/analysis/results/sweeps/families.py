"""Sweeps: cells that differ in one coordinate, such as a parameter or the horizon, arranged as panels and curves.

A figure draws the points of `families`, and `pivot`, `table` and `curves` have a row for each curve.
"""

from __future__ import annotations

import json
import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from ....errors import BadParameter, did_you_mean
from ....errors.doubts import add_doubt
from ....registry import find
from ....simulation.specs.values import format_for_label
from ....system.shell import shell_quote
from ....text.labels import (
    add_tag,
    drop_settings,
    flatten_label,
    format_values,
    get_name,
    get_parts,
    get_title,
    has_parts,
    has_titles,
    join_settings,
    list_settings,
    make_setting,
    make_title,
    print_label,
)
from ....text.wording import join_first_names
from ..caveats.mixed_code import describe_mixed_code
from ..caveats.partial_means import describe_partial_means
from ..cells import KINDS, CellInfo, is_matrix, name_kind, varied
from ..grouping import group_by
from ..reading.horizons import label_without_horizon
from ..records import Records
from ..tables.identification import choose_ranking
from ..tables.running_time import list_timing_caveats, select_timed_cells
from ..tables.summaries import explain_uncounted_column
from .coordinates import (
    N_BANDITS,
    Coordinate,
    find_derived,
    find_size,
    is_number,
    list_coordinates,
    make_value_key,
    sort_values,
)
from .family_rule import find_shared_title, label_families, spans_values
from .quantities import QUANTITIES

if TYPE_CHECKING:
    import pandas as pd

Rows = dict[tuple[str, str], dict[Any, CellInfo]]
"""Rows of a table, by panel and curve: the cell in each column."""

UNRECORDED = "default"  # the position of an agent whose run does not record its default
_MAX_TITLED_POINTS = 8  # more titles are those of a grid, and their sentences would cover a figure


@dataclass(frozen=True)
class Point:
    """Position of a cell in a sweep.

    Attributes:
        panel, curve: Labels of the panel and the curve that show the cell.
        value: The value of the swept parameter. A baseline of an unswept class has None, and holds for all values.
        facts: The cell's metadata.
        is_swept: Whether the class or method of the cell was swept, which tells the value None from no value.
    """

    panel: str
    curve: str
    value: Any
    facts: CellInfo
    is_swept: bool = field(default=True, kw_only=True)

    @property
    def has_position(self) -> bool:
        """Whether the cell has a position on the axis, as does an environment with a value but without a sweep."""
        return self.is_swept or self.value is not None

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
        alias: The second spelling by which the parameter was asked for, such as ``message_delay``; else "".
        title: The label of the axis, for a quantity or an own coordinate; else "".
    """

    parameter: str
    kind: str
    owner: str
    points: list[Point]
    values: list[Any]
    is_size: bool = field(default=False, kw_only=True)
    alias: str = field(default="", kw_only=True)
    title: str = field(default="", kw_only=True)

    @property
    def numeric(self) -> bool:
        """Whether all values are finite numbers."""
        return all(is_number(value) and math.isfinite(value) for value in self.values)


class TiedHead(str):
    """The head of a column, such as "3 #2", for one of several environments or agents that have the same value."""

    value: Any


def find_families(cells: Sequence[CellInfo], target: str) -> Families:
    """Arrange the cells of a log into panels and curves along a swept parameter.

    Args:
        cells: The cells.
        target: ``environment.gap`` or ``agent.c``, or with a registered name in front, as for ``Experiment.sweep``.
            The name alone is enough if only one swept parameter has that name. Sizes need no parameter:
            ``horizon``, ``n_arms``, ``n_learners`` and ``n_features``, or T, K, N and d. M is the number of bandits,
            unless a parameter has that name. For quantities and own coordinates, see `pivot`.

    Raises:
        BadParameter: There is no such parameter, or it takes one value only.
    """
    coordinate = resolve_coordinate(cells, target)
    for line in describe_unknown_defaults(cells, target):
        add_doubt(line)

    points = _build_points(cells, coordinate)
    swept = [point for point in points if point.is_swept]
    if not swept:
        raise BadParameter(_explain_not_varied(cells, target, coordinate))

    owners = {point.facts.name_of(coordinate.kind) for point in swept}
    owner = owners.pop() if len(owners) == 1 else ""
    values = sort_values(point.value for point in points if point.has_position)
    alias = target.rpartition(".")[2] if swept[0].facts.find_alias(coordinate.kind, target) else ""
    title = coordinate.path if coordinate.is_own else ""
    if coordinate.quantity:
        title = QUANTITIES[coordinate.quantity].title
    sweep = Families(coordinate.path, coordinate.kind, owner, points, values)
    return replace(sweep, is_size=coordinate.is_size, alias=alias, title=title)


def pivot(log: Records, against: str, at: int | None = None, *, column: str | None = None) -> pd.DataFrame:
    """Return the means of a sweep: one row per agent and environment, one column per value of a coordinate.

    A result of a swept class stands only under the value that it has played, which may be None. A baseline of another
    class has the same mean in every column. An environment without the parameter is left out, with a warning.
    Combinations that were not played, and messages and bits that were not counted, are NaN.

    Args:
        log: The log of the run.
        against: A parameter, such as ``environment.gap``, ``agent.c`` or ``ucb1.c``; or ``horizon``, ``n_arms``,
            ``n_learners`` or ``n_features``, which may be written T, K, N and d; or M, the number of bandits. Or a
            quantity: ``degree``, ``diameter`` or ``spectral_gap`` of a network, ``degree`` or ``independence_number``
            of a feedback graph, or ``bound_constant``. Or a name from `Spec.with_coordinates`. Environments with the
            same value each have a column, in the order of declaration.
        at: Round, which must be a checkpoint; by default the horizon.
        column: Log column; the default comes from `Log.column`.

    Raises:
        BadParameter: There is no such coordinate, it does not vary, or it is undefined on an environment.
    """
    import pandas as pd

    values, rows = arrange_sweep(log.cells, against)
    column = choose_ranking(log, column).metric

    def compute_mean(cell: CellInfo | None) -> float:
        if cell is None or explain_uncounted_column(log, cell, column):
            return math.nan
        _, evidence = log.evidence(cell, column, cell.checkpoint(at))
        return float(evidence.mean()) if len(evidence) else math.nan

    means = [[compute_mean(row.get(value)) for value in values] for row in rows.values()]
    notes = [*describe_omitted_environments(log.cells, rows, against), *describe_partial_means(log, column, at)]
    for line in (*notes, *describe_mixed_code(log), *list_timing_caveats(log, select_timed_cells(log, column))):
        add_doubt(line)
    keys = [(str(panel), str(curve)) for panel, curve in rows]
    index = pd.MultiIndex.from_tuples(keys, names=[name_kind(log.cells, kind) for kind in ("environment", "agent")])
    return pd.DataFrame(means, index=index, columns=make_value_index(values, against))


def make_value_index(values: Sequence[Any], name: str) -> pd.Index:
    """Return the values of `arrange_sweep` as an index in which None stays None."""
    import pandas as pd

    values = [value.value if isinstance(value, TiedHead) else value for value in values]
    values = [str(value) if isinstance(value, str) else value for value in values]
    return pd.Index(values, name=name, dtype=object if None in values else None)


def arrange_sweep(cells: Sequence[CellInfo], against: str) -> tuple[list[Any], Rows]:
    """Arrange a sweep as a table. Return the heads of the columns, which are numbers, None or text, and the rows.

    Raises:
        BadParameter: There is no such parameter, it does not vary, or two cells would fill the same entry.
    """
    sweep = find_families(cells, against)
    heads = {
        make_value_key(value): value if value is None or is_number(value) else text
        for value, text in zip(sweep.values, format_values(sweep.values), strict=True)
    }
    ranks = _rank_ties(sweep.points, sweep.kind) if sweep.title else {}
    n_tied = Counter(value for value, _ in {(make_value_key(p.value), ranks.get(p.facts.key, 0)) for p in sweep.points})
    by_value = {key: _number_head(head, n_tied[key]) for key, head in heads.items()}
    all_heads = [head for tied in by_value.values() for head in tied]

    rows: Rows = {}
    for point in sweep.points:
        if point.has_position:
            columns = [by_value[make_value_key(point.value)][ranks.get(point.facts.key, 0)]]
        elif sweep.kind == "agent":
            columns = all_heads
        else:
            continue
        row = rows.setdefault((point.panel, point.curve), {})
        if earlier := next((row[column] for column in columns if column in row), None):
            if _is_twin(earlier, point.facts, sweep.kind):
                continue
            raise BadParameter(
                f"{point.curve} was played twice with {against} = {columns[0]}, and the table has room for one: "
                "load one run at a time"
            )
        row.update(dict.fromkeys(columns, point.facts))
    return all_heads, rows


def _rank_ties(points: Sequence[Point], kind: str) -> dict[str, int]:
    """Number the different environments or agents of a family that have one value: 0, 1, ..., by the key of a cell."""
    ranks: dict[str, int] = {}
    for tied in group_by(points, lambda point: (point.family(kind), make_value_key(point.value))).values():
        members = group_by(tied, lambda point: getattr(point.facts, kind)).values()
        ranks |= {point.facts.key: rank for rank, alike in enumerate(members) for point in alike}
    return ranks


def _number_head(head: Any, n_tied: int) -> list[Any]:
    """Return the heads of the columns for one value."""
    if n_tied < 2:
        return [head]
    heads = [TiedHead(f"{format_value(head)} #{number}") for number in range(1, n_tied + 1)]
    for tied in heads:
        tied.value = head
    return heads


def _describe_ties(points: Sequence[Point], axis: Coordinate) -> list[str]:
    """Return a sentence for each value of a derived coordinate that several members of a family have."""
    placed = (point for point in points if point.has_position and axis.is_derived)
    sentences = []
    for tied in group_by(placed, lambda point: (point.family(axis.kind), make_value_key(point.value))).values():
        labels = dict.fromkeys(getattr(point.facts, axis.kind) for point in tied)
        if len(labels) > 1:
            members = ", ".join(f"#{number} is {label}" for number, label in enumerate(labels, start=1))
            sentences.append(f"At {axis.path}={format_value(tied[0].value)}, {members}.")
    return sentences


def describe_omitted_environments(cells: Sequence[CellInfo], rows: Rows, against: str) -> list[str]:
    """Return a line that names the environments which `arrange_sweep` has left out, if there are any."""
    shown = {cell.environment: cell for row in rows.values() for cell in row.values()}
    others = {cell.environment: cell for cell in cells if cell.environment not in shown}
    omitted = [label for label, cell in others.items() if not any(_is_twin(cell, twin) for twin in shown.values())]
    return [f"Not shown, as {against} does not vary: {', '.join(omitted)}."] if omitted else []


def describe_unknown_defaults(cells: Sequence[CellInfo], against: str) -> list[str]:
    """Return a line that names the cells whose run does not record their value of a parameter, if there are any."""
    if not any(cell.unknown for cell in cells):
        return []
    axis = resolve_coordinate(cells, against)
    if not (labels := list(dict.fromkeys(getattr(cell, axis.kind) for cell in cells if axis.name in cell.unknown))):
        return []
    return [
        f"The run does not record the default {axis.path} of {join_first_names(labels, 'and')}, whose results are thus "
        f"not at their place on the axis: give {axis.path} its value in the study, and run the study again into the "
        "same folder."
    ]


def list_sweep_titles(cells: Sequence[CellInfo], against: str) -> list[str]:
    """Return the environments and headings of a `pivot` that are labels with a record."""
    points = _build_points(cells, resolve_coordinate(cells, against))
    return [label for point in points for label in (point.panel, point.value) if has_parts(label)]


def describe_titles(cells: Sequence[CellInfo], against: str, *, names_ties: bool = True) -> list[str]:
    """Return a line with the values of titled baselines, and of titled points on a curve or panel of another name.

    With ``names_ties``, the line also explains the numbered columns of a table.
    """
    axis = resolve_coordinate(cells, against)
    name = against.rpartition(".")[2]
    all_points = _build_points(cells, axis)
    lines, points = [], []
    for point in all_points:
        for kind in KINDS:
            if not (title := point.facts.title_of(kind)):
                continue
            if kind == axis.kind == "agent" and not point.is_swept:
                lines += [f"{point.curve} has {setting}." for setting in _list_own_values(point.facts, axis.path)]
            elif axis.is_derived and not point.has_position:
                continue
            elif title != get_name(point.family(kind)) and not is_matrix(axis.read(point.facts)):
                points.append((title, point.value))
    texts = format_sweep_values([value for _, value in points])  # together, so that different values stay distinct
    sentences = [f"{title} has {name}={text}." for (title, _), text in zip(points, texts, strict=True)]
    lines += sentences if len(set(sentences)) <= _MAX_TITLED_POINTS else []
    lines += _describe_ties(all_points, axis) if names_ties else []
    return [" ".join(dict.fromkeys(lines))] if lines else []


def _is_twin(cell: CellInfo, other: CellInfo, kind: str = "environment") -> bool:
    """Return whether a run has played one setting under two keys, such as no delay and ``delay=0``."""
    if cell.defaults == other.defaults or (cell.run, cell.name_of(kind)) != (other.run, other.name_of(kind)):
        return False
    return cell.settings_of(kind) == other.settings_of(kind)


def list_swept_coordinates(cells: Sequence[CellInfo]) -> list[Coordinate]:
    """Return the coordinates that a sweep has varied. A difference between two agents does not count as a sweep."""
    return [coordinate for coordinate in list_coordinates(cells) if _is_swept(cells, coordinate)]


def format_sweep_values(values: Sequence[Any]) -> list[str]:
    """Format the values of a coordinate for the ticks of an axis. None and infinity are written as in Python."""
    return format_values(str(value) if value in (None, math.inf, -math.inf) else value for value in values)


def format_value(value: Any) -> str:
    """Format a parameter's value for a label."""
    return format_values([value])[0]


def _is_swept(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    if len(sort_values(map(coordinate.read, cells))) < 2:
        return False
    return bool(_list_sweeps(cells, coordinate))


def resolve_coordinate(cells: Sequence[CellInfo], target: str) -> Coordinate:
    """Return the coordinate that a target names. A parameter that varies takes precedence over all others.

    Raises:
        BadParameter: No coordinate matches the target.
    """
    has_name = any(target in (name, name.rpartition(".")[2]) for name in varied(cells, nested=True))
    if not has_name and (derived := find_derived(cells, target)):
        return derived

    by_target = {}
    for kind in ("agent", "environment"):
        for cell in cells:
            for path in cell.settings_of(kind):
                by_target[f"{cell.name_of(kind)}.{path}"] = Coordinate(kind, path, cell.name_of(kind))
                by_target[f"{kind}.{path}"] = Coordinate(kind, path)
    if target in by_target:
        return _prefer_size(cells, by_target[target])

    swept = list_swept_coordinates(cells)
    parameters = [axis for axis in swept if not (axis.is_size or axis.is_own)]
    if target == "M" and not any(name.endswith(".M") for name in by_target) and name_kind(cells, "agent") == "agent":
        named = (axis for axis in parameters if axis.path.rpartition(".")[2] == N_BANDITS.path)
        return _prefer_size(cells, next(named, N_BANDITS))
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
    scattered = [axis for axis in list_coordinates(cells) if axis.path.rpartition(".")[2] == target]
    scattered = [axis for axis in scattered if not axis.is_own]
    if len(scattered) == 1:  # no two cells differ in this parameter alone
        return _prefer_size(cells, scattered[0])
    for kind in KINDS:
        aliased = {(stored, cell.name_of(kind)) for cell in cells if (stored := cell.find_alias(kind, target))}
        axes = [Coordinate(kind, path, owner if len(aliased) == 1 else "") for path, owner in sorted(aliased)]
        if axes:
            return next((axis for axis in axes if _is_swept(cells, axis)), axes[0])
    remedy = ""
    if subjects := [key.partition(".")[0] for key in QUANTITIES if key.endswith(f".{target}")]:
        remedy = f" No environment has the {' or '.join(subjects)} that {target} describes."
    elif target in QUANTITIES:
        remedy = " No environment has that quantity."
    elif any(axis.kind == "environment" and is_matrix(axis.read(cell)) for axis in parameters for cell in cells):
        remedy = f" If a matrix is built from {target}, add .with_coordinates({target}=...) to each environment."
    raise BadParameter(
        f"no {owners} of this run has the parameter '{target}'.{did_you_mean(target, [*names, *by_target])} "
        f"Those that vary: {', '.join(names) or 'none'}.{remedy}"
    )


def _prefer_size(cells: Sequence[CellInfo], parameter: Coordinate) -> Coordinate:
    """Replace a parameter that states a size, such as ``n_arms``, by that size, which a list of means has too."""
    size = find_size(parameter.path.replace("of.", ""), parameter.owner)
    if parameter.name == "environment.n_bandits":
        size = replace(N_BANDITS, owner=parameter.owner)
    if size is None or any(cell.is_trial for cell in cells):
        return parameter
    is_same = all(parameter.read(cell) in (None, size.read(cell)) for cell in cells)
    return size if is_same and _is_swept(cells, size) else parameter


def _list_sweeps(cells: Sequence[CellInfo], coordinate: Coordinate) -> list[tuple[str, list[CellInfo]]]:
    """Return the families that have several values of a coordinate, each after its label."""
    kind = coordinate.kind
    members = list(filter(coordinate.applies_to, cells))
    by_name = group_by(members, lambda cell: cell.name_of(kind))
    sweeps = [
        (label, family)
        for group in by_name.values()
        for label, family in label_families(group, coordinate, kind)
        if spans_values(family, coordinate)
    ]
    if coordinate.is_derived and len(by_name) > 1 and not sweeps and spans_values(members, coordinate):
        return [(", ".join(by_name), members)]  # each class has one value
    return sweeps


def _place_variants(cells: Sequence[CellInfo], coordinate: Coordinate, swept_keys: set[str]) -> dict[str, Any]:
    """Return the position of each cell of a swept class or method, by key. ``swept_keys`` are those on curves."""

    def name_class(cell: CellInfo) -> str:
        settings = cell.settings_of(coordinate.kind)
        method = settings.get("method") if cell.is_trial and coordinate.path != "method" else None
        return str([cell.name_of(coordinate.kind), method, settings.get(coordinate.path.rpartition(".")[0])])

    positions = {cell.key: coordinate.read(cell) for cell in cells if cell.key in swept_keys}
    has_none = None in positions.values()
    for group in group_by(cells, name_class).values():
        members = list(filter(coordinate.applies_to, group))
        entries = (find("environment", name) for name in group[0].list_nested_names("environment"))
        if coordinate.kind == "environment" and not has_none and all(entry and entry.built_in for entry in entries):
            members = [cell for cell in members if coordinate.read(cell) is not None]  # given means have no gap
        if spans_values(members, coordinate):
            positions |= {cell.key: coordinate.read(cell) for cell in members}
            if coordinate.kind == "agent":
                positions |= {cell.key: UNRECORDED for cell in group if coordinate.name in cell.unknown}
    return positions


def state_own_value(label: str, cell: CellInfo, path: str) -> str:
    """Return the label of a baseline that fills an axis, with its own value if it has no title but such a parameter."""
    stated = list_settings(join_settings(flatten_label(label)[1])) + list_settings(label)
    if get_title(label) or any(own.rpartition(".")[2] == path.rpartition(".")[2] for own, _ in stated):
        return label
    parts = get_parts(label)
    added = list_settings(join_settings(_list_own_values(cell, path)))
    return print_label(parts._replace(settings=(*parts.settings, *added)))


def _list_own_values(cell: CellInfo, path: str) -> list[str]:
    values = cell.find_agent_values(path.rpartition(".")[2])
    return [make_setting(own_path, format_value(format_for_label(value))) for own_path, value in values.items()]


def _build_points(cells: Sequence[CellInfo], coordinate: Coordinate) -> list[Point]:
    """Assign each cell a panel, a curve and a value of the coordinate."""
    kind = coordinate.kind
    sweeps = _list_sweeps(cells, coordinate)
    swept_keys = {cell.key for _, family in sweeps for cell in family}
    counts = Counter({getattr(cell, kind) for cell in cells if cell.key not in swept_keys})
    unswept_agents = {cell.agent_name for cell in cells if cell.key not in swept_keys and kind == "agent"}
    labels: dict[str, str] = {}
    for label, family in sweeps:
        own, *others = {drop_settings(cell.get_label(kind), [coordinate.path]) for cell in family}
        may_show_title = kind == "agent" or (family[0].frame_label and not family[0].graph_files)  # not in data frames
        has_inner_title = may_show_title and any(has_titles(value) for _, value in list_settings(own))
        hides_inner_agent = "." in coordinate.path and family[0].frame_label and label in unswept_agents
        if (counts[label] or has_inner_title or hides_inner_agent) and not others and not counts[own]:
            label = own  # such as gossip(learner=ucb1) beside gossip
        counts[label] += 1
        labels |= {cell.key: label if counts[label] == 1 else add_tag(label, f" #{counts[label]}") for cell in family}

    positions = _place_variants(cells, coordinate, swept_keys)
    titles = _name_matrices(cells, coordinate)
    points = []
    for cell in cells:
        is_swept = cell.key in positions
        panel, curve = cell.get_label("environment"), cell.get_label("agent")
        if kind == "agent":
            value = positions.get(cell.key)
            curve = labels.get(cell.key, curve) if is_swept else state_own_value(curve, cell, coordinate.path)
        else:
            value = coordinate.read(cell) if coordinate.applies_to(cell) else None
            curve = label_without_horizon(cell) if coordinate.is_horizon else curve
            panel = labels.get(cell.key, panel)
        if not coordinate.is_derived:
            value = titles.get(cell.key) or (value and cell.name_value(kind, coordinate.path, value))
        points.append(Point(panel, curve, value, cell, is_swept=is_swept))
    return points if kind == "agent" else _join_tuned_agents(points, coordinate)


def _name_matrices(cells: Sequence[CellInfo], coordinate: Coordinate) -> dict[str, str]:
    """Return the title of each environment whose matrix or graph has that one title alone, by the key of a cell."""
    if coordinate.kind != "environment" or not any(cell.title_of("environment") for cell in cells):
        return {}
    graphs = (cell for cell in cells if is_matrix(coordinate.read(cell)) and coordinate.path not in cell.graph_files)
    groups = group_by(graphs, lambda cell: make_value_key(coordinate.read(cell))).values()
    titles = [{str(cell.title_of("environment")) for cell in group} for group in groups]
    counts = Counter(title for own in titles for title in own)
    return {
        cell.key: make_title(title)
        for group, (title, *others) in zip(groups, titles, strict=True)
        for cell in group
        if title and not others and counts[title] == 1
    }


def _join_tuned_agents(points: Sequence[Point], coordinate: Coordinate) -> list[Point]:
    """Join the pieces of an agent whose settings follow a coordinate of environments, as tuned or joint settings do."""
    labels: dict[str, str] = {}
    for panel in group_by(points, lambda point: point.panel).values():
        n_values = len(sort_values(point.value for point in panel))
        sizes = Counter(point.curve for point in panel)
        for members in group_by(panel, lambda point: point.facts.agent_name).values():
            pieces = [replace(point.facts, agent=point.curve) for point in members if sizes[point.curve] < n_values]
            for label, family in label_families(pieces, coordinate, "agent") if pieces else ():
                if len(family) == len(members):  # the title is enough for the only curve of its name
                    label = find_shared_title(family, "agent")
                curves = {cell.agent for cell in family}
                has_one_cell_each = len(sort_values(map(coordinate.read, family))) == len(family)
                if len(curves) > 1 and has_one_cell_each and label not in sizes.keys() - curves:
                    labels |= {cell.key: label for cell in family}
    return [replace(point, curve=labels.get(point.facts.key, point.curve)) for point in points]


def _explain_not_varied(cells: Sequence[CellInfo], target: str, coordinate: Coordinate) -> str:
    """Return the error message for a coordinate that no sweep varied."""
    owners = list(filter(coordinate.applies_to, cells))
    values = sort_values(value for cell in owners if (value := coordinate.read(cell)) is not None)
    if not values:
        problem = "is null throughout"
    elif len(values) == 1:
        problem = f"is {json.dumps(values[0])} throughout"
    else:
        problem = f"takes one value for each {coordinate.kind}"

    if coordinate.is_horizon:
        remedy = "make a run for each --horizon, and load the runs together"
    elif coordinate.is_derived:
        remedy = f"run or select {coordinate.kind}s that differ in {coordinate.path}"
    elif coordinate.is_size:
        remedy = f"run or select environments that differ in {coordinate.path} alone"
    else:
        sweep = f"{owners[0].name_of(coordinate.kind)}.{coordinate.path}=[...]"
        remedy = f"run with --sweep {shell_quote(sweep)} to vary it"
    swept = [axis.name for axis in list_swept_coordinates(cells) if axis.name != coordinate.name]
    hint = f"; what varies: {', '.join(swept)}" if swept else ""
    return f"{target} {problem}: {remedy}{hint}"
