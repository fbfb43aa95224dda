"""Metrics of a head's predictions, as GLUE defines them. Each is computed on all evaluated rows together."""

from __future__ import annotations

import math
import warnings

from scipy.stats import pearsonr, spearmanr
from sklearn.metrics import f1_score, matthews_corrcoef
from torch import Tensor

from .task import Task


def list_metrics(task: Task) -> tuple[str, ...]:
    """Return the names of the metrics of a task, first the one that decides by default."""
    if task.is_regression:
        return ("pearson", "loss", "spearman")
    return ("accuracy", "loss", "f1", "matthews") if task.classes else ("loss", "token_accuracy")


def score_predictions(task: Task, outputs: Tensor, targets: Tensor) -> dict[str, float]:
    """Return the correlations of scores, or F1 and Matthews' correlation of classes.

    With two classes, F1 is that of the second class; with more, it is the mean over the classes. A constant prediction
    has the correlation 0, and a diverged model has NaN.
    """
    if not outputs.isfinite().all():
        return dict.fromkeys(("pearson", "spearman") if task.is_regression else ("f1", "matthews"), math.nan)

    if task.is_regression:
        pair = outputs[:, 0].double().numpy(), targets.double().numpy()
        if min(len(set(values)) for values in pair) < 2:
            return {"pearson": 0.0, "spearman": 0.0}
        return {"pearson": float(pearsonr(*pair).statistic), "spearman": float(spearmanr(*pair).statistic)}

    predicted = outputs.argmax(1)
    average = "binary" if len(task.classes) == 2 else "macro"
    with warnings.catch_warnings(action="ignore", category=UserWarning):  # of few rows with one label, or many labels
        f1 = f1_score(targets, predicted, average=average, zero_division=0)
        return {"f1": float(f1), "matthews": float(matthews_corrcoef(targets, predicted))}
