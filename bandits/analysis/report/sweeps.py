"""The sweeps of a run that its report draws."""

from __future__ import annotations

from collections.abc import Sequence

from ..results.cells import CellInfo
from ..results.coordinates import Coordinate, make_value_key
from ..results.families import list_swept_coordinates
from ..results.grouping import group_by
from ..results.instances import is_index_name


def list_report_axes(cells: Sequence[CellInfo]) -> list[str]:
    """Return the swept coordinates, as values of ``against``. Of those that change together, only one is listed.

    Lists and the numbers of random instances make no axis, nor does a nested agent or environment whose own
    parameter is swept.
    """
    swept = list_swept_coordinates(cells)
    swept.sort(key=lambda coordinate: not coordinate.is_size)
    swept = [outer for outer in swept if not any(inner.name.startswith(f"{outer.name}.") for inner in swept)]
    axes = []
    for group in group_by(swept, lambda coordinate: _partition_cells(cells, coordinate)).values():
        drawable = [coordinate for coordinate in group if _is_drawable(cells, coordinate)]
        if drawable:
            axes.append(drawable[0].name)
    return axes


def is_horizon_swept(cells: Sequence[CellInfo]) -> bool:
    """Return whether an agent has played one environment for several horizons."""
    groups = group_by(cells, lambda cell: (cell.environment, cell.agent_name)).values()
    return any(len({cell.horizon for cell in group}) > 1 for group in groups)


def _partition_cells(cells: Sequence[CellInfo], coordinate: Coordinate) -> frozenset[frozenset[str]]:
    """Return the sets of cell keys that have the same value of a coordinate."""
    groups = group_by(cells, lambda cell: make_value_key(coordinate.read(cell)))
    return frozenset(frozenset(cell.key for cell in group) for group in groups.values())


def _is_drawable(cells: Sequence[CellInfo], coordinate: Coordinate) -> bool:
    if is_index_name(coordinate.path):
        return False
    return not any(isinstance(coordinate.read(cell), list | dict) for cell in cells)
