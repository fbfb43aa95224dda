"""Figure of a multi-objective search: its trials and their Pareto front, for each pair of objectives."""

from __future__ import annotations

import math
from collections.abc import Sequence
from itertools import combinations
from typing import TYPE_CHECKING, Any

from ....errors import NotLogged
from ...results.grouping import group_by
from ...results.trial_log import NeuralLog
from ...results.trials.front import ScoredTrial, score_trials
from ..figure import Figure
from ..style import plain_text

if TYPE_CHECKING:
    from matplotlib.axes import Axes

_FRONT_COLOUR = "#D55E00"
_GREY = "#8C8C8C"
_MAX_COLUMNS = 3  # panels beside each other
_LOG_SCALE_RATIO = 10  # a minimised metric has a logarithmic axis if max / min reaches this ratio
_MAX_NUMBERED_TRIALS = 20  # on a longer front the trial numbers would cover each other


def draw_front(log: NeuralLog) -> Figure:
    """Draw the finished trials of a search, and number the trials on the Pareto front.

    Raises:
        NotLogged: No trial has finished.
    """
    trials = [trial for trial in score_trials(log) if trial.state == "finished"]
    if not trials:
        raise NotLogged("no trial of the search has a value: there is nothing to draw")

    goals = log.objectives
    pairs = list(combinations(goals, 2))
    columns = min(len(pairs), _MAX_COLUMNS)
    rows = math.ceil(len(pairs) / columns)
    height = 4.2 if len(pairs) == 1 else 2.8 * rows + 0.5
    figure = Figure(figsize=(8.7, height), layout="constrained")
    axes = figure.subplots(rows, columns, squeeze=False).flatten()

    for axis, (y, x) in zip(axes, pairs, strict=False):
        _draw_pair(axis, trials, x, y, staircase=len(goals) == 2)
        for side, metric in (("x", x), ("y", y)):
            values = [trial.values[metric] for trial in trials]
            is_wide = goals[metric] == "min" and min(values) > 0 and max(values) >= _LOG_SCALE_RATIO * min(values)
            better = "larger" if goals[metric] == "max" else "smaller"
            label = plain_text(f"{metric} ({better} is better)")
            scale = "log" if is_wide else "linear"
            axis.set(**{f"{side}label": label, f"{side}scale": scale})
        axis.margins(0.08)  # room for the numbers
        axis.grid(linewidth=0.3)

    for axis in axes[len(pairs) :]:
        axis.set_axis_off()
    figure.legend(*axes[0].get_legend_handles_labels(), loc="outside lower center", ncols=2, fontsize=9, frameon=False)
    return figure


def _draw_pair(axis: Axes, trials: Sequence[ScoredTrial], x: str, y: str, *, staircase: bool) -> None:
    """Draw one panel. With ``staircase``, a staircase bounds the region that the front dominates."""
    front = [trial for trial in trials if trial.front]
    others = [trial for trial in trials if not trial.front]

    def point(trial: ScoredTrial) -> tuple[float, float]:
        return trial.values[x], trial.values[y]

    if others:
        axis.plot(*zip(*map(point, others), strict=True), "o", color=_GREY, markersize=4, label="other trials")
    if front:
        line: dict[str, Any] = {"linestyle": ""}
        if staircase:
            line = {"linestyle": "-", "drawstyle": "steps-pre"}
        axis.plot(*zip(*map(point, front), strict=True), marker="o", color=_FRONT_COLOUR, label="Pareto front", **line)
    if len(front) <= _MAX_NUMBERED_TRIALS:
        for position, tied_trials in group_by(front, point).items():
            numbers = ", ".join(str(trial.front) for trial in tied_trials)
            axis.annotate(numbers, position, xytext=(4, 4), textcoords="offset points", fontsize=8, color=_FRONT_COLOUR)
