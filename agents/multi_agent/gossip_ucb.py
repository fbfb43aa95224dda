"""Gossip UCB for the federated bandit (``own_share=0``) on any connected, undirected network.

Each learner keeps an estimate x[k] of the average over all N learners of their means of arm k. After each round, the
learner adds the change of its own sample means to x, and mixes x with its neighbours'. Mixing preserves the sum over
learners, so the estimates track the plain average of the sample means, however often each learner has played. Each
learner plays every arm once, and then the arm with the largest

    x[k] + sd * sqrt(2 gamma ln(N t) / (N n[k]))

This is the index of `consensus_ucb`, with the learner's own pulls n. An arm that a learner has played less often than
the others have is wider for that learner, so counts stay close without forced plays.

Provenance: after Gossip_UCB [1], from memory. There, one link mixes in each round, the width is far larger, and an arm
whose count lags the neighbours' is forced. The guarantee of [1] does not cover this rule.

References:
    [1] Zhu, Zhu, Liu and Liu, "Federated Bandit: A Gossiping Approach", arXiv:2010.12763.
"""

from __future__ import annotations

import numpy as np

from bandits import register_agent
from bandits.numerics.streams import Streams
from bandits.protocol import Feedback, FloatArray, IntArray, Problem

from .consensus_ucb import ConsensusUCB

__all__ = ["GossipUCB"]


@register_agent("gossip_ucb", source="after Zhu, Zhu, Liu and Liu (2021), from memory")
class GossipUCB(ConsensusUCB):
    """Gossip UCB for the federated bandit: learners on different bandits find the arm that is best on average.

    Attributes:
        statistics: Each learner's own pulls and sums of rewards, (N, 2, K, B).
        offsets: Each learner's estimates of the average means, minus its own sample means, (N, K, B).
    """

    takes_delayed_rewards = True

    def __init__(self, problem: Problem, streams: Streams, *, gamma: float = 1.0, r: int | None = None) -> None:
        super().__init__(problem, streams, gamma=gamma, r=r)
        self.offsets = np.zeros_like(self.statistics[:, 0])

    def estimates(self) -> tuple[FloatArray, FloatArray]:
        """Return each learner's own pulls, and the sums that these would have at the estimated average means."""
        pulls, sums = self.statistics[:, 0], self.statistics[:, 1]
        return pulls, sums + pulls * self.offsets

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Absorb one round, and mix the estimates."""
        self._add_due_rewards(self.statistics, t, action, feedback.reward)
        own_means = self.statistics[:, 1] / np.maximum(self.statistics[:, 0], 1.0)
        self.offsets = self.mixer.mix(t, own_means + self.offsets) - own_means
