"""Regret against communication cost in multi-agent bandits: group regret at one round against messages or bits."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ....errors import NotLogged
from ....text.labels import as_call
from ...results.cells import CellInfo, by_environment, varied
from ...results.families import shown_value
from ...results.grouping import grouped
from ...results.log import Log
from ...results.summaries import why_uncounted
from ...statistics.crossed import Margins
from ..bands import at_round, check_band, draw_level, explained, sample
from ..panels import Grid, log_axes, logarithms_with_zero, moment, need_replications
from ..style import current, line_style, marker, plain_text

if TYPE_CHECKING:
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

    `draw` explains the choices.

    Raises:
        BadParameter: The round was not recorded, or ``log`` or ``band`` is wrong.
        NotLogged: The run has no population.
        RunFolderError: No replication is finished yet.
    """
    return _draw("messages", opened, agents, environments, log, band, at)


def draw_bits(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    log: str = "auto",
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw mean group regret against the mean number of bits sent, which compares arms with arrays as messages.

    All else is as in `draw_messages`.
    """
    return _draw("bits", opened, agents, environments, log, band, at)


def _draw(
    cost: str,
    opened: Log,
    agents: Sequence[str] | None,
    environments: Sequence[str] | None,
    log: str,
    band: str,
    at: int | None,
) -> Figure:
    """Draw group regret against a log column that counts communication."""
    log_x, log_y = log_axes(log, "x")
    check_band(band)
    chosen = opened.select(agents, environments)
    cells = [facts for facts in chosen.cells if facts.n_learners is not None]
    cells = [facts for facts in cells if opened.logs(facts, cost)]
    if not cells:
        raise NotLogged(f"this run has no {cost} to draw: kind '{cost}' needs a multi-agent environment")
    messages = {facts.cell: opened.evidence(facts, cost, facts.checkpoint(at))[1] for facts in cells}
    regret = {facts.cell: sample(opened, facts, band, "regret", at) for facts in cells}
    uncounted = {facts.cell: why_uncounted(facts, messages[facts.cell]) for facts in cells}
    cells = [facts for facts in cells if len(regret[facts.cell])]
    need_replications(cells)
    sent = {facts.cell: float(messages[facts.cell].mean()) for facts in cells if not uncounted[facts.cell]}
    series = {name: _series(own, uncounted) for name, own in by_environment(cells).items()}
    grid = Grid.of(list(series), [one.label for own in series.values() for one in own])
    colours: dict[str, int] = {}  # a sweep has the colour of its first agent
    for environment, panel in grid.panels.items():
        for one in series[environment]:
            first = one.cells[0]
            i = colours.setdefault(one.label, chosen.colour_order.index(first.agent))
            if uncounted[first.cell]:
                draw_level(panel, regret[first.cell], band, i, one.label)
            else:
                _draw_series(panel, i, one, sent, regret, band)
        _cost_axis(panel, list(sent.values()), log_x)
        panel.set_yscale("log" if log_y else "linear")
        if not log_y:
            panel.set_ylim(0, 1.04 * panel.get_ylim()[1])
        panel.set_xlabel(f"{cost} of all learners")
        panel.set_ylabel("regret of all learners")
        grid.head(environment)
    most = max(len(regret[facts.cell]) * facts.block for facts in cells)
    notes = []
    if not current().titled:
        notes = list(dict.fromkeys(f"{f.agent} is a line ({uncounted[f.cell]})" for f in cells if uncounted[f.cell]))
    return grid.finish(explained(f"regret{moment(cells, at)} against {cost}", band, most, "bars", cells), notes)


class _Series(NamedTuple):
    """A legend entry: one agent, or the agents of a sweep in the order of its parameter, with its values."""

    label: str
    cells: list[CellInfo]
    values: Sequence[float] = ()


def _series(cells: Sequence[CellInfo], uncounted: Mapping[str, str | None]) -> list[_Series]:
    """The legend entries of one environment."""
    series = []
    for (title, _), alike in grouped(cells, lambda f: (f.agent.partition("(")[0].strip(), f.agent_name)).items():
        parameter = _swept_parameter(alike)
        if parameter is None or any(uncounted[facts.cell] for facts in alike):
            for facts in alike:
                reason = uncounted[facts.cell]
                explains = reason and current().titled  # in print, the caption does
                series.append(_Series(f"{facts.agent} ({reason})" if explains else facts.agent, [facts]))
            continue
        others = [name.removeprefix("agent.") for name in varied(alike) if name != f"agent.{parameter}"]
        curves = grouped(alike, partial(_settings, others))
        if len(curves) == len(alike):  # a joint sweep: the other parameters change with this one
            curves = {(): alike}
        for settings, own in curves.items():
            own.sort(key=lambda facts: facts.agent_parameters[parameter])
            values = [facts.agent_parameters[parameter] for facts in own]
            span = f"{values[0]:g} to {values[-1]:g}" if len(own) > 1 else f"{values[0]:g}"
            series.append(_Series(f"{as_call(title, settings)}, {parameter} = {span}", own, values))
    return series


def _settings(names: Sequence[str], facts: CellInfo) -> tuple[str, ...]:
    return tuple(f"{name}={shown_value(facts.agent_parameters.get(name))}" for name in names)


def _swept_parameter(alike: Sequence[CellInfo]) -> str | None:
    """The numeric parameter that takes the most values among the cells of one agent; None if none varies."""
    numeric = {
        name.removeprefix("agent."): len(set(values))
        for name, values in varied(alike).items()
        if all(type(value) in (int, float) for value in values)
    }
    return max(numeric, key=lambda name: numeric[name], default=None)


def _draw_series(
    panel: Any, i: int, series: _Series, sent: Mapping[str, float], regret: Mapping[str, Margins], band: str
) -> None:
    """Draw a point with its bar, or a curve through those of a sweep, with the parameter's value at both ends."""
    x = [sent[facts.cell] for facts in series.cells]
    middle, low, high = np.array([at_round(regret[facts.cell], band) for facts in series.cells], dtype=np.float64).T
    error = None if np.isnan(low).all() else np.abs([middle - low, high - middle])
    look = {"markersize": 6, "capsize": 3} | marker(i) | line_style(i) | {"linestyle": "none"}
    if len(x) > 1:
        look |= line_style(i) | {"linewidth": current().line, "capsize": 2, "elinewidth": 0.6 * current().line}
        text = {"fontsize": current().sizes["small"], "color": look["color"], "textcoords": "offset points"}
        for end in (0, -1):
            panel.annotate(f"{series.values[end]:g}", (x[end], middle[end]), xytext=(3, 5), **text)
    panel.errorbar(x, middle, yerr=error, label=plain_text(series.label), **look)


def _cost_axis(panel: Any, sent: Sequence[float], logarithmic: bool) -> None:
    """Scale the axis of costs. If it is logarithmic and has a 0, it is linear up to the decade of the least other."""
    farthest = max([1.0, *sent])
    if not logarithmic:
        panel.set_xlim(-0.04 * farthest, 1.06 * farthest)
        return
    nearest = min((value for value in sent if value > 0), default=1.0)
    room = 1.3 * (farthest / nearest) ** 0.04
    if sent and min(sent) > 0:
        panel.set_xscale("log")
        panel.set_xlim(nearest / room, farthest * room)
        return
    logarithms_with_zero(panel, "x", nearest, farthest * room)
