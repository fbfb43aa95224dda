"""Paired differences from the reference variant of a neural run, with confidence intervals, by metric and task."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ....errors import NotLogged
from ....text.labels import add_prefix
from ...results.grouping import group_by
from ...results.trial_log import NeuralLog
from ...results.trials.search import has_too_many_pairs
from ...results.trials.variants import Variant
from ...statistics.comparison import Gain, gains_over, reference_of
from ..figure import Figure
from ..style import line_style, plain_text, wrap_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes


_ROW_HEIGHT = 0.24  # height of a variant's row, in inches
_LINE_HEIGHT = 0.11  # height of each further line of a label, in inches
_LABEL_CHARACTERS = 44  # characters per line of a label
_LABEL_WIDTH = 2.6  # width of the labels, in inches
_PANEL_WIDTH = 2.4  # width of a panel, in inches
_MAX_COLUMNS = 4
_OUTLIER_FACTOR = 6  # a gain above this multiple of the median absolute gain is drawn at the edge

Panel = tuple[str, str, dict[str, Gain]]  # metric, reference variant, and each other variant's gain


def draw_gains(opened: NeuralLog) -> Figure:
    """Draw each variant's paired difference from the task's reference, with a 95 % interval. Right of 0 is better.

    Each task has a panel for each metric with a known direction. Controls are grey squares. An outlier is an arrow at
    the edge, with its value. Hollow dots do not differ significantly from the reference (5 %, Holm's correction).
    ``opened`` is the log of the run.

    Raises:
        NotLogged: The run has no reference.
    """
    tasks = {} if has_too_many_pairs(opened) else _collect_panels(opened)
    if not tasks:
        raise NotLogged("this run has no reference variant to compare the others with")

    max_panels = max(map(len, tasks.values()))
    columns = math.ceil(max_panels / math.ceil(max_panels / _MAX_COLUMNS))
    width = _LABEL_WIDTH + _PANEL_WIDTH * columns
    figure_rows = []
    for task, panels in tasks.items():
        title = wrap_text(_format_title(task, panels), int(12 * width))
        for i in range(0, len(panels), columns):
            figure_rows.append((task, panels[i : i + columns], title))
            title = ""  # only the first row of a task has a title

    variants = {
        task: [variant for variant in opened.variants() if variant.task == task and _is_drawn(variant, tasks[task])]
        for task in tasks
    }
    labels = {task: [wrap_text(variant.label, _LABEL_CHARACTERS) for variant in variants[task]] for task in tasks}
    row_heights = {
        task: _ROW_HEIGHT + _LINE_HEIGHT * max(label.count("\n") for label in labels[task]) for task in tasks
    }
    heights = [
        row_heights[task] * len(labels[task]) + 0.7 + 0.2 * len(title.splitlines()) for task, _, title in figure_rows
    ]

    figure = Figure(figsize=(width, sum(heights)), layout="constrained")
    subfigures: Any = figure.subfigures(len(figure_rows), 1, height_ratios=heights, squeeze=False)[:, 0]
    for subfigure, (task, panels, title) in zip(subfigures, figure_rows, strict=True):
        if title:
            subfigure.suptitle(title, fontsize=9)
        axes = subfigure.subplots(1, columns, sharey=True, squeeze=False)[0]
        for axis, (metric, reference, gains) in zip(axes, panels, strict=False):
            rows = [
                (y, gains[variant.label], variant.first.control)
                for y, variant in enumerate(variants[task])
                if variant.label in gains
            ]
            _draw_panel(axis, rows)
            one_reference = len(_list_references(tasks[task])) == 1
            label = metric if one_reference else f"{metric}, over {reference}"
            axis.set_xlabel(wrap_text(label, 30), fontsize=8)
        axes[0].set(ylim=(len(variants[task]) - 0.4, -0.6), yticks=range(len(variants[task])))
        axes[0].set_yticklabels(labels[task], fontsize=7)
        for axis in axes[len(panels) :]:
            axis.set_axis_off()
    return figure


def _list_references(panels: Sequence[Panel]) -> list[str]:
    return list(dict.fromkeys(reference for _, reference, _ in panels))


def _format_title(task: str, panels: Sequence[Panel]) -> str:
    first, *others = _list_references(panels)
    reference = "the reference" if others else first
    return plain_text(add_prefix(task, f"better than {reference} by"))


def _is_drawn(variant: Variant, panels: Sequence[Panel]) -> bool:
    return any(variant.label in gains for _, _, gains in panels)


def _collect_panels(log: NeuralLog) -> dict[str, list[Panel]]:
    """Return the panels of each task: one for each metric that has a direction."""
    groups = group_by(log.comparisons(), lambda pair: (pair.task, pair.column))
    tasks: dict[str, list[Panel]] = {}
    for (task, metric), pairs in groups.items():
        reference = reference_of(pairs)
        if reference is not None and pairs[0].judged:
            tasks.setdefault(task, []).append((metric, reference, gains_over(pairs, reference)))
    return tasks


def _draw_panel(axis: Axes, rows: Sequence[tuple[int, Gain, bool]]) -> None:
    """Draw one panel. Each row is a tuple (y coordinate, gain, is_control)."""
    left, right = _choose_limits([gain for _, gain, control in rows if not control] or [gain for _, gain, _ in rows])
    axis.axvline(0, color="black", linewidth=0.8)
    colour = line_style(0)["color"]
    for y, gain, control in rows:
        style: dict[str, Any] = {"color": "#7F7F7F" if control else colour}
        if not left <= gain.mean <= right:
            if gain.mean > right:
                edge, side, arrow, shift = right, "right", ">", -8
            else:
                edge, side, arrow, shift = left, "left", "<", 8
            axis.plot([edge], [y], marker=arrow, **style, clip_on=False)
            placement: dict[str, Any] = {"xytext": (shift, 0), "textcoords": "offset points"}
            axis.annotate(f"{gain.mean:+.3g}", (edge, y), **placement, ha=side, va="center", fontsize=7, **style)
            continue

        if not math.isnan(gain.low):
            axis.plot([gain.low, gain.high], [y, y], **style, linewidth=1.4, solid_capstyle="butt")
        fill = style["color"] if gain.separated else "white"
        shape = "s" if control else "o"
        axis.plot([gain.mean], [y], marker=shape, markersize=5, markerfacecolor=fill, **style)

    axis.set_xlim(left, right)
    axis.locator_params(axis="x", nbins=5)
    axis.tick_params(axis="x", labelsize=7)
    axis.grid(axis="x", linewidth=0.3)


def _choose_limits(gains: Sequence[Gain]) -> tuple[float, float]:
    """Return x limits that contain 0 and all intervals, with a margin. Outliers are ignored."""
    threshold = _OUTLIER_FACTOR * sorted(abs(gain.mean) for gain in gains)[len(gains) // 2]
    gains = [gain for gain in gains if abs(gain.mean) <= threshold] or gains
    ends = [0.0, *(end for gain in gains for end in (gain.mean, gain.low, gain.high) if not math.isnan(end))]
    margin = 0.08 * (max(ends) - min(ends)) or 1.0
    return min(ends) - margin, max(ends) + margin
