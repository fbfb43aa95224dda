"""Bayes-UCB (Kaufmann, Cappe and Garivier, 2012).

Plays the arm whose posterior has the largest quantile of order

    1 - 1 / (t log(T)^c)

with a uniform prior on the mean of rewards in [0, 1], posterior Beta(1 + sum, 1 + pulls - sum), or a flat prior for
Gaussian rewards of known noise, posterior N(mean, sd^2 / pulls). For Bernoulli rewards and c >= 5 the regret
matches the Lai-Robbins bound ([1], Theorem 1); c = 0 is what [1] plays.

`_leader` says how the largest quantile is found without computing all of them. The leader's is above a mark as long as
its mean exceeds the mark with a large enough probability. A reward changes this probability by one term. The tail of a
Beta distribution with parameters of at least 1 is log-concave, so quantiles are concave functions of the level.

Differences from [1]: an arm that was never played comes first; non-binary rewards in [0, 1] count as fractions.

References:
    [1] Kaufmann, Cappe and Garivier, "On Bayesian Upper Confidence Bounds for Bandit Problems", AISTATS 2012.
"""

from __future__ import annotations

from functools import partial
from typing import Any, NamedTuple

import numpy as np

from bandits.errors import UnsupportedProblem
from bandits.numerics.kernels import exp, inline, kernel, lane_of, log, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem, RoundKernels
from bandits.registry import register_agent

from .._checks import check_at_least
from ._index import IndexPolicy, Tie, add_reward
from ._leader import (
    MARGIN,
    Known,
    Unnamed,
    bounds_now,
    forget,
    mark_between,
    nothing_known,
    others_stay_below,
    top_two,
)
from ._quantiles import beta_tail, beta_upper_quantile, near_beta_quantile, normal_upper_quantile
from ._rewards import noise_or_unit_interval

__all__ = ["BayesUCB"]

_EXPIRES = 1000  # rounds after which a mark is renewed
_COMPARISONS = 3  # with marks, before quantiles are computed
_ERROR = 1e-4  # of the logarithm of a tail probability that is compared, at most


class Lead(NamedTuple):
    """Why the leader of each lane leads, shapes (B,).

    Attributes:
        mark: A point that the leader's quantile exceeds, and no other.
        tail: Probability that the leader's mean exceeds the mark, or a little less.
        change: ``mark^a (1 - mark)^b / B(a, b)`` for the leader's posterior Beta(a, b).
        limit: Level up to which the other quantiles stay below the mark; 0 if nothing is known.
    """

    mark: FloatArray
    tail: FloatArray
    change: FloatArray
    limit: FloatArray


@inline
def level_of(t: int, extra: float) -> float:
    """Minus the logarithm of the probability above the quantile."""
    level: float = log(t) + extra
    return level if level > 1e-9 else 1e-9


@kernel
def beta_indices(reward_sum: FloatArray, pulls: FloatArray, extra: float, t: int, out: FloatArray) -> None:
    """Posterior quantile of every arm, shapes (K, B)."""
    level = level_of(t, extra)
    z = normal_upper_quantile(level)
    for k in range(pulls.shape[0]):
        for b in range(pulls.shape[1]):
            s, n = reward_sum[k, b], pulls[k, b]
            out[k, b], _, _ = beta_upper_quantile(1.0 + s, 1.0 + n - s, level, z)


@inline
def find_leader(
    reward_sum: FloatArray, pulls: FloatArray, known: Known, lead: Lead,
    level: float, z: float, soon: float, b: int, bound: FloatArray,
) -> int:  # fmt: skip  # arguments in rows that belong together
    """Find the arm with the largest quantile in lane b, the lowest of equals, and a mark that says why.

    One tail probability says whether a quantile exceeds a mark, and bounds it if it does not. The quantile itself takes
    several, and is computed only where that does not tell the largest ones apart.
    """
    lead.limit[b] = 0.0
    bounds_now(known, level, b, bound)
    comparisons = 0
    while True:
        a, second = top_two(bound)
        alpha, beta, x = 1.0 + reward_sum[a, b], 1.0 + pulls[a, b] - reward_sum[a, b], bound[a]
        is_quantile = known.least[a, b] == x
        if is_quantile and (x <= second + MARGIN or x >= 1.0):  # as large as another, or never played
            return a
        if comparisons == _COMPARISONS and not is_quantile:
            x, anchor, slope = beta_upper_quantile(alpha, beta, level, z)
            for k in range(bound.size):  # all with this record: often many, where rewards are rare
                if pulls[k, b] == pulls[a, b] and reward_sum[k, b] == reward_sum[a, b]:
                    bound[k], known.least[k, b], known.anchor[k, b], known.slope[k, b] = x, x, anchor + MARGIN, slope
            continue
        x, mean = x if x < 1.0 else near_beta_quantile(alpha, beta, z), alpha / (alpha + beta)
        mark = mark_between(second, x) if x > second else x
        mark = mark if mark > mean else mean  # below it, `beta_tail` is slow or wrong
        log_tail, hazard = beta_tail(mark, alpha, beta, 0.1 * _ERROR)
        if mark > second + MARGIN and log_tail > _ERROR - level:
            tail = exp(log_tail)
            lead.mark[b], lead.tail[b] = mark, tail * (1.0 - _ERROR)  # at least that
            lead.change[b] = tail * hazard * mark * (1.0 - mark)
            lead.limit[b] = min(others_stay_below(known, mark, a, b), soon)
            return a
        if is_quantile:
            return a
        slope = 1.0 / hazard
        known.least[a, b], known.slope[a, b] = 0.0, slope
        known.anchor[a, b] = mark + (log_tail + _ERROR) * slope + MARGIN
        bound[a] = known.anchor[a, b] + slope * level
        comparisons += 1


@kernel
def beta_choice(
    reward_sum: FloatArray, pulls: FloatArray, known: Unnamed, lead: Unnamed,
    extra: float, bound: FloatArray, t: int, action: IntArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Arm with the largest quantile, the lowest of equals: (B,).

    Args:
        reward_sum: Sum of each arm's rewards, shape (K, B).
        pulls: How often each arm was played, shape (K, B).
        known: Bounds on the quantiles, `Known`; those that matter are refreshed.
        lead: What is known of the leaders, `Lead`; refreshed where that is not enough.
        extra: What the level has beyond log(t).
        bound: Scratch, shape (K,).
        t: Round.
        action: The arm of the last round, which leads; replaced by the new one.
    """
    level, soon = level_of(t, extra), level_of(t + _EXPIRES, extra)  # when marks expire, before rounding errors add up
    z, enough = normal_upper_quantile(level), exp(-level) * (1.0 + 1e-6) + 1e-11  # ``lead.tail`` is rounded by less
    known, lead = Known(*known), Lead(*lead)
    for b in range(action.size):
        if level < lead.limit[b] and lead.tail[b] > enough:
            continue
        action[b] = find_leader(reward_sum, pulls, known, lead, level, z, soon, b, bound)


@kernel
def absorb_beta(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, known: Unnamed, lead: Unnamed,
    leader: IntArray, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Absorb the reward of the arm that was played, forget its bounds, and learn how likely it still exceeds the mark.

    ``P(X > x)`` for X ~ Beta(a, b) grows by ``change / a`` when a grows by 1, and falls by ``change / b`` when b does.
    Another reward than 0 and 1, or another arm than the leader, makes the mark invalid.
    """
    known, lead = Known(*known), Lead(*lead)
    for i in range(action.size):
        k, b = unsigned(action[i]), lane_of(i, lanes)
        add_reward(mean, pulls, reward_sum, k, b, reward[i])
        forget(known, k, b)
        n, s, x, change = pulls[k, b], reward_sum[k, b], lead.mark[b], lead.change[b]
        won, lost = reward[i] == 1.0, reward[i] == 0.0
        share = change / (s if won else n - s)  # a or b of the posterior before this reward
        lead.tail[b] += share if won else -share
        lead.change[b] = (n + 1.0) * share * (x if won else 1.0 - x)
        lead.limit[b] = lead.limit[b] if action[i] == leader[b] and (won or lost) else 0.0


@kernel
def gaussian_indices(
    mean: FloatArray, pulls: FloatArray, sd: FloatArray, extra: float, t: int, out: FloatArray
) -> None:
    """Posterior quantile ``mean + sd z / sqrt(pulls)`` of every arm, shapes (K, B), sd is (K,)."""
    z = normal_upper_quantile(level_of(t, extra))
    for k in range(mean.shape[0]):
        for b in range(mean.shape[1]):
            out[k, b] = mean[k, b] + sd[k] * z / np.sqrt(pulls[k, b])


@register_agent("bayes_ucb", source="Kaufmann, Cappe and Garivier (2012), Alg. 1")
class BayesUCB(IndexPolicy):
    """Optimism from posterior quantiles.

    Args:
        c: Power of log(T) in the order of the quantile.
        tie: Among equal indices play the "first" arm, or a "random" one.
    """

    uses_horizon = True

    def __init__(self, problem: Problem, streams: Streams, *, c: float = 0.0, tie: Tie = "first") -> None:
        check_at_least("c", c, 0, "0 is the usual choice, 5 the proved one")
        if c > 0 and problem.horizon is None:
            raise UnsupportedProblem(f"needs the horizon for c={c}, got none: play it with c=0")
        super().__init__(problem, streams, tie)
        self.sd = noise_or_unit_interval(problem)
        horizon = problem.horizon or 1
        self._extra = c * log(log(horizon)) if c > 0 and horizon > 2 else 0.0
        self.known, self._bound = nothing_known(problem.n_arms, streams.size), np.empty(problem.n_arms)
        self._lead = tuple(np.zeros((4, streams.size)))

    def index(self, t: int, out: FloatArray) -> None:
        """Write every arm's index."""
        if self.sd is None:
            beta_indices(self.reward_sum, self.pulls, self._extra, t, out)
        else:
            gaussian_indices(self.mean, self.pulls, self.sd, self._extra, t, out)

    def act(self, t: int, context: Any = None) -> IntArray:
        if self.sd is not None or self._needs_every_index:
            return super().act(t)
        beta_choice(self.reward_sum, self.pulls, self.known, self._lead, self._extra, self._bound, t, self._action)
        return self._action

    def learn_each(self, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None = None) -> None:
        if self.sd is not None:
            super().learn_each(t, action, reward, lanes)
            return
        absorb_beta(
            self.mean, self.pulls, self.reward_sum, self.known, self._lead, self._action, t, action, reward, lanes
        )

    def round_kernels(self, last: int) -> RoundKernels | None:
        if self.sd is not None:
            return self._kernels(self._largest(partial(gaussian_indices, self.mean, self.pulls, self.sd, self._extra)))
        act = partial(beta_choice, self.reward_sum, self.pulls, self.known, self._lead, self._extra, self._bound)
        learn = partial(absorb_beta, self.mean, self.pulls, self.reward_sum, self.known, self._lead, self._action)
        return None if self._needs_every_index else RoundKernels(act, learn, self._action)
