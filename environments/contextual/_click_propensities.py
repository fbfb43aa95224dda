"""Propensities of the logging policy: read from a column or estimated by the arms' frequencies, and tested.

With correct propensities, the importance weight of arm a (1 / propensity in rows that show a, else 0) has mean 1 in any
group of visitors. The check is a test by betting [1]. The bettor starts with a wealth of 1, stakes a part on each row,
and wins if an arm was shown too often or too rarely. With correct propensities the expected wealth stays at 1, for any
number of rows, arms and features together. So by Markov's inequality at most one correct log in 1,000 reaches 1,000. A
log is refused at 2,000, because the smallest propensity is only known from the log.

References:
    [1] Waudby-Smith and Ramdas, "Estimating means of bounded random variables by betting", JRSS B 86 (2024).
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any

import numpy as np

from bandits.io.tables.table import Table
from bandits.protocol import FloatArray, IntArray

__all__ = ["EQUAL", "FLOOR", "SHARES", "check_propensities", "read_propensities"]

EQUAL, SHARES = "equal", "shares"  # in place of a column of propensities
FLOOR = 0.01  # the smallest propensity that a bandit should use if its log is to be evaluated
LEAST_WEALTH = 2000.0  # a log is refused at this wealth
TOLERATED = 0.05  # an arm's surplus or deficit, as a share of all visitors, that is too small to matter
MOST_CHECKED = 100_000  # rows
MOST_NAMED = 5  # arms in a message


def read_propensities(log: Table, name: str | None, shown: IntArray, arms: Sequence[Any]) -> FloatArray:
    """Read and validate the propensity of each row's arm, (n,). ``name`` is a column, "equal" or "shares"."""
    if name is None:
        raise ValueError(
            f"{log.name}: no column of propensities was found. Offline evaluation needs the probability with which "
            "each arm was shown. Name it with --propensity, in Python propensity=. If arms were drawn at random, use "
            f"'{EQUAL}' if all were equally likely, else '{SHARES}'"
        )
    if name == EQUAL and name not in log.frame.columns:
        return np.full(len(log), 1 / len(arms))
    if name == SHARES and name not in log.frame.columns:
        shares: FloatArray = (np.bincount(shown) / len(shown))[shown]
        return shares

    where = f"{log.name}: column '{name}'"
    values = log.numbers(name, "propensities")
    invalid_rows = np.flatnonzero((values <= 0) | (values > 1))
    if invalid_rows.size:
        remedy = "check that the column holds the propensities"
        if 1 < values.max() <= 100:
            remedy = "divide percentages by 100"
        raise ValueError(
            f"{where}, row {invalid_rows[0] + 1} is {values[invalid_rows[0]]:g}, "
            f"expected a probability above 0 and at most 1: {remedy}"
        )
    return values


@dataclass(frozen=True)
class _Bet:
    """The result of all bets on the groups of one feature.

    Attributes:
        name: The feature that defines the groups of visitors; None for all visitors together.
        arm: Number of the arm on which the best bet was placed.
        wealth: Logarithm of the mean wealth of all bets on this feature.
    """

    name: str | None
    arm: int
    wealth: float


def check_propensities(
    shown: IntArray, propensity: FloatArray, features: Mapping[str, Sequence[FloatArray]], arms: Sequence[Any],
    path: str, equal: bool, changing_pool: bool = False,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Refuse propensities that the log contradicts, and say which visitors saw an arm too often or too rarely.

    Args:
        shown: Number of the arm of each row, (n,).
        propensity: Probability of that arm, (n,).
        features: What was known of visitors: some columns (n,) for each name.
        arms: Names of the arms.
        path: Name of the log's file, for the message.
        equal: Whether the propensities are declared as "equal" rather than read from a column.
        changing_pool: Whether arms were absent in some rows. Then an arm cannot be too rare, only too frequent.
    """
    if len(shown) > MOST_CHECKED:  # sample at random, because a site may show its arms in rotation
        sample = np.sort(np.random.default_rng(0).choice(len(shown), MOST_CHECKED, replace=False))
        features = {name: [column[sample] for column in columns] for name, columns in features.items()}
    else:
        sample = np.arange(len(shown))

    n_arms = len(arms)
    sampled_arms = shown[sample]
    sampled_propensities = propensity[sample]
    bet_on = partial(
        _place_bets, shown=sampled_arms, propensity=sampled_propensities, n_arms=n_arms, two_sided=not changing_pool
    )
    bets = [bet_on(None, np.zeros(len(sample), dtype=np.int64))]
    bets += [bet_on(name, _group_by_quartile(part)) for name in features for part in features[name]]
    # the mean wealth is at least the largest divided by the number of bets
    if max(bet.wealth for bet in bets) < math.log(LEAST_WEALTH * len(bets)):
        return

    worst = bets[0]  # a feature is blamed only if the bet on all visitors finds no misfit
    if not worst.wealth > math.log(LEAST_WEALTH):
        worst = max(bets, key=lambda bet: bet.wealth)
    arm = arms[worst.arm]
    n = len(shown)
    rows = np.bincount(shown, minlength=n_arms)
    if worst.name is not None:
        raise ValueError(
            f"{path}: the propensities do not fit: '{worst.name}' predicts who was shown arm {arm!r} better than they "
            f"do. Each row needs the probability for its own visitor. If '{worst.name}' was only known after the "
            "visit, leave it out with --features"
        )
    if equal:
        shares = [f"{name!r} to {_format_percent(rows[k] / n)}" for k, name in enumerate(arms[:MOST_NAMED])]
        more = f" and {n_arms - MOST_NAMED} more" if n_arms > MOST_NAMED else ""
        raise ValueError(
            f"{path}: the arms were not shown equally often: {', '.join(shares)}{more} of {n:,} visitors. If these "
            f"probabilities held for every visitor, use --propensity {SHARES}, in Python propensity='{SHARES}'. If an "
            "arm was not always available, keep only the rows of a period when all were"
        )
    expected = rows[worst.arm] * n / (1 / propensity[shown == worst.arm]).sum()
    raise ValueError(
        f"{path}: the propensities do not fit: arm {arm!r} was shown in {rows[worst.arm]:,} of {n:,} rows, but they "
        f"imply {expected:,.0f}. Check that this is the right column, and that the arm was always available: "
        f"a bandit needs a floor on its propensities, such as {FLOOR}."
    )


def _format_percent(share: float) -> str:
    decimals = 0 if share >= 0.1 else 1
    return f"{100 * share:.{decimals}f} %"


def _group_by_quartile(column: FloatArray) -> IntArray:
    """Assign visitors to up to four groups: by quartile, or by the two values of a binary column."""
    group: IntArray = np.searchsorted(np.unique(np.quantile(column, (0.25, 0.5, 0.75))), column, side="left")
    if group.any():
        return group
    return np.asarray(column > column.min(), dtype=np.int64)


def _place_bets(
    name: str | None, group: IntArray, shown: IntArray, propensity: FloatArray, n_arms: int, two_sided: bool = True
) -> _Bet:
    """Bet at many stakes that an arm was shown to a group too often or, if ``two_sided``, too rarely."""
    size = np.bincount(group)
    code = group * n_arms + shown
    n_bets = len(size) * n_arms
    rows = np.bincount(code, minlength=n_bets)
    visitors = np.repeat(size, n_arms)
    slack = TOLERATED / np.sqrt(np.maximum(visitors, 1) / len(shown))
    weight = 1 / propensity
    max_weight = float((1 / propensity).max())

    log_wealths = []
    for halving in range(1, 6 + math.ceil(math.log2(max_weight))):
        stake = 0.5**halving / (1 + slack)
        log_growth = np.log1p(stake[code] * (weight - 1 - slack[code]))
        log_wealths.append(np.bincount(code, log_growth, n_bets) + (visitors - rows) * np.log1p(-stake * (1 + slack)))
    for halving in range(1, 6) if two_sided else ():
        stake = 0.5**halving / (max_weight + slack)
        log_growth = np.log1p(stake[code] * (1 - slack[code] - weight))
        log_wealths.append(np.bincount(code, log_growth, n_bets) + (visitors - rows) * np.log1p(stake * (1 - slack)))

    wealth = np.array(log_wealths)
    best = wealth.max()
    return _Bet(name, int(wealth.max(axis=0).argmax()) % n_arms, float(best + np.log(np.exp(wealth - best).mean())))
