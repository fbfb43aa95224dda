"""Rewards on their way to an agent: together, where a round's arrive in one later round, or each in its own time.

`OneByOne` alone could do both. But it writes down every reward by itself, which about doubles the time of a round.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Any, NamedTuple, Protocol

import numpy as np
from numpy.typing import NDArray

from ..numerics.arrays import FloatArray, IntArray
from ..numerics.kernels import kernel, unsigned
from ..numerics.streams import Stream
from .arrivals import Arrivals

__all__ = ["OneByOne", "Parcel", "Post", "Together"]


class Parcel(NamedTuple):
    """Plays whose rewards arrive now: at most one of each replication, or with ``lanes`` any number.

    Attributes:
        action, reward: Of the plays, (B,), or (n,) with ``lanes``.
        notes: What else belongs to them, arrays (.., B).
        arrived: Where there is a play, (B,); None for everywhere. Elsewhere the rest is valid, but means nothing.
        lanes: Replication of each play, (n,); None for one of each.
    """

    action: IntArray
    reward: FloatArray
    notes: Sequence[NDArray[Any]] = ()
    arrived: NDArray[np.bool_] | None = None
    lanes: IntArray | None = None


class Post(Protocol):
    """What both kinds do."""

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Send off the rewards of round t."""

    def receive(self, t: int) -> Iterator[Parcel]:
        """What arrives in round t: of each replication the first play, then the second, and so on."""


class Together:
    """Rewards of a round that arrive in the same later round in all replications, but for those that never arrive."""

    def __init__(self, arrivals: Arrivals, stream: Stream, horizon: int) -> None:
        self._delay, self._end_of_batch, self._missing = arrivals.constant, arrivals.end_of_batch, arrivals.missing
        self._stream, self._horizon = stream, horizon
        self._way: deque[tuple[int, Parcel]] = deque()

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Send off the rewards of round t."""
        due = self._end_of_batch(t + self._delay)
        if due <= self._horizon:
            arrived = self._stream.uniform(t) >= self._missing if self._missing else None
            self._way.append((due, Parcel(action.copy(), reward.copy(), [note.copy() for note in notes], arrived)))

    def receive(self, t: int) -> Iterator[Parcel]:
        """What arrives in round t, round by round."""
        while self._way and self._way[0][0] <= t:
            yield self._way.popleft()[1]


class Way(NamedTuple):
    """Plays whose rewards are on their way, on S sheets of `_LINES` lines.

    A sheet holds plays whose rewards arrive in the same round. It is used again after this round, while it is still in
    the cache. The sheets of a round form a ring: after the last one comes the first.
    """

    lines: IntArray  # replication, arm, and the bits of the reward and the notes, (S, _LINES, 2 + n)
    after: IntArray  # next sheet of the round, and last the first empty sheet, where -1 is none, (S + 1,)
    sheet: IntArray  # last sheet of each round, (T + 1,)
    number: IntArray  # of plays whose rewards arrive in each round, (T + 1,)


_LINES = 32


@kernel
def send(
    lines: IntArray, after: IntArray, sheet: IntArray, number: IntArray,
    t: int, delay: FloatArray, action: IntArray, values: IntArray, first: int,
) -> int:  # fmt: skip  # arguments in rows that belong together
    """Write down the plays of round t, from replication ``first`` on; return the one for which there is no sheet."""
    for b in range(first, action.size):
        if not delay[b] < number.size - t:
            continue
        due = unsigned(t + int(delay[b]))
        line = number[due] & (_LINES - 1)
        if line == 0:
            new = after[-1]
            if new < 0:
                return b
            after[-1] = after[unsigned(new)]
            last = unsigned(sheet[due] if number[due] else new)
            after[unsigned(new)] = after[last] if number[due] else new
            after[last] = new
            sheet[due] = new
        s, i = unsigned(sheet[due]), unsigned(line)
        number[due] += 1
        lines[s, i, 0], lines[s, i, 1] = b, action[b]
        for j in range(values.shape[0]):
            lines[s, i, unsigned(2 + j)] = values[j, b]
    return action.size


@kernel
def receive(lines: IntArray, after: IntArray, sheet: int, plays: IntArray) -> None:
    """Copy the plays of a round, of which the last sheet is given, as columns (2 + n, m), and empty its sheets."""
    at = after[unsigned(sheet)]
    after[unsigned(sheet)], after[-1] = after[-1], at
    for start in range(0, plays.shape[1], _LINES):
        s, count = unsigned(at), min(_LINES, plays.shape[1] - start)
        for j in range(plays.shape[0]):
            for i in range(count):
                plays[j, unsigned(start + i)] = lines[s, unsigned(i), j]
        at = after[s]


@kernel
def sort_in_turns(lanes: IntArray, seen: IntArray, order: IntArray, ends: IntArray) -> int:
    """Sort plays: first plays of each replication, then second ones, and so on.

    Args:
        lanes: Replication of each play, (n,).
        seen: Scratch (B,).
        order: Their new order, (n,).
        ends: Where each turn ends in it, (n + 1,).

    Returns:
        The number of turns.
    """
    turns = 0
    ends.fill(0)
    for sort in range(2):
        seen.fill(0)
        for i in range(lanes.size):
            turn = seen[unsigned(lanes[i])]
            seen[unsigned(lanes[i])] += 1
            if sort:
                order[unsigned(ends[turn])] = i
                ends[turn] += 1
            else:
                ends[turn + 1] += 1
                turns = max(turns, turn + 1)
        for turn in range(0 if sort else turns):
            ends[turn + 1] += ends[turn]
    return turns


@kernel
def spread(plays: IntArray, turn: IntArray, whole: IntArray, arrived: NDArray[np.bool_]) -> None:
    """Write the plays (2 + n, m) of a turn where they belong in (2 + n, B), and mark these replications."""
    arrived.fill(False)
    for i in turn:
        arrived[plays[0, i]] = True
    for j in range(plays.shape[0]):
        for i in turn:
            whole[j, unsigned(plays[0, i])] = plays[j, i]


class OneByOne:
    """Rewards that arrive each in its own time.

    Args:
        arrivals: When they arrive.
        stream: Where delays are drawn.
        horizon: Last round: what would arrive later is forgotten.
        in_turns: Hand over at most one play of each replication at a time, not all that arrive in a round at once.
    """

    def __init__(self, arrivals: Arrivals, stream: Stream, horizon: int, *, in_turns: bool = True) -> None:
        self._arrivals, self._stream, self._in_turns = arrivals, stream, in_turns
        self._way = Way(np.empty((0, _LINES, 0), dtype=np.int64), np.full(1, -1), *np.zeros((2, horizon + 1), np.int64))
        self._seen, self._arrived = np.empty(stream.size, dtype=np.int64), np.empty(stream.size, dtype=np.bool_)
        self._whole = np.empty((0, stream.size), dtype=np.int64)
        self._kinds: list[tuple[slice, np.dtype[Any], tuple[int, ...]]] = []

    def send(self, t: int, action: IntArray, reward: FloatArray, notes: Sequence[NDArray[Any]]) -> None:
        """Send off the rewards of round t."""
        delay, reward = self._arrivals.delays(t, reward, self._stream)
        values = reward[None].view(np.int64)
        if notes:
            values = np.concatenate([values, *map(_bits, notes)])
        if not len(self._whole):
            ends = np.cumsum([3, *(note.size // reward.size for note in notes)]).tolist()
            rows = [slice(*both) for both in pairwise(ends)]
            self._kinds = [(own, note.dtype, note.shape[:-1]) for own, note in zip(rows, notes, strict=True)]
            self._whole = np.concatenate([np.arange(reward.size)[None], action[None], values])
        first = 0
        while (first := send(*self._way, t, delay, action, values, first)) < action.size:
            self._add_sheets(2 + len(values))

    def receive(self, t: int) -> Iterator[Parcel]:
        """What arrives in round t."""
        way, whole = self._way, self._whole
        if not (n := int(way.number[t])):
            return
        plays = np.empty((len(whole), n), dtype=np.int64)
        receive(way.lines, way.after, int(way.sheet[t]), plays)
        if not self._in_turns:
            yield Parcel(plays[1], plays[2].view(np.float64), lanes=plays[0])
            return
        order, ends = np.empty(n, dtype=np.int64), np.empty(n + 1, dtype=np.int64)
        start = 0
        for end in ends[: sort_in_turns(plays[0], self._seen, order, ends)].tolist():
            spread(plays, order[start:end], whole, self._arrived)
            notes = [_value(whole[rows], dtype).reshape(*shape, -1) for rows, dtype, shape in self._kinds]
            arrived = None if end - start == self._seen.size else self._arrived
            yield Parcel(whole[1], whole[2].view(np.float64), notes, arrived)
            start = end

    def _add_sheets(self, width: int) -> None:
        """Make room for twice as many plays."""
        lines, after, *rounds = self._way
        old = len(lines)
        new = max(old, 2 * self._seen.size // _LINES, 16)
        room = np.empty((old + new, _LINES, width), dtype=np.int64)
        room[:old, :, : lines.shape[2]] = lines
        links = np.concatenate([after[:-1], np.arange(old + 1, old + new), after[-1:], [old]])
        self._way = Way(room, links, *rounds)


def _bits(note: NDArray[Any]) -> IntArray:
    """Numbers (.., B) as the bits of (n, B)."""
    rows = np.ascontiguousarray(note).reshape(-1, note.shape[-1])
    return (rows if rows.itemsize == 8 else rows.astype(np.float64)).view(np.int64)


def _value(bits: IntArray, dtype: np.dtype[Any]) -> NDArray[Any]:
    """What `_bits` has made of them."""
    return bits.view(dtype) if dtype.itemsize == 8 else bits.view(np.float64).astype(dtype)
