"""Exploration where much is at stake, for rewards that are either nothing or an amount, such as sales at a price.

There a high price fails in most contexts, and is best in the few where much can be earned. Optimism tries it where
all arms earn little, since it is then close to the best, and these plays meet its quota of forced exploration. So its
model stays flat, and it is never tried where it would pay. Two rules prevent this. With v the largest predicted mean of
a context, and the running mean and standard deviation of v:

- A context is *rich* if v exceeds the mean by a standard deviation. Of n rich contexts, each of K arms must get
  ``sqrt(n / K)``: the drawn arm is played if it has fewer.
- Widths are multiplied by ``(v - lowest) / (mean - lowest)``, within [1, 5], as the noise of an amount grows with it.

They apply once two arms have had the same lowest reward, and rewards have taken three values. So they change nothing
for clicks, classes, rewards with a density, or a loss that only one arm risks.
"""

from __future__ import annotations

import numpy as np

from bandits.numerics.kernels import HUGE, inline, kernel
from bandits.protocol import BoolArray, FloatArray, IntArray

__all__ = [
    "ROWS",
    "applies",
    "count_stakes",
    "count_stakes_of_rows",
    "count_value",
    "count_values",
    "count_values_of_rows",
    "force_in_rich_contexts",
    "write_factors",
]

# The rows of the statistics of each lane. Rewards and predictions count from the first reward.
# LOWEST_ARM was the first to have the lowest reward, and N_LOWEST counts such arms up to 2.
LOWEST, HIGHEST, LOWEST_ARM, N_LOWEST, IS_GRADED, N_CONTEXTS, MEAN, VARIANCE = range(8)
ROWS = 8
_MOST_WIDENING = 5.0  # the mean of v can be close to the lowest reward


@inline
def applies(stakes: FloatArray, b: int) -> bool:
    """Whether the rewards of lane b are either nothing or an amount."""
    return bool(stakes[N_LOWEST, b] >= 2.0 and stakes[IS_GRADED, b] != 0.0)


@inline
def largest(means: FloatArray, b: int) -> float:
    """Return v, the largest of the predicted means (K, B) of lane b."""
    best = -np.inf
    for a in range(len(means)):
        best = max(best, means[a, b])
    return best


@inline
def is_rich(best: float, stakes: FloatArray, b: int) -> bool:
    """Whether a context with this v is rich."""
    return bool(best > stakes[MEAN, b] + np.sqrt(stakes[VARIANCE, b]))


@inline
def count_value(arm: int, reward: float, stakes: FloatArray, b: int) -> None:
    """Note a reward of lane b, for `applies`."""
    lowest = stakes[LOWEST, b]
    highest = stakes[HIGHEST, b]
    if lowest < highest and reward not in (lowest, highest):
        stakes[IS_GRADED, b] = 1.0
    if reward < lowest or stakes[N_LOWEST, b] == 0.0:
        stakes[LOWEST, b] = reward
        stakes[LOWEST_ARM, b] = arm
        stakes[N_LOWEST, b] = 1.0
    elif reward == lowest and arm != stakes[LOWEST_ARM, b]:
        stakes[N_LOWEST, b] = 2.0
    stakes[HIGHEST, b] = max(highest, reward)


@kernel
def count_values(
    action: IntArray, reward: FloatArray, weight: FloatArray, stakes: FloatArray, active: BoolArray
) -> None:
    """Note the rewards (B,) whose weight is not 0, and write in which lanes the rules apply."""
    for b in range(weight.size):
        if weight[b] != 0.0:
            count_value(action[b], reward[b], stakes, b)
            active[b] = applies(stakes, b)


@kernel
def count_stakes(
    means: FloatArray, action: IntArray, weight: FloatArray, stakes: FloatArray, rich_pulls: FloatArray
) -> None:
    """Learn from the predicted means (K, B) of a round. The i-th round has a weight in proportion to i."""
    for b in range(weight.size):
        if weight[b] == 0.0 or not applies(stakes, b):
            continue
        best = largest(means, b)
        rich_pulls[action[b], b] += is_rich(best, stakes, b)
        stakes[N_CONTEXTS, b] += 1.0
        rate = 2.0 / (stakes[N_CONTEXTS, b] + 1.0)
        deviation = best - stakes[MEAN, b]
        stakes[MEAN, b] += rate * deviation
        stakes[VARIANCE, b] += rate * (deviation * deviation - stakes[VARIANCE, b])


@kernel
def count_values_of_rows(action: IntArray, reward: FloatArray, stakes: FloatArray, active: BoolArray) -> None:
    """`count_values` of n rounds in the first lane."""
    one = np.ones(1)
    for i in range(reward.size):
        count_values(action[i : i + 1], reward[i : i + 1], one, stakes, active)


@kernel
def count_stakes_of_rows(means: FloatArray, action: IntArray, stakes: FloatArray, rich_pulls: FloatArray) -> None:
    """`count_stakes` of n rounds in the first lane: means is (n, K)."""
    one = np.ones(1)
    for i in range(action.size):
        count_stakes(means[i].reshape(-1, 1), action[i : i + 1], one, stakes, rich_pulls)


@kernel
def write_factors(means: FloatArray, stakes: FloatArray, radius: FloatArray, out: FloatArray, rich: BoolArray) -> None:
    """Write the radius (B,) for the context of these predicted means (K, B), and whether that context is rich."""
    for b in range(out.size):
        out[b] = radius[b]
        rich[b] = False
        if not applies(stakes, b) or stakes[N_CONTEXTS, b] == 0.0:
            continue
        best = largest(means, b)
        rich[b] = is_rich(best, stakes, b)
        usual = stakes[MEAN, b] - stakes[LOWEST, b]
        if usual > 0.0:
            out[b] *= min(max((best - stakes[LOWEST, b]) / usual, 1.0), _MOST_WIDENING)


@kernel
def force_in_rich_contexts(drawn: IntArray, rich: BoolArray, rich_pulls: FloatArray, scores: FloatArray) -> None:
    """Let the drawn arm (B,) win where the context is rich, and the arm has been played in too few such."""
    n_arms = len(scores)
    for b in range(drawn.size):
        total = 0.0
        for a in range(n_arms):
            total += rich_pulls[a, b]
        own = rich_pulls[drawn[b], b]
        if rich[b] and own * own * n_arms < total and np.isfinite(scores[drawn[b], b]):
            scores[drawn[b], b] = HUGE
