"""Reward model of the direct method: a logistic regression for each arm, shrunk towards one that all arms share.

With features x and coefficients theta[a], the click rate of arm a is ``1 / (1 + exp(-x' theta[a]))``. Rows have the
inverse propensity weights 1 / propensity, so that each arm is fitted to all visitors, not only to those to whom the
logging policy showed it.
"""

from __future__ import annotations

from functools import lru_cache

import numpy as np

from bandits.analysis.statistics.regression import logistic_regression
from bandits.protocol import FloatArray, IntArray

from ._clicks import ClickLog

__all__ = ["features_of", "fit_rates", "held_out_rates"]

PULL = 4.0  # how strongly an arm's coefficients are drawn to the shared ones: a prior with standard deviation 1/2
WEAK = 1e-3  # how strongly the shared ones are drawn to 0


def features_of(log: ClickLog) -> FloatArray:
    """Features (n, d), with a 1 alone where the log has none."""
    return np.ones((len(log.action), 1)) if log.features is None else log.features


@lru_cache(maxsize=4)
def fit_rates(log: ClickLog, first: int = 0, every: int = 1) -> FloatArray:
    """Coefficients (K, d), rounded so that every machine has the same; from some `_rows_of`, by default all."""
    rows = _rows_of(log, first, every)
    x = features_of(log)[rows]
    action = log.action[rows]
    reward = log.reward[rows]
    weight = 1 / log.propensity[rows]
    d = x.shape[1]
    shared = logistic_regression(x, reward, weight / weight.mean(), np.zeros(d), WEAK)
    theta = np.tile(shared, (len(log.arms), 1))
    for k in range(len(log.arms)):
        mine = action == k
        if mine.any():
            theta[k] = logistic_regression(x[mine], reward[mine], weight[mine] / weight[mine].mean(), shared, PULL)
    return theta.round(6)


@lru_cache(maxsize=4)
def held_out_rates(log: ClickLog) -> FloatArray:
    """Cross-fitted click rate of each row's own arm, (n,): the model is fitted to the other half of the log."""
    x = features_of(log)
    rates = np.empty(len(log.action))
    for half in (0, 1):
        theta = fit_rates(log, 1 - half, 2)
        mine = _rows_of(log, half, 2)
        rates[mine] = 1 / (1 + np.exp(-(x[mine] * theta[log.action[mine]]).sum(axis=1)))
    return rates.round(9)


def _rows_of(log: ClickLog, first: int, every: int) -> IntArray:
    """Each ``every``-th row of every arm, for a site may have shown its arms in turn."""
    return np.sort(np.argsort(log.action, kind="stable")[first::every])
