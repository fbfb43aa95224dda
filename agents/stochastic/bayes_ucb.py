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
from bandits.numerics.kernels import HUGE, exp, inline, kernel, lane_of, log
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem, RoundKernels
from bandits.registry import register_agent

from .._checks import check_at_least
from ._index import IndexPolicy, Tie
from ._leader import Known, Unnamed, add_rewards, mark_between, nothing_known, scratch_for, search_with
from ._quantiles import beta_upper_quantile, far_beta_tail, near_beta_quantile, normal_upper_quantile
from ._rewards import noise_or_unit_interval

__all__ = ["BayesUCB"]

_EXPIRES = 1000  # rounds after which a mark is renewed, before rounding errors add up
_ERROR = 1e-4  # of the logarithm of a tail probability that is compared, at most


class Lead(NamedTuple):
    """Why the leader of each lane leads, shapes (B,).

    Attributes:
        mark: A point that the leader's quantile exceeds, and no other.
        total: Sum of the leader's rewards.
        pulls: How often the leader was played.
        tail: Probability that the leader's mean exceeds the mark, or a little less.
        change: ``mark^a (1 - mark)^b / B(a, b)`` for the leader's posterior Beta(a, b).
        limit: Level up to which the other quantiles stay below the mark; -HUGE if nothing is known.
    """

    mark: FloatArray
    total: FloatArray
    pulls: FloatArray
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
def _compare(
    total: float, pulls: float, level: float, z: float, largest: float, second: float
) -> tuple[float, float, float, float]:
    a, b = 1.0 + total, 1.0 + pulls - total
    mark = mark_between(second, largest if largest < 1.0 else near_beta_quantile(a, b, z))
    mark = max(mark, a / (a + b))  # below the mean, the tail would be wrong
    log_tail, hazard, settled = far_beta_tail(mark, a, b, 0.1 * _ERROR)
    return mark, -log_tail, _ERROR, 1.0 / hazard if settled else np.nan


@inline
def _index_of(total: float, pulls: float, level: float, z: float) -> tuple[float, float, float]:
    x, anchor, slope = beta_upper_quantile(1.0 + total, 1.0 + pulls - total, level, z)
    return x, anchor + slope * level, slope


@inline
def _begin_lead(
    lead: Lead, b: int, total: float, pulls: float, mark: float, needed: float, error: float, slope: float
) -> None:
    tail = exp(-needed)
    lead.mark[b], lead.total[b], lead.pulls[b] = mark, total, pulls
    lead.tail[b], lead.change[b] = tail * (1.0 - error), tail / slope * mark * (1.0 - mark)


_search = search_with(_compare, _index_of, _begin_lead)


@inline
def beta_choice(
    reward_sum: FloatArray, pulls: FloatArray, known: Unnamed, lead: Unnamed,
    scratch: Unnamed, extra: float, t: int, action: IntArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Replace the leaders ``action`` (B,) whose marks fail; ``extra`` is what the level has beyond log(t)."""
    level = level_of(t, extra)
    enough = exp(-level) * (1.0 + 1e-6) + 1e-11  # ``lead.tail`` is rounded by less
    lead, lanes, m = Lead(*lead), scratch[0], 0
    for b in range(action.size):
        if not (level < lead.limit[b] and lead.tail[b] > enough):
            lanes[m] = b
            m += 1
    if m:
        z, expiry = normal_upper_quantile(level), level_of(t + _EXPIRES, extra)
        _search(reward_sum, pulls, None, Known(*known), lead, level, z, expiry, scratch, m, action)


@inline
def absorb_beta(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, known: Unnamed, lead: Unnamed,
    leader: IntArray, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Absorb the reward of the arm that was played, and learn how likely it still exceeds the mark.

    ``P(X > x)`` for X ~ Beta(a, b) grows by ``change / a`` when a grows by 1, and falls by ``change / b`` when b does.
    Another reward than 0 and 1 ends the mark.
    """
    lead = Lead(*lead)
    add_rewards(mean, pulls, reward_sum, Known(*known), lead.limit, leader, action, reward, lanes)
    for i in range(action.size):
        b, won, lost = lane_of(i, lanes), reward[i] == 1.0, reward[i] == 0.0
        s, n, x = lead.total[b] + reward[i], lead.pulls[b] + 1.0, lead.mark[b]
        share = lead.change[b] / (s if won else n - s)  # a or b of the posterior before this reward
        lead.tail[b] += share if won else -share
        lead.change[b] = (n + 1.0) * share * (x if won else 1.0 - x)
        lead.total[b], lead.pulls[b], lead.limit[b] = s, n, lead.limit[b] if won or lost else -HUGE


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
        self.known, self._scratch = nothing_known(*self.mean.shape), scratch_for(*self.mean.shape)
        self._lead = (*np.zeros((5, streams.size)), np.full(streams.size, -HUGE))

    def index(self, t: int, out: FloatArray) -> None:
        """Write every arm's index."""
        if self.sd is None:
            beta_indices(self.reward_sum, self.pulls, self._extra, t, out)
        else:
            gaussian_indices(self.mean, self.pulls, self.sd, self._extra, t, out)

    def act(self, t: int, context: Any = None) -> IntArray:
        if self.sd is not None or self._needs_every_index:
            return super().act(t)
        beta_choice(self.reward_sum, self.pulls, self.known, self._lead, self._scratch, self._extra, t, self._action)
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
        act = partial(beta_choice, self.reward_sum, self.pulls, self.known, self._lead, self._scratch, self._extra)
        learn = partial(absorb_beta, self.mean, self.pulls, self.reward_sum, self.known, self._lead, self._action)
        return None if self._needs_every_index else RoundKernels(act, learn, self._action)
