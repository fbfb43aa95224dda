"""Paired difference of regret from a reference agent, against the round."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from ....errors import BadParameter, NotLogged, RunFolderError
from ...results.cells import CellInfo, by_environment, choose
from ...results.log import Band, Log, band_of
from ...results.tables import environment_notes
from ...statistics.comparison import LARGER_IS_BETTER, cost_sign
from ...statistics.crossed import Margins
from ...statistics.significance import gaps
from ..bands import QUANTILE_BANDS, check_band, draw_bands, format_band_title
from ..heights import limit_height
from ..panels import Grid, resolve_log_axes, set_time_axis
from ..style import wrap_text
from ..theory import is_stationary

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


_DIRECTION_LABELS = "(above 0: worse; below: better)", "(above 0: better; below: worse)"


def draw_difference(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    reference: str | None = None,
    column: str | None = None,
) -> Figure:
    """Draw the regret of each agent minus that of a reference agent in the same replication.

    Agents share common random numbers, so this difference usually varies much less than the regret of either. Where the
    band does not contain 0, the two agents differ at that round.

    By default the reference is the agent with the best final mean on each environment. A named reference need
    not be among ``agents``. See `draw` for the options; ``log`` is "auto", "x" or "none".

    Raises:
        BadParameter: There is no such agent or the name is ambiguous, agents do not share their noise, or ``log`` or
            ``band`` is wrong.
        NotLogged: No environment has two agents.
        RunFolderError: No replication is finished by two agents.
    """
    resolve_log_axes(log, "", {"y": "differences have both signs"})
    check_band(band)
    all_agents = opened.select(None, environments)
    column = all_agents.column(column)
    shown = {facts.cell for facts in all_agents.select(agents).cells}

    references: dict[str, CellInfo] = {}
    bands: dict[str, dict[str, Band]] = {}  # by environment and agent
    missing = {}
    for environment, cells in by_environment(all_agents.cells).items():
        other = _choose_reference(opened, cells, reference, shown, column)
        if other is None:
            missing[environment] = f"{reference} did not play"
        elif rest := [facts for facts in cells if facts.cell in shown and facts.cell != other.cell]:
            references[environment] = other
            bands[environment] = {
                facts.agent: _compute_difference_band(opened, facts, other, band, column) for facts in rest
            }
    if not bands:
        raise NotLogged("there is no difference to draw: no environment has two of the agents")
    replications = max(curve.replications for curves in bands.values() for curve in curves.values())
    if not replications:
        raise RunFolderError("there is nothing to draw: no replication is finished by two agents yet")

    grid = Grid.of(list(bands), opened.agent_labels)
    for environment, panel in grid.panels.items():
        _draw_panel(panel, references[environment], bands[environment], opened.colour_order, log, column)
        grid.head(environment)

    quantity = column.replace("_", " ")
    most_or_least = "largest" if column in LARGER_IS_BETTER else "least"
    notes = []
    if not reference:
        notes.append(f"Reference: the agent of {most_or_least} mean {quantity} at the end")
    notes += environment_notes(list(references.values()))
    title = format_band_title(f"paired difference of {quantity}", band, replications, cells=references.values())
    return grid.finish(title, notes, missing)


def _choose_reference(
    opened: Log, cells: list[CellInfo], name: str | None, shown: set[str], column: str
) -> CellInfo | None:
    """Return the reference agent's cell on one environment, or None if that agent did not play there."""
    if name is None:
        sign = cost_sign(column)
        means = {f.cell: sign * float(opened.curve(f, column).mean[-1]) for f in cells if f.cell in shown}
        known = [facts for facts in cells if not np.isnan(means.get(facts.cell, np.nan))]
        return min(known, key=lambda facts: means[facts.cell], default=None) or cells[0]

    choose(opened.cells, [name])  # raises for an unknown name, and lists the known names
    named = [facts for facts in cells if facts.agent == name] or _find_cells(cells, name)
    if len(named) > 1:
        raise BadParameter(f"reference {name} is ambiguous: choose one of {', '.join(facts.agent for facts in named)}")
    return named[0] if named else None


def _find_cells(cells: list[CellInfo], name: str) -> list[CellInfo]:
    try:
        return choose(cells, [name])
    except BadParameter:
        return []


def _compute_difference_band(opened: Log, facts: CellInfo, other: CellInfo, kind: str, column: str) -> Band:
    """Compute the band of paired differences, on the replications and rounds that both cells have."""
    if facts.noise != other.noise:
        raise BadParameter(
            f"{facts.agent} and {other.agent} were played with different seeds, so their replications are not paired. "
            "Run both with the same seed"
        )
    if facts.block > 1 and kind in QUANTILE_BANDS:
        raise BadParameter("a summarised log has no differences of single replications: choose band t")
    one_log = opened.replays_log(facts, column) and opened.replays_log(other, column)
    if one_log and kind == "median":
        raise BadParameter(
            f"the median has no interval on {facts.environment}, where all replications replay one log: choose band t "
            "or quantiles"
        )

    read = opened.values if kind == "quantiles" else opened.evidence
    replications, values = read(facts, column)
    other_replications, other_values = read(other, column)
    common, i, j = np.intersect1d(replications, other_replications, assume_unique=True, return_indices=True)
    t, k, m = np.intersect1d(facts.checkpoints, other.checkpoints, assume_unique=True, return_indices=True)
    sides = [Margins(other_values[j]), Margins(values[i])]
    if facts.shares_noise:
        sides = [opened.margins(side, column, units=common) for side in (other, facts)]
    both = Margins.stack([sides[0].apply(lambda curves: curves[:, m]), sides[1].apply(lambda curves: curves[:, k])])

    differences = both.apply(lambda curves: gaps(curves[..., 0], curves[..., 1]))
    interval_kind = "t" if kind == "none" else kind
    band = band_of(t, differences, interval_kind)  # type: ignore[arg-type]  # a kind with an interval
    played = len(differences)
    if one_log:  # the rows of `differences` are pseudo-values, not replications
        played = min(len(opened.values(side, column, side.horizon)[0]) for side in (facts, other))
    if kind == "none":
        band = replace(band, low=np.full(t.size, np.nan), high=np.full(t.size, np.nan))
    return replace(band, replications=played * facts.block)


def _draw_panel(panel: Axes, other: CellInfo, bands: dict[str, Band], labels: list[str], log: str, column: str) -> None:
    panel.axhline(0.0, color="black", linewidth=0.9)
    shown = draw_bands(panel, bands, labels)
    default_log_axes = "x" if is_stationary(other.bound) else ""
    log_t, _ = resolve_log_axes(log, default_log_axes)
    set_time_axis(panel, other.checkpoints, log_t)
    quantity = wrap_text(f"{column.replace('_', ' ')} minus that of {other.agent}", 40)
    panel.set_ylabel(f"{quantity}\n{_DIRECTION_LABELS[column in LARGER_IS_BETTER]}")

    lows = (bands[agent].low for agent in shown)
    ends = [np.where(np.isfinite(low), low, middle) for low, middle in zip(lows, shown.values(), strict=True)]
    # Keep 0 in view. An agent with too few replications has no band, and contributes its central line.
    least = min([0.0, *(float(np.nanmin(end)) for end in ends)])
    if not any(np.nan_to_num(middle).any() for middle in shown.values()):
        least = -1.0  # if all differences are 0, centre the lines so that the frame does not hide them
    limit_height(panel, shown, least=-least, lowest=1.08 * least, wide=0.6)
