"""KL-UCB (Garivier and Cappe, 2011) and its variants KL-UCB+ and KL-UCB++.

Plays the arm with the largest index: the largest q that the observations leave plausible,

    max { q : pulls[a] * kl(mean[a], q) <= budget[a] }

    budget = log(t) + c log(log(t))                                KL-UCB; c = 0 in practice, 3 in the proof of [1]
    budget = log(t / pulls[a])                                     KL-UCB+ [1, Section 5]
    budget = log+(y (1 + log+(y)^2)),  y = T / (K pulls[a])        KL-UCB++ [2]; log+ is max(0, log)

kl is the Bernoulli divergence for rewards in [0, 1] (valid for non-binary ones too), and (p - q)^2 / (2 sd^2) for
Gaussian rewards, where the index is ``mean + sd sqrt(2 budget / pulls)``. The regret matches the Lai-Robbins bound
for Bernoulli rewards ([1], Theorem 2), and that of KL-UCB++ is of order sqrt(K T) besides ([2], Theorem 1).

`_leader` says how the largest Bernoulli index is found without computing all of them. An index is above a mark m as
long as the *information* ``pulls[a] * kl(mean[a], m)`` is below the budget. It is a concave function of the budget.

References:
    [1] Garivier and Cappe, "The KL-UCB Algorithm for Bounded Stochastic Bandits and Beyond", COLT 2011.
    [2] Menard and Garivier, "A minimax and asymptotically optimal algorithm for stochastic bandits", ALT 2017.
"""

from __future__ import annotations

from functools import partial
from typing import Any, NamedTuple

import numpy as np

from bandits.errors import UnsupportedProblem
from bandits.numerics.kernels import HUGE, exp, inline, kernel, lane_of, log, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem, RoundKernels
from bandits.registry import register_agent

from .._checks import check_at_least
from ._index import IndexPolicy, Tie
from ._kl import negative_entropy
from ._leader import MARGIN, Known, Unnamed, add_rewards, mark_between, nothing_known, scratch_for, search_with
from ._rewards import noise_or_unit_interval

__all__ = ["KLUCB", "KLUCBPlus", "KLUCBPlusPlus"]

_TOP = 1.0 - 1e-15  # largest q whose logarithms are taken
_STEPS = 200  # never reached: a dozen steps suffice


@inline
def common_budget(t: int, c: float) -> float:
    """``log(t) + c log(log(t))``, without the second term where it would be negative."""
    log_t = log(t)
    return log_t + c * log(log_t) if log_t > 1.0 else log_t


@inline
def near_kl_ucb_index(mean: float, target: float) -> float:
    """About the largest q with ``kl(mean, q) <= target``: the first terms of a series in ``sqrt(target)``."""
    rest, bend = 1.0 - mean, (1.0 + mean) / 3.0
    q: float = mean + (rest - mean) * target / 1.5 + np.sqrt((2.0 * mean * rest + bend * bend * target) * target)
    if q > 0.5 * (1.0 + mean):
        ceiling = 1.0 - exp((negative_entropy(mean) - target) / rest)  # -(1 - p) log(1 - q) alone uses up the budget
        q = ceiling if ceiling < q else q
    return q


@inline
def kl_ucb_index(mean: float, pulls: float, budget: float) -> float:
    """Largest q in [mean, 1] with ``pulls * kl(mean, q) <= budget``, Bernoulli.

    Halley's method from `near_kl_ucb_index`.
    """
    target, rest = (budget if budget > 0.0 else 0.0) / pulls, 1.0 - mean
    variance, q = mean * rest, near_kl_ucb_index(mean, target)
    per_mean, per_rest = 1.0 / mean, 1.0 / rest
    for _ in range(_STEPS):
        q = q if q < _TOP else _TOP
        gap = q - mean
        if gap < 1e-150:
            return mean
        excess = -mean * log(q * per_mean) - rest * log((1.0 - q) * per_rest) - target
        if q == _TOP and excess < 0.0:
            return 1.0
        square = gap * gap
        step = excess * q * (1.0 - q) * gap / (square - 0.5 * excess * (square + variance))
        enough = 3e-5 * gap * (1.0 - q) + 2.3e-16 * q  # the next is of the order of its third power
        q -= step
        if -enough < step < enough:
            break
    q = q if q > mean else mean
    return q if q < 1.0 else 1.0


@kernel
def bernoulli_indices(mean: FloatArray, pulls: FloatArray, offset: FloatArray, base: float, out: FloatArray) -> None:
    """Index of every arm, shapes (K, B); the budget is ``base + offset``."""
    for k in range(mean.shape[0]):
        for b in range(mean.shape[1]):
            n = pulls[k, b] if pulls[k, b] > 0.0 else 1.0
            out[k, b] = kl_ucb_index(mean[k, b], n, base + offset[k, b])


class Lead(NamedTuple):
    """Why the leader of each lane leads, shapes (B,): its index is above the mark, and no other.

    Attributes:
        mark: The mark.
        total: Sum of the leader's rewards.
        pulls: How often the leader was played.
        spent: At least ``pulls * kl(mean, mark)`` of the leader; its index is above the mark if its budget is larger.
        limit: Common budget up to which the other indices are below the mark; -HUGE if nothing is known.
    """

    mark: FloatArray
    total: FloatArray
    pulls: FloatArray
    spent: FloatArray
    limit: FloatArray


@inline
def _compare(
    total: float, pulls: float, budget: float, hint: float, largest: float, second: float
) -> tuple[float, float, float, float]:
    p = total / pulls
    near = near_kl_ucb_index(p, (budget if budget > 0.0 else 0.0) / pulls)
    largest = largest if largest < 1.0 else near
    mark = mark_between(second, largest if largest < _TOP else _TOP)
    information = -pulls * (p * log(mark / p) + (1.0 - p) * log((1.0 - mark) / (1.0 - p)))
    return mark, information, pulls * MARGIN, mark * (1.0 - mark) / (pulls * (mark - p))


@inline
def _index_of(total: float, pulls: float, budget: float, hint: float) -> tuple[float, float, float]:
    p = total / pulls
    q = kl_ucb_index(p, pulls, budget)
    return q, q, q * (1.0 - q) / (pulls * (q - p)) if q > p else 0.0  # a budget that is not positive will never be


@inline
def _begin_lead(
    lead: Lead, b: int, total: float, pulls: float, mark: float, information: float, error: float, slope: float
) -> None:
    lead.mark[b], lead.total[b], lead.pulls[b], lead.spent[b] = mark, total, pulls, information + error


_search = search_with(_compare, _index_of, _begin_lead)


@inline
def log_above(x: float, y: float) -> float:
    """Upper bound on log(x / y), x and y positive, too large by about ``(x / y - 1)^4 / 36``: a Pade approximant."""
    return (x - y) * (x + 5.0 * y) / (y * (4.0 * x + 2.0 * y))


@inline
def bernoulli_choice(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, offset: FloatArray, known: Unnamed, lead: Unnamed,
    scratch: Unnamed, base: float, action: IntArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Replace the leaders ``action`` (B,) whose marks fail; the budget is ``base + offset``, shape (K, B)."""
    lead, lanes, m = Lead(*lead), scratch[0], 0
    for b in range(action.size):
        a = unsigned(action[b])
        if not (base < lead.limit[b] and (lead.spent[b] < base + offset[a, b] or mean[a, b] > lead.mark[b])):
            lanes[m] = b
            m += 1
    _search(reward_sum, pulls, offset, Known(*known), lead, base, 0.0, HUGE, scratch, m, action)


@inline
def absorb_bernoulli(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, known: Unnamed, lead: Unnamed,
    leader: IntArray, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Absorb the reward of the arm that was played, and add to the leader's information what it grows by, or more.

    For s successes and f failures, n in all, it is ``s log s + f log f - n log n - s log m - f log(1 - m)``. With a
    success it grows by at most ``log((s + 1/2) / (n' m))``, where n' is the harmonic mean of n and n + 1: the integral
    of log x over one unit is at most the logarithm of the middle, and at least the mean of those of the ends.
    """
    lead = Lead(*lead)
    add_rewards(mean, pulls, reward_sum, Known(*known), lead.limit, leader, action, reward, lanes)
    for i in range(action.size):
        b, won, lost = lane_of(i, lanes), reward[i], 1.0 - reward[i]
        s, n, mark, rest = lead.total[b], lead.pulls[b], lead.mark[b], 1.0 - lead.mark[b]
        ratio = won * (s + 0.5 * won) * rest + lost * (n - s + 0.5 * lost) * mark
        lead.spent[b] += log_above(ratio * (n + 0.5), n * (n + 1.0) * mark * rest)
        lead.total[b], lead.pulls[b] = s + won, n + 1.0


@kernel
def gaussian_indices(
    mean: FloatArray, pulls: FloatArray, offset: FloatArray, base: float, sd: FloatArray, out: FloatArray
) -> None:
    """``mean + sd sqrt(2 budget / pulls)`` for every arm, shapes (K, B), sd is (K,)."""
    for k in range(mean.shape[0]):
        for b in range(mean.shape[1]):
            budget = base + offset[k, b]
            out[k, b] = mean[k, b] + sd[k] * np.sqrt(2.0 * (budget if budget > 0.0 else 0.0) / pulls[k, b])


@inline
def _bernoulli_act(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, offset: FloatArray, known: Unnamed, lead: Unnamed,
    scratch: Unnamed, c: float, t: int, action: IntArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    bernoulli_choice(mean, pulls, reward_sum, offset, known, lead, scratch, common_budget(t, c), action)


@kernel
def _gaussian_write(
    mean: FloatArray, pulls: FloatArray, offset: FloatArray, c: float, sd: FloatArray, t: int, out: FloatArray
) -> None:
    gaussian_indices(mean, pulls, offset, common_budget(t, c), sd, out)


@register_agent("kl_ucb", source="Garivier and Cappe (2011), Alg. 1")
class KLUCB(IndexPolicy):
    """Optimism from the Kullback-Leibler divergence.

    Args:
        c: Weight of log(log(t)). [1] recommends 0, and proves its bound for 3.
        tie: Among equal indices play the "first" arm, or a "random" one.
    """

    def __init__(self, problem: Problem, streams: Streams, *, c: float = 0.0, tie: Tie = "first") -> None:
        check_at_least("c", c, 0, "0 is the usual choice")
        super().__init__(problem, streams, tie)
        self.c = c
        self.sd = noise_or_unit_interval(problem)
        self.offset = np.zeros_like(self.mean)  # what the budget of an arm has beyond the common part
        self.known, self._scratch = nothing_known(*self.mean.shape), scratch_for(*self.mean.shape)
        half = np.full((4, streams.size), 0.5)
        self._lead = (*half, np.full(streams.size, -HUGE))

    def base(self, t: int) -> float:
        """Part of the budget that depends on the round only."""
        return common_budget(t, self.c)

    def index(self, t: int, out: FloatArray) -> None:
        """Write every arm's index."""
        if self.sd is None:
            bernoulli_indices(self.mean, self.pulls, self.offset, self.base(t), out)
        else:
            gaussian_indices(self.mean, self.pulls, self.offset, self.base(t), self.sd, out)

    def act(self, t: int, context: Any = None) -> IntArray:
        if self.sd is not None or self._needs_every_index:
            return super().act(t)
        record = self.mean, self.pulls, self.reward_sum, self.offset
        bernoulli_choice(*record, self.known, self._lead, self._scratch, self.base(t), self._action)
        return self._action

    def learn_each(self, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None = None) -> None:
        if self.sd is not None or self._needs_every_index:
            super().learn_each(t, action, reward, lanes)
        else:
            absorb_bernoulli(
                self.mean, self.pulls, self.reward_sum, self.known, self._lead, self._action, t, action, reward, lanes
            )
        self.refresh_offset(action, lanes)

    def round_kernels(self, last: int) -> RoundKernels | None:
        if self.sd is not None:
            write = partial(_gaussian_write, self.mean, self.pulls, self.offset, self.c, self.sd)
            return self._kernels(self._largest(write))
        record = self.mean, self.pulls, self.reward_sum
        act = partial(_bernoulli_act, *record, self.offset, self.known, self._lead, self._scratch, self.c)
        learn = partial(absorb_bernoulli, *record, self.known, self._lead, self._action)
        return None if self._needs_every_index else RoundKernels(act, learn, self._action)

    def refresh_offset(self, action: IntArray, lanes: IntArray | None) -> None:
        """Recompute the offset of the arm that was played."""


@kernel
def minus_log_pulls(offset: FloatArray, pulls: FloatArray, action: IntArray, lanes: IntArray | None) -> None:
    """Offset of KL-UCB+: ``-log(pulls)`` on the arm that was played."""
    for i in range(action.size):
        a, b = unsigned(action[i]), lane_of(i, lanes)
        offset[a, b] = -log(pulls[a, b])


@register_agent("kl_ucb_plus", source="Garivier and Cappe (2011), Sect. 5")
class KLUCBPlus(KLUCB):
    """KL-UCB with the smaller budget ``log(t / pulls)``.

    Args:
        tie: Among equal indices play the "first" arm, or a "random" one.
    """

    def __init__(self, problem: Problem, streams: Streams, *, tie: Tie = "first") -> None:
        super().__init__(problem, streams, tie=tie)

    def refresh_offset(self, action: IntArray, lanes: IntArray | None) -> None:
        """Recompute the offset of the arm that was played."""
        minus_log_pulls(self.offset, self.pulls, action, lanes)


@inline
def plus_plus_budget(share: float, pulls: float) -> float:
    """``log+(y (1 + log+(y)^2))`` with ``y = share / pulls``; share is T / K."""
    y = share / pulls
    log_y = log(y) if y > 1.0 else 0.0
    budget = log(y * (1.0 + log_y * log_y))
    return budget if budget > 0.0 else 0.0


@kernel
def plus_plus_offset(
    offset: FloatArray, pulls: FloatArray, action: IntArray, share: float, lanes: IntArray | None
) -> None:
    """Offset of KL-UCB++ on the arm that was played; -HUGE stands for a budget of 0."""
    for i in range(action.size):
        a, b = unsigned(action[i]), lane_of(i, lanes)
        budget = plus_plus_budget(share, pulls[a, b])
        offset[a, b] = budget if budget > 0.0 else -HUGE


@register_agent("kl_ucb_plus_plus", source="Menard and Garivier (2017), Sect. 3")
class KLUCBPlusPlus(KLUCB):
    """KL-UCB with a budget that vanishes after T / K plays of an arm.

    Args:
        tie: Among equal indices play the "first" arm, or a "random" one.
    """

    uses_horizon = True

    def __init__(self, problem: Problem, streams: Streams, *, tie: Tie = "first") -> None:
        if problem.horizon is None:
            raise UnsupportedProblem("needs the horizon, got none: play kl_ucb or kl_ucb_plus")
        super().__init__(problem, streams, tie=tie)
        self.share = problem.horizon / problem.n_arms

    def base(self, t: int) -> float:
        """Nothing: the budget depends on the pulls only."""
        return 0.0

    def refresh_offset(self, action: IntArray, lanes: IntArray | None) -> None:
        """Recompute the offset of the arm that was played."""
        plus_plus_offset(self.offset, self.pulls, action, self.share, lanes)
