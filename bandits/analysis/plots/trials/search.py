"""Figures of a hyperparameter search: the learning curves of its trials, and the metric against each setting."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow.compute as pc

from ....errors import NotLogged
from ...results.trial_log import NeuralLog
from ...results.trials.search import RankedTrial, larger_is_better, rank_trials
from ..figure import Figure
from ..style import plain_text, wrap_text
from .axes import clip_to_unit_interval

if TYPE_CHECKING:
    from matplotlib.axes import Axes

_STYLES: dict[str, dict[str, Any]] = {
    "best": {"color": "#D55E00", "marker": "*", "markersize": 12, "linewidth": 2.2, "zorder": 4},
    "finished": {"color": "#0072B2", "marker": "o", "markersize": 5, "linewidth": 1.1, "zorder": 3},
    "stopped": {"color": "#8C8C8C", "marker": "x", "markersize": 5, "linewidth": 0.7, "zorder": 2},
}
_MAX_COLUMNS = 3  # panels beside each other
_LOG_SCALE_RATIO = 10  # an axis is logarithmic if max / min reaches this ratio


def draw_curves(log: NeuralLog) -> Figure:
    """Draw the mean of the search's metric against the step: a line for each trial, with a marker at the end.

    Raises:
        NotLogged: The metric was logged at one step only.
    """
    metric = log.search["metric"]
    trials = _list_drawable_trials(log)
    tables = [rows.filter(pc.equal(rows["metric"], metric)) for rows in (log.rows(trial.info) for trial in trials)]
    if all(len(rows["step"].unique()) < 2 for rows in tables):
        raise NotLogged(f"{metric} was logged at one step only: there is no curve to draw")

    curves = []
    for trial, rows in zip(trials, tables, strict=True):
        # Replications may log at different steps.
        by_replication = rows.to_pandas().pivot(index="step", columns="replication", values="value")
        curves.append((trial, by_replication.interpolate("index").mean(axis=1, skipna=False)))

    figure = Figure(figsize=(8.7, 3.8), layout="constrained")
    axis = figure.subplots()
    for rung in log.search.get("rungs", ()):
        axis.axvline(rung, color="black", linewidth=0.6, linestyle=":", label="rung")
    for trial, means in curves:
        axis.plot(means.index, means.to_numpy(), markevery=[-1], **_choose_style(trial))
    axis.set_xlabel("step")
    _finish_figure(figure, [axis], log, np.concatenate([means.to_numpy() for _, means in curves]).tolist())
    return figure


def draw_settings(log: NeuralLog) -> Figure:
    """Draw the last value of the search's metric in each trial, against each hyperparameter.

    Raises:
        NotLogged: No trial has a value.
    """
    trials = _list_drawable_trials(log)
    names = list(dict.fromkeys(name for trial in trials for name in trial.settings))
    if not names:
        raise NotLogged("no trial of the search has a value: there is nothing to draw")

    columns = min(len(names), _MAX_COLUMNS)
    rows = math.ceil(len(names) / columns)
    figure = Figure(figsize=(8.7, 2.8 * rows + 0.5), layout="constrained")
    axes = figure.subplots(rows, columns, sharey=True, squeeze=False).flatten()
    for axis, name in zip(axes, names, strict=False):
        with_setting = [trial for trial in trials if name in trial.settings]
        positions = _place_values(axis, [trial.settings[name] for trial in with_setting])
        for trial, x in zip(with_setting, positions, strict=True):
            axis.plot([x], [trial.mean], linestyle="", **_choose_style(trial))
            if trial.replications > 1:
                colour = _choose_style(trial)["color"]
                axis.plot([x, x], [trial.low, trial.high], color=colour, linewidth=0.8, scaley=False)
        axis.set_xlabel(plain_text(name))

    for axis in axes[len(names) :]:
        axis.set_axis_off()
    _finish_figure(figure, axes, log, [trial.mean for trial in trials])
    return figure


def _list_drawable_trials(log: NeuralLog) -> list[RankedTrial]:
    return [trial for trial in rank_trials(log) if trial.state in _STYLES]


def _choose_style(trial: RankedTrial) -> dict[str, Any]:
    kind = "best" if trial.is_best else trial.state
    return _STYLES[kind] | {"label": kind}


def _place_values(axis: Axes, values: Sequence[Any]) -> Sequence[float]:
    """Return the x coordinates of a parameter's values, and set the scale and ticks of the axis."""
    if all(type(value) in (int, float) for value in values):
        if min(values) > 0 and max(values) >= _LOG_SCALE_RATIO * min(values):
            axis.set_xscale("log")
        elif all(type(value) is int for value in values):
            axis.locator_params(axis="x", integer=True)
        return values

    names = sorted(set(map(str, values)))
    rotation: dict[str, Any] = {}
    if len("".join(names)) > 24:
        rotation = {"rotation": 30, "ha": "right"}
    axis.set_xticks(range(len(names)), [wrap_text(name, 24) for name in names], fontsize=8, **rotation)
    axis.set_xlim(-0.5, len(names) - 0.5)
    return [names.index(str(value)) for value in values]


def _finish_figure(figure: Figure, axes: Any, log: NeuralLog, values: list[float]) -> None:
    """Scale and name the y axis, and add one legend of the kinds of trials."""
    larger = larger_is_better(log)
    finite = [value for value in values if math.isfinite(value)]
    if not larger and min(finite) > 0 and max(finite) >= _LOG_SCALE_RATIO * min(finite):
        axes[0].set_yscale("log")
    clip_to_unit_interval(axes[0], finite)
    better = "larger" if larger else "smaller"
    axes[0].set_ylabel(plain_text(f"{log.search['metric']} ({better} is better)"))
    for axis in axes:
        axis.grid(axis="y", linewidth=0.3)
    handles = {label: line for axis in axes for line, label in zip(*axis.get_legend_handles_labels(), strict=True)}
    figure.legend(handles.values(), handles, loc="outside lower center", ncols=len(handles), fontsize=9, frameon=False)
