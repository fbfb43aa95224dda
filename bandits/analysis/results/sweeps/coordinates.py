"""Coordinates of cells: their parameters, sizes and quantities, and the values that the user has given to them.

`Log.parameters` returns the stored coordinates as a table. Pivot tables, figures and exports take any coordinate as an
axis.
"""

from __future__ import annotations

import json
import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from ....errors import BadParameter
from ....simulation.specs.sweeps import DIGESTS
from ..cells import CellInfo, expand_instances, varied
from .quantities import QUANTITIES, read_quantity

if TYPE_CHECKING:
    import pandas as pd

SIZES = {
    "horizon": "horizon T",
    "n_arms": "number of arms K",
    "n_learners": "number of learners N",
    "n_features": "number of features d",
}
"""The coordinates that need no parameter: attributes of `CellInfo`, with their titles. A title ends in the symbol."""

_INFINITIES = {"inf": math.inf, "-inf": -math.inf}  # as cells.parquet stores them


@dataclass(frozen=True)
class Coordinate:
    """A parameter or own coordinate of agents or environments, one of `SIZES`, or one of `QUANTITIES`.

    Attributes:
        kind: "environment" or "agent". Sizes belong to the environment.
        path: Name of the size, or path of the parameter, such as ``gap`` or ``of.n_arms``.
        owner: The only registered name whose parameter is meant; empty for all.
        is_size: Whether the coordinate is one of `SIZES`.
        is_own: Whether the values come from `Spec.with_coordinates`.
        quantity: The key in `QUANTITIES`, such as ``network.degree``; empty for other coordinates.
    """

    kind: str
    path: str
    owner: str = ""
    is_size: bool = False
    is_own: bool = False
    quantity: str = ""

    @property
    def name(self) -> str:
        """The column of `Log.parameters`, such as ``horizon`` or ``agent.c``."""
        if self.quantity:
            return self.quantity
        return self.path if self.is_size else f"{self.kind}.{self.path}"

    @property
    def is_derived(self) -> bool:
        """Whether the value follows from the settings of a cell, so that different settings may have one value."""
        return self.is_own or bool(self.quantity)

    @property
    def is_horizon(self) -> bool:
        """Whether this is the number of rounds, and not a parameter that happens to be called ``horizon``."""
        return self.is_size and self.path == "horizon"

    def applies_to(self, cell: CellInfo) -> bool:
        """Return whether a cell has this coordinate. None is a value of a parameter, but not of a size."""
        if self.owner not in ("", cell.name_of(self.kind)):
            return False
        if self.is_size or self.is_derived:
            return self.read(cell) is not None
        return self.path in cell.settings_of(self.kind, self.path)

    def read(self, cell: CellInfo) -> Any:
        """Return a cell's value; None if the coordinate does not apply.

        Raises:
            BadParameter: The quantity is undefined, or the cell is a mean over instances with several values.
        """
        if self.is_derived and cell.instances:
            value, *others = sort_values(map(self.read, cell.instances.values()))
            if others:
                raise BadParameter(
                    f"the instances of {cell.environment} differ in {self.path}, so their mean has no place on that "
                    "axis: do not average them (over='none')"
                )
            return value
        if self.quantity:
            return read_quantity(cell, self.quantity)
        if self.is_own:
            return cell.coordinates.get(self.name)
        if self.is_size:
            return getattr(cell, self.path)
        value = cell.settings_of(self.kind, self.path).get(self.path)
        return _INFINITIES.get(value, value) if isinstance(value, str) else value


N_BANDITS = Coordinate("environment", "n_bandits", is_size=True)
"""The axis M. Unlike `SIZES`, it is no column of `Log.parameters`."""


def find_size(name: str, owner: str = "") -> Coordinate | None:
    """Return the size with this name or symbol, such as ``n_arms`` or ``K``; None if there is no such size."""
    for size, title in SIZES.items():
        if name in (size, title.split()[-1]):
            return Coordinate("environment", size, owner, is_size=True)
    return None


def find_derived(cells: Sequence[CellInfo], target: str) -> Coordinate | None:
    """Return the own coordinate that a target names, or else the quantity; None if the cells have neither.

    Raises:
        BadParameter: The target is ``degree``, and may mean that of a network or that of a feedback graph.
    """
    for axis in _list_own_coordinates(cells):
        if target in (axis.path, axis.name):
            return axis

    cells = expand_instances(cells)
    name = target.removeprefix("environment.")
    keys = [key for key in QUANTITIES if name in (key, key.rpartition(".")[2])]
    keys = [key for key in keys if any(map(QUANTITIES[key].applies_to, cells))]
    if len(keys) > 1:
        differing = {path.rpartition(".")[2] for path in varied(cells, nested=True) if path.startswith("environment.")}
        swept = [key for key in keys if differing.intersection(QUANTITIES[key].parameters)]
        if len(swept) != 1:
            raise BadParameter(f"this run has networks and feedback graphs: write {' or '.join(keys)} for '{target}'")
        keys = swept
    return Coordinate("environment", name.rpartition(".")[2], quantity=keys[0]) if keys else None


def _list_own_coordinates(cells: Sequence[CellInfo]) -> list[Coordinate]:
    """Return the values of `Spec.with_coordinates`, first those of environments."""
    names = dict.fromkeys(name for cell in expand_instances(cells) for name in cell.coordinates)
    own = [Coordinate(kind, path, is_own=True) for kind, _, path in (name.partition(".") for name in names)]
    return sorted(own, key=lambda axis: axis.kind == "agent")


def list_coordinates(cells: Sequence[CellInfo]) -> list[Coordinate]:
    """Return the parameters that differ between cells, the own coordinates, and the sizes, which neural trials lack."""
    names = varied(cells, nested=True)
    parameters = [Coordinate(kind, path) for kind, _, path in (name.partition(".") for name in names)]
    averages = [cell for cell in cells if cell.instances]
    parameters += [
        axis
        for axis in _list_own_coordinates(cells)
        if axis.name not in names and not any(_differs_within(cell, axis) for cell in averages)
    ]
    if any(cell.is_trial for cell in cells):
        return parameters
    return [*parameters, *(Coordinate("environment", size, is_size=True) for size in SIZES)]


def _differs_within(cell: CellInfo, coordinate: Coordinate) -> bool:
    """Return whether the instances of a mean differ in a coordinate."""
    return len(sort_values(map(coordinate.read, expand_instances([cell])))) > 1


def find_implied_digests(cells: Iterable[CellInfo]) -> set[str]:
    """Return the paths of the environments' digests that follow from the names of the data files and encoders."""
    digests: dict[tuple[str, ...], set[str]] = {}
    for cell in cells:
        settings = cell.settings_of("environment")
        for path, value in settings.items():
            layer, dot, name = path.rpartition(".")
            if name in DIGESTS and f"{layer}{dot}data" in settings and re.match("[0-9a-f]{16}", str(value)):
                names = (str(settings.get(layer + dot + source)) for source in ("data", "encoder"))
                digests.setdefault((path, *names), set()).add(value)
    return {key[0] for key in digests} - {key[0] for key, values in digests.items() if len(values) > 1}


def is_number(value: object) -> bool:
    """Return whether a value is a number, and no truth value."""
    return isinstance(value, int | float) and not isinstance(value, bool)


def make_value_key(value: Any) -> float | str:
    """Return a hashable key for a coordinate's value. 1 and 1.0 have the same key, and True has another."""
    return value if is_number(value) else json.dumps(value)


def sort_values(values: Iterable[Any]) -> list[Any]:
    """Return the distinct values: numbers in increasing order, and then the others in order of declaration."""
    distinct = {make_value_key(value): value for value in values}.values()
    return [*sorted(filter(is_number, distinct)), *(value for value in distinct if not is_number(value))]


def tabulate_coordinates(cells: Sequence[CellInfo]) -> pd.DataFrame:
    """Return the table of `Log.parameters`."""
    import pandas as pd

    columns = {name: [getattr(cell, name) for cell in cells] for name in ("cell", "environment", "agent")}
    for coordinate in list_coordinates(cells):
        values = [coordinate.read(cell) for cell in cells]
        columns[coordinate.name] = pd.Series(values, dtype=_choose_dtype(values))
    return pd.DataFrame(columns)


def _choose_dtype(values: Sequence[Any]) -> str:
    """Return the pandas type that holds these values exactly, with a null for None."""
    types = {type(value) for value in values if value is not None}
    if types == {bool}:
        return "boolean" if None in values else "bool"
    if types <= {int} and all(abs(value or 0) < 2**63 for value in values):
        return "Int64" if None in values else "int64"
    if types in ({float}, {int, float}):
        return "float64"
    return "object"
