"""Regret of each learner in a multi-agent run, grouped by bandit: at one round, or as a curve."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import NotLogged
from ....numerics.arrays import FloatArray
from ....text.wording import count
from ...results.cells import CellInfo, expand_instances, group_by_environment
from ...results.log import Log
from ..bands import check_band, format_band_title, summarise_values
from ..panels import Grid, format_round, name_cell_panels, require_replications, resolve_log_axes, set_time_axis
from ..style import get_style, line_style, marker, plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


_MAX_TICKS = 32  # learners, or bandits, that are named on the axis


def draw_learners(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw each learner's mean regret at one round, with its interval. Learners of one bandit stand together.

    The figure shows which learners bear the group's regret: learners whose sticky arms are nearly optimal, or who wait
    long for the best arm. See `draw` for the options. ``opened`` is the log of the run.

    Raises:
        BadParameter: The round was not recorded, or ``log`` or ``band`` is wrong.
        NotLogged: The run did not log each learner separately.
        RunFolderError: No replication is finished yet.
    """
    _, log_y = resolve_log_axes(log, "", {"x": "it lists the learners"})
    check_band(band)

    selection = opened.select(agents, environments)
    cells = _select_per_learner_cells(selection, "learners")
    values = {cell.key: _read_learner_regret(selection, cell, at or cell.horizon) for cell in cells}
    replications = max(map(len, values.values()))
    require_replications(replications)

    labels = selection.colour_order
    finished = {cell.environment for cell in cells if len(values[cell.key])}
    missing = {cell.environment: "no replication is finished yet" for cell in cells if cell.environment not in finished}
    groups = group_by_environment([cell for cell in cells if cell.environment in finished])
    grid = Grid.of(list(groups), selection.agent_labels)
    for environment, group in groups.items():
        panel = grid.panels[environment]
        x = _set_learner_axis(panel, group[0])
        for k, cell in enumerate(group):
            if len(values[cell.key]):
                shift = 0.6 * ((k + 0.5) / len(group) - 0.5)
                _draw_points(panel, x + shift, values[cell.key], band, labels.index(cell.agent), cell.agent)
        panel.set(ylabel="regret of the learner", yscale="log" if log_y else "linear")
        if not log_y:
            panel.set_ylim(bottom=min(0, 1.04 * panel.dataLim.ymin))
        grid.head(environment)
    title = format_band_title(f"regret of each learner{format_round(cells, at)}", band, replications, "bars")
    return grid.finish(title, missing=missing)


def draw_learner_curves(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
) -> Figure:
    """Draw each learner's mean regret over the rounds: a panel for each cell, and a colour for each bandit.

    Panels of one environment have the same scale. Malicious learners are left out. See `draw` for the options.
    ``opened`` is the log of the run.

    Raises:
        BadParameter: ``log`` is wrong.
        NotLogged: The run did not log each learner separately.
        RunFolderError: No replication is finished yet.
    """
    log_t, log_y = resolve_log_axes(log, "")
    selection = opened.select(agents, environments)
    cells = _select_per_learner_cells(selection, "learner_curves")
    regret = {cell.key: _read_learner_regret(selection, cell) for cell in cells}
    cells = [cell for cell in cells if len(regret[cell.key])]
    require_replications(cells)

    titles, notes = name_cell_panels(cells)
    n_bandits = 1 + max(max(cell.assignment, default=0) for cell in cells)
    names = [f"bandit {m}" for m in range(n_bandits)]
    # No legend for a single bandit, or for more bandits than the palette has colours.
    if not 1 < n_bandits <= len(get_style().colours):
        names = []

    grid = Grid.of(list(titles.values()), names)
    for group in group_by_environment(cells).values():
        panels = [grid.panels[titles[cell.key]] for cell in group]
        for cell, panel in zip(group, panels, strict=True):
            _draw_curves(panel, cell, regret[cell.key].mean(axis=0))
            set_time_axis(panel, cell.checkpoints, log_t)
            panel.set(ylabel="regret of a learner", yscale="log" if log_y else "linear")
            grid.head(titles[cell.key])
        limits = np.array([panel.get_ylim() for panel in panels])
        bottom = limits.min() if log_y else 0
        for panel in panels:
            panel.set_ylim(bottom, limits.max())

    replications = max(map(len, regret.values()))
    return grid.finish(f"Mean cumulative regret of each learner, over {count(replications, 'replication')}", notes)


def _select_per_learner_cells(selection: Log, kind: str) -> list[CellInfo]:
    """Return the cells that have a row for each learner."""
    cells = [cell for cell in selection.cells if cell.learners > 1]
    if not cells and any(cell.learners > 1 for cell in expand_instances(selection.cells)):
        raise NotLogged("the learners of different instances have no common mean: choose one with --environment")
    if not cells:
        raise NotLogged(
            f"this run has no regret of single learners: kind '{kind}' needs a multi-agent environment, run with "
            "--per-learner, or extras=('learners',)"
        )
    return cells


def _read_learner_regret(selection: Log, cell: CellInfo, at: int | None = None) -> FloatArray:
    """Return the regret of a cell at all checkpoints, (R, C, N), or at one round, (R, N)."""
    rows = selection.select([cell.agent], [cell.environment]).to_pandas(at=at, columns=["regret"])
    regret = np.asarray(rows["regret"][rows["cell"] == cell.key], dtype=np.float64)
    if at is not None:
        return regret.reshape(-1, cell.learners)
    return regret.reshape(-1, cell.checkpoints.size, cell.learners)


def _draw_curves(panel: Axes, cell: CellInfo, regret: FloatArray) -> None:
    """Draw the mean regret (C, N) of the honest learners."""
    malicious = cell.environment_parameters.get("malicious", ())
    for learner, bandit in enumerate(cell.assignment or (0,) * cell.learners):
        if learner not in malicious:
            options: dict[str, Any] = line_style(bandit) | {"linewidth": 0.9, "alpha": 0.8}
            panel.plot(cell.checkpoints, regret[:, learner], label=f"bandit {bandit}", **options)


def _set_learner_axis(panel: Axes, cell: CellInfo) -> FloatArray:
    """Label the x axis with learners and bandits, and return the x coordinate of each learner, (N,)."""
    bandit = np.array(cell.assignment or (0,) * cell.learners)
    x = np.argsort(np.argsort(bandit, kind="stable")).astype(np.float64)

    tick_indices = np.argsort(x)[:: -(-x.size // _MAX_TICKS)]
    learner_names = cell.environment_parameters.get("learner_names")
    if learner_names:
        ticks = [plain_text(learner_names[i]) for i in tick_indices]
        panel.set_xticks(x[tick_indices], ticks, fontsize=get_style().sizes["small"], rotation=90)
    else:
        panel.set_xticks(x[tick_indices], tick_indices.tolist(), fontsize=get_style().sizes["small"])
    panel.set(xlim=(-0.5, x.size - 0.5), xlabel="learner")
    panel.grid(axis="x", visible=False)

    bandits = np.unique(bandit)
    if bandits.size > 1:
        for m in bandits[1::2]:
            panel.axvspan(x[bandit == m].min() - 0.5, x[bandit == m].max() + 0.5, color="black", alpha=0.05, lw=0)
        tick_indices = bandits[:: -(-bandits.size // _MAX_TICKS)]
        top_axis = panel.secondary_xaxis("top")
        if bandits.size <= 6:
            names = [f"bandit {m}" for m in tick_indices]
        else:  # no room for the word at every tick
            names = [str(m) for m in tick_indices]
            top_axis.set_xlabel("bandit")
        top_axis.set_xticks([x[bandit == m].mean() for m in tick_indices], names, fontsize=get_style().sizes["note"])
        top_axis.tick_params(length=0)
        top_axis.spines["top"].set_visible(False)
    return x


def _draw_points(panel: Axes, x: FloatArray, regret: FloatArray, band: str, i: int, agent: str) -> None:
    middle, low, high = summarise_values(regret, band)
    if np.isnan(low).all():
        error = None
    else:
        error = np.abs([middle - low, high - middle])
    options: dict[str, Any] = {"markersize": 4} | marker(i)
    options |= {"color": line_style(i)["color"], "linestyle": "none", "elinewidth": 1.0}
    panel.errorbar(x, middle, yerr=error, label=plain_text(agent), **options)
