"""Rank the settings of a search by their mean value, where some were tried more often than others."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np


def ranked(costs: Sequence[Sequence[float]]) -> list[int]:
    """Indices of the settings that have a finite cost, the best first.

    A mean of n tries is shrunk towards that of all settings (empirical Bayes): it keeps the share b / (b + w / n) of
    its distance, where b is the variance between the means, and w the median variance within a setting. So one lucky
    try does not beat a hundred good ones. With equal n, or without noise, this is the order of the means.

    Args:
        costs: The costs of each setting; less is better. One that is not finite counts as the worst of all.
    """
    groups = {i: np.array(own) for i, own in enumerate(costs) if np.isfinite(own).any()}
    if not groups:
        return []
    worst = max(own[np.isfinite(own)].max() for own in groups.values())
    filled = [np.where(np.isfinite(own), own, worst) for own in groups.values()]
    failed = np.array([np.mean(~np.isfinite(own)) for own in groups.values()])
    with np.errstate(all="ignore"):  # squares of a diverged loss may overflow
        n = np.array([len(own) for own in filled])
        means = np.array([own.mean() for own in filled])
        variances: list[float] = []
        for own in filled:
            if len(own) > 1:
                variances += [own.var(ddof=1)] * (len(own) - 1)  # weighted by its degrees of freedom
        within = np.median(variances or [0.0])
        between = means.var()
        centre = np.median(means)
        lost = np.nan_to_num(within / (within + n * between))
    order = np.lexsort((-n, means, failed, means + lost * (centre - means)))
    indices = list(groups)
    return [indices[i] for i in order]
