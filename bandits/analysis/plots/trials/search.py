"""Figures of a hyperparameter search: the learning curves of its trials, and the metric against each setting."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow.compute as pc

from ....errors import NotLogged
from ...results.trial_log import NeuralLog
from ...results.trials.search import Ranked, larger_is_better, ranking
from ..style import plain_text, wrapped
from .axes import keep_within_share

if TYPE_CHECKING:
    from matplotlib.figure import Figure

_STYLES: dict[str, dict[str, Any]] = {
    "best": {"color": "#D55E00", "marker": "*", "markersize": 12, "linewidth": 2.2, "zorder": 4},
    "finished": {"color": "#0072B2", "marker": "o", "markersize": 5, "linewidth": 1.1, "zorder": 3},
    "stopped": {"color": "#8C8C8C", "marker": "x", "markersize": 5, "linewidth": 0.7, "zorder": 2},
}
_ACROSS = 3  # panels beside each other
_WIDE = 10  # largest over smallest value from which an axis is logarithmic


def draw_curves(opened: NeuralLog) -> Figure:
    """The mean of the search's metric against the step, a line for each trial, with a mark where it ended.

    Raises:
        NotLogged: The metric was logged at one step only.
    """
    from ..figure import Figure as Drawing

    metric = opened.search["metric"]
    curves = []
    for trial in _drawn(opened):
        rows = opened.rows(trial.facts)
        rows = rows.filter(pc.equal(rows["metric"], metric)).to_pandas()
        each = rows.pivot(index="step", columns="replication", values="value")  # they may log at different steps
        curves.append((trial, each.interpolate("index").mean(axis=1, skipna=False)))
    if all(len(means) < 2 for _, means in curves):
        raise NotLogged(f"{metric} was logged at one step only: there is no curve to draw")
    figure = Drawing(figsize=(8.7, 3.8), layout="constrained")
    axis = figure.subplots()
    for rung in opened.search.get("rungs", ()):
        axis.axvline(rung, color="black", linewidth=0.6, linestyle=":", label="rung")
    for trial, means in curves:
        axis.plot(means.index, means.to_numpy(), markevery=[-1], **_style(trial))
    axis.set_xlabel("step")
    _finish(figure, [axis], opened, np.concatenate([means.to_numpy() for _, means in curves]).tolist())
    return figure


def draw_settings(opened: NeuralLog) -> Figure:
    """The last value of the search's metric in each trial, against each hyperparameter.

    Raises:
        NotLogged: No trial has a value.
    """
    from ..figure import Figure as Drawing

    trials = _drawn(opened)
    names = list(dict.fromkeys(name for trial in trials for name in trial.settings))
    if not names:
        raise NotLogged("no trial of the search has a value: there is nothing to draw")
    across = min(len(names), _ACROSS)
    rows = math.ceil(len(names) / across)
    figure = Drawing(figsize=(8.7, 2.8 * rows + 0.5), layout="constrained")
    axes = figure.subplots(rows, across, sharey=True, squeeze=False).flatten()
    for axis, name in zip(axes, names, strict=False):
        having = [trial for trial in trials if name in trial.settings]
        for trial, x in zip(having, _positions(axis, [trial.settings[name] for trial in having]), strict=True):
            axis.plot([x], [trial.mean], linestyle="", **_style(trial))
            axis.plot([x, x], [trial.low, trial.high], color=_style(trial)["color"], linewidth=0.8, scaley=False)
        axis.set_xlabel(plain_text(name))
    for axis in axes[len(names) :]:
        axis.set_axis_off()
    _finish(figure, axes, opened, [trial.mean for trial in trials])
    return figure


def _drawn(opened: NeuralLog) -> list[Ranked]:
    return [trial for trial in ranking(opened) if trial.state in _STYLES]


def _style(trial: Ranked) -> dict[str, Any]:
    kind = "best" if trial.is_best else trial.state
    return _STYLES[kind] | {"label": kind}


def _positions(axis: Any, values: Sequence[Any]) -> Sequence[float]:
    """Return the x coordinates of a parameter's values, and set the scale and ticks of the axis."""
    if all(type(value) in (int, float) for value in values):
        if min(values) > 0 and max(values) >= _WIDE * min(values):
            axis.set_xscale("log")
        elif all(type(value) is int for value in values):
            axis.locator_params(axis="x", integer=True)
        return values
    names = sorted(set(map(str, values)))
    slanted: dict[str, Any] = {}
    if len("".join(names)) > 24:
        slanted = {"rotation": 30, "ha": "right"}
    axis.set_xticks(range(len(names)), [wrapped(name, 24) for name in names], fontsize=8, **slanted)
    axis.set_xlim(-0.5, len(names) - 0.5)
    return [names.index(str(value)) for value in values]


def _finish(figure: Figure, axes: Any, opened: NeuralLog, values: list[float]) -> None:
    """Scale and name the y axis, and add one legend of the kinds of trials."""
    larger = larger_is_better(opened)
    finite = [value for value in values if math.isfinite(value)]
    if not larger and min(finite) > 0 and max(finite) >= _WIDE * min(finite):
        axes[0].set_yscale("log")
    keep_within_share(axes[0], finite)
    better = "larger" if larger else "smaller"
    axes[0].set_ylabel(plain_text(f"{opened.search['metric']} ({better} is better)"))
    for axis in axes:
        axis.grid(axis="y", linewidth=0.3)
    handles = {label: line for axis in axes for line, label in zip(*axis.get_legend_handles_labels(), strict=True)}
    figure.legend(handles.values(), handles, loc="outside lower center", ncols=len(handles), fontsize=9, frameon=False)
