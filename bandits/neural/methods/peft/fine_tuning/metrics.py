"""Metrics of predictions: those of GLUE, and exact match. Each is computed on all evaluated rows together."""

from __future__ import annotations

import math
import warnings
from typing import NamedTuple

import torch
from scipy.stats import pearsonr, spearmanr
from sklearn.metrics import f1_score, matthews_corrcoef
from torch import Tensor

from .task import Task


class Tally(NamedTuple):
    """The outcome of one forward pass in an evaluation.

    Attributes:
        rows: The numbers of the rows.
        loss: The sum of the losses of all targets.
        n_targets, n_hits: Numbers of targets, and of those that the largest output predicts.
        n_exact: Number of rows whose whole answer is predicted.
        outputs: The outputs of the head; empty for language modelling.
    """

    rows: Tensor
    loss: float
    n_targets: int
    n_hits: int
    n_exact: int
    outputs: Tensor


def list_metrics(task: Task) -> tuple[str, ...]:
    """Return the names of the metrics of a task, first the one that decides by default."""
    if task.is_regression:
        return ("pearson", "loss", "spearman")
    if task.answer_spans is not None:
        return ("loss", "token_accuracy", "exact_match")
    return ("accuracy", "loss", "f1", "matthews") if task.classes else ("loss", "token_accuracy")


def count_exact_matches(is_hit: Tensor, spans: Tensor) -> int:
    """Count the rows of ``is_hit`` (n, length) that are true from the start to the stop of their span (n, 2).

    Greedy decoding gives an answer exactly if each of its tokens is the likeliest one after the true earlier tokens.
    """
    return sum(
        int(row[start:stop].sum()) == stop - start for row, (start, stop) in zip(is_hit, spans.tolist(), strict=True)
    )


def compute_metrics(task: Task, tallies: list[Tally], spread: float) -> dict[str, float]:
    """Return the metrics over all targets of some passes. ``spread`` restores the units of standardised scores."""
    rows = torch.cat([tally.rows for tally in tallies])
    loss = 0.0
    for tally in tallies:  # the rounding of `sum` depends on the version of Python
        loss += tally.loss

    scores = {}
    if task.n_outputs:
        scores = score_predictions(task, torch.cat([tally.outputs for tally in tallies]), task.y[rows])
    if task.is_regression:
        return {"loss": loss / len(rows) * spread**2, **scores}

    n_targets = sum(tally.n_targets for tally in tallies)
    shares = {"accuracy" if task.classes else "token_accuracy": sum(tally.n_hits for tally in tallies) / n_targets}
    if task.answer_spans is not None:
        shares["exact_match"] = sum(tally.n_exact for tally in tallies) / len(rows)
    if not math.isfinite(loss):
        shares = dict.fromkeys(shares, math.nan)
    return {"loss": loss / n_targets, **shares, **scores}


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
