"""Detection of all-or-nothing rewards (*amounts*), such as sales at a price, for the rules of `stakes.py`.

Rewards count as amounts if all three hold:

- At least two arms have had a low reward. This excludes a loss that only one arm risks.
- The arms' largest rewards differ. This excludes clicks and classes.
- Each arm's rewards lie near its own extremes: their pooled variance is a large share of
  ``(largest - mean) (mean - least)``, which only two-point laws attain. This excludes ratings, counts and bell-shaped
  noise. If some arm has paid little or nothing, a smaller share is enough, so that a sale may be of several units.

All thresholds are shares of the range of the rewards, so units, a small fee or a little noise change nothing. The
thresholds avoid simple fractions, at which rounding would decide for prices such as 5 and 25.
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.arrays import zeros
from bandits.numerics.kernels import HUGE, inline, kernel
from bandits.protocol import FloatArray

# The rows of the statistics of each arm's rewards. CEILING is the most that the arm is believed to pay.
COUNT, SUM, SQUARES, LEAST, LARGEST, CEILING = range(6)

# Shares of the range of the rewards, above the lowest reward
_NEGLIGIBLE = 0.012
_FAR_SMALLER = 0.22  # below the step between two of five stars
_LOW = 0.45  # leaves room for a fee that grows with the price
_SMALLER = 0.87  # leaves room for clicks whose arms differ in cost

# Shares of the largest possible variance
_TWO_POINTS = 0.8
_SEVERAL_UNITS = 0.47  # sales of 1 to 3 units have about 0.6, and Poisson counts that reach 3 about 1/3


def allocate_payouts(n_arms: int, size: int) -> FloatArray:
    """Return the statistics of arms without rewards, (rows, K, B)."""
    payouts = zeros((CEILING + 1, n_arms, size))
    payouts[CEILING] = HUGE
    return payouts


@inline
def add_payout(arm: int, reward: float, payouts: FloatArray, b: int) -> None:
    """Add a reward to the statistics of its arm in lane b."""
    is_first = payouts[COUNT, arm, b] == 0.0
    payouts[COUNT, arm, b] += 1.0
    payouts[SUM, arm, b] += reward
    payouts[SQUARES, arm, b] += reward * reward
    payouts[LEAST, arm, b] = reward if is_first else min(payouts[LEAST, arm, b], reward)
    payouts[LARGEST, arm, b] = reward if is_first else max(payouts[LARGEST, arm, b], reward)


@kernel
def are_amounts(payouts: FloatArray, lowest: float, span: float, b: int) -> bool:
    """Return whether lane b's rewards, which range from ``lowest`` over ``span``, are either nothing or an amount."""
    n_low = 0
    has_smaller = False
    has_far_smaller = False
    variation = 0.0
    max_variation = 0.0
    for arm in range(payouts.shape[1]):
        count = payouts[COUNT, arm, b]
        if count == 0.0:
            continue
        mean = payouts[SUM, arm, b] / count
        least = payouts[LEAST, arm, b]
        largest = payouts[LARGEST, arm, b]
        n_low += least - lowest < _LOW * span
        has_smaller |= _NEGLIGIBLE * span < largest - lowest < _SMALLER * span
        has_far_smaller |= largest - lowest < _FAR_SMALLER * span
        variation += payouts[SQUARES, arm, b] - count * mean * mean
        max_variation += count * (largest - mean) * (mean - least)

    share = _SEVERAL_UNITS if has_far_smaller else _TWO_POINTS
    has_varied = variation > (_NEGLIGIBLE * span) ** 2
    return n_low >= 2 and has_smaller and has_varied and variation > share * max_variation


@kernel
def set_ceilings(payouts: FloatArray, span: float, b: int) -> None:
    """Set the ceiling of each arm of lane b to its largest reward, unless the arm has paid nothing so far.

    "Nothing" means the least reward of the arm that has paid most. With a fee, the lowest of all rewards is lower.
    """
    highest = -np.inf
    no_sale_reward = 0.0
    for arm in range(payouts.shape[1]):
        if payouts[COUNT, arm, b] > 0.0 and payouts[LARGEST, arm, b] > highest:
            highest = payouts[LARGEST, arm, b]
            no_sale_reward = payouts[LEAST, arm, b]

    for arm in range(payouts.shape[1]):
        has_paid = payouts[COUNT, arm, b] > 0.0 and payouts[LARGEST, arm, b] > no_sale_reward + _NEGLIGIBLE * span
        payouts[CEILING, arm, b] = payouts[LARGEST, arm, b] if has_paid else HUGE
