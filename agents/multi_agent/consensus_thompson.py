"""Thompson sampling on running consensus, after Lalitha and Goldsmith (2021).

After each round, a learner adds its pull and reward to its counts n and sums s, and averages both with its neighbours.
Among N learners a count n stands for N n samples, so each learner draws, for every arm, from

    Beta(1 + N s, 1 + N (n - s))        for Bernoulli rewards
    Normal(s / n, sd^2 / (N n))         for Gaussian rewards, with the arm's own sd

and plays the largest draw. Learners draw independently, and so explore different arms in the same round. A
learner that has no data on some Gaussian arms plays one of these arms at random, so the group shares the first plays.

Provenance: the Gaussian rule has been compared with the authors' code [2], not with the text of [1]. That code has a
standard normal prior. The prior here is flat, because a standard normal one stops exploring if the means are large.

References:
    [1] Lalitha and Goldsmith, "Bayesian Algorithms for Decentralized Stochastic Bandits", IEEE JSAIT 2021.
    [2] https://github.com/anushalalitha5/Decentralized-Thompson-Sampling, utils_decentralized_timeVarying_gaussian.py.
"""

from __future__ import annotations

from typing import Any

import numpy as np

from bandits import register_agent
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem

from .._rewards import need_unit_interval
from ._consensus import Consensus

__all__ = ["ConsensusThompson"]


@register_agent("consensus_thompson", source="after Lalitha and Goldsmith (2021)", version=4)
class ConsensusThompson(Consensus):
    """Consensus Thompson sampling: decentralised learners average their posteriors with their neighbours."""

    def __init__(self, problem: Problem, streams: Streams, **shared: Any) -> None:
        super().__init__(problem, streams, **shared)
        self._stream = streams.agent
        self._gaussian = problem.noise_sd is not None
        if not self._gaussian:
            need_unit_interval(problem)

    def act(self, t: int, context: Any = None) -> IntArray:
        """Play the largest draw."""
        return np.asarray(self.scores(t).argmax(axis=1), dtype=np.int64)

    def scores(self, t: int) -> FloatArray:
        """Draw from every posterior."""
        average_pulls, average_sums = self.estimates()
        pulls = self.n * average_pulls
        sums = self.n * average_sums
        size = pulls.shape[-1]
        if not self._gaussian:
            wins = sums.reshape(-1, size)
            losses = (pulls - sums).reshape(-1, size)
            return self._stream.betas(t, 1.0 + wins, 1.0 + losses).reshape(pulls.shape)

        noise = self._stream.normals(t, pulls.size // size).reshape(pulls.shape)
        unknown = pulls <= 0.0
        pulls[unknown] = 1.0
        draws: FloatArray = sums / pulls + self.sd * self._relative_noise * noise / np.sqrt(pulls)
        if not unknown.any():
            return draws

        among_unknown = np.where(unknown, noise, -np.inf)
        return np.where(unknown.any(axis=1, keepdims=True), among_unknown, draws)
