"""Queues of delayed rewards, for a constant delay and for random delays.

`RandomDelayQueue` alone could handle both cases, but it stores each reward separately, which about doubles a round's
time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any, NamedTuple, Protocol, runtime_checkable

import numpy as np
from numpy.typing import NDArray

from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.kernels import kernel, unsigned
from ...numerics.streams import Stream
from .delay_line import DelayLine, Play
from .schedule import Arrivals


class DelayedRewards(NamedTuple):
    """Rewards that arrive in this round: at most one per replication, or any number with ``lanes``.

    Attributes:
        action, reward: The arms played and their rewards, (B,), or (n,) with ``lanes``.
        notes: Saved state of the rounds of these plays, arrays (.., B).
        arrived: Mask of the replications with a reward, (B,); None for all. Other replications hold valid dummy values.
        lanes: Replication of each play, (n,); None for one play per replication.
    """

    action: IntArray
    reward: FloatArray
    notes: Sequence[NDArray[Any]] = ()
    arrived: BoolArray | None = None
    lanes: IntArray | None = None


@runtime_checkable
class DelayQueue(Protocol):
    """Holds rewards from the round of their play to the round of their arrival."""

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Queue the rewards of round t."""

    def receive(self, t: int) -> Iterator[DelayedRewards]:
        """Yield the rewards that arrive in round t, in the order of their plays."""


class ConstantDelayQueue:
    """Queue for a constant delay: the rewards of a round arrive together, except for missing ones."""

    def __init__(self, arrivals: Arrivals, stream: Stream, horizon: int) -> None:
        self._delay = arrivals.constant
        self._end_of_batch = arrivals.end_of_batch
        self._missing = arrivals.missing
        self._stream = stream
        self._horizon = horizon
        self._pending: deque[tuple[int, DelayedRewards]] = deque()
        self._line: DelayLine | None = None  # has the pending rewards while the compiled loop plays

    def move_to_line(self, example: Play) -> DelayLine:
        """Move the pending rewards into a delay line, which supports neither batches nor missing rewards.

        The line is valid until the next `send`, which moves the rewards back.
        """
        if self._line is None:
            self._line = DelayLine(self._delay, self._horizon, example)
        while self._pending:
            due, rewards = self._pending.popleft()
            self._line.store_play(due, [rewards.action, rewards.reward, *rewards.notes])
        return self._line

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Queue the rewards of round t."""
        if self._line is not None:
            for due, play in self._line.list_pending(t):
                self._pending.append((due, DelayedRewards(play[0], play[1], play[2:])))
            self._line = None

        due = self._end_of_batch(t + self._delay)
        if due <= self._horizon:
            arrived = None
            if self._missing:
                arrived = self._stream.uniform(t) >= self._missing
            rewards = DelayedRewards(action.copy(), reward.copy(), [note.copy() for note in notes], arrived)
            self._pending.append((due, rewards))

    def receive(self, t: int) -> Iterator[DelayedRewards]:
        """Yield the rewards that arrive in round t, in the order of their plays."""
        while self._pending and self._pending[0][0] <= t:
            yield self._pending.popleft()[1]


class PendingBuffer(NamedTuple):
    """Pending rewards, bucketed by round of arrival, in S blocks of `_BLOCK_SIZE` entries.

    A block holds plays whose rewards arrive in the same round. After that round, the block is reused while still in the
    CPU cache. The blocks of a round form a ring: after the last block comes the first.
    """

    entries: IntArray  # replication, arm, and the bits of the reward and the notes, (S, _BLOCK_SIZE, 2 + n)
    next_block: IntArray  # each block's successor, or -1; the last entry is the first free block, (S + 1,)
    last_block: IntArray  # last block of each round, (T + 1,)
    n_plays: IntArray  # number of plays whose rewards arrive in each round, (T + 1,)


_BLOCK_SIZE = 32


@kernel
def store_plays(
    entries: IntArray, next_block: IntArray, last_block: IntArray, n_plays: IntArray,
    t: int, delay: FloatArray, action: IntArray, values: IntArray, first: int,
) -> int:  # fmt: skip  # arguments in rows that belong together
    """Store the plays of round t from lane ``first`` on. Return the lane at which the blocks ran out, or B."""
    for b in range(first, action.size):
        if not delay[b] < n_plays.size - t:
            continue
        due = unsigned(t + int(delay[b]))
        entry = n_plays[due] & (_BLOCK_SIZE - 1)
        if entry == 0:
            free_block = next_block[-1]
            if free_block < 0:
                return b
            next_block[-1] = next_block[unsigned(free_block)]
            last = unsigned(last_block[due] if n_plays[due] else free_block)
            next_block[unsigned(free_block)] = next_block[last] if n_plays[due] else free_block
            next_block[last] = free_block
            last_block[due] = free_block
        s = unsigned(last_block[due])
        i = unsigned(entry)
        n_plays[due] += 1
        entries[s, i, 0] = b
        entries[s, i, 1] = action[b]
        for j in range(values.shape[0]):
            entries[s, i, unsigned(2 + j)] = values[j, b]
    return action.size


@kernel
def fetch_plays(entries: IntArray, next_block: IntArray, last_block: int, plays: IntArray) -> None:
    """Copy a round's plays into the columns (2 + n, m), and free the ring of blocks that ends at ``last_block``."""
    current_block = next_block[unsigned(last_block)]
    next_block[unsigned(last_block)] = next_block[-1]
    next_block[-1] = current_block
    for start in range(0, plays.shape[1], _BLOCK_SIZE):
        s = unsigned(current_block)
        filled = min(_BLOCK_SIZE, plays.shape[1] - start)
        for j in range(plays.shape[0]):
            for i in range(filled):
                plays[j, unsigned(start + i)] = entries[s, unsigned(i), j]
        current_block = next_block[s]


@kernel
def assign_turns(lanes: IntArray, size: int) -> tuple[IntArray, int]:
    """Group plays into turns by their lanes (n,): each replication's first play, then its second, and so on.

    Returns:
        The index of the play for each turn and replication, (turns, B), or -1; and the number of full turns.
    """
    plays = np.zeros(size, dtype=np.int64)
    for lane in lanes:
        plays[unsigned(lane)] += 1
    turns = np.full((plays.max(), size), -1)
    n_full_turns = plays.min()
    for i in range(lanes.size - 1, -1, -1):
        b = unsigned(lanes[i])
        plays[b] -= 1
        turns[unsigned(plays[b]), b] = i
    return turns, n_full_turns


@kernel
def take_turn(plays: IntArray, turn: IntArray) -> IntArray:
    """Select the columns of (n, m) for a turn (B,), and column 0 for -1. ``np.take`` is three times slower."""
    selected = np.empty((len(plays), turn.size), dtype=np.int64)
    for j in range(len(plays)):
        for b in range(turn.size):
            selected[j, b] = plays[j, unsigned(max(turn[b], 0))]
    return selected


class RandomDelayQueue:
    """Queue for rewards that each have their own random delay.

    Args:
        arrivals: The delay model.
        stream: Random stream of the delays.
        horizon: Last round; rewards that would arrive later are dropped.
        in_turns: Hand over at most one play of each replication at a time, not all that arrive in a round at once.
    """

    def __init__(self, arrivals: Arrivals, stream: Stream, horizon: int, *, in_turns: bool = True) -> None:
        self._arrivals = arrivals
        self._stream = stream
        self._in_turns = in_turns
        no_entries = np.empty((0, _BLOCK_SIZE, 0), dtype=np.int64)
        self._pending = PendingBuffer(no_entries, np.full(1, -1), *np.zeros((2, horizon + 1), np.int64))
        self._note_layouts: list[tuple[slice, np.dtype[Any], tuple[int, ...]]] = []  # rows, dtype and shape of each

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Queue the rewards of round t."""
        delay, reward = self._arrivals.delays(t, reward, self._stream)
        values = reward[None].view(np.int64)
        if notes:
            values = np.concatenate([values, *map(_encode_note, notes)])

        if len(self._note_layouts) < len(notes):
            ends = np.cumsum([3, *(len(_encode_note(note)) for note in notes)]).tolist()
            rows = [slice(*bounds) for bounds in pairwise(ends)]
            self._note_layouts = [
                (note_rows, note.dtype, note.shape) for note_rows, note in zip(rows, notes, strict=True)
            ]

        first = 0
        while (first := store_plays(*self._pending, t, delay, action, values, first)) < action.size:
            self._add_blocks(2 + len(values))

    def receive(self, t: int) -> Iterator[DelayedRewards]:
        """Yield the rewards that arrive in round t, in the order of their plays."""
        pending = self._pending
        n = int(pending.n_plays[t])
        if not n:
            return

        plays = np.empty((pending.entries.shape[2], n), dtype=np.int64)
        fetch_plays(pending.entries, pending.next_block, int(pending.last_block[t]), plays)
        if not self._in_turns:
            yield DelayedRewards(plays[1], plays[2].view(np.float64), lanes=plays[0])
            return

        turns, n_full_turns = assign_turns(plays[0], self._stream.size)
        for number, turn in enumerate(turns):
            selected = take_turn(plays, turn)
            notes = [_decode_note(selected[rows], dtype).reshape(shape) for rows, dtype, shape in self._note_layouts]
            arrived = None if number < n_full_turns else turn >= 0
            yield DelayedRewards(selected[1], selected[2].view(np.float64), notes, arrived)

    def _add_blocks(self, width: int) -> None:
        """Make room for twice as many plays."""
        entries, next_block, *rounds = self._pending
        n_old = len(entries)
        n_new = max(n_old, 2 * self._stream.size // _BLOCK_SIZE, 16)
        enlarged = np.empty((n_old + n_new, _BLOCK_SIZE, width), dtype=np.int64)
        enlarged[:n_old, :, : entries.shape[2]] = entries
        links = np.concatenate([next_block[:-1], np.arange(n_old + 1, n_old + n_new), next_block[-1:], [n_old]])
        self._pending = PendingBuffer(enlarged, links, *rounds)


def _encode_note(note: NDArray[Any]) -> IntArray:
    """Reinterpret numbers or sparse entries (.., B) as int64 of shape (n, B)."""
    rows = np.ascontiguousarray(note).reshape(-1, note.shape[-1])
    if rows.dtype.names:  # an entry has several words, which all belong to its lane
        return np.ascontiguousarray(rows.T).view(np.int64).T
    return (rows if rows.itemsize == 8 else rows.astype(np.float64)).view(np.int64)


def _decode_note(bits: IntArray, dtype: np.dtype[Any]) -> NDArray[Any]:
    """Restore an array from the result of `_encode_note`."""
    if dtype.names:
        return np.ascontiguousarray(np.ascontiguousarray(bits.T).view(dtype).T)
    if dtype.itemsize == 8:
        return bits.view(dtype)
    return bits.view(np.float64).astype(dtype)
