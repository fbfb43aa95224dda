"""Distribution of regret over replications at one round: a row for each agent, the best mean on top."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import BadParameter
from ....numerics.arrays import FloatArray
from ...results.cells import CellInfo, by_environment, name_units
from ...results.log import Log
from ...results.tables import environment_notes
from ...statistics.comparison import cost_sign
from ..bands import check_band, summarise_values
from ..panels import (
    Grid,
    axis_name,
    default_columns,
    format_log_ticks,
    format_round,
    require_replications,
    resolve_log_axes,
)
from ..style import get_style, line_style, wrap_text
from ..theory import all_bounds, bound_line, bound_name, format_constants

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


BINS = {1: 120, 2: 120, 3: 60}  # histogram bins along the axis, by the number of panel columns
WIDE = 10.0  # the axis is logarithmic if a panel's medians differ by this factor
_BAND = {
    "t": "mean with 95 % interval",
    "normal": "mean with normal 95 % interval",
    "bootstrap": "mean with 95 % bootstrap-t interval",
    "none": "mean",
}
_MARKS = ["all replications", "middle 90 %", "middle 50 %", "median"]
_INK = "0.25"


def draw_distribution(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    at: int | None = None,
    column: str | None = None,
) -> Figure:
    """Draw the regret of every replication at one round, with quantiles, the median and the mean with its interval.

    Each agent's row has a histogram of the replications. With ``log="auto"`` the axis is logarithmic if all
    regrets are positive and medians differ by a factor of ten.

    See `draw` for the options; ``log`` is "auto", "x" or "none", ``band`` an interval of the mean or "none".
    Bounds are drawn only if ``column`` is regret.

    Raises:
        BadParameter: The round was not recorded, or ``log`` or ``band`` is wrong or has no meaning here.
        RunFolderError: No replication is finished yet.
    """
    resolve_log_axes(log, "", {"y": "its rows are agents"})
    check_band(band)
    if band not in _BAND:
        raise BadParameter(
            f"band {band} does not apply, as this figure always shows the median and quantiles: choose from "
            f"{', '.join(_BAND)}"
        )

    chosen = opened.select(agents, environments)
    cells = chosen.cells
    column = chosen.column(column)
    values = {facts.cell: opened.singles(facts, column, facts.checkpoint(at))[1] for facts in cells}
    cells = [facts for facts in cells if len(values[facts.cell])]
    require_replications(cells)
    means = {f.cell: summarise_values(opened.margins(f, column, f.checkpoint(at)), band) for f in cells}

    labels = chosen.colour_order
    groups = by_environment(cells)
    rows = max(map(len, groups.values()))
    bounds = [bound_name(bound, t="T") for facts in cells for bound in all_bounds(facts, column)[:1]]
    columns = min(default_columns(len(groups)), 3)
    size = ({1: 7.2, 2: 6.2, 3: 5.2}[columns], 0.9 + 0.36 * rows)
    grid = Grid.of(list(groups), [*_MARKS, _BAND[band], *bounds], columns, size)
    default_log_axes = "x" if _needs_log_scale(cells, values) else ""
    log_x, _ = resolve_log_axes(log, default_log_axes)
    if log_x and (nonpositive := [facts.agent for facts in cells if values[facts.cell].min() <= 0]):
        raise BadParameter(
            f"log x: {nonpositive[0]} has replications without positive {column}; choose others with --agents"
        )

    sign = cost_sign(column)
    by_agent = chosen.logged_by_agent(column)
    for environment, panel in grid.panels.items():
        panel_cells = sorted(groups[environment], key=lambda facts: sign * float(values[facts.cell].mean()))
        _draw_panel(panel, panel_cells, values, means, labels, log_x, band, at, BINS[columns], column)
        panel.set_xlabel(axis_name(column, panel_cells[0], by_agent=by_agent))
        grid.head(environment, format_constants(all_bounds(panel_cells[0], column)[:1]), 0.65)

    sample_size = max(len(values[facts.cell]) * facts.block for facts in cells)
    what = column.replace("_", " ").capitalize() + format_round(cells, at)
    replications = name_units(cells, sample_size)
    if sample_size > 1:
        replications = f"each of {replications}"
    return grid.finish(f"{what} of {replications}", environment_notes(cells))


def _needs_log_scale(cells: list[CellInfo], values: dict[str, FloatArray]) -> bool:
    """Return whether all values are positive, and the medians on some environment differ by a factor of `WIDE`."""
    if any(values[facts.cell].min() <= 0 for facts in cells):
        return False
    medians = (
        [np.median(values[facts.cell]) for facts in panel_cells] for panel_cells in by_environment(cells).values()
    )
    return any(max(panel_medians) >= WIDE * min(panel_medians) for panel_medians in medians)


def _draw_panel(
    panel: Axes,
    cells: list[CellInfo],
    values: dict[str, FloatArray],
    means: dict[str, tuple[Any, Any, Any]],
    labels: list[str],
    log_x: bool,
    band: str,
    at: int | None,
    bins: int,
    column: str,
) -> None:
    all_values = np.concatenate([values[facts.cell] for facts in cells])
    for row, facts in enumerate(cells):
        colour = line_style(labels.index(facts.agent))["color"]
        _draw_row(panel, row, values[facts.cell], means[facts.cell], colour, band)

    ends = np.array([float(end) for facts in cells for end in means[facts.cell][1:]])
    drawable = np.isfinite(ends) & ((ends > 0) | (not log_x))
    low, high = _choose_limits(np.append(all_values, ends[drawable]), log_x)
    spaced: Any = np.geomspace if log_x else np.linspace
    edges = spaced(low, high, bins + 1)
    for row, facts in enumerate(cells):
        _draw_histogram(panel, row, values[facts.cell], edges, line_style(labels.index(facts.agent))["color"])

    for bound in all_bounds(cells[0], column)[:1]:
        level = cells[0].bound_at(at, bound)
        if low < level < high:
            panel.axvline(level, zorder=1.5, **bound_line(bound_name(bound, t="T")))

    if log_x:
        panel.set_xscale("log")
        format_log_ticks(panel.xaxis, low, high)
    panel.set_xlim(low, high)
    panel.set_ylim(len(cells) - 0.6, -0.62)
    panel.set_yticks(range(len(cells)), [wrap_text(facts.agent, 34) for facts in cells])
    panel.tick_params(axis="y", length=0)
    panel.grid(axis="y", visible=False)
    panel.spines["left"].set_visible(False)


def _choose_limits(values: FloatArray, log_x: bool) -> tuple[float, float]:
    """Return axis limits that contain all values, with a small margin."""
    low, high = float(values.min()), float(values.max())
    if log_x:
        margin = max((high / low) ** 0.02, 1.01)
        return low / margin, high * margin
    margin = 0.02 * (high - low) or 0.5
    if low < 0.3 * high:  # near enough to show the origin
        return min(0.0, low - margin), high + margin
    return low - margin, high + margin


def _draw_row(
    panel: Axes, row: int, values: FloatArray, interval: tuple[Any, Any, Any], colour: str, band: str
) -> None:
    """Draw quantile ranges as lines of three widths, the median as a tick, and the mean with its interval below."""
    ends = np.quantile(values, (0.0, 0.05, 0.25, 0.5, 0.75, 0.95, 1.0))
    thick = get_style().line / 1.6
    first = row == 0  # only the first row adds legend entries
    median_label = _MARKS[3] if first else None
    mean_label = _BAND[band] if first else None
    for name, i, width in zip(_MARKS, (0, 1, 2), (0.7, 2.0, 5.5), strict=False):
        panel.plot(
            [ends[i], ends[-1 - i]], [row + 0.1] * 2, color=colour, linewidth=width * thick, solid_capstyle="butt"
        )
        if first:
            panel.plot([], [], color=_INK, linewidth=width * thick, label=name)

    tick: dict[str, Any] = {"linestyle": "none", "marker": "|", "markersize": 9 * thick, "markeredgewidth": 1.6 * thick}
    panel.plot([ends[3]], [row + 0.1], color="black", label=median_label, **tick)

    mean, low, high = map(float, interval)
    error = None if np.isnan(low) else [[mean - low], [high - mean]]
    options: dict[str, Any] = {
        "fmt": "D",
        "color": _INK,
        "markersize": 3.4 * thick,
        "markerfacecolor": "white",
        "capsize": 2 * thick,
    }
    panel.errorbar([mean], [row + 0.3], xerr=error, elinewidth=1.0, markeredgewidth=0.9, label=mean_label, **options)


def _draw_histogram(panel: Axes, row: int, values: FloatArray, edges: FloatArray, colour: str) -> None:
    """Draw a histogram of the replications above a row. The fullest bin is half a row high."""
    counts, _ = np.histogram(values, edges)
    filled = np.flatnonzero(counts)
    first = filled[0]
    last = filled[-1] + 1
    height = np.append(counts[first:last], counts[last - 1]) / counts.max()

    panel.fill_between(
        edges[first : last + 1],
        row - 0.06,
        row - 0.06 - 0.5 * height,
        step="post",
        color=colour,
        alpha=0.45,
        linewidth=0,
    )
