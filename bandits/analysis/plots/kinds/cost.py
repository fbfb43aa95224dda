"""Mean cost per round of agents that tune a solver, beside reference methods. The cost is the negative reward."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import NotLogged
from ....numerics.arrays import FloatArray
from ...results.cells import group_by_environment
from ...results.log import Band, Log
from ..bands import BANDS, check_band, compute_band, draw_bands, format_band_title, scale_band
from ..panels import Grid, label_2_and_5, require_replications, resolve_log_axes
from ..style import plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


# The legend label and line style for each log column that holds the cumulative cost of a reference method.
COMPARATORS = {
    "optimal_iterations": ("omega of least spectral radius", ":"),
    "golden_iterations": ("golden-section search", ":"),
    "plain_iterations": ("without preconditioner", "-."),
}


def draw_cost(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
) -> Figure:
    """Draw the mean cost of the first t rounds, with 95 % intervals. Reference methods are black.

    See `draw` for the options; "auto" makes both axes logarithmic. ``opened`` is the log of the run.

    Raises:
        BadParameter: ``log`` or ``band`` is wrong, or there is no such agent or environment.
        NotLogged: No environment of the run logs the costs of comparators.
        RunFolderError: No replication is finished yet.
    """
    log_t, log_y = resolve_log_axes(log, "xy")
    check_band(band)

    selection = opened.select(agents, environments)
    bands = {cell.key: compute_band(opened, cell, band, "reward") for cell in selection.cells}
    cells = [cell for cell in selection.cells if bands[cell.key].replications]
    require_replications(cells)
    cells = [cell for cell in cells if any(opened.logs(cell, column) for column in COMPARATORS)]
    if not cells:
        raise NotLogged("this run has no costs to draw: kind 'cost' needs an environment that tunes a solver")

    labels = selection.colour_order
    names = [*selection.agent_labels, *(name for name, _ in COMPARATORS.values())]
    groups = group_by_environment(cells)
    grid = Grid.of(list(groups), names)
    for environment, panel_cells in groups.items():
        panel = grid.panels[environment]
        costs = {cell.agent: _average_over_rounds(bands[cell.key], -1.0) for cell in panel_cells}
        centre_lines = list(draw_bands(panel, costs, labels).values())
        for column, (name, dashes) in COMPARATORS.items():
            if opened.logs(panel_cells[0], column):
                cost = _average_over_rounds(compute_band(opened, panel_cells[0], band, column), 1.0)
                centre_lines.append(cost.middle)
                options: dict[str, Any] = {"color": "black", "linestyle": dashes, "linewidth": 1.6}
                panel.plot(cost.t, cost.middle, label=plain_text(name), **options)
        panel.set(xlabel="round t", ylabel=f"{BANDS[band][0].lower()} cost of the first t rounds")
        _scale_axes(panel, np.concatenate(centre_lines), log_t, log_y)
        grid.head(environment)

    replications = max(bands[cell.key].replications for cell in cells)
    return grid.finish(format_band_title("cost of the first t rounds", band, replications, cells=cells))


def _average_over_rounds(band: Band, sign: float) -> Band:
    """Convert a cumulative band to the mean cost per round."""
    return scale_band(band, sign / band.t)


def _scale_axes(panel: Axes, centre_lines: FloatArray, log_t: bool, log_y: bool) -> None:
    """Scale the axes and label them with plain numbers. Limits follow the curves, since bands can reach below 0."""
    panel.set_xscale("log" if log_t else "linear")
    if log_y:
        panel.set_yscale("log")
        panel.set_ylim(0.7 * centre_lines.min(), 1.4 * centre_lines.max())
    else:
        panel.set_ylim(0.0, 1.08 * centre_lines.max())
    for axis in (panel.xaxis, panel.yaxis):
        axis.set_major_formatter("{x:,g}")
    if log_y:
        panel.yaxis.set_minor_formatter(label_2_and_5)
