"""Regret against communication cost in multi-agent bandits: group regret at one round against messages or bits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ....errors import NotLogged
from ....text.labels import as_call
from ...results.cells import CellInfo, by_environment, varied
from ...results.families import format_value
from ...results.grouping import group_by
from ...results.log import Log
from ...results.summaries import explain_uncounted_messages
from ...statistics.crossed import Margins
from ..bands import check_band, draw_level, format_band_title, read_band_values, summarise_values
from ..panels import Grid, format_round, require_replications, resolve_log_axes, set_symlog_scale
from ..style import get_style, line_style, marker, plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


def draw_messages(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw mean group regret against the mean number of messages, one point per agent.

    The sweep of a numeric parameter of one agent is one curve. The axis of messages is logarithmic, but linear near 0
    if an agent sends none. An agent with ``shares_outside_network = True`` is a horizontal line, because its
    messages are not counted. So is an agent without messages from an old run whose plug-in is not loaded.

    See `draw` for the options.

    Raises:
        BadParameter: The round was not recorded, or ``log`` or ``band`` is wrong.
        NotLogged: The run has no multi-agent environment.
        RunFolderError: No replication is finished yet.
    """
    return _draw_communication("messages", opened, agents, environments, log, band, at)


def draw_bits(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw mean group regret against the mean number of bits sent, to compare messages of different sizes.

    See `draw_messages` for the rest.
    """
    return _draw_communication("bits", opened, agents, environments, log, band, at)


def _draw_communication(
    cost: str,
    opened: Log,
    agents: Sequence[str] | None,
    environments: Sequence[str] | None,
    log: str,
    band: str,
    at: int | None,
) -> Figure:
    """Draw group regret against a log column that counts communication."""
    log_x, log_y = resolve_log_axes(log, "x")
    check_band(band)
    chosen = opened.select(agents, environments)
    cells = [facts for facts in chosen.cells if facts.n_learners is not None]
    cells = [facts for facts in cells if opened.logs(facts, cost)]
    if not cells:
        raise NotLogged(f"this run has no {cost} to draw: kind '{cost}' needs a multi-agent environment")

    messages = {facts.cell: opened.evidence(facts, cost, facts.checkpoint(at))[1] for facts in cells}
    regret = {facts.cell: read_band_values(opened, facts, band, "regret", at) for facts in cells}
    uncounted = {facts.cell: explain_uncounted_messages(facts, messages[facts.cell]) for facts in cells}
    cells = [facts for facts in cells if len(regret[facts.cell])]
    require_replications(cells)
    sent = {facts.cell: float(messages[facts.cell].mean()) for facts in cells if not uncounted[facts.cell]}

    series = {name: _group_into_series(group, uncounted) for name, group in by_environment(cells).items()}
    grid = Grid.of(list(series), [entry.label for group in series.values() for entry in group])
    colours: dict[str, int] = {}  # a sweep has the colour of its first agent
    for environment, panel in grid.panels.items():
        for entry in series[environment]:
            first = entry.cells[0]
            i = colours.setdefault(entry.label, chosen.colour_order.index(first.agent))
            if uncounted[first.cell]:
                draw_level(panel, regret[first.cell], band, i, entry.label)
            else:
                _draw_series(panel, i, entry, sent, regret, band)
        _scale_cost_axis(panel, list(sent.values()), log_x)
        panel.set_yscale("log" if log_y else "linear")
        if not log_y:
            panel.set_ylim(0, 1.04 * panel.get_ylim()[1])
        panel.set_xlabel(f"{cost} of all learners")
        panel.set_ylabel("regret of all learners")
        grid.head(environment)

    replications = max(len(regret[facts.cell]) * facts.block for facts in cells)
    notes = []
    if not get_style().titled:
        notes = list(dict.fromkeys(f"{f.agent} is a line ({uncounted[f.cell]})" for f in cells if uncounted[f.cell]))
    title = format_band_title(f"regret{format_round(cells, at)} against {cost}", band, replications, "bars", cells)
    return grid.finish(title, notes)


class _Series(NamedTuple):
    """A legend entry: one agent, or the agents of a sweep with the swept parameter's values, in ascending order."""

    label: str
    cells: list[CellInfo]
    values: Sequence[float] = ()


def _group_into_series(cells: Sequence[CellInfo], uncounted: Mapping[str, str | None]) -> list[_Series]:
    """Return the legend entries of one environment."""
    series = []
    by_agent = group_by(cells, lambda f: (f.agent.partition("(")[0].strip(), f.agent_name))
    for (title, _), agent_cells in by_agent.items():
        parameter = _find_swept_parameter(agent_cells)
        if parameter is None or any(uncounted[facts.cell] for facts in agent_cells):
            for facts in agent_cells:
                reason = uncounted[facts.cell]
                label = facts.agent
                if reason and get_style().titled:  # in print, the caption gives the reason
                    label += f" ({reason})"
                series.append(_Series(label, [facts]))
            continue

        others = [name.removeprefix("agent.") for name in varied(agent_cells) if name != f"agent.{parameter}"]
        curves = group_by(agent_cells, partial(_format_settings, others))
        if len(curves) == len(agent_cells):  # a joint sweep: the other parameters change with the swept parameter
            curves = {(): agent_cells}
        for settings, group in curves.items():
            group.sort(key=lambda facts: facts.agent_parameters[parameter])
            values = [facts.agent_parameters[parameter] for facts in group]
            span = f"{values[0]:g}"
            if len(group) > 1:
                span += f" to {values[-1]:g}"
            series.append(_Series(f"{as_call(title, settings)}, {parameter} = {span}", group, values))
    return series


def _format_settings(names: Sequence[str], facts: CellInfo) -> tuple[str, ...]:
    return tuple(f"{name}={format_value(facts.agent_parameters.get(name))}" for name in names)


def _find_swept_parameter(agent_cells: Sequence[CellInfo]) -> str | None:
    """Return the numeric parameter that takes the most values among the cells of one agent; None if none varies."""
    numeric = {
        name.removeprefix("agent."): len(set(values))
        for name, values in varied(agent_cells).items()
        if all(type(value) in (int, float) for value in values)
    }
    return max(numeric, key=lambda name: numeric[name], default=None)


def _draw_series(
    panel: Axes, i: int, series: _Series, sent: Mapping[str, float], regret: Mapping[str, Margins], band: str
) -> None:
    """Draw one agent as a point with an error bar, or a sweep as a curve with the parameter's value at both ends."""
    x = [sent[facts.cell] for facts in series.cells]
    summaries = [summarise_values(regret[facts.cell], band) for facts in series.cells]
    middle, low, high = np.array(summaries, dtype=np.float64).T
    if np.isnan(low).all():
        error = None
    else:
        error = np.abs([middle - low, high - middle])
    options: dict[str, Any] = {"markersize": 6, "capsize": 3} | marker(i) | line_style(i) | {"linestyle": "none"}
    if len(x) > 1:
        options |= line_style(i) | {"linewidth": get_style().line, "capsize": 2, "elinewidth": 0.6 * get_style().line}
        text = {"fontsize": get_style().sizes["small"], "color": options["color"], "textcoords": "offset points"}
        for end in (0, -1):
            panel.annotate(f"{series.values[end]:g}", (x[end], middle[end]), xytext=(3, 5), **text)
    panel.errorbar(x, middle, yerr=error, label=plain_text(series.label), **options)


def _scale_cost_axis(panel: Axes, sent: Sequence[float], logarithmic: bool) -> None:
    """Scale the cost axis. A logarithmic axis with a 0 is linear up to the decade of the least positive cost."""
    largest = max([1.0, *sent])
    if not logarithmic:
        panel.set_xlim(-0.04 * largest, 1.06 * largest)
        return

    smallest = min((value for value in sent if value > 0), default=1.0)
    margin = 1.3 * (largest / smallest) ** 0.04
    if sent and min(sent) > 0:
        panel.set_xscale("log")
        panel.set_xlim(smallest / margin, largest * margin)
        return
    set_symlog_scale(panel, "x", smallest, largest * margin)
