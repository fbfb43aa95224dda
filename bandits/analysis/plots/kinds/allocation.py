"""Allocation figure: pulls of each arm at the horizon, next to the lower bound's optimal allocation if known."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np

from ....errors import BadParameter
from ....numerics.arrays import FloatArray, IntArray
from ....text.numbers import number
from ...results.cells import CellInfo, group_by_environment
from ...results.log import Log
from ..bands import SPREAD_BANDS, check_band, format_band_title, summarise_values
from ..panels import Grid, format_round, require_replications
from ..style import bar_style, get_style, plain_text
from ..theory import mark_conjecture

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure


BOUND_LABEL = "bound (asymptotic), c ln T"
_NAME_WIDTH = 9  # letters in a line below a group of bars
MAX_ARMS = 10  # with more arms, the minor arms are pooled
_MAX_ARMS_WITHOUT_BOUND = 25
_MIN_BAR_WIDTH = 0.05  # inches
_MAX_FIGURE_WIDTH = 16.0  # inches
_PANEL_HEIGHT = 2.9  # inches


@dataclass(frozen=True)
class _Group:
    """Arms that share a position on the axis: one, or several whose plays are added up."""

    name: str
    arms: IntArray
    optimal_plays: float = np.nan


def draw_allocation(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    band: str = "t",
    at: int | None = None,
) -> Figure:
    """Draw how often each suboptimal arm was played, next to the optimal number of plays.

    If there are many arms, the arms with the largest allocation have their own bars, and the rest are pooled. Without
    such an allocation, the figure has all arms, and pools the least played of more than 25.

    See `draw` for the options. ``opened`` is the log of the run.

    Raises:
        BadParameter: The round was not recorded, ``band`` is wrong, or there is no such agent or environment.
        NotLogged: The run did not record pulls.
        RunFolderError: No replication is finished yet.
    """
    check_band(band)
    selection = opened.select(agents, environments)
    cells = selection.cells
    if band in SPREAD_BANDS and any(cell.block > 1 for cell in cells):
        raise BadParameter("a summarised log has no plays of single replications: choose band t")

    pulls = {cell.key: opened.pulls(cell, at) for cell in cells}
    require_replications(any(map(len, pulls.values())))
    cells = [cell for cell in cells if len(pulls[cell.key])]
    environments_cells = group_by_environment(cells)
    bounded = {name: _group_arms(group[-1], at) for name, group in environments_cells.items()}
    groups = {
        name: bounded[name] or _group_all_arms(group[0], np.mean([pulls[cell.key].mean(axis=0) for cell in group], 0))
        for name, group in environments_cells.items()
    }
    panel_names = list(groups)

    labels = selection.agent_labels
    bars_per_group = len(labels) + 1
    max_groups = max(len(groups[name]) for name in panel_names)
    group_width = max((bars_per_group + 2) * _MIN_BAR_WIDTH, 0.5)
    min_width = max(3.6, 0.8 + max_groups * group_width)
    columns = max(1, min(int(_MAX_FIGURE_WIDTH / min_width), len(panel_names), 4))
    panel_width = max(min_width, min(5.6, _MAX_FIGURE_WIDTH / columns))
    bound_label = mark_conjecture(BOUND_LABEL, cells)
    grid = Grid.of(panel_names, [bound_label, *labels], columns, (panel_width, _PANEL_HEIGHT))

    for environment, panel in grid.panels.items():
        agent_pulls = {cell.agent: pulls[cell.key] for cell in environments_cells[environment]}
        _draw_panel(panel, groups[environment], agent_pulls, labels, selection.colour_order, band, bound_label)
        grid.head(environment)

    arms = "suboptimal arms" if all(bounded.values()) else "each arm"
    quantity = f"plays of {arms}{format_round(cells, at, 'by')}"
    title = format_band_title(quantity, band, max(len(pulls[cell.key]) * cell.block for cell in cells), "whiskers")
    is_mixed = any(bounded.values()) and not all(bounded.values())
    return grid.finish(title, ["Panels with a bound leave out the optimal arms"] if is_mixed else [])


def _group_arms(cell: CellInfo, at: int | None) -> list[_Group]:
    """Return a group for each suboptimal arm, in order. If there are many, pool the minor arms in a last group."""
    if cell.bound is None or cell.bound.allocation is None:
        return []

    optimal = cell.bound.allocation * np.log(cell.checkpoint(at))
    arms = np.flatnonzero(~np.isnan(optimal))
    single_arms = arms
    if arms.size > MAX_ARMS:
        major = arms[np.argsort(-optimal[arms], kind="stable")][: MAX_ARMS - 1]
        single_arms = np.sort(major[optimal[major] > 0])

    groups = [_Group(_label_arm(cell, arm), np.array([arm]), float(optimal[arm])) for arm in single_arms.tolist()]
    pooled_arms = np.setdiff1d(arms, single_arms)
    if pooled_arms.size:
        groups.append(_Group(f"{pooled_arms.size} others,\ntogether", pooled_arms, float(optimal[pooled_arms].sum())))
    return groups


def _group_all_arms(cell: CellInfo, plays: FloatArray) -> list[_Group]:
    """Return a group for each arm, given the arms' mean plays, (K,). If there are many, pool the least played."""
    n_single = len(plays) if len(plays) <= _MAX_ARMS_WITHOUT_BOUND else _MAX_ARMS_WITHOUT_BOUND - 1
    single_arms, pooled_arms = np.split(np.argsort(-plays, kind="stable"), [n_single])
    is_crowded = len(plays) > MAX_ARMS and not cell.arm_names
    names = {arm: str(arm) if is_crowded else _label_arm(cell, arm) for arm in sorted(single_arms.tolist())}
    groups = [_Group(name, np.array([arm])) for arm, name in names.items()]
    if pooled_arms.size:
        groups.append(_Group(f"{pooled_arms.size} others", pooled_arms))
    return groups


def _label_arm(cell: CellInfo, arm: int) -> str:
    """Return the name of an arm, or else its number. A number that names a node of the user's graph says so."""
    names = cell.arm_names
    if not names:
        return f"arm {arm}"
    if names[arm].isdecimal() and cell.has_feedback_graph:
        return f"node {names[arm]}"
    return plain_text(textwrap.fill(names[arm], _NAME_WIDTH, max_lines=3, placeholder="..."))


def _draw_panel(
    panel: Axes,
    groups: list[_Group],
    pulls: dict[str, IntArray],
    labels: list[str],
    colours: list[str],
    band: str,
    bound_label: str,
) -> None:
    """Draw one environment's bars: for each group of arms, a bar for the bound and then a bar for each agent."""
    centres = np.arange(len(groups), dtype=np.float64)
    optimal = np.array([group.optimal_plays for group in groups])
    has_bound = not np.isnan(optimal).all()
    width = 1.0 / (len(labels) + (3 if has_bound else 1))
    left = centres - 0.5 + (1.5 * width if has_bound else 0.0)  # the position before the first agent's bar
    if has_bound:
        panel.bar(left, optimal, width, color="black", label=plain_text(bound_label))
        panel.hlines(
            optimal, left + 0.5 * width, centres + 0.5 - width, color="black", linewidth=0.8, linestyle=(0, (2, 2))
        )

    agent_positions: list[FloatArray] = []
    agent_means: list[FloatArray] = []
    agent_errors: list[FloatArray] = []
    for agent, agent_pulls in pulls.items():
        i = colours.index(agent)
        agent_positions.append(left + width * (1 + labels.index(agent)))
        middle, low, high = summarise_values(_group_plays(agent_pulls, groups).astype(np.float64), band)
        agent_means.append(middle)
        agent_errors.append(np.stack([middle - low, high - middle]))
        panel.bar(
            agent_positions[-1],
            agent_means[-1],
            width,
            label=plain_text(agent),
            edgecolor="white",
            linewidth=0.0,
            **bar_style(i),
        )

    positions = np.concatenate(agent_positions)
    means = np.concatenate(agent_means)
    errors = np.concatenate(agent_errors, axis=1)
    top = _choose_axis_top(optimal, means, errors[1]) if has_bound else 1.0
    if not (has_bound and get_style().cuts):
        top = max(top, 1.04 * float((means + np.nan_to_num(errors[1])).max()))
    panel.set_ylim(0, top)

    uncut = means <= top
    cap = min(2.0, 30 * width)
    whiskers = np.nan_to_num(errors[:, uncut])
    panel.errorbar(positions[uncut], means[uncut], whiskers, fmt="none", ecolor="black", elinewidth=0.8, capsize=cap)
    _label_cut_bars(panel, np.append(positions, left), np.append(means, optimal), top)
    for x in left[optimal == 0]:
        panel.text(x, 0, "0", ha="center", va="bottom", fontsize=get_style().sizes["small"])

    panel.set_xlim(-0.5, len(groups) - 0.5)
    panel.set_xticks(centres, [group.name for group in groups])
    panel.tick_params(axis="x", length=0)
    if len(groups) > MAX_ARMS:
        panel.tick_params(axis="x", labelrotation=90)
    panel.grid(axis="x", visible=False)
    panel.set(xlabel="arm" if len(groups) > MAX_ARMS else "", ylabel="plays")


def _group_plays(pulls: IntArray, groups: list[_Group]) -> IntArray:
    """Add up the plays of the arms (R, K) within each group: (R, G)."""
    return np.stack([pulls[:, group.arms].sum(axis=1) for group in groups], axis=1)


def _choose_axis_top(optimal: FloatArray, mean: FloatArray, half: FloatArray) -> float:
    """Choose a y limit above all bars except outliers. The bars of the bound can be outliers, too."""
    threshold = max(4.0 * float(np.median(mean)), min(3.0 * float(optimal.max()), float(mean.max())))
    tallest_bar = float(mean[mean <= threshold].max(initial=0.0))
    whiskers = float((mean + np.nan_to_num(half))[mean <= threshold].max(initial=0.0))
    tallest_bound = float(optimal[optimal <= 2.0 * tallest_bar].max(initial=0.0))
    height = max(tallest_bar, min(whiskers, 1.3 * tallest_bar), tallest_bound)
    return 1.08 * height or 1.08 * float(optimal.max()) or 1.0


def _label_cut_bars(panel: Axes, positions: FloatArray, heights: FloatArray, top: float) -> None:
    """Label each bar that the y limit cuts off with the bar's height."""
    box = {"facecolor": "white", "edgecolor": "none", "alpha": 0.85, "pad": 0.4}
    for x, height in zip(positions, heights, strict=True):
        if height > top:
            text = number(height, 3)
            panel.text(
                x,
                0.99 * top,
                text,
                rotation=90,
                ha="center",
                va="top",
                fontsize=get_style().sizes["small"] - 1,
                bbox=box,
            )
