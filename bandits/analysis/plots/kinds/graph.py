"""Feedback graph figure: the lower bound's allocation and each agent's plays, as the areas of the nodes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

import numpy as np

from ....errors import BanditsError, NotLogged
from ....feedback_graph import FeedbackGraph
from ....numerics.arrays import BoolArray, FloatArray, IntArray
from ....numerics.streams import Streams
from ....simulation.specs import Spec
from ....text.labels import (
    make_title,
    name_pair,
)
from ....text.numbers import number
from ....text.wording import count, shorten_text
from ...results.cells import CellInfo, group_by_environment
from ...results.log import Log
from ..panels import Grid, format_omissions, format_round, require_replications
from ..style import bar_style, get_style, plain_text
from ..theory import mark_conjecture
from .allocation import BOUND_LABEL

if TYPE_CHECKING:
    from matplotlib.axes import Axes
    from matplotlib.figure import Figure

MAX_NODES = 150  # a larger graph is reduced to its most played nodes
_MAX_NAMES = 7  # named nodes per panel, in addition to the best arm
_LARGEST_AREA = 900.0  # square points
_PANEL_SIZE = (5.2, 4.4)  # inches
_BEST_ARM_LABEL = "best arm"
_NO_ALLOCATION = "the plays that its bound asks for are not known, or were not stored by an older version"


@dataclass(frozen=True)
class _Drawing:
    """The part of a feedback graph that is drawn, with n nodes.

    Attributes:
        arms: The arm of each node, (n,).
        names: The name of each node.
        best: Whether each node is a best arm, (n,).
        position: Coordinates of each node in the unit square, (n, 2).
        edges: The two nodes of each edge, (E, 2); a pair of opposite edges counts once.
    """

    arms: IntArray
    names: list[str]
    best: BoolArray
    position: FloatArray
    edges: IntArray


def draw_graph(
    opened: Log,
    *,
    agents: Sequence[str] | None = None,
    environments: Sequence[str] | None = None,
    at: int | None = None,
) -> Figure:
    """Draw the feedback graph with the optimal plays of each suboptimal arm, and again with each agent's mean plays.

    The area of a node is proportional to the arm's plays, on one scale for all panels of an environment. Directions of
    edges are not shown. If the graph changes over time, the union of the graphs is drawn. See `draw` for the options.
    ``opened`` is the log of the run.

    Raises:
        BadParameter: The round was not recorded, or there is no such agent or environment.
        NotLogged: The run did not record pulls, or no environment has a feedback graph and an optimal allocation.
        RunFolderError: No replication is finished yet.
    """
    selection = opened.select(agents, environments)
    pulls = {cell.key: opened.pulls(cell, at) for cell in selection.cells}
    require_replications(any(map(len, pulls.values())))

    several_environments = len(group_by_environment(selection.cells)) > 1
    missing = {}
    notes = []
    panels: dict[str, tuple[_Drawing, FloatArray, float, Any]] = {}
    for environment, cells in group_by_environment(selection.cells).items():
        first = cells[0]
        if first.bound is None:
            missing[environment] = "no bound is known"
            continue
        if first.bound.allocation is None:
            missing[environment] = _NO_ALLOCATION
            continue
        if (graph := _rebuild_feedback_graph(first)) is None:
            missing[environment] = (
                "it has no feedback graph, is not registered here, or has parameters that are refused"
            )
            continue

        best = np.isnan(first.bound.allocation)
        bound_label = mark_conjecture(BOUND_LABEL, cells)
        plays = {bound_label: first.bound.allocation * np.log(first.checkpoint(at))}
        plays |= {cell.agent: pulls[cell.key].mean(axis=0) for cell in cells if len(pulls[cell.key])}
        plays = {label: np.where(best, 0.0, values) for label, values in plays.items()}
        drawing = _lay_out_graph(graph, first, best, list(plays.values()))
        if drawing.arms.size < graph.n_arms:
            notes.append(f"Of the {graph.n_arms:,} arms of {environment}, the {MAX_NODES} most played are drawn")
        max_plays = max(values.max() for values in plays.values()) or 1.0
        rounds = first.checkpoint(at)
        if max_plays > rounds:  # happens with near ties; on that scale, no agent's plays would show
            max_plays = rounds
            notes.append(f"On {environment} the bound asks for more plays than there are rounds: areas are cut off")

        for label, values in plays.items():
            if label == bound_label:
                colour = "0.25"
            else:
                colour = bar_style(selection.colour_order.index(label))["facecolor"]
            title = make_title(f"{label}: {number(values.sum(), 3)} plays")
            if several_environments:
                title = name_pair(title, environment)
            panels[title] = drawing, values[drawing.arms], max_plays, colour
    if not panels:
        raise NotLogged(f"there is no feedback graph with an allocation to draw: {format_omissions(missing)}")

    grid = Grid.of(list(panels), [_BEST_ARM_LABEL], min(3, len(selection.agent_labels) + 1), _PANEL_SIZE)
    for title, panel in grid.panels.items():
        _draw_panel(panel, *panels[title])
        grid.head(title)

    replications = max(len(pulls[cell.key]) * cell.block for cell in selection.cells)
    graph_name = "the feedback graph" if several_environments else selection.cells[0].environment
    caption = f"plays of suboptimal arms{format_round(selection.cells, at, 'by')}, as areas on {graph_name}"
    return grid.finish(f"{caption}; mean of {count(replications, 'replication')}", notes, missing)


def _rebuild_feedback_graph(cell: CellInfo) -> FeedbackGraph | None:
    """Rebuild a cell's environment from the stored parameters, and return the feedback graph."""
    try:
        environment = Spec("environment", cell.environment_name, cell.environment_parameters).build(Streams(0, 2))
    except BanditsError:  # a plug-in or data file is missing, or the stored parameters are refused
        return None
    graph: FeedbackGraph | None = environment.problem.feedback_graph
    return graph


def _lay_out_graph(graph: FeedbackGraph, cell: CellInfo, best: BoolArray, plays: list[FloatArray]) -> _Drawing:
    """Choose the nodes with the largest share of any panel's plays, and compute their positions."""
    import networkx

    share = np.max([values / (values.sum() or 1.0) for values in plays], axis=0)
    arms = np.sort(np.argsort(-np.where(best, np.inf, share), kind="stable")[:MAX_NODES])
    played = graph.played
    is_drawn = np.isin(played, arms) & np.isin(graph.seen, arms) & (played != graph.seen)
    ends = np.searchsorted(arms, np.column_stack([played[is_drawn], graph.seen[is_drawn]]))
    edges = np.unique(np.sort(ends, axis=1), axis=0)

    network = networkx.empty_graph(arms.size)
    network.add_edges_from(edges.tolist())
    distances = dict(networkx.shortest_path_length(network))
    max_distance = 1 + max(max(row.values()) for row in distances.values())  # keeps disconnected components together
    layout = networkx.kamada_kawai_layout(
        network, {node: dict.fromkeys(distances, max_distance) | row for node, row in distances.items()}
    )
    position = np.array([layout[node] for node in range(arms.size)])
    position = (position - position.min(axis=0)) / np.maximum(np.ptp(position, axis=0), 1e-9)

    if cell.arm_names:
        labels = [shorten_text(cell.arm_names[arm], 20) for arm in arms]
    else:
        labels = [str(arm) for arm in arms]
    return _Drawing(arms, labels, best[arms], position, edges)


def _draw_panel(panel: Axes, drawing: _Drawing, plays: FloatArray, max_plays: float, colour: Any) -> None:
    """Draw the graph with a disc for the plays (n,) of each node; ``max_plays`` plays have the largest area."""
    from matplotlib.collections import LineCollection

    position = drawing.position
    panel.add_collection(LineCollection(list(position[drawing.edges]), colors="0.8", linewidths=0.5, zorder=1.6))
    panel.scatter(position[:, 0], position[:, 1], s=5, color="0.6", linewidths=0, zorder=2)
    areas = _LARGEST_AREA * np.minimum(plays / max_plays, 1.0)
    panel.scatter(
        position[:, 0], position[:, 1], s=areas, color=colour, alpha=0.75, edgecolors="white", linewidths=0.5, zorder=3
    )
    star: dict[str, Any] = {"marker": "*", "s": 130, "color": "gold", "edgecolors": "black", "linewidths": 0.6}
    panel.scatter(*position[drawing.best].T, **star, zorder=4, label=_BEST_ARM_LABEL)

    most_played = [node for node in np.argsort(-plays, kind="stable")[:_MAX_NAMES] if plays[node] > 0]
    _name_nodes(panel, drawing, [int(drawing.best.argmax()), *most_played], plays, areas)
    panel.set_xlim(-0.12, 1.12)
    panel.set_ylim(-0.1, 1.1)
    panel.set_axis_off()


def _name_nodes(panel: Axes, drawing: _Drawing, nodes: list[int], plays: FloatArray, areas: FloatArray) -> None:
    """Label each node with its name and plays: above the node, or below if an earlier label is in the way."""
    box = {"facecolor": "white", "edgecolor": "none", "alpha": 0.7, "pad": 0.6}
    points = 72 * np.array(_PANEL_SIZE) / 1.3  # approximate size of the unit square
    size = get_style().sizes["small"]
    label_boxes: list[tuple[FloatArray, float]] = []  # centre and half the width of each name, in points
    for node in nodes:
        text = drawing.names[node]
        if not drawing.best[node]:
            text += f": {number(plays[node], 3)}"
        half = 0.3 * size * len(text)
        distance = 0.5 * np.sqrt(max(areas[node], 130.0 * drawing.best[node])) + 0.8 * size
        for offset in (distance, -distance):
            centre = drawing.position[node] * points + (0.0, offset)
            overlaps = (
                (np.abs(centre - other) < (half + other_half, 1.2 * size)).all() for other, other_half in label_boxes
            )
            if not any(overlaps):
                label_boxes.append((centre, half))
                placement: dict[str, Any] = {
                    "xytext": (0, offset),
                    "textcoords": "offset points",
                    "ha": "center",
                    "va": "center",
                }
                panel.annotate(plain_text(text), drawing.position[node], **placement, fontsize=size, bbox=box, zorder=5)
                break
