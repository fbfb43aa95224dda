"""Regret against communication cost in multi-agent bandits: group regret at one round against messages or bits."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import NotLogged
from ...results.cells import by_environment
from ...results.log import Log
from ...results.summaries import why_uncounted
from ..bands import at_round, check_band, draw_level, explained, sample
from ..panels import Grid, log_axes, moment, need_replications
from ..style import line_style, marker, plain_text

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

    The axis of messages is logarithmic above 10, so that agents without messages can be shown. An agent with
    ``shares_outside_network = True`` is a horizontal line, because its messages are not counted. So is an agent without
    messages from an old run whose plug-in is not loaded.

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
    labels = chosen.colour_order
    messages = {facts.cell: opened.evidence(facts, cost, facts.checkpoint(at))[1] for facts in cells}
    uncounted = {facts.cell: why_uncounted(facts, messages[facts.cell]) for facts in cells}
    names = {}
    for facts in cells:
        reason = uncounted[facts.cell]
        names[facts.agent] = f"{facts.agent} ({reason})" if reason else facts.agent
    grid = Grid.of(list(by_environment(cells)), names.values())
    most = 0  # replications of any cell
    farthest = 1.0  # cost of any agent
    for facts in cells:
        regret = sample(opened, facts, band, "regret", at)
        if not len(regret):
            continue
        most = max(most, len(regret) * facts.block)
        panel = grid.panels[facts.environment]
        i = labels.index(facts.agent)
        if uncounted[facts.cell]:
            draw_level(panel, regret, band, i, names[facts.agent])
        else:
            sent = float(messages[facts.cell].mean())
            farthest = max(farthest, sent)
            _draw_point(panel, i, names[facts.agent], sent, regret, band)
    need_replications(most)
    for environment, panel in grid.panels.items():
        if log_x:
            panel.set_xscale("symlog", linthresh=10)
            panel.set_xlim(-0.3 * math.log10(10 * farthest), 1.5 * farthest**1.03)
        else:
            panel.set_xlim(-0.04 * farthest, 1.06 * farthest)
        panel.set_yscale("log" if log_y else "linear")
        if not log_y:
            panel.set_ylim(bottom=0)
        panel.set_xlabel(f"{cost} of all learners")
        panel.set_ylabel("regret of all learners")
        grid.head(environment)
    return grid.finish(explained(f"regret{moment(cells, at)} against {cost}", band, most, "bars"))


def _draw_point(panel: Any, i: int, name: str, messages: float, regret: Any, band: str) -> None:
    middle, low, high = map(float, at_round(regret, band))
    error = None if np.isnan(low) else [[middle - low], [high - middle]]
    look = {"markersize": 6} | marker(i) | {"color": line_style(i)["color"], "linestyle": "none", "capsize": 3}
    panel.errorbar([messages], [middle], yerr=error, label=plain_text(name), **look)
