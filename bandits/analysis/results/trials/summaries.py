"""Tables of a `NeuralLog`: means of variants, comparisons of variants, and the best of several."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np
import pyarrow.compute as pc

from ....errors import BadParameter, NotLogged, did_you_mean
from ....text.comparisons import describe_failure
from ...statistics.comparison import LARGER_IS_BETTER, Comparison, compare_samples
from ...statistics.intervals import Method
from ..grouping import group_by
from .data_names import SUBSET_MARK
from .records import TrialRecords
from .variants import Variant, find_references, flatten_parameters

if TYPE_CHECKING:
    import pandas as pd


_COLUMNS = ["cell", "trial", "task", "metric", "step", "replications", "items", "networks", "mean", "low", "high"]
_COLUMNS += ["sd", "median", "shared", "count", "seconds"]
_WELL_KNOWN = ("reward", "accuracy", "psnr", "ssim")  # the most informative first


def summary(
    log: TrialRecords, at: int | None = None, level: float = 0.95, method: Method = "t", *, metric: str | None = None
) -> pd.DataFrame:
    """Return the mean of each metric for each variant, with its interval: one row per variant and metric.

    Trials that differ only in the seed of their networks are one variant. The interval is for the mean over items and
    networks: see `bandits.analysis.statistics.crossed`.

    Args:
        log: The log of the run.
        at: Step to summarise; by default the last step of each metric. Metrics without a value at this step are left
            out.
        level: Confidence level of the interval for the mean.
        method: For trials without shared items or networks: "t", "normal" or "bootstrap"; see
            `bandits.analysis.statistics.intervals.mean_interval`.
        metric: Only this metric.

    Raises:
        NotLogged: Nothing was logged at that step, or no trial has the metric.

    Returns:
        Columns cell (the first of the variant), trial, task, metric, step, replications, items, networks, mean, low,
        high, sd, median, shared (whether replications share items or networks, so that the interval is from
        `bandits.analysis.statistics.crossed`), count (whether the metric measures work) and seconds (the running time
        of a replication).
    """
    import pandas as pd

    rows = []
    missing_error = None
    variants = log.variants(at)
    cost_metrics = _find_cost_metrics(log, variants)
    check_metric(metric, list_metrics(log, *variants))

    for variant in variants:
        for name in list_metrics(log, variant):
            if metric not in (None, name):
                continue
            try:
                values = log.variant_values(variant, name, at)
            except NotLogged as error:
                missing_error = error
                continue
            row = {
                "cell": variant.first.key,
                "trial": variant.label,
                "task": variant.task,
                "metric": name,
                "step": values.step,
            }
            row |= values.summary(level, method)
            rows.append(row | {"count": name in cost_metrics, "seconds": variant.seconds})

    if missing_error is not None and not rows:
        raise NotLogged(f"nothing was logged at step {at}") from missing_error
    log.warn_of_omissions(at, [metric] if metric else list_metrics(log, *variants))
    return pd.DataFrame(rows, columns=_COLUMNS)


def compare(
    log: TrialRecords,
    metric: str | None = None,
    at: int | None = None,
    *,
    against: str | None = None,
    alpha: float = 0.05,
    level: float = 0.95,
) -> pd.DataFrame:
    """Compare the variants of each task with one variant, or compare every pair: one row per pair.

    Trials with the same seed are compared with the paired t test, on the replications that both have finished. If
    replications share items and networks, the pairs take this into account: see `bandits.analysis.statistics.crossed`.
    p-values have Holm's correction for the comparisons of one metric and task. The trials declare which metrics are
    ``larger_is_better`` or ``smaller_is_better``. For other metrics, the lower variant comes first, and none is called
    better. Counts are not compared.

    Args:
        log: The log of the run.
        metric: The metric; by default, every metric that two variants logged.
        at: Step; by default the last step of each metric.
        against: Label of the variant to compare with, or a part of the label; "all" for every pair. By default, the
            experiment decides.
        alpha: Largest probability of separating any equal pair of a metric and task.
        level: Confidence level of each pair's interval.

    Returns:
        The fields of `bandits.analysis.statistics.comparison.Comparison`. The variants are ``agent`` and ``other``,
        ``environment`` contains metric and task, and ``line`` is the comparison in words.

    Raises:
        NotLogged: No two variants of a task have logged the metric.
        BadParameter: There is no such variant, or the metric is a count.
    """
    import pandas as pd

    pairs = comparisons(log, metric, at, against=against, alpha=alpha, level=level)
    return pd.DataFrame([pair.as_row() for pair in pairs])


def comparisons(
    log: TrialRecords,
    metric: str | None = None,
    at: int | None = None,
    *,
    against: str | None = None,
    alpha: float = 0.05,
    level: float = 0.95,
) -> list[Comparison]:
    """Return the comparisons of `compare` as objects."""
    variants = log.variants(at)
    variant_metrics = [_find_metrics_at(log, variant, at) or list_metrics(log, variant) for variant in variants]
    cost_metrics = _find_cost_metrics(log, variants)
    all_metrics = [*rank_metrics(log, variants), *sorted(cost_metrics)]
    check_metric(metric, all_metrics)
    if metric in cost_metrics:
        raise BadParameter(f"'{metric}' measures work, so it is not compared: 'bandits show' prints it")

    references = find_references(variants, against)
    tasks = group_by(range(len(variants)), lambda i: variants[i].first.asked).values()
    pairs: list[Comparison] = []
    if metric is None:
        metrics = [name for name in all_metrics if name not in cost_metrics]
    else:
        metrics = [metric]
    for metric_name in metrics:
        for task in tasks:
            members = [i for i in task if metric_name in variant_metrics[i]]
            reference = next((variants[i].label for i in members if i in references), None)
            if len(members) > 1 and not (references and reference is None):
                pairs += compare_variants(log, [variants[i] for i in members], metric_name, at, reference, alpha, level)
    if not pairs:
        raise NotLogged("nothing to compare: no metric was logged by two trials of one task")
    log.warn_of_omissions(at, metrics)
    return pairs


def compare_variants(
    log: TrialRecords,
    variants: Sequence[Variant],
    metric: str,
    at: int | None,
    against: str | None,
    alpha: float,
    level: float,
) -> list[Comparison]:
    """Compare the variants of one task by one metric."""
    values = [log.variant_values(variant, metric, at) for variant in variants]
    better = direction(metric, variants)
    last = max(sample.step for sample in values)
    task = variants[0].task
    title = f"{metric}, {task}" if task else metric
    same_step = len({sample.step for sample in values}) == 1
    when = f"step {last}" if same_step else "the last step"

    pairs = compare_samples(
        title,
        [sample.sample(variant.label, variant.first.seed) for variant, sample in zip(variants, values, strict=True)],
        t=last,
        horizon=last,
        column=metric,
        alpha=alpha,
        level=level,
        larger_is_better=better == "larger",
        when=when,
        judged=better is not None,
        against=against,
    )
    failed = {variant.label for variant in variants if log.has_failed(variant)}
    return [
        replace(pair, task=task, caveat=describe_failure(pair.agent) if pair.separated and pair.agent in failed else "")
        for pair in pairs
    ]


def best(log: TrialRecords, metric: str, by: Sequence[str] = (), at: int | None = None) -> pd.DataFrame:
    """Return the variant with the best mean for each task, and for each value of the parameters in ``by``.

    Use this to tune parameters. The best of many means is too optimistic, so evaluate the variant on other data.

    Args:
        log: The log of the run.
        metric: The metric that decides. The trials declare whether more or less is better.
        by: Parameters such as ["method", "steps"]: the best variant is chosen for each of their values.
        at: Step; by default the last.

    Returns:
        Rows of `summary`, with the number of ``candidates``.

    Raises:
        NotLogged: No trial has the metric.
        BadParameter: No trial has such a parameter, or the metric's direction is unknown.
    """
    variants = log.variants(at)
    check_metric(metric, list_metrics(log, *variants))
    better = direction(metric, variants)
    if better is None:
        raise BadParameter(
            f"cannot tell whether to minimise or maximise {metric}: list it in larger_is_better or smaller_is_better "
            "of the trial's class"
        )
    names = sorted({name for variant in variants for name in flatten_parameters(variant)})
    for name in by:
        if name not in names:
            raise BadParameter(f"no trial of this run has the parameter '{name}'.{did_you_mean(name, names)}")

    table = summary(log, at, metric=metric)
    group_keys = {
        variant.first.key: str([variant.first.asked, *(flatten_parameters(variant).get(name) for name in by)])
        for variant in variants
    }
    worst = -np.inf if better == "larger" else np.inf
    has_failed = table["cell"].isin([variant.first.key for variant in variants if log.has_failed(variant)])
    means = table["mean"].mask(has_failed).fillna(worst)  # NaN or a failure is no better than any number
    groups = means.groupby(table["cell"].map(group_keys), sort=False)
    rows = groups.idxmax() if better == "larger" else groups.idxmin()
    return table.loc[rows].assign(candidates=groups.size().to_numpy()).reset_index(drop=True)


def rank_metrics(log: TrialRecords, variants: Sequence[Variant]) -> list[str]:
    """Return the logged metrics by importance: the search's objectives, the headline, then metrics with a direction."""
    headline = [name for variant in variants for name in variant.first.headline]
    with_direction = [
        name for variant in variants for name in (*variant.first.larger_is_better, *variant.first.smaller_is_better)
    ]
    by_importance = dict.fromkeys((*_list_objectives(log), *headline, *_WELL_KNOWN, *with_direction))
    order = {name: i for i, name in enumerate(by_importance)}
    logged = set(list_metrics(log, *variants))
    return sorted(logged - _find_cost_metrics(log, variants), key=lambda name: (order.get(name, len(order)), name))


def find_primary_metric(log: TrialRecords, variants: Sequence[Variant]) -> tuple[str, str] | None:
    """Return the most important metric of a task and its `direction`; None if the direction is unknown.

    No metric decides a search with several objectives.
    """
    if log.objectives:
        return None
    metric = next(iter(rank_metrics(log, variants)), "")
    if better := direction(metric, variants):
        return metric, better
    return None


def direction(metric: str, variants: Sequence[Variant]) -> str | None:
    """Return whether "larger" or "smaller" is better; None if the metric's direction is unknown."""
    if SUBSET_MARK in metric and any(variant.first.data_parameter for variant in variants):
        metric = metric.partition(SUBSET_MARK)[0]
    if any(metric in variant.first.larger_is_better for variant in variants):
        return "larger"
    if any(metric in variant.first.smaller_is_better for variant in variants):
        return "smaller"
    if metric in LARGER_IS_BETTER:  # a declaration counts for more than a well-known name
        return "larger"
    return None


def _list_objectives(log: TrialRecords) -> list[str]:
    """Return the metrics that `bandits tune` optimised."""
    if not log.search:
        return []
    return list(log.objectives) or [log.search["metric"]]


def _find_cost_metrics(log: TrialRecords, variants: Sequence[Variant]) -> set[str]:
    """Return the metrics that measure work, except the objectives of a search."""
    return {name for variant in variants for name in variant.first.counts} - set(_list_objectives(log))


def list_metrics(log: TrialRecords, *variants: Variant) -> list[str]:
    """Return the metrics that any of the variants has logged."""
    return sorted({metric for variant in variants for trial in variant.trials for metric in log.metrics(trial)})


def _find_metrics_at(log: TrialRecords, variant: Variant, at: int | None) -> set[str]:
    """Return the metrics that a variant has at a step; none without a step."""
    if at is None:
        return set()
    tables = map(log.rows, variant.trials)
    return {metric for rows in tables for metric in rows.filter(pc.equal(rows["step"], at))["metric"].to_pylist()}


def check_metric(metric: str | None, known_metrics: Sequence[str]) -> None:
    """Reject a metric that no trial logged."""
    if metric is not None and metric not in known_metrics:
        raise NotLogged(
            f"no trial has the metric '{metric}'.{did_you_mean(metric, known_metrics)} There are: {list(known_metrics)}"
        )
