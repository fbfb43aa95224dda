"""Allocation figure: pulls of each suboptimal arm at the horizon, next to the lower bound's optimal allocation."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import BadParameter, NotLogged
from ....numerics.arrays import FloatArray, IntArray
from ....text.numbers import number
from ...results.cells import CellInfo
from ...results.log import Log
from ..bands import OF_SINGLES, at_round, check_band, explained
from ..panels import Grid, moment, need_replications, not_shown
from ..style import bar_style, current, plain_text

if TYPE_CHECKING:
    from matplotlib.figure import Figure


BOUND = "bound (asymptotic), c ln T"
_NAME_WIDTH = 9  # letters in a line below a group of bars
MOST_ARMS = 10  # more than these are pooled
_BAR, _WIDTH, _HEIGHT = 0.05, 16.0, 2.9  # least width of a bar, widest figure, height of a panel, in inches


@dataclass(frozen=True)
class _Group:
    """Arms that share a position on the axis: one, or several whose plays are added up."""

    name: str
    arms: IntArray
    asked: float


def draw_allocation(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw how often each suboptimal arm was played, next to the optimal number of plays.

    If there are many arms, those with the largest optimal number are shown one by one, and the others together.

    `draw` explains the choices.

    Raises:
        BadParameter: The round was not recorded, ``band`` is wrong, or there is no such agent or environment.
        NotLogged: The run did not record pulls, or no environment's bound says which plays it asks for.
        RunFolderError: No replication is finished yet.
    """
    check_band(band)
    chosen = opened.select(agents, environments)
    cells = chosen.cells
    if band in OF_SINGLES and any(facts.block > 1 for facts in cells):
        raise BadParameter("a summarised log has no plays of single replications: choose band t")
    pulls = {facts.cell: opened.pulls(facts, at) for facts in cells}
    need_replications(any(map(len, pulls.values())))
    groups = {facts.environment: _groups(facts, at) for facts in cells}
    missing = {facts.environment: why_no_allocation(facts) for facts in cells if not groups[facts.environment]}
    shown = [name for name, arms in groups.items() if arms]
    if not shown:
        raise NotLogged(f"there is no allocation to compare with: {not_shown(missing)}")
    labels = chosen.agent_labels
    bars = len(labels) + 1
    needed = max(3.6, 0.8 + max(len(groups[name]) for name in shown) * max((bars + 2) * _BAR, 0.5))
    columns = max(1, min(int(_WIDTH / needed), len(shown), 4))
    wide = max(needed, min(5.6, _WIDTH / columns))
    grid = Grid.of(shown, [BOUND, *labels], columns, (wide, _HEIGHT))
    for environment, panel in grid.panels.items():
        here = [facts for facts in cells if facts.environment == environment and len(pulls[facts.cell])]
        played = {facts.agent: pulls[facts.cell] for facts in here}
        _draw_panel(panel, groups[environment], played, labels, chosen.colour_order, band)
        grid.head(environment)
    what = f"plays of suboptimal arms{moment(cells, at, 'by')}"
    title = explained(what, band, max(len(pulls[facts.cell]) * facts.block for facts in cells), "whiskers")
    return grid.finish(title, missing=missing)


def _groups(facts: CellInfo, at: int | None) -> list[_Group]:
    """Suboptimal arms in order; where there are many, the minor ones together at the end."""
    if facts.bound is None or facts.bound.allocation is None:
        return []
    asked = facts.bound.allocation * np.log(facts.checkpoint(at))
    arms = np.flatnonzero(~np.isnan(asked))
    alone = arms
    if arms.size > MOST_ARMS:
        major = arms[np.argsort(-asked[arms], kind="stable")][: MOST_ARMS - 1]
        alone = np.sort(major[asked[major] > 0])
    groups = [_Group(_arm_name(facts, arm), np.array([arm]), float(asked[arm])) for arm in alone.tolist()]
    rest = np.setdiff1d(arms, alone)
    if rest.size:
        groups.append(_Group(f"{rest.size} others,\ntogether", rest, float(asked[rest].sum())))
    return groups


def _arm_name(facts: CellInfo, arm: int) -> str:
    """The name of an arm's node in the user's graph, or else the arm's number."""
    names = facts.environment_parameters.get("arm_names")
    if not names:
        return f"arm {arm}"
    if names[arm].isdecimal():
        return f"node {names[arm]}"
    return plain_text(textwrap.fill(names[arm], _NAME_WIDTH, max_lines=3, placeholder="..."))


def why_no_allocation(facts: CellInfo) -> str:
    """The reason why an environment has no allocation to compare with."""
    if facts.bound is None:
        return "no bound is known"
    if facts.bound.allocation is None:
        return "the plays that its bound asks for are not known, or were not stored by an older version"
    return "every arm is optimal"


def _draw_panel(
    panel: Any, groups: list[_Group], pulls: dict[str, IntArray], labels: list[str], colours: list[str], band: str
) -> None:
    """Draw the bars of one environment: for each group of arms, the bound's and then each agent's."""
    centres = np.arange(len(groups), dtype=np.float64)
    width = 1.0 / (len(labels) + 3)
    left = centres - 0.5 + 1.5 * width
    asked = np.array([group.asked for group in groups])
    panel.bar(left, asked, width, color="black", label=plain_text(BOUND))
    panel.hlines(asked, left + 0.5 * width, centres + 0.5 - width, color="black", linewidth=0.8, linestyle=(0, (2, 2)))
    at: list[FloatArray] = []
    mean: list[FloatArray] = []
    ends: list[FloatArray] = []
    for agent, played in pulls.items():
        i = colours.index(agent)
        at.append(left + width * (1 + labels.index(agent)))
        middle, low, high = at_round(_group_plays(played, groups).astype(np.float64), band)
        mean.append(middle)
        ends.append(np.stack([middle - low, high - middle]))
        panel.bar(at[-1], mean[-1], width, label=plain_text(agent), edgecolor="white", linewidth=0.0, **bar_style(i))
    positions = np.concatenate(at)
    means = np.concatenate(mean)
    arms = np.concatenate(ends, axis=1)
    top = _top(asked, means, arms[1])
    if not current().cuts:
        top = max(top, 1.04 * float((means + np.nan_to_num(arms[1])).max()))
    panel.set_ylim(0, top)
    whole = means <= top
    cap = min(2.0, 30 * width)
    whiskers = np.nan_to_num(arms[:, whole])
    panel.errorbar(positions[whole], means[whole], whiskers, fmt="none", ecolor="black", elinewidth=0.8, capsize=cap)
    _label_cut_bars(panel, np.append(positions, left), np.append(means, asked), top)
    for x in left[asked == 0]:
        panel.text(x, 0, "0", ha="center", va="bottom", fontsize=current().sizes["small"])
    panel.set_xlim(-0.5, len(groups) - 0.5)
    panel.set_xticks(centres, [group.name for group in groups])
    panel.tick_params(axis="x", length=0)
    panel.grid(axis="x", visible=False)
    panel.set_ylabel("plays")


def _group_plays(pulls: IntArray, groups: list[_Group]) -> IntArray:
    """Add up the plays of the arms (R, K) within each group: (R, G)."""
    return np.stack([pulls[:, group.arms].sum(axis=1) for group in groups], axis=1)


def _top(asked: FloatArray, mean: FloatArray, half: FloatArray) -> float:
    """Upper end of the axis: above all bars but those that dwarf the others, the bound's among them."""
    near = max(4.0 * float(np.median(mean)), min(3.0 * float(asked.max()), float(mean.max())))
    inside = float(mean[mean <= near].max(initial=0.0))
    whiskers = float((mean + np.nan_to_num(half))[mean <= near].max(initial=0.0))
    height = max(inside, min(whiskers, 1.3 * inside), float(asked[asked <= 2.0 * inside].max(initial=0.0)))
    return 1.08 * height or 1.08 * float(asked.max()) or 1.0


def _label_cut_bars(panel: Any, positions: FloatArray, heights: FloatArray, top: float) -> None:
    """Write its height on each bar that the top of the axis cuts off."""
    box = {"facecolor": "white", "edgecolor": "none", "alpha": 0.85, "pad": 0.4}
    for x, height in zip(positions, heights, strict=True):
        if height > top:
            text = number(height, 3)
            panel.text(
                x, 0.99 * top, text, rotation=90, ha="center", va="top", fontsize=current().sizes["small"] - 1, bbox=box
            )
