"""Self-tuning LinUCB and linear Thompson sampling: linear contextual bandits without hyperparameters.

After n rewards, with d - 1 features that have varied and M models (one for each arm, or one for all):

    linucb_auto    plays the largest  u[a]' theta + sigma beta sqrt(u[a]' V^-1 u[a])
    lin_ts_auto    plays the best arm for a sample of  N(theta, (sigma beta / 2)^2 V^-1)

    sigma^2 = (least value of the penalised sum of squares) / n        beta^2 = 1/4 + log(n + 1) / d

V and theta are those of a ridge regression with an intercept, on features that are standardised online
(`_standardised.py` has the prior). So play does not change, except by rounding, if each feature is shifted and
multiplied by any number but 0, or rewards by a positive one. The problem need not state their ranges.

Narrow widths suit most tables, where varied contexts explore by themselves. Forced exploration guards against the rest,
such as rare rewards: each round draws an arm uniformly, and plays it if it counts fewer than ``sqrt((n + 1) / M)``
rewards, or if all rewards so far were equal. The first of these takes about ``1.25 sqrt(M n)`` rounds at most. With the
leverage ``q = u' V^-1 u``, an arm counts ``1.25 d / q`` rewards, but 0.8 to 2 times those that it has. So forced plays
go to the contexts that its model knows least, as in an optimal design.

One model for all arms never lacks rewards, but fixed features can leave a direction unexplored. There beta^2 begins
at 3, and the drawn arm counts ``2 d / q`` rewards. As in MOSS, `linucb_auto` also multiplies q by
``1 + log(q n / d) / 2`` where it exceeds d / n, which is about its mean over the arms that were played.

Provenance: the rule is this project's own and has no regret bound. Its constants were chosen on the design
problems of `benchmarks/regret/self_tuning.py`, which also measures it on held-out tables. The agents follow [1] and
[2].

References:
    [1] Li, Chu, Langford and Schapire, "A Contextual-Bandit Approach to Personalized News Article Recommendation",
        WWW 2010.
    [2] Agrawal and Goyal, "Thompson Sampling for Contextual Bandits with Linear Payoffs", ICML 2013.
"""

from __future__ import annotations

import math
from abc import abstractmethod
from typing import Any, NamedTuple

import numpy as np

from bandits.numerics.arrays import empty, zeros
from bandits.numerics.kernels import HUGE, inline, inner_products, kernel, log
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem
from bandits.registry import former_version, register_agent

from .._estimates import where_observed
from ._bulk import FIRST, BulkPolicy
from ._linear import LinearPolicy, add_widths, features_of_arms, models_of
from ._regression.packed import take
from ._regression.ridge import Posterior, Ridge
from ._regression.standardised import FADING, FLAT, POOLING, FeatureScales, Prior

__all__ = ["LinTSAuto", "LinUCBAuto"]


class Rule(NamedTuple):
    """The constants in which the versions of the agents differ.

    Attributes:
        fading: Rewards of a model over which its pooling with the others fades.
        fewest, most: Bounds on the rewards that an arm counts in a context, as multiples of those that it has.
        widening: The factor of the logarithm in `widen`.
    """

    fading: float = FADING
    fewest: float = 0.8
    most: float = 2.0
    widening: float = 0.5


@kernel
def tally(
    action: IntArray, reward: FloatArray, weight: FloatArray, count: FloatArray, pulls: FloatArray,
    first: FloatArray, low: FloatArray, high: FloatArray, squares: FloatArray, out: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Count one reward where the weight is not 0, and write it less the first one; ``count`` includes it."""
    for b in range(weight.size):
        out[b] = 0.0
        if weight[b] != 0.0:
            if count[b] == 1.0:
                first[b] = reward[b]
            out[b] = reward[b] - first[b]
            low[b] = min(low[b], out[b])
            high[b] = max(high[b], out[b])
            squares[b] += out[b] * out[b]
            pulls[action[b] if len(pulls) > 1 else 0, b] += 1.0


@kernel
def write_radius(
    squares: FloatArray, explained: FloatArray, centre: FloatArray, count: FloatArray, n_varying: FloatArray,
    out: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Write sigma beta (B,): ``explained`` is theta' moment of each model, (M, B)."""
    least = 0.25 if len(centre) > 1 else 3.0
    for b in range(out.size):
        rest = squares[b]
        for m in range(len(centre)):
            rest += POOLING * centre[m, b] * centre[m, b] - explained[m, b]
        out[b] = np.sqrt(max(rest, 0.0) / max(count[b], 1.0) * (least + log(count[b] + 1.0) / (n_varying[b] + 1.0)))


@inline
def lacks_rewards(
    q: float, pulls: FloatArray, arm: int, b: int, count: float, n_varying: float, squares: float, fewest: float,
    most: float,
) -> bool:  # fmt: skip  # arguments in rows that belong together
    """Whether an arm of leverage q counts too few rewards in lane b, or no two rewards have differed."""
    if len(pulls) > 1:
        own = 1.25 * (n_varying + 1.0) / max(q, FLAT)
        own = min(max(own, fewest * pulls[arm, b]), most * pulls[arm, b])
    else:
        own = 2.0 * (n_varying + 1.0) / max(q, FLAT)
    return squares == 0.0 or own * own * len(pulls) < count + 1.0


@kernel
def force(
    drawn: IntArray, q: FloatArray, pulls: FloatArray, count: FloatArray, n_varying: FloatArray, squares: FloatArray,
    fewest: float, most: float, scores: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Let the drawn arm (B,) win if it `lacks_rewards`; q (M, B) is its model's leverage."""
    for b in range(drawn.size):
        arm = drawn[b]
        leverage = q[arm if len(pulls) > 1 else 0, b]
        lacks = lacks_rewards(leverage, pulls, arm, b, count[b], n_varying[b], squares[b], fewest, most)
        if lacks and np.isfinite(scores[arm, b]):
            scores[arm, b] = HUGE


@kernel
def widen(count: FloatArray, n_varying: FloatArray, widening: float, q: FloatArray) -> None:
    """Enlarge q (K, B) of the arms that one model knows less well than those that were played."""
    for a in range(len(q)):
        for b in range(count.size):
            q[a, b] *= 1.0 + widening * log(max(q[a, b] * count[b] / (n_varying[b] + 1.0), 1.0))


class SelfTuning(BulkPolicy):
    """Regresses rewards on features with a prior and a radius that follow the data. A subclass scores the arms.

    Args:
        disjoint: Disjoint model, with one parameter vector per arm. Default: only if all arms have the same features.

    Attributes:
        models, scales, prior: The regressions, the scales of their features, and the prior that these give.
        pulls: Number of rewards of each model, (M, B).
        first, low, high, squares: The first reward; of all rewards less it, the extremes and sum of squares, (B,).
        span: ``high - low`` when the prior was set, (B,).
        radius: sigma beta, (B,).
    """

    regression: type[Ridge] = Ridge
    rule = Rule()
    remembers = ("_x",)
    remembers_played_arm_only = True
    leaves_out_arms = True
    bulk: tuple[str, ...] = ("act", "learn")
    state_size = LinearPolicy.state_size

    def __init__(self, problem: Problem, streams: Streams, *, disjoint: bool | None = None) -> None:
        super().__init__(problem, streams)
        context, n_models = models_of(problem, disjoint)
        self.n_arms = problem.n_arms
        size = streams.size
        d = context.n_features
        self.models = self.regression(n_models, d + 1, size, FLAT)
        self.scales = FeatureScales(d, size)
        self.prior = Prior(self.models)
        self.pulls = zeros((n_models, size))
        self.first = zeros(size)
        self.low = zeros(size)
        self.high = zeros(size)
        self.squares = zeros(size)
        self.span = zeros(size)
        self.radius = zeros(size)
        self._stream = streams.agent
        self._x = empty((d, 1, size))
        n_vectors = self.n_arms if context.per_arm else 1
        self._u = np.ones((d + 1, n_vectors, size))
        self._chosen = np.ones((d + 1, size))
        self._ones = np.ones(size)
        self._reward = empty(size)
        self._scores = empty((self.n_arms, size))
        self._squares = zeros((self.n_arms, size))
        self._explained = empty((n_models, size))
        self._drawn = empty((d + 1, 1, size))
        self._q = zeros((1, size))

    @abstractmethod
    def score(self, t: int, u: FloatArray, out: FloatArray) -> None:
        """Write the score of every arm: u is (d + 1, K, B) or (d + 1, 1, B), out (K, B)."""

    def act(self, t: int, context: Any = None) -> IntArray:
        self._x = features_of_arms(context)
        self.scales.encode(self._x, self._u)
        self.score(t, self._u, self._scores)
        drawn = self._stream.integers(t, self.n_arms)
        if len(self.pulls) == 1:
            take(self._u, drawn, self._drawn[:, 0])
            self.models.squares(self._drawn, self._q)
            q = self._q
        else:
            q = self.leverages()
        scales = self.scales
        rule = self.rule
        force(drawn, q, self.pulls, scales.count, scales.n_varying, self.squares, rule.fewest, rule.most, self._scores)
        return self.largest_number(t, self._scores)

    @abstractmethod
    def leverages(self) -> FloatArray:
        """Return q of each arm's own model for the context that was scored last, (K, B)."""

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        self._learn(t, action, feedback.reward, self._ones)

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Learn where ``seen`` (B,) is true: elsewhere the observation has weight 0, which changes no bit."""
        self._learn(t, action, feedback.reward, seen.astype(np.float64))

    def _learn(self, t: int, action: IntArray, reward: FloatArray, weight: FloatArray) -> None:
        take(self._x, action, self._chosen)
        outdated = self.scales.observe(self._chosen, weight)
        count = self.scales.count
        tally(action, reward, weight, count, self.pulls, self.first, self.low, self.high, self.squares, self._reward)
        self.models.learn(t, action, self._chosen, self._reward, weight)
        outdated |= np.frexp(count)[0] == 0.5  # a power of 2
        outdated |= (self.high - self.low > 2.0 * self.span) | ~self.prior.is_set[-1]
        if (lanes := np.flatnonzero(outdated * weight)).size:
            self.renew(lanes)
        self._set_radius()

    def _set_radius(self) -> None:
        inner_products(self.models.theta, self.models.moment, self._explained)
        scales = self.scales
        write_radius(self.squares, self._explained, self.prior.centre, scales.count, scales.n_varying, self.radius)

    def learn_all(self, x: FloatArray, action: IntArray, reward: FloatArray) -> None:
        """Learn from n rounds in blocks, each of which ends where `update` would renew the prior."""
        u = np.hstack([x, np.ones((len(x), 1))])
        done = 0
        if self.scales.count[0] == 0.0:
            self.first[0] = reward[0]
        reward = reward - self.first[0]
        low = np.minimum(np.minimum.accumulate(reward), self.low[0])
        high = np.maximum(np.maximum.accumulate(reward), self.high[0])
        doubled = np.frexp(self.scales.count[0] + np.arange(1.0, len(x) + 1))[0] == 0.5
        while done < len(x):
            due = (doubled | (high - low > 2.0 * self.span[0]) | ~self.prior.is_set[-1, 0])[done:]
            end = done + due.argmax() + 1 if due.any() else len(x)
            n, grown = self.scales.observe_rows(u[done:end])
            rows = slice(done, done + n)
            done = done + n
            self.low[0] = low[done - 1]
            self.high[0] = high[done - 1]
            self.squares[0] = np.add.accumulate(np.append(self.squares[0], reward[rows] * reward[rows]))[-1]
            if len(self.pulls) > 1:
                self.pulls[:, 0] += np.bincount(action[rows], minlength=self.n_arms)
            else:
                self.pulls[0, 0] += n
            for m in self._add_all(u[rows], action[rows], reward[rows]):
                self.models.recompute(m, FIRST)
                if isinstance(self.models, Posterior):
                    self.models.factorise(m, FIRST)
            if grown or due[n - 1]:
                self.renew(FIRST)
        self._set_radius()

    def renew(self, lanes: IntArray) -> None:
        """Set the prior of these lanes from all that they have seen."""
        fading = self.rule.fading if len(self.pulls) > 1 else math.inf
        self.prior.renew(self.models, self.scales, lanes, 1.0 / (1.0 + self.pulls[:, lanes] / fading))
        self.span[lanes] = self.high[lanes] - self.low[lanes]

    def estimate_rewards(self, context: Any) -> FloatArray:
        """Return the regression's mean reward of every arm, (K, B); NaN before the first reward."""
        self.scales.encode(features_of_arms(context), self._u)
        means = np.empty(self._scores.shape)
        inner_products(self._u, self.models.theta, means)
        return where_observed(means + self.first, self.scales.count)


@register_agent("linucb_auto", source="this project; after Li et al. (2010)", version=2)
class LinUCBAuto(SelfTuning):
    """Self-tuning LinUCB: linear contextual bandits with nothing to tune, in any units of features and rewards.

    Start with this one. Its rule is this project's own, and has no regret bound.
    """

    def score(self, t: int, u: FloatArray, out: FloatArray) -> None:
        inner_products(u, self.models.theta, out)
        self.models.squares(u, self._squares)
        if len(self.pulls) == 1:
            widen(self.scales.count, self.scales.n_varying, self.rule.widening, self._squares)
        add_widths(self._squares, self.radius, out)

    def leverages(self) -> FloatArray:
        return self._squares  # as `score` left them


@register_agent("lin_ts_auto", source="this project; after Agrawal and Goyal (2013)", version=2)
class LinTSAuto(SelfTuning):
    """Self-tuning linear Thompson sampling: nothing to tune, in any units of features and rewards.

    It randomises, and so varies its choices while rewards are delayed. Its rule is this project's own, and has no
    regret bound.
    """

    regression = Posterior
    models: Posterior

    def score(self, t: int, u: FloatArray, out: FloatArray) -> None:
        inner_products(u, self.models.sample(t, 0.5 * self.radius, self._stream), out)

    def leverages(self) -> FloatArray:
        fewest = self.rule.fewest * self.pulls
        if (fewest * fewest * len(fewest) < self.scales.count + 1.0).any():  # else no value of q forces an arm
            self.models.squares(self._u, self._squares)
        return self._squares

    def renew(self, lanes: IntArray) -> None:
        super().renew(lanes)
        for m in range(len(self.pulls)):
            self.models.factorise(m, lanes)


_FIRST_RULE = Rule(fading=math.inf, fewest=1.0, most=1.0, widening=0.25)


@former_version(1)
class _LinUCBVersion1(LinUCBAuto):
    """For stored runs and policies: pooling never fades, and forced exploration ignores the context."""

    rule = _FIRST_RULE


@former_version(1)
class _LinTSVersion1(LinTSAuto):
    """For stored runs and policies: pooling never fades, and forced exploration ignores the context."""

    rule = _FIRST_RULE
