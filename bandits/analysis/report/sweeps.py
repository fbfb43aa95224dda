"""The sweeps of a run that its report draws."""

from collections.abc import Sequence

from ..results.cells import CellInfo
from ..results.grouping import group_by
from ..results.log import Log
from ..results.sweeps.coordinates import Coordinate, is_number, list_coordinates, make_value_key
from ..results.sweeps.families import find_families, list_swept_coordinates
from ..results.sweeps.family_rule import spans_values
from ..results.sweeps.instances import is_index_name

_MAX_LEVELS = 4  # horizontal lines of unswept agents; the bands of more would hide the sweep


def list_report_axes(cells: Sequence[CellInfo]) -> list[str]:
    """Return the swept coordinates, as values of ``against``. Of those that change together, only one is listed.

    Lists and the numbers of random instances make no axis, nor does a nested agent or environment whose own
    parameter is swept.
    """
    swept = list_swept_coordinates(cells)
    swept.sort(key=lambda coordinate: (not coordinate.is_own, not coordinate.is_size))
    swept = [outer for outer in swept if not any(inner.name.startswith(f"{outer.name}.") for inner in swept)]
    axes = []
    for group in group_by(swept, lambda coordinate: _partition_cells(cells, coordinate)).values():
        drawable = [coordinate for coordinate in group if _is_drawable(cells, coordinate)]
        if drawable:
            axes.append(drawable[0].name)
    return axes


def select_for_sweep(log: Log, against: str) -> Log:
    """Return the part of a log to draw against a coordinate: without the unswept agents, if there are many."""
    sweep = find_families(log.cells, against)
    levels = {point.facts.key: point.curve for point in sweep.points if not point.is_swept}
    if sweep.kind == "agent" and len(set(levels.values())) > _MAX_LEVELS:
        return log._without_cells(levels)
    return log


def _partition_cells(cells: Sequence[CellInfo], coordinate: Coordinate) -> frozenset[frozenset[str]]:
    """Return the sets of cell keys that have the same value of a coordinate."""
    groups = group_by(cells, lambda cell: make_value_key(coordinate.read(cell)))
    return frozenset(frozenset(cell.key for cell in group) for group in groups.values())


def _is_drawable(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    if is_index_name(coordinate.path):
        return False
    if any(isinstance(coordinate.read(cell), list | dict) for cell in cells):
        return False
    if coordinate.kind == "agent" or coordinate.is_horizon or coordinate.is_own:
        return True
    swept = [point for point in find_families(cells, coordinate.name).points if point.is_swept]
    panels = [[point.facts for point in points] for points in group_by(swept, lambda point: point.panel).values()]
    return any(spans_values(panel, coordinate) and _are_related(panel, coordinate) for panel in panels)


def _are_related(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    """Return whether environments form a series, and are not unrelated instances that happen to differ in a coordinate.

    In a series, nothing else changes; or there are three or more values, and only numbers or lists change with them.
    """
    positions = [coordinate.read(cell) for cell in cells]
    is_long = len(set(map(make_value_key, positions))) > 2
    for other in list_coordinates(cells):
        values = [other.read(cell) for cell in cells]
        is_layer = set(other.path.split(".")) == {"of"}  # its own parameters are listed, too
        if other.kind == "agent" or other.is_size or other.is_own or is_layer or values == positions:
            continue
        if not (is_long and all(is_number(value) or isinstance(value, list) for value in values)):
            return False
    return True
