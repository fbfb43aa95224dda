"""Neural UCB and neural Thompson sampling (Zhou, Li and Gu, 2020; Zhang, Zhou, Li and Gu, 2021).

A neural network f with weights w predicts rewards. How sure it is of a prediction follows from its gradient
g = df/dw, as if it were linear in its weights. With h hidden units, both play the arm with the largest

    f(x) + scale * width(x)                      neural UCB
    f(x) + scale * width(x) * z,  z ~ N(0, 1)    neural Thompson sampling

    width(x)^2 = ridge * g(x)' Z^-1 g(x) / h,    Z = ridge I + sum of g g' / h  over the arms that were played

So they learn means that are not linear in the features, and know how sure they are of all weights. Of Z only the
diagonal is kept, as in the experiments of [1] and [2].

Differences from both: one hidden layer. The network is trained less and less often, on the last observations only,
with normalised steps that go on from the last weights; then rewards are regressed on the hidden units, which gives the
outer weights. At first these are 0, so that it predicts 0, as theirs does. Where one vector of features goes with all
arms, every arm has outer weights of its own, and all share the hidden units; [1] gives each arm a place of its own in a
vector that is K times as long. The regret bounds of [1] and [2], for very wide networks and the full Z, do not hold for
these simplifications. The width of [1] has no factor ``ridge``, which is 1 by default.

References:
    [1] Zhou, Li and Gu, "Neural Contextual Bandits with UCB-based Exploration", ICML 2020, Algorithm 1.
    [2] Zhang, Zhou, Li and Gu, "Neural Thompson Sampling", ICLR 2021, Algorithm 1.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from bandits.numerics.arrays import empty, full, zeros
from bandits.numerics.kernels import kernel
from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem
from bandits.registry import register_agent

from ..stochastic._index import Tie
from ..stochastic._rewards import NoiseLevel
from ._linear import features_of_arms, models_of, play_best
from ._network import Network
from ._packed import take
from ._ridge import check_ridge
from ._trained import TrainedNetwork

__all__ = ["NeuralThompson", "NeuralUCB"]


@kernel
def predict(
    network: Network, variance: Network, x: FloatArray, mean: FloatArray, square: FloatArray, unit: FloatArray,
    spread: FloatArray,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """Write prediction and squared width of every arm, shapes (K, B).

    Args:
        network: The weights.
        variance: Of each weight: ``ridge / h`` times the diagonal of ``Z^-1``.
        x: Features, (d, K, B), or (d, 1, B) where one vector goes with all arms.
        mean: The predictions.
        square: The squared widths.
        unit: Scratch (B,).
        spread: Scratch (B,).
    """
    mean.fill(0.0)
    square.fill(0.0)
    for c in range(x.shape[1]):
        first, end = (c, c + 1) if x.shape[1] > 1 else (0, mean.shape[0])
        for j in range(network.inner.shape[0]):
            for b in range(unit.size):
                unit[b], spread[b] = 0.0, 0.0
            for i in range(x.shape[0]):
                for b in range(unit.size):
                    unit[b] += network.inner[j, i, b] * x[i, c, b]
                    spread[b] += variance.inner[j, i, b] * x[i, c, b] * x[i, c, b]
            for a in range(first, end):
                m = a if network.outer.shape[1] > 1 else 0
                for b in range(unit.size):
                    positive, weight = unit[b] > 0.0, network.outer[j, m, b]
                    mean[a, b] += unit[b] * weight if positive else 0.0
                    more = unit[b] * unit[b] * variance.outer[j, m, b] + weight * weight * spread[b]
                    square[a, b] += more if positive else 0.0


@kernel
def narrow(
    network: Network, variance: Network, x: FloatArray, model: IntArray, weight: FloatArray, unit: FloatArray
) -> None:
    """Let variances v shrink with the gradient, ``1 / v += weight * g^2``.

    x is (d, B), model and weight (B,), unit scratch (B,).
    """
    for j in range(network.inner.shape[0]):
        for b in range(unit.size):
            unit[b] = 0.0
        for i in range(x.shape[0]):
            for b in range(unit.size):
                unit[b] += network.inner[j, i, b] * x[i, b]
        for b in range(unit.size):
            outer, v = network.outer[j, model[b], b], variance.outer[j, model[b], b]
            positive = unit[b] > 0.0
            variance.outer[j, model[b], b] = v / (1.0 + v * weight[b] * unit[b] * unit[b]) if positive else v
            unit[b] = weight[b] * outer * outer if positive else 0.0
        for i in range(x.shape[0]):
            for b in range(unit.size):
                v = variance.inner[j, i, b]
                variance.inner[j, i, b] = v / (1.0 + v * unit[b] * x[i, b] * x[i, b])


@register_agent("neural_ucb", source="Zhou, Li and Gu (2020), Alg. 1, with the diagonal of Z")
class NeuralUCB:
    """Optimism from the gradient of a neural network.

    Args:
        problem: What the agent may know.
        streams: Random streams of the batch; the first weights are drawn from ``agent``.
        scale: Factor on the width: smaller values explore less. Default: the noise level, as in `lin_ts`. Set it if
            that is 0.
        units: Number of hidden units.
        passes: How often each training goes through the observations.
        rate: Share of the error that one training step removes.
        memory: How many of the last observations are kept for training.
        ridge: Lambda, the weight of the prior.
        disjoint: Separate outer weights for every arm. Default: only if all arms have the same features.
        tie: Among equal scores play the "first" arm, or a "random" one.
    """

    remembers = ("_x",)
    remembers_played_arm_only = True
    leaves_out_arms = True
    noise: NoiseLevel | None = None  # only where it is learnt

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        scale: float | None = None,
        units: int = 50,
        passes: int = 2,
        rate: float = 0.1,
        memory: int = 5000,
        ridge: float = 1.0,
        disjoint: bool | None = None,
        tie: Tie = "first",
    ) -> None:
        context, self._n_models = models_of(problem, disjoint)
        self.trained = TrainedNetwork(
            context, self._n_models, streams, units=units, passes=passes, rate=rate, memory=memory
        )
        self.trained.network.outer.fill(0.0)
        noise = NoiseLevel(problem, scale, streams.size)
        self.scale = noise.level
        if noise.learnt:
            self.noise = noise
        self.variance = Network(*(full(table.shape, 1.0 / units) for table in self.trained.network))
        check_ridge(ridge)
        self._ridge = ridge
        d, size = context.n_features + 1, streams.size
        self._x, self._chosen = zeros((d, 1, size)), zeros((d, size))
        self._mean, self._square = empty((problem.n_arms, size)), empty((problem.n_arms, size))
        self._scratch = empty(size), empty(size)
        self._problem, self._tie = problem, streams.ties if tie == "random" else None
        self._stream = streams.agent
        self._action, self._best = empty(size, np.int64), empty(size)

    def act(self, t: int, context: Any = None) -> IntArray:
        self._x = self.trained.with_constant(features_of_arms(context))
        predict(self.trained.network, self.variance, self._x, self._mean, self._square, *self._scratch)
        self._mean *= self.trained.unit
        scores = self.score(t, self._mean, self.scale * np.sqrt(self._square))
        return play_best(self._problem, self._tie, t, scores, self._action, self._best)

    def score(self, t: int, mean: FloatArray, width: FloatArray) -> FloatArray:
        """Score of every arm, (K, B), from its prediction and how far this may be off."""
        return mean + width

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        self.update_some(t, action, feedback, np.ones(action.size, dtype=np.bool_))

    def update_some(self, t: int, action: IntArray, feedback: Feedback, seen: NDArray[np.bool_]) -> None:
        """Learn where ``seen`` (B,) is true."""
        reward = feedback.reward
        if self.noise is not None:
            reward = self.noise.centred(reward, seen)
            self.noise.see(reward, seen)
        take(self._x, action, self._chosen)
        model = action if self._n_models > 1 else np.zeros_like(action)
        weight = np.where(seen, 1.0 / self._ridge, 0.0)
        narrow(self.trained.network, self.variance, self._chosen, model, weight, self._scratch[0])
        for lesson in self.trained.see(self._chosen, model, reward, seen):
            posterior = lesson.regression(self._n_models, self._ridge)
            outer = np.empty_like(posterior.moment)
            posterior.draw(np.zeros((outer.size // len(lesson.lanes), len(lesson.lanes))), outer)
            self.trained.network.outer[..., lesson.lanes] = outer / self.trained.unit[lesson.lanes]


@register_agent("neural_thompson", source="Zhang, Zhou, Li and Gu (2021), Alg. 1, with the diagonal of Z")
class NeuralThompson(NeuralUCB):
    """Thompson sampling from the gradient of a neural network.

    Args:
        problem: What the agent may know.
        streams: Random streams of the batch; it draws from ``agent``.
        scale: Factor on the width: smaller values explore less. Default: the noise level, as in `lin_ts`. Set it if
            that is 0.
        units: Number of hidden units.
        passes: How often each training goes through the observations.
        rate: Share of the error that one training step removes.
        memory: How many of the last observations are kept for training.
        ridge: Lambda, the weight of the prior.
        disjoint: Separate outer weights for every arm. Default: only if all arms have the same features.
        tie: Among equal scores play the "first" arm, or a "random" one.
    """

    def score(self, t: int, mean: FloatArray, width: FloatArray) -> FloatArray:
        """A draw for every arm, (K, B)."""
        return mean + width * self._stream.normals(t, len(mean))
