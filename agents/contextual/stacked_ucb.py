"""Stacked UCB: non-linear contextual bandits without hyperparameters, by optimism over a stack of four regressions.

Four experts predict the mean reward of every arm, and learn from each reward at once (see `_stacked/`):

    linear     the ridge regressions of `linucb_auto`
    process    a sparse Gaussian process on the ranks of the features, weighted by the forests (`sparse_process.py`)
    forest     extremely randomised trees, whose splits the arms share (`forest.py`)
    rivals     deeper trees, for which a reward above the mean also counts as a low one of all other arms

Each predicts a reward before it learns it. The stack s is their convex mixture with the least recent squared error [1].
It is trusted as far as a running likelihood ratio prefers it to the linear expert alone. With e the errors on a reward,
and mse their recent mean squares,

    L += (e_linear^2 - e_stack^2) / (mse_linear + mse_stack),  within [-4, 20] and from -4
    w  = sigmoid(L) s + (1 - sigmoid(L)) (1, 0, 0, 0)

The agent plays the arm with the largest

    w' means  +  w_linear * (width of linucb_auto)  +  (1 - w_linear) * (standard deviation of the process)

and has the forced exploration of `linucb_auto`. So it plays nearly as that does until rewards show it to be wrong. No
step uses BLAS, and the bits are the same on every machine.

Provenance: the rule is this project's own and has no regret bound. Its constants were chosen on design tables and
synthetic problems.

References:
    [1] Breiman, "Stacked Regressions", Machine Learning 1996.
"""

from __future__ import annotations

from typing import Any, ClassVar, NamedTuple

import numpy as np

from bandits import checks
from bandits.numerics.arrays import empty, full, zeros
from bandits.numerics.kernels import HUGE, exp, inner_products, kernel
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem
from bandits.registry import register_agent

from .._estimates import where_observed
from .._policy import leave_out
from ._linear import features_of_arms
from ._regression.packed import take
from ._stacked.experts import Experts
from ._stacked.forest import MOST_NODES, TREES
from ._stacked.sparse_process import LANDMARKS
from ._stacked.stack import mean_squared_error, restack
from .linear_auto import Rule, SelfTuningUCB, lacks_rewards

__all__ = ["StackedUCB"]

N_EXPERTS = 4
LEAST_LOG_ODDS = -4.0  # bounds on L let it change sides soon after the evidence has
MOST_LOG_ODDS = 20.0


class Counts(NamedTuple):
    """The statistics by which `lacks_rewards` judges an arm."""

    pulls: FloatArray
    n_rewards: FloatArray
    n_varying: FloatArray
    squares: FloatArray


@kernel
def mix(stack: FloatArray, log_odds: FloatArray, means: FloatArray, scores: FloatArray, rest: FloatArray) -> None:
    """Mix the other experts' means (B, 3, K) into the linear scores (K, B), and write ``1 - w_linear``, (B,)."""
    for b in range(rest.size):
        trust = 1.0 / (1.0 + exp(-log_odds[b]))
        rest[b] = trust * (1.0 - stack[0, b])
        for a in range(len(scores)):
            scores[a, b] *= 1.0 - rest[b]
            for i in range(1, len(stack)):
                scores[a, b] += trust * stack[i, b] * means[b, i - 1, a]


@kernel
def weigh(
    predicted: FloatArray, reward: float, scored: FloatArray, products: FloatArray, stack: FloatArray,
    log_odds: FloatArray, b: int,
) -> float:  # fmt: skip  # arguments in rows that belong together
    """Update s and L of lane b from the experts' predictions (4,), which are used up; return the stack's error."""
    errors = predicted
    stacked = 0.0
    for i in range(errors.size):
        errors[i] -= reward
        stacked += stack[i, b] * errors[i]
    scored[b] += 1.0
    restack(errors, scored[b], products, stack, b)
    variances = products[0, 0, b] + mean_squared_error(products, stack, b)
    if variances > 0.0:
        log_odds[b] += (errors[0] * errors[0] - stacked * stacked) / variances
        log_odds[b] = min(max(log_odds[b], LEAST_LOG_ODDS), MOST_LOG_ODDS)
    return stacked


@kernel
def explore(
    drawn: IntArray, scores: FloatArray, q: FloatArray, counts: Counts, rule: Rule,
    action: IntArray, probabilities: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Replace the best arm ``action`` (B,) by the drawn one if that lacks rewards; write the probabilities (K, B)."""
    pulls, count, n_varying, squares = counts
    n_arms = len(scores)
    for b in range(action.size):
        best = action[b]
        for a in range(n_arms):
            probabilities[a, b] = 0.0
        for a in range(n_arms):
            lacks = lacks_rewards(q[a, b], pulls, a, b, count[b], n_varying[b], squares[b], rule.fewest, rule.most)
            played = a if lacks and scores[a, b] > -HUGE else best
            probabilities[played, b] += 1.0
            if a == drawn[b]:
                action[b] = played
        for a in range(n_arms):
            probabilities[a, b] /= n_arms


@kernel
def mix_in_uniform(
    epsilon: float, uniform: FloatArray, scores: FloatArray, action: IntArray, probabilities: FloatArray
) -> None:
    """With probability epsilon, replace ``action`` (B,) by any available arm; add that to the probabilities (K, B)."""
    for b in range(action.size):
        n_available = 0
        for a in range(len(scores)):
            n_available += scores[a, b] > -HUGE
        floor = epsilon / n_available
        rest = uniform[b]
        for a in range(len(scores)):
            probabilities[a, b] *= 1.0 - epsilon
            if scores[a, b] > -HUGE:
                probabilities[a, b] += floor
                if 0.0 <= rest < floor:
                    action[b] = a
                rest -= floor


@register_agent("stacked_ucb", source="this project; after Breiman (1996) and Li et al. (2010)")
class StackedUCB(SelfTuningUCB):
    """Stacked UCB: non-linear contextual bandits with nothing to tune, in any units of features and rewards.

    An online stack of the model of `linucb_auto`, a sparse Gaussian process and two forests, which stays linear until
    the rewards say otherwise. The non-linear experts are refitted to the latest 20,000 rewards, so memory and the mean
    time of a round are bounded. Its rule is this project's own, and has no regret bound.

    Args:
        epsilon: Probability of a uniform choice. Above 0, each of K available arms has a propensity of at least
            epsilon / K, so that the log can evaluate other policies.

    Attributes:
        experts: The non-linear experts of each replication whose results are kept.
        stack: s, the weights of the linear expert, the process, the forest and the rivals, (4, B).
        log_odds: L, the evidence that the stack predicts better than the linear expert, (B,).
        products, scored: The mean products of the experts' errors, (4, 4, B), and the number of these errors, (B,).
    """

    former_versions: ClassVar[dict[int, type]] = {}  # it has none; 0.4.0 had this attribute
    drawn_from = "_probabilities"
    later_parameters = ("epsilon",)
    bulk = ()
    asked_in_place = True  # by a policy: `act` changes only scratch, and the experts are too large to copy

    def __init__(self, problem: Problem, streams: Streams, *, epsilon: float = 0.0) -> None:
        super().__init__(problem, streams)
        self._epsilon = float(checks.within("epsilon", epsilon, "[0, 1]"))
        size = streams.size
        n_models = len(self.pulls)
        d = len(self._x)
        self.experts = [Experts(self.n_arms, n_models, d) for _ in range(streams.used)]
        self.stack = full((N_EXPERTS, size), 1.0 / N_EXPERTS)
        self.log_odds = full(size, LEAST_LOG_ODDS)
        self.products = zeros((N_EXPERTS, N_EXPERTS, size))
        self.scored = zeros(size)
        self._means = zeros((size, N_EXPERTS - 1, self.n_arms))
        self._rest = empty(size)
        self._probabilities = zeros((self.n_arms, size))
        self._played = empty((d, 1, size))
        self._encoded = np.ones((d + 1, 1, size))
        self._linear = empty((n_models, size))

    @classmethod
    def state_size(cls, problem: Problem) -> int:
        """Bytes of a lane's experts once they are full-grown. Lanes take turns, and so gain little from a batch."""
        context = problem.context
        if context is None:
            return 0
        n_models = 1 if context.per_arm else problem.n_arms
        d = context.n_features
        return 8 * n_models * (d * d + LANDMARKS * (LANDMARKS + d) + 2 * TREES * MOST_NODES)

    def score(self, t: int, u: FloatArray, out: FloatArray) -> None:
        """Write the score of every arm; of an arm that cannot win, without the deviation of the process."""
        super().score(t, u, out)
        self._mix_experts(self._x, out)
        leave_out(self._problem, t, out)
        for b, experts in enumerate(self.experts):
            if experts.is_fitted:
                experts.process.add_deviations(self._rest[b], out[:, b])

    def _mix_experts(self, x: FloatArray, linear: FloatArray) -> None:
        """Mix the other experts' means at the features x into the linear expert's numbers, (K, B)."""
        by_lane = np.ascontiguousarray(x.T)
        for b, experts in enumerate(self.experts):
            if experts.is_fitted:
                experts.predict(by_lane[b], self._means[b])
        mix(self.stack, self.log_odds, self._means, linear, self._rest)

    def estimate_rewards(self, context: Any) -> FloatArray:
        """Return the stack's mean reward of every arm, (K, B)."""
        x = features_of_arms(context)
        self.scales.encode(x, self._u)
        means = np.empty(self._scores.shape)
        inner_products(self._u, self.models.theta, means)
        stacked = means.copy()
        self._mix_experts(x, stacked)
        for b, experts in enumerate(self.experts):
            if experts.is_fitted:
                means[:, b] = stacked[:, b]
        return where_observed(means + self.first, self.scales.count)

    def act(self, t: int, context: Any = None) -> IntArray:
        self._x = features_of_arms(context)
        self.scales.encode(self._x, self._u)
        self.score(t, self._u, self._scores)
        action = self.largest_number(t, self._scores)
        if len(self.pulls) == 1:  # `score` has widened the leverages
            self.models.squares(self._u, self._squares)
        counts = Counts(
            pulls=self.pulls, n_rewards=self.scales.count, n_varying=self.scales.n_varying, squares=self.squares
        )
        drawn = self._stream.integers(t, self.n_arms)
        explore(drawn, self._scores, self._squares, counts, self.rule, action, self._probabilities)
        if self._epsilon:
            mix_in_uniform(self._epsilon, self._stream.uniform(t), self._scores, action, self._probabilities)
        return action

    def _learn(self, t: int, action: IntArray, reward: FloatArray, weight: FloatArray) -> None:
        take(self._x, action, self._played[:, 0])
        self.scales.encode(self._played, self._encoded)
        inner_products(self._encoded, self.models.theta, self._linear)
        super()._learn(t, action, reward, weight)
        x = np.ascontiguousarray(self._played.T)
        models = (action % len(self.pulls)).tolist()
        rewards = self._reward.tolist()  # less the first one, as the linear expert has them
        spans = (self.high - self.low).tolist()
        for b in np.flatnonzero(weight[: len(self.experts)]).tolist():
            experts = self.experts[b]
            error = 0.0
            if experts.is_fitted:
                predicted = np.array([self._linear[models[b], b], *experts.learn(x[b], models[b], rewards[b])])
                error = weigh(predicted, rewards[b], self.scored, self.products, self.stack, self.log_odds, b)
            experts.remember(x[b], models[b], rewards[b], abs(error))
            if experts.is_due(spans[b]):
                prior = self.prior.centre[0, b] / self.prior.anchor[-1, 0, b]  # without its fading
                experts.fit(spans[b], prior, self.stack[2:, b], self._stream.key, b)
