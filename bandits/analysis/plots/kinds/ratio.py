"""Ratio of mean regret to the lower bound, against the logarithm of the round."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from ....errors import BadParameter, NotLogged
from ...results.cells import CellInfo, group_by_environment
from ...results.log import Band, Log
from ..bands import (
    check_band,
    compute_band,
    draw_bands,
    format_band_title,
    read_band_ratios,
    scale_band,
    summarise_values,
)
from ..caveats import select_drawable
from ..heights import limit_height
from ..panels import Grid, format_omissions, require_replications, resolve_log_axes, set_time_axis
from ..theory import UNIT_RATIO_LABEL, bound_line, explain_missing_ratio, mark_conjecture
from .against import draw_against

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


def draw_ratio(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    against: str | None = None,
    at: int | None = None,
) -> Figure:
    """Draw regret divided by the lower bound ``C ln t``, with a 95 % interval at each round.

    For an optimal agent the ratio tends to 1, but slowly: for a long time the ratio can stay above or below 1.

    With ``against``, the ratio at one round is drawn against a parameter instead: see `draw_against`. `draw` explains
    the choices. ``opened`` is the log of the run.

    Raises:
        BadParameter: ``log`` or ``band`` is wrong, or the run has no such agent, environment or parameter.
        NotLogged: No environment has a bound that is known and positive.
        RunFolderError: No replication is finished yet.
    """
    if against is not None:
        return draw_against(
            opened, against, ratio=True, agents=agents, environments=environments, log=log, band=band, at=at
        )
    if at is not None:
        raise BadParameter("at needs against: without it, the figure shows the ratio at all rounds")
    log_t, log_y = resolve_log_axes(log, "x")
    check_band(band)

    selection, notes = select_drawable(opened.select(agents, environments), "regret")
    cells = selection.cells
    bands: dict[str, Band] = {}
    missing: dict[str, str] = {}
    for cell in cells:
        if reason := explain_missing_ratio(cell):
            missing[cell.environment] = reason
        elif (curve := _compute_ratio_band(opened, cell, band)).replications:
            bands[cell.key] = curve
    if missing and not bands:
        raise NotLogged(f"there is no ratio to draw without a positive lower bound: {format_omissions(missing)}")
    require_replications(bands)

    drawn_cells = [cell for cell in cells if cell.key in bands]
    labels = selection.colour_order
    groups = group_by_environment(drawn_cells)
    bound_label = mark_conjecture(UNIT_RATIO_LABEL, drawn_cells)
    grid = Grid.of(list(groups), [*selection.agent_labels, bound_label])
    for environment, panel_cells in groups.items():
        panel = grid.panels[environment]
        _draw_panel(panel, {cell.agent: bands[cell.key] for cell in panel_cells}, labels, bound_label, log_t, log_y)
        bound = panel_cells[0].bound
        assert bound is not None
        remark = ""
        if not np.isnan(bound.constant):
            name = "mean C" if panel_cells[0].bound_varies else "C"
            remark = f"{name} = {bound.constant:.4g}"
        grid.head(environment, remark)

    replications = max(curve.replications for curve in bands.values())
    title = format_band_title("regret over the asymptotic lower bound", band, replications, cells=drawn_cells)
    return grid.finish(title, notes, missing)


def _compute_ratio_band(run_log: Log, cell: CellInfo, kind: str) -> Band:
    """Divide regret by the bound, from round 10 on: earlier, ln t is so small that the ratio says nothing."""
    is_late = cell.checkpoints >= min(10, cell.horizon)
    assert cell.bound is not None
    if cell.bound_varies:
        values = read_band_ratios(run_log, cell, kind).apply(lambda ratio: ratio[:, is_late])
        return Band(cell.checkpoints[is_late], *summarise_values(values, kind), "t", 0.95, len(values) * cell.block)

    band = compute_band(run_log, cell, kind, "regret")
    late_band = replace(
        band, t=band.t[is_late], middle=band.middle[is_late], low=band.low[is_late], high=band.high[is_late]
    )
    with np.errstate(divide="ignore", invalid="ignore"):
        return scale_band(late_band, 1.0 / cell.bound.at(late_band.t))


def _draw_panel(
    panel: Axes, bands: dict[str, Band], labels: list[str], bound_label: str, log_t: bool, log_y: bool
) -> None:
    centre_lines = draw_bands(panel, bands, labels)
    panel.axhline(1.0, **bound_line(bound_label))
    set_time_axis(panel, max((band.t for band in bands.values()), key=lambda rounds: rounds[-1]), log_t)
    panel.set_ylabel("regret / bound")
    if log_y:
        panel.set_yscale("log")
    else:
        limit_height(panel, centre_lines, least=1.2, highs={agent: band.high for agent, band in bands.items()})
