"""IMED, indexed minimum empirical divergence (Honda and Takemura, 2015).

Plays the arm with the smallest index

    pulls[a] * kl(mean[a], max of the means) + log(pulls[a])

For Bernoulli rewards the regret matches the Lai-Robbins bound, with a finite-time bound of the form
``sum of gap / kl * log T + O(1)`` ([1], Theorem 3). The index uses no horizon, round or tuning. With Gaussian rewards
of known noise, and exponential, gamma, Poisson or Pareto ones, it takes their divergence; [1] does not treat them.

Differences from [1]: for non-binary rewards in [0, 1] it takes the Bernoulli divergence, which is smaller than the
infimum over all distributions that [1] uses; the policy stays consistent but explores more.

References:
    [1] Honda and Takemura, "Non-Asymptotic Analysis of a New Bandit Algorithm for Semi-Bounded Rewards", JMLR 16
        (2015).
"""

from __future__ import annotations

from functools import partial
from typing import Any

import numpy as np

from bandits.numerics.kernels import kernel, lane_of, log, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem, RoundKernels
from bandits.registry import register_agent

from ._index import IndexPolicy, Tie, update_means
from ._kl import Evidence, bernoulli_evidence, best_means, refresh_entropy

__all__ = ["IMED"]


@kernel
def negate_sum(evidence: FloatArray, log_pulls: FloatArray) -> None:
    """Replace the evidence by ``-(evidence + log pulls)``: the smallest index becomes the largest."""
    for k in range(evidence.shape[0]):
        for b in range(evidence.shape[1]):
            evidence[k, b] = -(evidence[k, b] + log_pulls[k, b])


@kernel
def refresh_log(log_pulls: FloatArray, pulls: FloatArray, action: IntArray, lanes: IntArray | None) -> None:
    """Recompute log(pulls) for the arm that was played."""
    for i in range(action.size):
        a = unsigned(action[i])
        b = lane_of(i, lanes)
        log_pulls[a, b] = log(pulls[a, b])


@kernel
def _write(mean: FloatArray, pulls: FloatArray, log_pulls: FloatArray, state: Any, t: int, out: FloatArray) -> None:
    """`IMED.index` with the Bernoulli divergence, for the compiled loop; ``state`` is `Evidence.bernoulli_state`."""
    entropy, best, log_best, log_rest = state
    best_means(mean, pulls, best)
    bernoulli_evidence(mean, pulls, entropy, best, log_best, log_rest, out)
    negate_sum(out, log_pulls)


@kernel
def _learn(
    mean: FloatArray, pulls: FloatArray, log_pulls: FloatArray, reward_sum: FloatArray, entropy: FloatArray,
    t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # arguments in rows that belong together
    """`IMED.learn_each` with the Bernoulli divergence, for the compiled loop."""
    update_means(mean, pulls, reward_sum, action, reward, lanes)
    refresh_entropy(entropy, mean, action, lanes)
    refresh_log(log_pulls, pulls, action, lanes)


@register_agent("imed", source="Honda and Takemura (2015), Alg. 1")
class IMED(IndexPolicy):
    """IMED (indexed minimum empirical divergence): a KL-based index without tuning parameters."""

    def __init__(self, problem: Problem, streams: Streams, *, tie: Tie = "first") -> None:
        super().__init__(problem, streams, tie)
        self.evidence = Evidence(problem, streams.size)
        self.log_pulls = np.zeros_like(self.pulls)

    def index(self, t: int, out: FloatArray) -> None:
        """Write minus the index of [1] for every arm."""
        self.evidence.against(self.mean, self.pulls, out)
        negate_sum(out, self.log_pulls)

    def learn_each(self, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None = None) -> None:
        super().learn_each(t, action, self.evidence.statistic(reward), lanes)
        self.evidence.refresh(self.mean, action, lanes)
        refresh_log(self.log_pulls, self.pulls, action, lanes)

    def round_kernels(self, last: int) -> RoundKernels | None:
        if (state := self.evidence.bernoulli_state()) is None:
            return None
        record = (self.mean, self.pulls, self.log_pulls)
        choose = self._largest(partial(_write, *record, state))
        return self._kernels(choose, partial(_learn, *record, self.reward_sum, self.evidence.entropy))

    def estimate_rewards(self, context: Any = None) -> FloatArray:
        """Return the maximum likelihood estimates of the mean rewards, (K, B)."""
        return self.evidence.mean_reward(super().estimate_rewards())
