"""Learning curves for the report of a neural run."""

from __future__ import annotations

from typing import TYPE_CHECKING

from ...results.cells import group_by_environment
from ...results.trial_log import NeuralLog
from ...results.trials.claims import group_by_task, sort_best_first
from ...results.trials.metric_log import MetricLog, list_curves
from ..kinds.against import MAX_PANELS
from ..kinds.regret import draw_regret

if TYPE_CHECKING:
    from matplotlib.figure import Figure

MAX_CURVES = 12  # per panel


def draw_steps(opened: NeuralLog) -> Figure:
    """Draw each metric that was logged at several steps, for the best variants of each task.

    ``opened`` is the log of the run.

    Raises:
        NotLogged: Every metric was logged once.
    """
    tasks = group_by_task(opened.variants())
    best = [variant for task in tasks for variant in sort_best_first(opened, task)[:MAX_CURVES]]
    log = MetricLog(opened, list_curves(opened))._round_labels().select([variant.first.trial for variant in best])
    return draw_regret(log, environments=list(group_by_environment(log.cells))[:MAX_PANELS])
