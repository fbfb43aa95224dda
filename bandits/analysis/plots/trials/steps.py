"""Figure of neural runs: metrics against steps."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow.compute as pc
from numpy.typing import NDArray

from ....errors import NotLogged
from ...results.trial_log import NeuralLog, TrialFacts
from ...results.trials.claims import best_first
from ...statistics.intervals import mean_interval
from ..style import line_style, plain_text, wrapped
from .axes import keep_within_share

if TYPE_CHECKING:
    from matplotlib.figure import Figure


MOST_NAMED = 12  # lines in a legend


def draw_steps(opened: NeuralLog) -> Figure:
    """Mean of each metric that was logged at several steps, with its pointwise 95 % interval, against the step.

    Of many trials the best are named, and the others are grey lines.

    Raises:
        NotLogged: Every metric was logged once.
    """
    from ..figure import Figure as Drawing

    curves: dict[str, list[tuple[str, NDArray[Any], Any]]] = {}
    labels = opened.short_labels()[0]
    for facts in opened.trials:
        for metric, (steps, values) in _series(opened, facts).items():
            curves.setdefault(metric, []).append((labels[facts.cell], steps, mean_interval(values)))
    if not curves:
        raise NotLogged("every metric was logged at one step only: there is no curve to draw")
    names = list(labels.values())
    if len(names) > MOST_NAMED:
        best = [labels[facts.cell] for variant in best_first(opened, opened.variants()) for facts in variant.trials]
        names = best[: MOST_NAMED // 2]
    figure = Drawing(figsize=(8.7, 3.2 * len(curves) + 0.3), layout="constrained")
    for axis, (metric, lines) in zip(figure.subplots(len(curves), squeeze=False)[:, 0], curves.items(), strict=True):
        for trial, steps, interval in lines:
            if trial not in names:
                axis.plot(steps, interval.mean, color="#BBBBBB", linewidth=0.6, zorder=1)
                continue
            style = line_style(names.index(trial))
            axis.plot(steps, interval.mean, label=wrapped(trial, 40), **style)
            axis.fill_between(steps, interval.low, interval.high, color=style["color"], alpha=0.2, linewidth=0)
        axis.set(xlabel="step", ylabel=plain_text(metric))
        keep_within_share(axis, np.concatenate([interval.mean for _, _, interval in lines]))
        if any(trial in names for trial, _, _ in lines):
            axis.legend(fontsize=8, loc="upper left", bbox_to_anchor=(1, 1), frameon=False)
    return figure


def _series(opened: NeuralLog, facts: TrialFacts) -> dict[str, tuple[NDArray[Any], NDArray[Any]]]:
    """Return steps (S,) and values (R, S) of each metric with several steps that all finished replications share."""
    rows = opened.rows(facts)
    series = {}
    for metric in opened.metrics(facts):
        mine = rows.filter(pc.equal(rows["metric"], metric))
        steps, logged = np.unique(mine["step"].to_numpy(), return_counts=True)
        if len(steps) > 1 and (logged == logged[0]).all():
            order = np.lexsort((mine["step"].to_numpy(), mine["replication"].to_numpy()))
            series[metric] = (steps, mine["value"].to_numpy()[order].reshape(-1, len(steps)))
    return series
