"""Base of agents with side observations: the feedback graph, pooled estimates, and the initial rounds.

Every observation of an arm counts, whichever arm was played. With a fixed weight ``w[i, j]`` of what playing i shows
of j (0 if nothing), each lane keeps for every arm j

    information[j] = sum of w[action, j] over the rounds so far
    mean[j]        = weighted mean of the observations of j
    width[j]       = 1 / sqrt(information[j])

With ``w = sigma^-2`` the mean is the maximum-likelihood estimate, and ``width`` its standard deviation.

A problem without side information but with Gaussian rewards of known noise counts as one where every arm sees itself.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits.errors import UnsupportedProblem
from bandits.numerics.arrays import full, zeros
from bandits.numerics.kernels import HUGE, inverse_root, kernel, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem

from .._policy import ScorePolicy, Tie

__all__ = ["PooledPolicy", "SideInformation"]


class SideInformation:
    """The feedback graph and precisions, derived from the noise matrix.

    Attributes:
        sigma: Standard deviations (K, K), row the arm that is played, column the arm that is seen.
        sees: The edges of the feedback graph, where sigma is finite, bool (K, K).
        precision: ``sigma^-2``, 0 where nothing is seen, at most 1e150 (for no noise at all).
        visible: Arms that some arm sees, bool (K,). The others cannot be estimated.
        blind: Visible arms that do not see themselves, bool (K,).
        best_observer: For each arm the one that sees it with the least noise, the lowest of equals, (K,).
        cover: Arms to play first, so that every visible arm is seen: while some arm was not, the best observer
            of the lowest such arm.

    Raises:
        UnsupportedProblem: Neither side information nor Gaussian rewards of known noise.
    """

    def __init__(self, problem: Problem) -> None:
        self.sigma = _sigma(problem)
        self.sees = np.isfinite(self.sigma)
        self.precision = _precision(self.sigma)
        self.visible = np.asarray(self.sees.any(axis=0))
        self.blind: BoolArray = self.visible & ~np.diag(self.sees)
        self.best_observer: IntArray = self.precision.argmax(axis=0).astype(np.int64)
        self.cover = self._cover()

    def _cover(self) -> list[int]:
        seen = ~self.visible
        cover = []
        while not seen.all():
            arm = int(self.best_observer[seen.argmin()])
            cover.append(arm)
            seen |= self.sees[arm]
        return cover

    def covering_plays(self) -> FloatArray:
        """Fractional plays ``z >= 0`` of least sum that show every visible arm at least once, shape (K,).

            min sum of z[i]    such that    sum of z[i] over the i that see j >= 1    for every visible j

        The least sum is the fractional domination number of the graph: 1 for a star, the number of cliques for disjoint
        cliques, n / 3 for a cycle of n arms. The optimum may not be unique; then z is the solver's choice.
        """
        from scipy.optimize import linprog

        if not self.visible.any():
            return np.zeros(len(self.sees))
        seen_by = self.sees.T[self.visible].astype(np.float64)
        solution = linprog(np.ones(len(self.sees)), A_ub=-seen_by, b_ub=-np.ones(len(seen_by)))
        assert solution.success, solution.message  # z = 1 is feasible, and 0 a bound
        plays: FloatArray = np.round(solution.x, 12)
        return plays


def _sigma(problem: Problem) -> FloatArray:
    if problem.observation_sd is not None:
        return problem.observation_sd
    if problem.noise_sd is None:
        raise UnsupportedProblem(
            "needs side observations or Gaussian rewards of known noise: "
            "use the environment gaussian_side_observations or gaussian"
        )
    return np.where(np.eye(problem.n_arms, dtype=np.bool_), problem.noise_sd, np.inf)


def _precision(sigma: FloatArray) -> FloatArray:
    """``sigma^-2`` where sigma is finite, between 1 / HUGE and HUGE; 0 elsewhere."""
    with np.errstate(divide="ignore", over="ignore", under="ignore"):
        precision: FloatArray = np.where(np.isfinite(sigma), np.clip(sigma**-2.0, 1.0 / HUGE, HUGE), 0.0)
    return precision


@kernel
def absorb_arm(
    weight: FloatArray, seen: FloatArray, information: FloatArray, mean: FloatArray, width: FloatArray
) -> None:
    """Add one arm's observations to its weighted mean; the weight is 0 in lanes that saw nothing. All are (B,)."""
    for b in range(weight.size):
        total = information[b] + weight[b]
        information[b] = total
        root = inverse_root(total if total > 1e-200 else 1e-200)  # not seen so far: the mean stays, root is 1e100
        width[b] = root
        mean[b] += weight[b] * root * root * (seen[b] - mean[b])


@kernel
def absorb_seen(
    weights: FloatArray,
    visible: BoolArray,
    action: IntArray,
    seen: FloatArray,
    information: FloatArray,
    mean: FloatArray,
    width: FloatArray,
) -> None:
    """Absorb all observations of a round: seen and the state are (K, B).

    weights (K, K) has a row for each arm that is seen. Its look-up is a loop of its own: else none is vectorised.
    """
    weight = np.empty(action.size)
    for k in range(seen.shape[0]):
        if visible[k]:
            for b in range(action.size):
                weight[b] = weights[k, unsigned(action[b])]
            absorb_arm(weight, seen[k], information[k], mean[k], width[k])


@kernel
def absorb_own(
    weights: FloatArray,
    action: IntArray,
    reward: FloatArray,
    information: FloatArray,
    mean: FloatArray,
    width: FloatArray,
) -> None:
    """Absorb the reward of the arm that was played, where nothing else is seen."""
    for b in range(action.size):
        a = unsigned(action[b])
        information[a, b] += weights[a]
        root = inverse_root(information[a, b])
        width[a, b] = root
        mean[a, b] += weights[a] * root * root * (reward[b] - mean[a, b])


class PooledPolicy(ScorePolicy):
    """Base class of agents whose estimates pool all side observations.

    Attributes:
        side: The feedback graph and its noise matrix.
        information: Sums of weights, shape (K, B).
        mean: Weighted means of the observations, shape (K, B); hugely negative for an arm that no arm observes.
        width: ``1 / sqrt(information)``, shape (K, B); 0 for an arm that no arm observes.
    """

    learns_from = ("reward", "observations")

    def __init__(self, problem: Problem, streams: Streams, *, tie: Tie = "first") -> None:
        super().__init__(problem, streams, tie)
        self.side = SideInformation(problem)
        self.n_arms, shape = problem.n_arms, (problem.n_arms, streams.size)
        self.information = zeros(shape)
        self.mean = zeros(shape)
        self.width = full(shape, 1e100)
        self.mean[~self.side.visible] = -HUGE
        self.width[~self.side.visible] = 0.0
        weights = self.weigh()
        self._weights = np.ascontiguousarray(weights.T)
        self._own_weights = np.diag(weights).copy()

    def weigh(self) -> FloatArray:
        """Return the weight of each observation in the pooled means, (K, K): its precision."""
        return self.side.precision

    def choose(self, t: int) -> IntArray:
        """Choose one arm per replication once every visible arm was seen: int64, shape (B,)."""
        raise TypeError(f"{type(self).__name__} does not define choose(t)")

    def act(self, t: int, context: Any = None) -> IntArray:
        if t <= len(self.side.cover):
            self._action.fill(self.side.cover[t - 1])
            return self._action
        return self.choose(t)

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        state = self.information, self.mean, self.width
        if feedback.observations is None:
            absorb_own(self._own_weights, action, feedback.reward, *state)
        else:
            absorb_seen(self._weights, self.side.visible, action, feedback.observations, *state)
