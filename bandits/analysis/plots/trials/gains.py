"""Paired differences from the reference variant of a neural run, with confidence intervals, by metric and task."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from ....errors import NotLogged
from ....text.labels import prefixed
from ...results.grouping import grouped
from ...results.trial_log import NeuralLog
from ...results.trials.variants import Variant
from ...statistics.comparison import Gain, gains_over, reference_of
from ..style import line_style, plain_text, wrapped

if TYPE_CHECKING:
    from matplotlib.figure import Figure


_ROW, _LINE = 0.24, 0.11  # inches of a variant, and of each further line of its label
_LETTERS = 44  # of a line of a label
_LABELS, _PANEL = 2.6, 2.4  # inches beside each other
_ACROSS = 4  # panels beside each other, at most
_FAR = 6  # a variant this many times as far from the reference as half of them are stands at the edge

Panel = tuple[str, str, dict[str, Gain]]  # a metric, the reference, and how much better others are


def draw_gains(opened: NeuralLog) -> Figure:
    """Paired difference of each variant to the reference of its task, with its 95 % interval; right of 0 is better.

    Of each task a panel for each metric of which it is known which way is better. Controls are grey squares; where an
    variant lies far outside, an arrow at the edge says where. Hollow dots are not separated from the reference at 5 %,
    corrected by Holm.

    Raises:
        NotLogged: The run has no reference.
    """
    from ..figure import Figure as Drawing

    tasks = _panels(opened)
    if not tasks:
        raise NotLogged("this run has no reference variant to compare the others with")
    most = max(map(len, tasks.values()))
    across = math.ceil(most / math.ceil(most / _ACROSS))
    width = _LABELS + _PANEL * across
    lines = []
    for task, panels in tasks.items():
        title = wrapped(_title(task, panels), int(12 * width))
        for i in range(0, len(panels), across):
            lines.append((task, panels[i : i + across], title))
            title = ""  # only the first line of a task has one
    variants = {
        task: [variant for variant in opened.variants() if variant.task == task and _is_drawn(variant, tasks[task])]
        for task in tasks
    }
    labels = {task: [wrapped(variant.label, _LETTERS) for variant in variants[task]] for task in tasks}
    room = {task: _ROW + _LINE * max(label.count("\n") for label in labels[task]) for task in tasks}  # of every row
    heights = [room[task] * len(labels[task]) + 0.7 + 0.2 * len(title.splitlines()) for task, _, title in lines]
    figure = Drawing(figsize=(width, sum(heights)), layout="constrained")
    subfigures: Any = figure.subfigures(len(lines), 1, height_ratios=heights, squeeze=False)[:, 0]
    for subfigure, (task, panels, title) in zip(subfigures, lines, strict=True):
        if title:
            subfigure.suptitle(title, fontsize=9)
        axes = subfigure.subplots(1, across, sharey=True, squeeze=False)[0]
        for axis, (metric, reference, gains) in zip(axes, panels, strict=False):
            rows = [
                (y, gains[variant.label], variant.first.control)
                for y, variant in enumerate(variants[task])
                if variant.label in gains
            ]
            _draw(axis, rows)
            alone = len(_references(tasks[task])) == 1
            label = metric if alone else f"{metric}, over {reference}"
            axis.set_xlabel(wrapped(label, 30), fontsize=8)
        axes[0].set(ylim=(len(variants[task]) - 0.4, -0.6), yticks=range(len(variants[task])))
        axes[0].set_yticklabels(labels[task], fontsize=7)
        for axis in axes[len(panels) :]:
            axis.set_axis_off()
    return figure


def _references(panels: Sequence[Panel]) -> list[str]:
    return list(dict.fromkeys(reference for _, reference, _ in panels))


def _title(task: str, panels: Sequence[Panel]) -> str:
    first, *others = _references(panels)
    reference = "the reference" if others else first
    return plain_text(prefixed(task, f"better than {reference} by"))


def _is_drawn(variant: Variant, panels: Sequence[Panel]) -> bool:
    return any(variant.label in gains for _, _, gains in panels)


def _panels(opened: NeuralLog) -> dict[str, list[Panel]]:
    """Return the panels of each task: one for each metric that has a direction."""
    groups = grouped(opened.comparisons(), lambda pair: (pair.task, pair.column))
    tasks: dict[str, list[Panel]] = {}
    for (task, metric), pairs in groups.items():
        reference = reference_of(pairs)
        if reference is not None and pairs[0].judged:
            tasks.setdefault(task, []).append((metric, reference, gains_over(pairs, reference)))
    return tasks


def _draw(axis: Any, rows: Sequence[tuple[int, Gain, bool]]) -> None:
    """Draw one panel. Each row has its y coordinate, its gain, and whether it is a control."""
    left, right = _limits([gain for _, gain, control in rows if not control] or [gain for _, gain, _ in rows])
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
            beside: dict[str, Any] = {"xytext": (shift, 0), "textcoords": "offset points"}
            axis.annotate(f"{gain.mean:+.3g}", (edge, y), **beside, ha=side, va="center", fontsize=7, **style)
            continue
        if not math.isnan(gain.low):
            axis.plot([gain.low, gain.high], [y, y], **style, linewidth=1.4, solid_capstyle="butt")
        fill = style["color"] if gain.separated else "white"
        axis.plot([gain.mean], [y], marker="s" if control else "o", markersize=5, markerfacecolor=fill, **style)
    axis.set_xlim(left, right)
    axis.locator_params(axis="x", nbins=5)
    axis.tick_params(axis="x", labelsize=7)
    axis.grid(axis="x", linewidth=0.3)


def _limits(gains: Sequence[Gain]) -> tuple[float, float]:
    """Range of the intervals and 0, with a margin; variants far outside do not stretch it."""
    far = _FAR * sorted(abs(gain.mean) for gain in gains)[len(gains) // 2]
    gains = [gain for gain in gains if abs(gain.mean) <= far] or gains
    ends = [0.0, *(end for gain in gains for end in (gain.mean, gain.low, gain.high) if not math.isnan(end))]
    margin = 0.08 * (max(ends) - min(ends)) or 1.0
    return min(ends) - margin, max(ends) + margin
