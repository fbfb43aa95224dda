"""Paired difference of regret from a reference agent, against the round."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import BadParameter, NotLogged, RunFolderError
from ...results.cells import CellInfo, by_environment, choose
from ...results.log import Band, Log, band_of
from ...results.tables import environment_notes
from ...statistics.comparison import LARGER_IS_BETTER, cost_sign
from ...statistics.crossed import Margins
from ...statistics.significance import gaps
from ..bands import OF_SINGLES, check_band, draw_bands, explained
from ..heights import limit_height
from ..panels import Grid, log_axes, time_axis
from ..style import wrapped
from ..theory import stationary

if TYPE_CHECKING:
    from matplotlib.figure import Figure


_WAYS = "(above 0: worse; below: better)", "(above 0: better; below: worse)"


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

    Agents face the same noise, so this difference usually varies much less than the regret of either. Where the band
    does not contain 0, the two agents differ at that round.

    By default the reference is the agent of the best mean at the end, on each environment; one that is named need
    not be among ``agents``. `draw` explains the choices; ``log`` is "auto", "x" or "none".

    Raises:
        BadParameter: There is no such agent or it stands for several, agents do not share their noise, or ``log`` or
            ``band`` is wrong.
        NotLogged: No environment has two agents.
        RunFolderError: No replication is finished by two agents.
    """
    log_axes(log, "", {"y": "differences have both signs"})
    check_band(band)
    everybody = opened.select(None, environments)
    column = everybody.column(column)
    shown = {facts.cell for facts in everybody.select(agents).cells}
    references: dict[str, CellInfo] = {}
    bands: dict[str, dict[str, Band]] = {}  # by environment and agent
    missing = {}
    for environment, cells in by_environment(everybody.cells).items():
        other = _reference(opened, cells, reference, shown, column)
        if other is None:
            missing[environment] = f"{reference} did not play"
        elif rest := [facts for facts in cells if facts.cell in shown and facts.cell != other.cell]:
            references[environment] = other
            bands[environment] = {facts.agent: _difference(opened, facts, other, band, column) for facts in rest}
    if not bands:
        raise NotLogged("there is no difference to draw: no environment has two of the agents")
    if not (most := max(curve.replications for curves in bands.values() for curve in curves.values())):
        raise RunFolderError("there is nothing to draw: no replication is finished by two agents yet")
    grid = Grid.of(list(bands), opened.agent_labels)
    for environment, panel in grid.panels.items():
        _draw_panel(panel, references[environment], bands[environment], opened.colour_order, log, column)
        grid.head(environment)
    what = column.replace("_", " ")
    most_or_least = "largest" if column in LARGER_IS_BETTER else "least"
    notes = []
    if not reference:
        notes.append(f"Reference: the agent of {most_or_least} mean {what} at the end")
    notes += environment_notes(list(references.values()))
    return grid.finish(explained(f"paired difference of {what}", band, most, cells=references.values()), notes, missing)


def _reference(opened: Log, cells: list[CellInfo], name: str | None, shown: set[str], column: str) -> CellInfo | None:
    """The agent to compare with on one environment; None where it did not play."""
    if name is None:
        sign = cost_sign(column)
        means = {f.cell: sign * float(opened.curve(f, column).mean[-1]) for f in cells if f.cell in shown}
        known = [facts for facts in cells if not np.isnan(means.get(facts.cell, np.nan))]
        return min(known, key=lambda facts: means[facts.cell], default=None) or cells[0]
    choose(opened.cells, [name])  # says what there is
    named = [facts for facts in cells if facts.agent == name] or _cells_named(cells, name)
    if len(named) > 1:
        raise BadParameter(f"reference {name} is ambiguous: choose one of {', '.join(facts.agent for facts in named)}")
    return named[0] if named else None


def _cells_named(cells: list[CellInfo], name: str) -> list[CellInfo]:
    try:
        return choose(cells, [name])
    except BadParameter:
        return []


def _difference(opened: Log, facts: CellInfo, other: CellInfo, kind: str, column: str) -> Band:
    """Band of the differences in the replications and at the rounds that both have."""
    if facts.noise != other.noise:
        raise BadParameter(
            f"{facts.agent} and {other.agent} were played with different seeds, so their replications are not paired. "
            "Run both with the same seed"
        )
    if facts.block > 1 and kind in OF_SINGLES:
        raise BadParameter("a summarised log has no differences of single replications: choose band t")
    one_log = opened.replays_log(facts, column) and opened.replays_log(other, column)
    if one_log and kind == "median":
        raise BadParameter(
            f"the median has no interval on {facts.environment}, where all replications replay one log: choose band t "
            "or quantiles"
        )
    read = opened.values if kind == "quantiles" else opened.evidence
    mine, values = read(facts, column)
    theirs, others = read(other, column)
    common, i, j = np.intersect1d(mine, theirs, assume_unique=True, return_indices=True)
    t, k, m = np.intersect1d(facts.checkpoints, other.checkpoints, assume_unique=True, return_indices=True)
    sides = [Margins(others[j]), Margins(values[i])]
    if facts.shares_noise:
        sides = [opened.margins(side, column, units=common) for side in (other, facts)]
    both = Margins.stack([sides[0].apply(lambda curves: curves[:, m]), sides[1].apply(lambda curves: curves[:, k])])
    apart = both.apply(lambda curves: gaps(curves[..., 0], curves[..., 1]))
    band = band_of(t, apart, "t" if kind == "none" else kind)  # type: ignore[arg-type]  # a kind with an interval
    played = len(apart)
    if one_log:  # the rows of `apart` are pseudo-values, not replications
        played = min(len(opened.values(side, column, side.horizon)[0]) for side in (facts, other))
    if kind == "none":
        band = replace(band, low=np.full(t.size, np.nan), high=np.full(t.size, np.nan))
    return replace(band, replications=played * facts.block)


def _draw_panel(panel: Any, other: CellInfo, bands: dict[str, Band], labels: list[str], log: str, column: str) -> None:
    panel.axhline(0.0, color="black", linewidth=0.9)
    shown = draw_bands(panel, bands, labels)
    log_t, _ = log_axes(log, "x" if stationary(other.bound) else "")
    time_axis(panel, other.checkpoints, log_t)
    panel.set_ylabel(
        wrapped(f"{column.replace('_', ' ')} minus that of {other.agent}", 40)
        + f"\n{_WAYS[column in LARGER_IS_BETTER]}"
    )
    lows = (bands[agent].low for agent in shown)
    ends = [np.where(np.isfinite(low), low, middle) for low, middle in zip(lows, shown.values(), strict=True)]
    least = min([0.0, *(float(np.nanmin(end)) for end in ends)])  # 0 stays in view; few replications have no band
    if not any(np.nan_to_num(middle).any() for middle in shown.values()):
        least = -1.0  # agents that are equal lie in the middle, not on the frame
    limit_height(panel, shown, least=-least, lowest=1.08 * least, wide=0.6)
