"""Interpretable targeting rules from a click log: the best arm for each group of visitors, by one feature.

The groups of a feature are its categories, its quartiles, or parts of the day, week or year. The rule is cross-fitted.
The best arm of each group is learnt on one half of the log, by self-normalised inverse propensity scoring (SNIPS). The
rule's value is estimated on the other half, by inverse propensity scoring (IPS) with the mean reward as a baseline.
Then the halves are swapped. So a rule that fits noise shows no gain.

A bandit may never show an arm to some group in some period. There the baseline is the mean reward of that group and
period, so that a trend does not count as a gain. The variance is floored at the value for equally noisy rows.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Any

import numpy as np

from bandits.io.tables.columns import is_number
from bandits.io.tables.table import Table
from bandits.io.tables.times import MONTHS, WEEKDAYS
from bandits.protocol import BoolArray, FloatArray, IntArray
from bandits.text.wording import join_names

from .features import MAX_WORDS

LEVEL = 0.025  # probability of reporting a rule where none exists, over all features together
HOURS_PER_PART = 4  # length of a part of the day: shops and offices open and close near these boundaries


@dataclass(frozen=True)
class Groups:
    """Groups of visitors.

    Attributes:
        code: The group of each row, (n,).
        names: The names of the groups; None if the groups are intervals of a numeric scale.
        ends: The boundaries between the intervals.
        scale: Templates that describe the first interval, an inner interval, and the last interval.
    """

    code: IntArray
    names: Sequence[str] | None = None
    ends: Sequence[str] = ()
    scale: tuple[str, str, str] = ("up to {1}", "over {0} to {1}", "over {0}")

    def __len__(self) -> int:
        return len(self.ends) + 1 if self.names is None else len(self.names)

    def describe(self, chosen: BoolArray) -> str:
        """Describe the groups in the mask ``chosen`` (G,) in words. Adjacent intervals are merged."""
        if self.names is not None:
            return join_names([name for name, is_chosen in zip(self.names, chosen, strict=True) if is_chosen], "or")

        phrases = []
        lowest, inner, highest = self.scale
        for is_chosen, run in groupby(range(len(self)), key=lambda part: bool(chosen[part])):
            if not is_chosen:
                continue
            parts = list(run)
            first, last = parts[0], parts[-1]
            if first == 0:
                template = lowest
            elif last == len(self.ends):
                template = highest
            else:
                template = inner
            phrases.append(template.format(self.ends[first - 1], self.ends[min(last, len(self.ends) - 1)]))
        return " or ".join(phrases)


def find_best_rule(
    log: Table, features: Iterable[str], action: IntArray, reward: FloatArray, propensity: FloatArray,
    arms: Sequence[str], period: IntArray | None = None,
) -> dict[str, Any] | None:  # fmt: skip  # arguments in rows that belong together
    """Find the rule with the most significant gain over the best single arm, in plain data; None if there is none.

    Returns:
        ``feature``: the column that defines the groups. ``show``: pairs of an arm and the groups that should see it.
        ``mean``: the rule's reward per visitor. ``error``: the standard error of that mean. ``p``: the p-value of no
        gain, corrected for the number of features.
    """
    from scipy.special import ndtr

    candidates = {name: _group_visitors(log, name) for name in features}
    grouped = {name: groups for name, groups in candidates.items() if groups is not None}
    first_half = np.random.default_rng(0).permutation(len(action)) % 2 == 0
    rule: dict[str, Any] | None = None
    for name, groups in grouped.items():
        group = groups.code
        shape = (len(groups), len(arms))
        value, gain, weight = np.empty((3, len(action)))
        cell_mean = None
        if period is not None:
            cell = np.unique(period * len(groups) + group, return_inverse=True)[1]
            cell_mean = (np.bincount(cell, reward) / np.bincount(cell))[cell]

        for train in (first_half, ~first_half):
            group_means, arm_means, mean = _estimate_means(group, action, reward, 1 / propensity, train, shape)
            test = ~train
            baseline = mean if cell_mean is None else cell_mean[test]
            follows_rule = action[test] == group_means.argmax(axis=1)[group[test]]
            weighted_excess = (reward[test] - baseline) / propensity[test]
            differs = 1 * follows_rule - (action[test] == arm_means.argmax())
            value[test] = baseline + weighted_excess * follows_rule
            gain[test] = weighted_excess * differs
            weight[test] = differs / propensity[test]

        min_variance = 0.0 if period is None else reward.var() * (weight**2).mean()
        standard_error = np.sqrt(max(gain.var(), min_variance) / len(gain))
        z = gain.mean() / standard_error if standard_error > 0 else 0.0
        p = float(ndtr(-z)) * len(grouped)
        # Noise on which the halves agree is a gain in both: without any pattern, the variance is up to twice as large.
        if ndtr(-z / np.sqrt(2)) * len(grouped) < LEVEL and (rule is None or p < rule["p"]):
            all_rows = np.ones(len(action), dtype=np.bool_)
            best = _estimate_means(group, action, reward, 1 / propensity, all_rows, shape)[0].argmax(axis=1)
            rules = [[arms[k], groups.describe(best == k)] for k in dict.fromkeys(best.tolist())]
            rule = {"feature": name, "show": rules, "mean": float(value.mean()), "p": p}
            rule["error"] = float(value.std() / np.sqrt(len(value)))

    if rule is None or len(rule["show"]) == 1:  # one arm for all groups is no targeting
        return None
    return rule


def _estimate_means(
    group: IntArray, action: IntArray, reward: FloatArray, weight: FloatArray, rows: BoolArray, shape: tuple[int, int]
) -> tuple[FloatArray, FloatArray, float]:
    """Return weighted mean rewards: by group and arm (G, K), by arm (K,), and overall; -inf where there is no row."""
    code = group[rows] * shape[1] + action[rows]
    size = shape[0] * shape[1]
    total = np.bincount(code, weight[rows] * reward[rows], size).reshape(shape)
    weights = np.bincount(code, weight[rows], size).reshape(shape)

    means = np.full(shape, -np.inf)
    arm_means = np.full(shape[1], -np.inf)
    np.divide(total, weights, out=means, where=weights > 0)
    np.divide(total.sum(axis=0), weights.sum(axis=0), out=arm_means, where=weights.sum(axis=0) > 0)
    return means, arm_means, float(total.sum() / weights.sum())


def _group_visitors(log: Table, name: str) -> Groups | None:
    """Group visitors by a column, or by a part of a time; None if the column gives no groups that can be named."""
    if name not in log.frame.columns:
        part, _, column = name.partition(" of ")
        return _group_times(part, log.times(column).dt)

    column = log.frame[name]
    if is_number(column):
        values = log.numbers(name, empty=np.nan)
        if np.isnan(values).any():
            return _group_with_missing(values)
        return _group_numbers(values)

    try:
        codes, words = column.astype(object).where(column.notna(), "missing").astype(str).factorize(sort=True)
    except TypeError:  # lists
        return None
    if not 1 < len(words) <= MAX_WORDS + 1:
        return None
    return Groups(codes, list(words))


def _group_numbers(values: FloatArray) -> Groups:
    """Return a group for each of few values, or else quartiles."""
    distinct = np.unique(values)
    if len(distinct) <= 4:
        return Groups(np.searchsorted(distinct, values), [f"{value:g}" for value in distinct])
    ends = np.unique(np.quantile(values, (0.25, 0.5, 0.75), method="lower"))
    return Groups(np.searchsorted(ends, values, side="left"), ends=[f"{end:,.6g}" for end in ends])


def _group_with_missing(values: FloatArray) -> Groups:
    """Group the numbers that are not NaN, and add a group for the missing values."""
    known = ~np.isnan(values)
    groups = _group_numbers(values[known])
    code = np.full(len(values), len(groups))
    code[known] = groups.code
    return Groups(code, [*map(groups.describe, np.eye(len(groups), dtype=np.bool_)), "missing"])


def _group_times(part: str, times: Any) -> Groups:
    if part == "hour":
        ends = [f"{hour}:00" for hour in range(HOURS_PER_PART, 24, HOURS_PER_PART)]
        return Groups(
            times.hour.to_numpy() // HOURS_PER_PART, ends=ends, scale=("before {1}", "{0} to {1}", "{0} or later")
        )
    if part == "weekday":
        return Groups(times.day_of_week.to_numpy(), WEEKDAYS)
    return Groups(times.month.to_numpy() - 1, MONTHS)
