"""Shared by agents that look for the best arm: statistics of each arm, and an answer that is given once."""

from __future__ import annotations

from typing import Any, Literal

import numpy as np

from bandits.errors import UnsupportedProblem
from bandits.numerics.arrays import empty, full, zeros
from bandits.numerics.kernels import inline, kernel, log
from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem
from bandits.theory.best_arm import divergence

from .._checks import check_within
from ..stochastic._index import update_means
from ..stochastic._rewards import noise_or_unit_interval

__all__ = ["Identifier", "Threshold", "check_delta", "common_noise", "decide", "practical_evidence"]

Threshold = Literal["practical", "proved"]


@inline
def practical_evidence(samples: float, delta: float) -> float:
    """Evidence with which agents stop in practice: ``log((1 + log(samples)) / delta)``, for samples of all arms."""
    return log((1.0 + log(samples)) / delta)


@kernel
def decide(
    mean: FloatArray, pulls: FloatArray, sd: float, threshold: float, clearness: FloatArray, answer: IntArray
) -> None:
    """Answer where the arm with the largest mean is clearly better than all others: Chernoff's stopping rule.

    clearness (K, B) is ``pulls[b] kl(mean[b], m) + pulls[a] kl(mean[a], m)`` for the best arm b and every other a, with
    m the mean of all their rewards; infinite for the best arm, and 0 while either was never played.
    """
    n_arms = mean.shape[0]
    for i in range(answer.size):
        if answer[i] >= 0:
            continue
        best, least = 0, np.inf
        for k in range(1, n_arms):
            best = k if mean[k, i] > mean[best, i] else best
        p, n = mean[best, i], pulls[best, i]
        for k in range(n_arms):
            q, u = mean[k, i], pulls[k, i]
            clearness[k, i] = np.inf
            if k != best:
                m = (n * p + u * q) / (n + u) if n + u > 0.0 else p
                clearness[k, i] = n * divergence(p, m, sd) + u * divergence(q, m, sd) if n * u > 0.0 else 0.0
                least = clearness[k, i] if clearness[k, i] < least else least
        if least > threshold:
            answer[i] = best


class Identifier:
    """Plays until it knows the best arm.

    Attributes:
        pulls, reward_sum, mean: Of each arm, as in other index policies, (K, B).
        recommended: The answer of each replication, -1 while it is undecided, (B,).
    """

    ignores_context = True
    remembers = ()

    def __init__(self, problem: Problem, streams: Streams) -> None:
        self.n_arms, size = problem.n_arms, streams.size
        shape = (self.n_arms, size)
        self.pulls, self.reward_sum, self.mean = zeros(shape), zeros(shape), zeros(shape)
        self.recommended = full(size, -1 if self.n_arms > 1 else 0, np.int64)
        self._action, self._best = empty(size, np.int64), empty(size)

    def answer(self) -> IntArray:
        """The arm that each replication recommends, -1 while it is undecided."""
        return self.recommended

    def leading(self) -> IntArray:
        """The arm that looks best so far, (B,): the one with the largest mean reward."""
        best: IntArray = np.where(self.pulls > 0, self.mean, -np.inf).argmax(axis=0)
        return best

    def act(self, t: int, context: Any = None) -> IntArray:
        """Choose one arm per replication: int64, shape (B,)."""
        raise TypeError(f"{type(self).__name__} does not define act(t, context)")

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        update_means(self.mean, self.pulls, self.reward_sum, action, feedback.reward)


def check_delta(delta: float) -> None:
    """Refuse what is no probability of an error."""
    check_within("delta", delta, "(0, 1)", "it is the probability of a wrong answer")


def common_noise(problem: Problem) -> float:
    """Noise level of Gaussian rewards, 0 for rewards in [0, 1].

    Raises:
        UnsupportedProblem: They are neither, or the noise differs between arms.
    """
    sd = noise_or_unit_interval(problem)
    if sd is None:
        return 0.0
    if sd.min() != sd.max() or sd.min() <= 0.0:
        raise UnsupportedProblem("needs the same noise, above 0, on all arms")
    return float(sd[0])
