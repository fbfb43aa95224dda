"""DDUCB, decentralised delayed UCB (Martinez-Rubio, Kanade and Rebeschini, 2019).

Learners use shared statistics only after thorough mixing. After each learner has played every arm once, time passes in
stages of

    C = ceil(ln(2 N / epsilon) / sqrt(2 ln(1 / |lambda_2|)))

steps of mixing, one in each round. During a stage, the statistics of the previous stage are mixed, with Chebyshev
acceleration, which leaves every weight within a share epsilon of 1 / N. Meanwhile a learner plays the largest

    sum / n + sd * sqrt(2 eta ln(s) / (N n)),

where n and the sum are the statistics mixed in earlier stages, plus the learner's own pulls of this stage divided by N,
and s is the number of pulls that these statistics stand for. Without acceleration, all earlier statistics go on being
mixed.

With a delay, a step takes longer, and so does a stage. Acceleration is unstable where links fail, and is then switched
off.

Provenance: stages, bonus and constants are those of [2]. That code mixes C steps in every round, divides the first
pulls by K instead of N, and keeps a learner's own pulls when their mixed copy arrives. So its regret differs: about
3,200 in the experiment `consensus`, where this agent has 3,600.

References:
    [1] Martinez-Rubio, Kanade and Rebeschini, "Decentralized Cooperative Stochastic Bandits", NeurIPS 2019.
    [2] https://github.com/damaru2/decentralized-bandits, by the first author.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from bandits import checks, register_agent
from bandits.errors import UnsupportedProblem
from bandits.numerics.kernels import log
from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem

from ._consensus import Consensus, add_rewards
from ._population import require_field

__all__ = ["DDUCB"]


@register_agent("dducb", source="Martinez-Rubio, Kanade and Rebeschini (2019), after their code", version=2)
class DDUCB(Consensus):
    """DDUCB (decentralised delayed UCB): learners mix their statistics in stages, with Chebyshev acceleration.

    Args:
        eta: Exploration constant; the guarantee needs more than 1.
        epsilon: Largest relative error of the mixed weights.
        steps: Steps of mixing in a stage. Default: C, from the spectrum of the network.
        accelerated: Whether to use Chebyshev acceleration. Default: yes, unless links can fail.

    Attributes:
        statistics: The learners' own pulls and rewards in this stage, shape (N, 2, K, B).
        mixing: The statistics of the last stage, which are being mixed.
        mixed: The statistics of earlier stages, which are mixed and in use.
    """

    takes_delayed_rewards = False  # the bonus assumes one reward for each round

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        eta: float = 2.0,
        epsilon: float = 1 / 22,
        steps: int | None = None,
        accelerated: bool | None = None,
        **shared: Any,
    ) -> None:
        checks.positive("eta", eta, "with eta <= 0 UCB never explores")
        checks.within("epsilon", epsilon, "(0, 1)", "it is a relative error")
        checks.at_least("steps", steps, 1, optional=True)
        super().__init__(problem, streams, **shared)

        network = require_field(problem.network, "network")
        reliable = network.reliable
        if accelerated and not reliable:
            faults = " and ".join(network.faults) or "links that fail"
            raise UnsupportedProblem(f"accelerated=True is unstable with {faults}: leave out accelerated")
        if network.may_isolate:
            self.remarks.append(
                "a learner that is cut off counts its rewards as if all peers had contributed, and explores too "
                "little: consensus_ucb does not"
            )

        self.eta = eta
        self.accelerated = reliable if accelerated is None else accelerated
        self.steps = steps or stage_length(int(self.n.max()), self.mixer.second_eigenvalue, epsilon)
        self.mixing, self.mixed, self._previous = np.zeros((3, *self.statistics.shape))
        self._n_arms = problem.n_arms
        self._stage = self.steps * self.mixer.rounds  # rounds per stage
        self._momentum = 1.0

    def scores(self, t: int) -> FloatArray:
        """Return the upper confidence bounds."""
        pulls, sums = np.moveaxis(self.mixed + self.statistics / self.n[:, None], 1, 0)
        pulls = np.maximum(pulls, 1.0 / self.n)  # too few accelerated steps can leave negative weights

        stages, own_pulls = divmod(t - 1 - self._n_arms, self._stage)
        sizes, size_index = np.unique(self.n, return_inverse=True)
        mixed_pulls = np.full_like(sizes, self._n_arms)  # until the first stage ends, a learner has its own first pulls
        if stages:
            mixed_pulls = sizes * (self._n_arms + (stages - 1) * self._stage)
        log_s = np.array([log(s + own_pulls) for s in mixed_pulls])[size_index].reshape(self.n.shape)

        sd = self.sd * self._relative_noise
        index: FloatArray = sums / pulls + sd * np.sqrt(2.0 * self.eta * log_s / (self.n * pulls))
        return index

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Absorb one round, mix the last stage's statistics, and hand them on at the end of a stage."""
        add_rewards(self.statistics, action, feedback.reward)
        elapsed = t - self._n_arms
        if elapsed > 0:
            averaged = self.mixer.mix(t, self.mixing)
            if elapsed % self.mixer.rounds == 0:
                self._step((elapsed - 1) % self._stage // self.mixer.rounds, averaged)
        if elapsed >= 0 and elapsed % self._stage == 0:
            self._next_stage(elapsed // self._stage)

    def _step(self, step: int, averaged: FloatArray) -> None:
        """Take a step of Chebyshev's recurrence; r steps apply ``T_r(W / lambda_2) / T_r(1 / lambda_2)``."""
        if self.accelerated and step > 0:
            square = self.mixer.second_eigenvalue * self.mixer.second_eigenvalue
            factor = 0.5 if step == 1 else 0.25 * self._momentum
            self._momentum = 1.0 / (1.0 - square * factor)
            averaged = self._previous + self._momentum * (averaged - self._previous)
        self._previous = self.mixing
        self.mixing = averaged

    def _next_stage(self, finished: int) -> None:
        """Put the mixed statistics to use, and start mixing the latest. At first, learners use their own statistics."""
        latest = self.statistics
        self.statistics = np.zeros_like(self.statistics)

        if finished == 0:
            self.mixed = latest / self.n[:, None]
            self.mixing = latest
        elif self.accelerated:
            if finished == 1:
                self.mixed = self.mixing
            else:
                self.mixed = self.mixed + self.mixing
            self.mixing = latest
        else:
            self.mixed = self.mixing
            self.mixing = self.mixing + latest


def stage_length(n_learners: int, second_eigenvalue: float, epsilon: float) -> int:
    """Return C, the steps of mixing in a stage; one step is exact on the complete graph."""
    if second_eigenvalue == 0.0:
        return 1
    gap = max(-log(second_eigenvalue), 1e-8)  # the eigenvalue is rounded, and may be 1
    return math.ceil(log(2.0 * n_learners / epsilon) / math.sqrt(2.0 * gap))
