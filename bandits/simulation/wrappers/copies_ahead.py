"""A fast path for inactive copies of any built-in agent or formula: all copies make their r-th play together.

The rounds in which a learner is active, and the noise of stationary arms in these rounds, depend on no play. So both
can be drawn in advance, and the copies are then the lanes of one ordinary agent, whose round r is each copy's r-th
play. That agent runs ahead of the environment, and its arms wait until their rounds come.
"""

from abc import abstractmethod
from collections.abc import Callable
from typing import NamedTuple, Protocol

import numpy as np

from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.kernels import lean_kernel, unsigned
from ...protocol import Agent, Feedback

_BLOCK_ROUNDS = 64  # of the environment, which are drawn at once
MAX_WAITING_PLAYS = 2**23  # 16 bytes each: a rarely active copy lags behind the others


class Future(NamedTuple):
    """The rounds to come of a team on stationary arms. All arrays are (N, B).

    Attributes:
        mark_active: Returns whether each learner plays in a round.
        draw_noise: Returns the noise of each learner in a round.
        pay: Returns the rewards for some noise and arms.
        lag: The expected number of plays by which a learner lags behind another, at most.
    """

    mark_active: Callable[[int], BoolArray]
    draw_noise: Callable[[int], FloatArray]
    pay: Callable[[FloatArray, IntArray], FloatArray]
    lag: float


class SupportsFuture(Protocol):
    """A built-in team whose learners can be inactive."""

    @abstractmethod
    def _get_future(self) -> Future | None:
        """Return the rounds to come; None unless a reward depends only on the learner's arm and the round's noise."""


class CopiesAhead:
    """Plays all copies ahead of the environment.

    Args:
        copies: The agent of all learners, which plays as if all were always active.
        future: The rounds to come.
        shape: (N, B).
        horizon: Number of the environment's rounds.
    """

    def __init__(self, copies: Agent, future: Future, shape: tuple[int, ...], horizon: int) -> None:
        self._copies = copies
        self._future = future
        self._horizon = horizon
        self._action = np.zeros(shape, dtype=np.int64)

        self._round = 0  # of the environment
        self._plays = np.zeros(shape, dtype=np.int64)  # of each copy, up to that round
        self._drawn_round = 0  # the last round of the environment whose noise is in the table
        self._drawn_plays = np.zeros(shape, dtype=np.int64)
        self._played = 0  # rounds of the copies

        self._first = 0  # the copies' round in the first row of the two tables
        self._noise = np.zeros((1, *shape))
        self._arms = np.zeros((1, *shape), dtype=np.int64)

    def act(self, t: int) -> IntArray:
        """Return the latest arm of each learner in round t."""
        if t != self._round:
            self._round = t
            for _ in range(self._played, _count_plays(self._future.mark_active(t), self._plays)):
                self._play_round()
            _look_up_arms(self._arms, self._plays, self._first, self._action)
        return self._action

    def _play_round(self) -> None:
        """Let every copy make its next play."""
        r = self._played = self._played + 1
        while self._drawn_round < self._horizon and self._drawn_plays.min() < r:
            self._draw_block()

        noise = self._noise[r - self._first]
        if self._drawn_round == self._horizon:  # a copy that has no further play goes on with noise that nobody logs
            noise = np.where(self._drawn_plays < r, self._future.draw_noise(r), noise)
        arms = self._arms[r - self._first] = self._copies.act(r)
        rewards = self._future.pay(noise, arms)
        self._copies.update(r, arms, Feedback(rewards, rewards))  # `Copies` passes on no regret

    def _draw_block(self) -> None:
        """Draw further rounds of the environment, and sort their noise by the round of its copy."""
        if self._drawn_plays.max() + _BLOCK_ROUNDS >= self._first + len(self._noise):
            self._make_room()
        for t in range(self._drawn_round + 1, min(self._drawn_round + _BLOCK_ROUNDS, self._horizon) + 1):
            is_active = self._future.mark_active(t)
            _count_plays(is_active, self._drawn_plays)
            _store_noise(self._future.draw_noise(t), is_active, self._drawn_plays, self._first, self._noise)
            self._drawn_round = t

    def _make_room(self) -> None:
        """Drop the rows that all copies have passed, and add rows for as many plays again as are waiting."""
        first, last = int(self._plays.min()), int(self._drawn_plays.max())
        kept = slice(first - self._first, last + 1 - self._first)
        padding = (0, last - first + 2 * _BLOCK_ROUNDS), (0, 0), (0, 0)
        self._noise = np.pad(self._noise[kept], padding)
        self._arms = np.pad(self._arms[kept], padding)
        self._first = first


@lean_kernel
def _count_plays(is_active: BoolArray, plays: IntArray) -> int:
    """Add a play to each active copy, (N, B), and return the largest count."""
    most = 0
    for i in range(plays.shape[0]):
        for b in range(plays.shape[1]):
            plays[i, b] += is_active[i, b]
            most = max(most, plays[i, b])
    return most


@lean_kernel
def _store_noise(noise: FloatArray, is_active: BoolArray, plays: IntArray, first: int, table: FloatArray) -> None:
    """Write the noise of each active copy, (N, B), into the row of its play."""
    for i in range(plays.shape[0]):
        for b in range(plays.shape[1]):
            row = unsigned(plays[i, b] - first)
            table[row, i, b] = noise[i, b] if is_active[i, b] else table[row, i, b]


@lean_kernel
def _look_up_arms(table: IntArray, plays: IntArray, first: int, action: IntArray) -> None:
    for i in range(plays.shape[0]):
        for b in range(plays.shape[1]):
            action[i, b] = table[unsigned(plays[i, b] - first), i, b]
