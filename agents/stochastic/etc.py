"""Explore then commit: play every arm m times in turn, then the one with the largest mean for ever.

For two Gaussian arms of noise sigma whose gap is known, the regret is smallest up to constants with

    m = max(1, ceil(4 sigma^2 / gap^2 * log(T gap^2 / (4 sigma^2))))

([1], equation (6.5); the regret is then at most ``gap + 4 sigma^2 / gap * (1 + max(0, log(T gap^2 / (4 sigma^2))))``).
Without a gap the default is ``m = ceil((T / K)^(2/3) * log(T)^(1/3))``, whose regret is O(T^(2/3) (K log T)^(1/3))
on every instance with rewards in [0, 1] ([2], Theorem 1.5, with constants dropped).

References:
    [1] Lattimore and Szepesvari, "Bandit Algorithms", Cambridge University Press (2020), Chapter 6.
    [2] Slivkins, "Introduction to Multi-Armed Bandits", Foundations and Trends in Machine Learning 12 (2019).
"""

import math
from functools import partial
from typing import Any

import numpy as np

from bandits import Assumption, checks, register_agent
from bandits.fast_paths import keeps_compiled_loop
from bandits.numerics.capture import interpret_if, launch
from bandits.numerics.kernels import kernel, lane_of, lean_kernel, log, power, unsigned
from bandits.numerics.streams import Streams
from bandits.protocol import FloatArray, IntArray, Problem

from .._assumptions import FEW_ARMS
from .._index import IndexPolicy, Tie, add_reward
from .._requirements import require_horizon
from .._rewards import warn_of_unknown_scale

__all__ = ["ETC"]


@register_agent(
    "etc",
    source="Lattimore and Szepesvari (2020), Alg. 1",
    assumes=[Assumption("declared_scale", tune="m", use="rb_sda"), FEW_ARMS],
)
@keeps_compiled_loop
class ETC(IndexPolicy):
    """Explore-then-commit (ETC): plays every arm m times, then only the best empirical arm.

    Args:
        m: Rounds of exploration per arm. Default: derived from gap and horizon.
        gap: Known gap between the best arm and the next; None if unknown.
        tie: Among equal means commit to the "first" arm, or a "random" one.
    """

    uses_horizon = True
    leaves_out_arms = False  # it commits to a single arm
    remembers = ()  # a late reward needs the present commitment

    def __init__(
        self,
        problem: Problem,
        streams: Streams,
        *,
        m: int | None = None,
        gap: float | None = None,
        tie: Tie = "first",
    ) -> None:
        checks.at_least("m", m, 1, "every arm is explored at least once", optional=True)
        checks.positive("gap", gap, "leave it out if it is unknown", optional=True)
        super().__init__(problem, streams, tie)
        if m is None:
            horizon = require_horizon(problem, "to choose m", "pass m=")
            warn_of_unknown_scale(problem, self, "pass m=")
            m = rounds_per_arm(horizon, problem.n_arms, sub_gaussian(problem), gap)
        self.m = m
        self.committed = np.full(streams.size, -1)  # the arm of each replication; -1 while it explores
        self._explores = True

    def act(self, t: int, context: Any = None) -> IntArray:
        interpret_if(partial(_choose, self.committed, self.pulls, self.m, t, self._action), self._commit, t)
        return self._action

    def _commit(self, t: int) -> None:
        ready = (self.committed < 0) & (self.pulls >= self.m).all(axis=0)
        self.committed[ready] = self.largest(t, self.mean)[ready]
        self._explores = bool((self.committed < 0).any())
        _choose(self.committed, self.pulls, self.m, t, self._action)

    def learn_each(self, t: int, action: IntArray, reward: FloatArray, lanes: IntArray | None = None) -> None:
        """Learn from the rewards of the replications that still explore."""
        if self._explores:
            launch(_learn, self.mean, self.pulls, self.reward_sum, self.committed, action, reward, lanes)

    def _can_capture(self) -> bool:
        return True


@kernel
def _choose(committed: IntArray, pulls: FloatArray, m: int, t: int, action: IntArray) -> bool:
    """Write the arms of round t. Return whether a replication can commit: it has m rewards of every arm."""
    n_exploring = 0
    for b in range(action.size):
        action[b] = committed[b]
        n_exploring += committed[b] < 0
    if n_exploring == 0:
        return False

    can_commit = False
    arm_in_turn = (t - 1) % len(pulls)
    for b in range(action.size):
        if committed[b] < 0:
            action[b] = arm_in_turn
            can_commit |= t > m * len(pulls) and bool(pulls[:, b].min() >= m)  # rewards may be late or missing
    return can_commit


@lean_kernel
def _learn(
    mean: FloatArray, pulls: FloatArray, reward_sum: FloatArray, committed: IntArray,
    action: IntArray, reward: FloatArray, lanes: IntArray | None,
) -> None:  # fmt: skip  # the state, and then the plays
    for i in range(action.size):
        b = lane_of(i, lanes)
        if committed[b] < 0:
            add_reward(mean, pulls, reward_sum, unsigned(action[i]), b, reward[i])


def rounds_per_arm(horizon: int, n_arms: int, sigma: float, gap: float | None) -> int:
    """Return the length of the exploration phase per arm, between 1 and T / K rounded up."""
    if gap is None:
        m = power(horizon / n_arms, 2.0 / 3.0)
        if horizon > 1:
            m *= power(log(horizon), 1.0 / 3.0)
    else:
        signal = gap * gap / (4.0 * sigma * sigma)
        m = log(horizon * signal) / signal
    return max(1, min(math.ceil(m), math.ceil(horizon / n_arms)))


def sub_gaussian(problem: Problem) -> float:
    """Return the arms' largest sub-Gaussian constant: the noise level, half the interval's width, or 1 if unknown."""
    if problem.noise_sd is not None:
        return max(float(np.max(problem.noise_sd)), 1e-100)
    low, high = problem.reward_range or (0.0, 2.0)
    return 0.5 * (high - low)
