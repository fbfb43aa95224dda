"""Value of each arm from a log: SNIPS, with adaptive weights where the logging policy changed over time.

Self-normalised inverse propensity scoring (SNIPS) gives a row the weight 1 / propensity. A bandit starves the arm that
looks worse, so a few of its rows outweigh all others. The estimate is then far from normal, and its variance seems
smallest just where these rows happen to have no click. Adaptive weights [1] stabilise it. With the log cut into periods
t, a row of arm a has the weight

    sqrt(share of a in t) / propensity,

and reward = level(t) + effect(a) is fitted by weighted least squares. The weighted residuals of each arm sum to 0, so
this is an adaptively weighted augmented IPW (AIPW) estimate with the fit as its outcome model. An arm's value is its
effect plus the mean level of the log.

Differences from [1], whose rewards are stationary and whose logs hold the propensities of all arms: the share in a
period stands in for the propensity, so the weights do not depend on the context; the levels take up a trend; no
variance is below that of equally noisy rows; and an arm may be dropped. The theorem of [1] does not cover this. The
evidence is a simulation, benchmarks/calibration/adaptive_logs.py.

References:
    [1] Hadad, Hirshberg, Zhan, Wager and Athey, "Confidence intervals for policy evaluation in adaptive experiments",
        arXiv:1911.02768. The square root is from memory.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import numpy as np

from bandits.protocol import FloatArray, IntArray

__all__ = ["arm_values", "periods"]

UNEVEN = 10.0  # ratio of an arm's largest propensity to its smallest, above which a few rows may outweigh the rest
ENOUGH_REWARDS = 50  # other than the usual one, among the rows that decide a variance, for it to be estimated well
LEVEL = 1e-4  # of the test that the arms' shares change
FAR = 4.0  # standard errors: no chance deviation


def periods(shown: IntArray, reward: FloatArray, propensity: FloatArray, times: Iterable[Any]) -> IntArray | None:
    """The period of each row, (n,), if the logging policy changed much over time; else None.

    Time is that one of the columns ``times``, (n,) each, along which the arms' shares change most. Without such a
    column it is the order of the rows, unless they are sorted by arm or by reward.
    """
    from scipy.special import chdtrc

    if not _uneven(shown, propensity).any():
        return None
    n = len(shown)
    steps = np.diff(reward)
    by_reward = (steps >= 0).all() or (steps <= 0).all()
    row_order = [] if by_reward else [np.arange(n)]
    for clocks in (times, row_order):
        found = []
        for clock in clocks:
            earlier = np.searchsorted(np.sort(clock), clock)  # rows of one time stay together
            period = np.unique(earlier * round(n ** (1 / 3)) // n, return_inverse=True)[1]
            rows, total, squares = (_sums(period, shown, propensity**-power) for power in (0.0, 1.0, 2.0))
            size = rows.sum(axis=1, keepdims=True)
            expected = size * rows.sum(axis=0) / n
            change = float(((rows - expected) ** 2 / expected).sum())
            by_arm = (total - size > FAR * np.sqrt(squares)).any()  # shown more often than the propensities allow
            if not by_arm and len(rows) > 1 and chdtrc((len(rows) - 1) * (rows.shape[1] - 1), change) < LEVEL:
                found.append((change, period))
        if found:
            return max(found, key=lambda pair: pair[0])[1]
    return None


def arm_values(
    shown: IntArray, reward: FloatArray, propensity: FloatArray, period: IntArray | None, clicks: bool
) -> list[dict[str, Any]]:
    """Estimate the mean reward of each arm over all visitors of the log.

    Returns:
        One dict per arm: ``visitors`` (rows), ``mean``, ``counts_as`` (effective sample size), and ``sd`` (standard
        deviation of the rewards; None for ``clicks``). With adaptive weights also ``compared_as``: the effective sample
        size in a comparison with the best arm, from which the error of the levels cancels.
    """
    weight = 1 / propensity
    plain = _fit(np.zeros_like(shown), shown, reward, weight)
    fit = plain if period is None else _fit(period, shown, reward, weight)
    if not (np.abs(fit.missed) <= FAR * np.sqrt(plain.variance(plain.kish))).all():
        fit = plain  # the effects change over time, or the arms have no period in common
    if fit is plain:
        heavy = np.bincount(shown, weight**2) ** 2 / np.bincount(shown, weight**4)  # rows that decide the variance
        unusual = np.bincount(shown, reward != np.median(reward)) / np.bincount(shown)
        few = _uneven(shown, propensity) & (heavy * unusual < ENOUGH_REWARDS)
    else:
        few = np.ones(len(fit.mean), dtype=np.bool_)
    rows = np.bincount(shown)
    variance = fit.sandwich
    size = fit.kish
    mean = np.clip(fit.mean, 0, 1) if clicks else fit.mean
    if clicks:  # as many as would leave a rate this uncertain
        weighted = (variance > 0) & (size < rows - 1e-6) & (mean > 0) & (mean < 1)
        as_seen = np.where(weighted, mean * (1 - mean) / np.where(weighted, variance, 1), size)
        size = np.where(few, np.minimum(size, as_seen), as_seen)
    else:
        variance = np.where(few, fit.variance(size), variance)
    size = np.maximum(size.round(), 1)
    sd = np.sqrt(variance * size**2 / np.maximum(size - 1, 1))
    sizes = {"counts_as": size}
    if fit is not plain:  # an arm need not follow the trend that it was corrected for
        sizes = {"counts_as": size / (1 + fit.shift**2 / fit.variance(fit.kish) / 4)}
        sizes["compared_as"] = size * fit.compared / fit.kish
    return [
        {
            "visitors": int(rows[k]),
            **{name: max(round(values[k]), 1) for name, values in sizes.items()},
            "mean": float(mean[k]),
            "sd": None if clicks else float(sd[k]),
        }
        for k in range(len(rows))
    ]


@dataclass(frozen=True)
class _Fit:
    """Estimates of the arms' values, each a sum of c * reward over the rows. Arrays are (K,).

    Attributes:
        mean: The estimates.
        missed: SNIPS estimates of the residuals, near 0 if the model fits; NaN if the periods do not connect the arms.
        shift: The part of each that corrects for the levels of the periods in which its arm was shown.
        sandwich: Their variances as the residuals show them, the sum of (c * residual) ** 2.
        kish: Kish's effective sample size, 1 / sum of c ** 2.
        compared: Sizes of independent samples whose difference to the best one is as precise as that of the estimates.
        noise: Variance of a reward, of all arms together.
    """

    mean: FloatArray
    missed: FloatArray
    shift: FloatArray
    sandwich: FloatArray
    kish: FloatArray
    compared: FloatArray
    noise: float

    def variance(self, size: FloatArray) -> FloatArray:
        """The variances, but at least that of a mean of so many rewards."""
        return np.maximum(self.sandwich, self.noise / size)


def _fit(period: IntArray, shown: IntArray, reward: FloatArray, weight: FloatArray) -> _Fit:
    """Fit level(t) + effect(a) to the SNIPS estimates of the cells (T, K). With one period, that is SNIPS itself."""
    rows = _sums(period, shown, np.ones(len(shown)))
    total = _sums(period, shown, weight)
    size = rows.sum(axis=1)
    divisor = np.where(rows > 0, total, 1)
    arms = np.eye(rows.shape[1])
    cell = _sums(period, shown, weight * reward) / divisor
    mass = total * np.sqrt(rows / size[:, None])
    part = mass / mass.sum(axis=1, keepdims=True)
    length = size / size.sum()
    normal = np.diag(mass.sum(axis=0)) - mass.T @ part  # equations of the effects, with the levels eliminated
    wanted = arms - length @ part
    solved = wanted @ np.linalg.pinv(normal, 1e-12, hermitian=True)

    def cell_weights(k: int) -> FloatArray:
        """Return the weight of each cell in the value of arm k."""
        counts: FloatArray = mass * (solved[k] - (part @ solved[k])[:, None]) + length[:, None] * part
        return arms[k : k + 1] if len(rows) == 1 else counts

    def summed(cells: FloatArray, power: int) -> FloatArray:
        return np.array([(cell_weights(k) ** power * cells).sum() for k in range(len(arms))])

    mean = summed(cell, 1)
    level = (part * (cell - mean)).sum(axis=1) * (len(rows) > 1)
    residual = reward - level[period] - mean[shown]
    squares = _sums(period, shown, weight**2) / divisor**2
    best = int(mean.argmax())
    own = (cell_weights(best) ** 2 * squares).sum()
    contrasts = [(cell_weights(k) - cell_weights(best)) ** 2 * squares for k in range(len(arms))]
    # To drop an arm for good is optional stopping. Up to twice the variance pays for it, as Pocock's boundary would.
    there = length @ ((rows.cumsum(axis=0) > 0) & (rows[::-1].cumsum(axis=0)[::-1] > 0))
    stopped = 2 - np.minimum(there, there[best])
    compared = [max(stopped[k] * c.sum() - own, c[:, k].sum()) for k, c in enumerate(contrasts)]
    compared[best] = own
    connected = np.allclose(solved @ normal, wanted, atol=1e-6)
    return _Fit(
        mean=mean,
        missed=np.bincount(shown, weight * residual) / np.where(connected, total.sum(axis=0), np.nan),
        shift=level @ mass / mass.sum(axis=0),
        sandwich=summed(_sums(period, shown, (weight * residual) ** 2) / divisor**2, 2),
        kish=1 / summed(squares, 2),
        compared=1 / np.array(compared),
        noise=float(reward.var()),
    )


def _sums(period: IntArray, shown: IntArray, values: FloatArray) -> FloatArray:
    """Sum of the values of each period and arm, (T, K)."""
    n_periods = int(period.max()) + 1
    n_arms = int(shown.max()) + 1
    sums = np.bincount(period * n_arms + shown, values, n_periods * n_arms)
    return np.asarray(sums, dtype=np.float64).reshape(n_periods, n_arms)


def _uneven(shown: IntArray, propensity: FloatArray) -> Any:
    """Whether each arm's propensities differ by more than the factor `UNEVEN`, (K,).

    A log has no row of those that are very small. They show in the arm's weights, whose sum falls short of n.
    """
    least = np.ones(shown.max() + 1)
    most = np.zeros(shown.max() + 1)
    np.minimum.at(least, shown, propensity)
    np.maximum.at(most, shown, propensity)
    short = len(shown) - np.bincount(shown, 1 / propensity) > FAR * np.sqrt(np.bincount(shown, propensity**-2.0))
    return (most > UNEVEN * least) | (short & (most > least).any())
