"""Tables of a `NeuralLog`: means of arms, comparisons of arms, and the best of several."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from ...errors import BadParameter, NotLogged, did_you_mean
from ...statistics.comparison import LARGER_IS_BETTER, Comparison, compare_samples
from ...statistics.intervals import Method
from .records import TrialRecords
from .variants import Arm, parameter, references

if TYPE_CHECKING:
    import pandas as pd


__all__ = ["best", "comparisons", "deciding", "direction", "ranked", "summary"]

_COLUMNS = ["cell", "trial", "task", "metric", "step", "replications", "items", "networks", "mean", "low", "high"]
_COLUMNS += ["sd", "median", "shared", "count", "seconds"]
_WELL_KNOWN = ("reward", "accuracy", "psnr", "ssim")  # in this order they say most


def summary(
    log: TrialRecords, at: int | None = None, level: float = 0.95, method: Method = "t", *, metric: str | None = None
) -> pd.DataFrame:
    """Return the mean of each metric for each arm, with its interval: one row per arm and metric.

    Trials that differ only in the seed of their networks are one arm. The interval is for the mean over items and
    networks: see `bandits.statistics.crossed`.

    Args:
        log: What was logged.
        at: Step to summarise; by default the last step of each metric. Metrics without a value at this step are left
            out.
        level: Confidence level of the interval for the mean.
        method: For trials without shared items or networks: "t", "normal" or "bootstrap"; see
            `bandits.statistics.intervals.mean_interval`.
        metric: Only this metric.

    Raises:
        NotLogged: Nothing was logged at that step, or no trial has the metric.

    Returns:
        Columns cell (the first cell of the arm), trial, task, metric, step, replications, items, networks, mean, low,
        high, sd, median, shared (whether replications share items or networks, so that the interval is from
        `bandits.statistics.crossed`), count (whether the metric measures work) and seconds (of a worker, per
        replication).
    """
    import pandas as pd

    rows, lacking, arms = [], None, log.arms()
    counts = _counts(log, arms)
    _known(metric, _metrics(log, *arms))
    for arm in arms:
        for name in _metrics(log, arm):
            if metric not in (None, name):
                continue
            try:
                values = log.arm_values(arm, name, at)
            except NotLogged as error:
                lacking = error
                continue
            row = {"cell": arm.first.cell, "trial": arm.label, "task": arm.task, "metric": name, "step": values.step}
            row |= values.summary(level, method)
            rows.append(row | {"count": name in counts, "seconds": arm.seconds})
    if lacking is not None and not rows:
        raise NotLogged(f"nothing was logged at step {at}") from lacking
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
    """Compare the arms of each task with one arm, or compare every pair: one row per pair.

    Trials with the same seed are compared with the paired t test, on the replications that both have finished. If
    replications share items and networks, the pairs take this into account: see `bandits.statistics.crossed`.
    p-values have Holm's correction for the comparisons of one metric and task. The trials declare which metrics are
    ``larger_is_better`` or ``smaller_is_better``. For other metrics, the lower arm comes first, and none is called
    better. Counts are not compared.

    Args:
        log: What was logged.
        metric: The metric; by default, every metric that two arms logged.
        at: Step; by default the last step of each metric.
        against: Label of the arm to compare with, or a part of the label; "all" for every pair. By default, the
            experiment decides.
        alpha: Largest probability of separating any equal pair of a metric and task.
        level: Confidence level of each pair's interval.

    Returns:
        The fields of `bandits.statistics.comparison.Comparison`. The arms are ``agent`` and ``other``,
        ``environment`` contains metric and task, and ``line`` is the comparison in words.

    Raises:
        NotLogged: No two arms of a task have logged the metric.
        BadParameter: There is no such arm, or the metric is a count.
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
    """What `compare` returns, as objects."""
    arms = log.arms()
    logged = [_metrics(log, arm) for arm in arms]
    counts = _counts(log, arms)
    every = [*ranked(log, arms), *sorted(counts)]
    _known(metric, every)
    if metric in counts:
        raise BadParameter(f"'{metric}' measures work, so it is not compared: 'bandits show' prints it")
    chosen = references(arms, against)
    pairs: list[Comparison] = []
    for compared in [name for name in every if name not in counts] if metric is None else [metric]:
        for asked in dict.fromkeys(arm.first.asked for arm in arms):
            here = [i for i, arm in enumerate(arms) if arm.first.asked == asked and compared in logged[i]]
            reference = next((arms[i].label for i in here if i in chosen), None)
            if len(here) > 1 and not (chosen and reference is None):
                pairs += _family(log, [arms[i] for i in here], compared, at, reference, alpha, level)
    if not pairs:
        raise NotLogged("nothing to compare: no metric was logged by two trials of one task")
    return pairs


def _family(
    log: TrialRecords, arms: Sequence[Arm], metric: str, at: int | None, against: str | None, alpha: float, level: float
) -> list[Comparison]:
    """The arms of one task by one metric."""
    values = [log.arm_values(arm, metric, at) for arm in arms]
    better = direction(metric, arms)
    last = max(logged.step for logged in values)
    task = arms[0].task
    pairs = compare_samples(
        f"{metric}, {task}" if task else metric,
        [logged.sample(arm.label, arm.first.seed) for arm, logged in zip(arms, values, strict=True)],
        t=last,
        horizon=last,
        column=metric,
        alpha=alpha,
        level=level,
        larger_is_better=better == "larger",
        when=f"step {last}" if len({logged.step for logged in values}) == 1 else "the last step",
        judged=better is not None,
        against=against,
    )
    return [replace(pair, task=task) for pair in pairs]


def best(log: TrialRecords, metric: str, by: Sequence[str] = (), at: int | None = None) -> pd.DataFrame:
    """Return the arm with the best mean for each task, and for each value of the parameters in ``by``.

    Use this to tune parameters. The best of many means is too optimistic, so evaluate the arm on other data.

    Args:
        log: What was logged.
        metric: The metric that decides. The trials declare whether more or less is better.
        by: Parameters such as ["method", "steps"]: the best arm is chosen for each of their values.
        at: Step; by default the last.

    Returns:
        Rows of `summary`, with the number of ``candidates``.

    Raises:
        NotLogged: No trial has the metric.
        BadParameter: No trial has such a parameter, or nobody says which way is better.
    """
    arms = log.arms()
    _known(metric, _metrics(log, *arms))
    better = direction(metric, arms)
    if better is None:
        raise BadParameter(f"nobody says whether more or less {metric} is better: name it in larger_is_better or so")
    names = sorted({name for arm in arms for name in parameter(arm)})
    for name in by:
        if name not in names:
            raise BadParameter(f"no trial of this run has the parameter '{name}'.{did_you_mean(name, names)}")
    table = summary(log, at, metric=metric)
    agree = {arm.first.cell: str([arm.first.asked, *(parameter(arm).get(name) for name in by)]) for arm in arms}
    means = table["mean"].fillna(-np.inf if better == "larger" else np.inf)  # NaN is no better than any number
    groups = means.groupby(table["cell"].map(agree), sort=False)
    rows = groups.idxmax() if better == "larger" else groups.idxmin()
    return table.loc[rows].assign(candidates=groups.size().to_numpy()).reset_index(drop=True)


def ranked(log: TrialRecords, arms: Sequence[Arm]) -> list[str]:
    """Metrics that arms logged, the most telling first: what was searched for, the headline, what is judged."""
    sought = [log.search["metric"]] if log.search else []
    headline = [name for arm in arms for name in arm.first.headline]
    judged = [name for arm in arms for name in (*arm.first.larger_is_better, *arm.first.smaller_is_better)]
    order = {name: i for i, name in enumerate(dict.fromkeys((*sought, *headline, *_WELL_KNOWN, *judged)))}
    logged = set(_metrics(log, *arms))
    return sorted(logged - _counts(log, arms), key=lambda name: (order.get(name, len(order)), name))


def deciding(log: TrialRecords, arms: Sequence[Arm]) -> tuple[str, str] | None:
    """The most telling metric of a task and its `direction`; None where nobody says which way is better."""
    metric = next(iter(ranked(log, arms)), "")
    return (metric, way) if (way := direction(metric, arms)) else None


def direction(metric: str, arms: Sequence[Arm]) -> str | None:
    """Whether "larger" or "smaller" is better; None where nobody says."""
    if metric in LARGER_IS_BETTER or any(metric in arm.first.larger_is_better for arm in arms):
        return "larger"
    return "smaller" if any(metric in arm.first.smaller_is_better for arm in arms) else None


def _counts(log: TrialRecords, arms: Sequence[Arm]) -> set[str]:
    """Metrics that measure work, but for one that `bandits tune` was to make better."""
    return {name for arm in arms for name in arm.first.counts} - {log.search.get("metric")}


def _metrics(log: TrialRecords, *arms: Arm) -> list[str]:
    return sorted({metric for arm in arms for facts in arm.trials for metric in log.metrics(facts)})


def _known(metric: str | None, every: Sequence[str]) -> None:
    if metric is not None and metric not in every:
        raise NotLogged(f"no trial has the metric '{metric}'.{did_you_mean(metric, every)} There are: {list(every)}")
