"""Spread of the best arm among the learners of a multi-agent bandit, over time."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from ....errors import NotLogged
from ...results.cells import group_by_environment
from ...results.log import Log
from ..bands import check_band, compute_band, draw_bands, format_band_title, scale_band
from ..panels import Grid, require_replications, resolve_log_axes, set_time_axis

if TYPE_CHECKING:
    from matplotlib.figure import Figure


def draw_spreading(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
) -> Figure:
    """Draw the share of learners whose active set holds the best arm of their bandit, over the rounds.

    See `draw` for the options; the time axis is logarithmic unless ``log`` is "none". ``opened`` is the log of the run.

    Raises:
        BadParameter: ``log`` or ``band`` is wrong, or there is no such agent or environment.
        NotLogged: No agent in a multi-agent environment logged which arms its learners hold.
        RunFolderError: No replication is finished yet.
    """
    log_t, _ = resolve_log_axes(log, "x", {"y": "shares begin at 0"})
    check_band(band)

    selection = opened.select(agents, environments)
    cells = [cell for cell in selection.cells if cell.n_learners is not None]
    if not cells:
        raise NotLogged("this run has a single learner: kind 'spreading' needs a multi-agent environment")
    cells = [cell for cell in cells if opened.logs(cell, "holders")]
    bands = {cell.key: compute_band(opened, cell, band, "holders") for cell in cells}
    cells = [cell for cell in cells if bands[cell.key].replications]
    require_replications(cells)

    labels = selection.colour_order
    grid = Grid.of(list(group_by_environment(cells)), selection.agent_labels)
    for environment, panel_cells in group_by_environment(cells).items():
        panel = grid.panels[environment]
        shares = {cell.agent: scale_band(bands[cell.key], 1 / (cell.n_learners or 1)) for cell in panel_cells}
        draw_bands(panel, shares, labels)
        set_time_axis(panel, panel_cells[-1].checkpoints, log_t)
        panel.set(ylim=(0, 1.03), ylabel="share that holds the best arm")
        grid.head(environment)

    replications = max(curve.replications for curve in bands.values())
    quantity = "share of learners who hold their bandit's best arm"
    return grid.finish(format_band_title(quantity, band, replications, cells=cells))
