"""Broadcast UCB: each learner sends its samples to its neighbours, and plays UCB1 on all samples that it knows.

A learner knows n[k] samples of arm k: its own, and those that have reached it. The learner plays the available arm with
the largest

    mean[k] + scale[k] * sqrt(c * log(s) / n[k]),    s = min(t, 1 + sum of n)

So s is the round t, unless the learner knows fewer samples, as after joining late. ``scale`` is that of `ucb1`: the
standard deviation of Gaussian rewards, or the width of the interval of bounded rewards. A learner that gets no message
thus has the index of an independent copy of `ucb1`. Arms without a sample come first. Ties are broken at random, so
that learners who know the same samples try different arms.

In the round in which a learner gets a reward, the learner sends the sample to each neighbour. Samples are neither
passed on nor sent again. A sample costs ``ceil(log2 K)`` bits for the arm, and 1 bit for a reward of 0 or 1, else 64. A
sample is no recommendation: a malicious learner sends the arm that it has played, with its false reward.

The agent pools the samples of all neighbours, and so assumes that an arm has the same mean for all learners. It ignores
contexts and side observations.

Provenance: a baseline that many papers use in some form. This rule is this project's own, and has no proof.
"""

from __future__ import annotations

import math
from typing import Any

import numpy as np

from bandits import checks, register_agent
from bandits.network import Plays
from bandits.numerics.kernels import HUGE, kernel, log
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem

from .._rewards import reward_scale
from ._population import require_field, reward_width

__all__ = ["BroadcastUCB"]


@register_agent("broadcast_ucb", source="this project; UCB1 of Auer et al. (2002)")
class BroadcastUCB:
    """Broadcast UCB: learners send every sample to their neighbours, and play UCB1 on all samples that they know.

    Args:
        c: Exploration constant, as in ucb1.

    Attributes:
        pulls, reward_sum: The number and the sum of the samples that each learner knows, (N, K, B).
    """

    plays_population = True
    plays_arriving_learners = True
    plays_inactive_learners = True
    takes_delayed_rewards = True
    leaves_out_arms = True

    def __init__(self, problem: Problem, streams: Streams, *, c: float = 2.0) -> None:
        self.c = float(checks.positive("c", c, "with c <= 0 UCB1 never explores"))
        self._network = require_field(problem.network, "network")
        self._inbox = require_field(problem.inbox, "inbox")
        reward_width(problem)  # refuses rewards of an unknown scale
        self._scale = np.asarray(reward_scale(problem, None), dtype=np.float64)
        self._absent = problem.absent
        self._ties = streams.ties

        shape = (self._network.n_learners, problem.n_arms, streams.size)
        self.pulls = np.zeros(shape)
        self.reward_sum = np.zeros(shape)
        self._action = np.zeros((shape[0], streams.size), dtype=np.int64)
        self._is_absent = np.zeros((problem.n_arms, *self._action.shape), dtype=np.bool_)

        sender = self._network.pairs[:, 1]
        self._links = np.argsort(sender, kind="stable")  # those of sender j begin at `_first_link[j]`
        self._first_link = np.searchsorted(sender[self._links], np.arange(shape[0] + 1))
        self._under_way: dict[int, tuple[Plays, BoolArray]] = {}  # samples and their links, by round of arrival

    def act(self, t: int, context: Any = None) -> IntArray:
        if self._absent is not None:
            absent = self._absent(t)
            self._is_absent[:] = absent if absent.ndim == 3 else absent[:, None]
        uniforms = self._ties.uniforms(t, len(self._action))
        choose_arms(self.pulls, self.reward_sum, self._scale, self.c, t, self._is_absent, uniforms, self._action)
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Add the rewards that are due, send them to the neighbours, and add the samples that arrive."""
        network = self._network
        plays = self._inbox.collect(t, action, feedback.reward)
        bits = np.zeros_like(self._action)
        add_own_samples(plays[:-1], network.bits_per_message, self.pulls, self.reward_sum, bits)

        sizes = np.where(bits > 0, bits, -1)[network.pairs[:, 1]]
        self._under_way[t + network.delay] = plays, network.route(t, sizes)
        if t in self._under_way:
            plays, arrives = self._under_way.pop(t)
            links = self._first_link, self._links, network.pairs
            add_received_samples(plays[:-1], *links, arrives, self.pulls, self.reward_sum)


@kernel
def choose_arms(
    pulls: FloatArray, reward_sum: FloatArray, scale: FloatArray, c: float,
    t: int, absent: BoolArray, uniforms: FloatArray, action: IntArray,
) -> None:  # fmt: skip  # the state, and then the round
    """Write each learner's arm. ``absent`` is (K, N, B), and ``uniforms`` (N, B) choose among equal indices."""
    n_learners, n_arms, size = pulls.shape
    best_arms = np.zeros(n_arms, dtype=np.int64)
    for i in range(n_learners):
        for b in range(size):
            n_samples = 0.0
            for k in range(n_arms):
                n_samples += pulls[i, k, b]
            level = c * log(min(float(t), 1.0 + n_samples))

            largest = -np.inf
            n_best = 0
            for k in range(n_arms):
                if absent[k, i, b]:
                    continue
                n = pulls[i, k, b]
                index = reward_sum[i, k, b] / n + scale[k] * math.sqrt(level / n) if n > 0.0 else HUGE
                if index > largest:
                    largest = index
                    n_best = 0
                if index == largest:
                    best_arms[n_best] = k
                    n_best += 1
            action[i, b] = best_arms[int(uniforms[i, b] * n_best)]


@kernel
def add_own_samples(
    plays: tuple[Any, ...], arm_bits: int, pulls: FloatArray, reward_sum: FloatArray, bits: IntArray
) -> None:
    """Add the samples of `Plays` to their learners' statistics, and their sizes to ``bits`` (N, B)."""
    learner, lane, _, arm, reward = plays
    for p in range(learner.size):
        pulls[learner[p], arm[p], lane[p]] += 1.0
        reward_sum[learner[p], arm[p], lane[p]] += reward[p]
        bits[learner[p], lane[p]] += arm_bits + (1 if reward[p] == 0.0 or reward[p] == 1.0 else 64)


@kernel
def add_received_samples(
    plays: tuple[Any, ...], first_link: IntArray, links: IntArray, pairs: IntArray, arrives: BoolArray,
    pulls: FloatArray, reward_sum: FloatArray,
) -> None:  # fmt: skip  # the messages, and then the state
    """Add the samples of `Plays` to the statistics of each neighbour whose link has worked, (E, B)."""
    sender, lane, _, arm, reward = plays
    for p in range(sender.size):
        for position in range(first_link[sender[p]], first_link[sender[p] + 1]):
            link = links[position]
            if arrives[link, lane[p]]:
                pulls[pairs[link, 0], arm[p], lane[p]] += 1.0
                reward_sum[pairs[link, 0], arm[p], lane[p]] += reward[p]
