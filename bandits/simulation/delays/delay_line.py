"""Delay line: the queue of a constant delay as ring buffers, which the compiled loop can fill and read."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...numerics.capture import ROUND, launch, launch_if
from ...numerics.kernels import lean_kernel, unsigned

Play = Sequence[NDArray[Any]]  # the action, the reward and the saved state of a round


@lean_kernel
def _shift(ring: NDArray[Any], delay: int, horizon: int, t: int, sent: NDArray[Any], arrived: NDArray[Any]) -> None:
    """Store an array of round t in the ring (slots, n), and copy out the array of round ``t - delay``."""
    if t + delay <= horizon:
        slot = unsigned(t + delay) % unsigned(len(ring))
        for i, value in enumerate(sent.flat):
            ring[slot, unsigned(i)] = value

    slot = unsigned(t) % unsigned(len(ring))
    for i in range(arrived.size):
        arrived[i] = ring[slot, i]


@lean_kernel
def _has_arrival(delay: int, t: int) -> bool:
    return t > delay


class DelayLine:
    """Pending plays, each in the slot of the round in which it arrives.

    Args:
        delay: Rounds from a play to its arrival.
        horizon: Last round; plays that would arrive later are dropped.
        example: A play with the shapes and dtypes that all plays have.
    """

    def __init__(self, delay: int, horizon: int, example: Play) -> None:
        self._delay = delay
        self._horizon = horizon
        self._n_slots = max(0, min(delay, horizon - delay)) + 1
        self._rings = [np.zeros((self._n_slots, *array.shape), array.dtype) for array in example]

    def store_play(self, arrival_round: int, play: Play) -> None:
        """Store a play that arrives in round ``arrival_round``, without the observations that the example lacks."""
        for ring, array in zip(self._rings, play, strict=False):
            ring[arrival_round % self._n_slots] = array

    def list_pending(self, t: int) -> Iterator[tuple[int, Play]]:
        """Yield the plays that are pending before round t, as (round of arrival, play)."""
        for arrival_round in range(max(t, self._delay + 1), min(t + self._delay, self._horizon + 1)):
            yield arrival_round, [ring[arrival_round % self._n_slots] for ring in self._rings]

    def capture_round(self, play: Play, learn: Callable[[Play], object]) -> None:
        """In a `Capture`, record the launches that store a play and that ``learn`` from the play that arrives."""
        arrived = [np.zeros_like(ring[0]) for ring in self._rings]
        for ring, sent, out in zip(self._rings, play, arrived, strict=True):
            launch(_shift, ring.reshape(self._n_slots, -1), self._delay, self._horizon, ROUND, sent, out.reshape(-1))
        launch_if(partial(_has_arrival, self._delay, ROUND), partial(learn, arrived))
