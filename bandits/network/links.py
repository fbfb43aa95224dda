"""The links between learners: which messages get through in a round, and what they cost.

A message is sent, and counted, if its link is up and its receiver has budget left. It arrives unless it is lost at
random, or its link is down in the round of arrival.

Slots of the network stream's uniforms in a round, for N learners: 2 N for questions to partners, 2 N for questions to
a random peer, N^2 for the loss of arrays on each link, and then 2 N for each peer that all learners ask.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..numerics.arrays import BoolArray, FloatArray, IntArray
from ..numerics.kernels import inline, kernel
from ..numerics.philox import Key, choose, uniform_at
from ..numerics.streams import Stream


class Faults(NamedTuple):
    """The faults that the messages of one round meet.

    Attributes:
        up_now: Whether the link between two learners is up in the round of sending, (N, N).
        up_on_arrival: Whether it is up after the delay, (N, N).
        loss: Probability that a message is lost.
        budget: Largest number of messages to a learner.
    """

    up_now: BoolArray
    up_on_arrival: BoolArray
    loss: float
    budget: int


@inline
def receiver_of(asker: int, partner: int, arm: int, group: IntArray) -> int:
    """The learner that gets a reply: the asker, or if it comes from outside its ``group`` (r,), a member of that."""
    size = 0
    for member in group:
        if member == partner:
            return asker
        size += member >= 0
    if size <= 1:
        return asker
    return int(group[arm % size])


@kernel
def exchange(
    key: Key,
    t: int,
    first_slot: int,
    weights: FloatArray,
    faults: Faults,
    members: IntArray,
    charge_asker: bool,
    offers: IntArray,
    asking: BoolArray,
    messages: IntArray,
) -> IntArray:
    """Serve every learner that asks: draw its partner, count the reply, lose it or deliver it.

    Args:
        key: Of the network stream.
        t: Round.
        first_slot: Slots ``first_slot + i`` and ``first_slot + N + i`` of the uniforms belong to learner i.
        weights: Odds that the row's learner asks the column's, (N, N).
        faults: The faults of this round.
        members: Each learner's group, (N, r), to which replies are handed over; r may be 0.
        charge_asker: Count a reply that is handed over for the learner that asked, not for its receiver.
        offers: The arm that each learner replies with, (N, B); -1 for no reply.
        asking: Whether each learner asks, (N, B).
        messages: Count of messages to each learner, (N, B); it is updated.

    Returns:
        Sender, receiver and arm as in `Messages`, and the partner that replied, even if in vain: (4, N, B).
    """
    n_learners, size = offers.shape
    replies = np.full((4, n_learners, size), -1)
    for i in range(n_learners):
        for b in range(size):
            if not asking[i, b]:
                continue
            partner = choose(weights[i], uniform_at(key, b, t, first_slot + i))
            if partner < 0 or not faults.up_now[i, partner] or offers[partner, b] < 0:
                continue
            receiver = receiver_of(i, partner, offers[partner, b], members[i])
            payer = i if charge_asker else receiver
            if messages[payer, b] >= faults.budget or not faults.up_now[payer, partner]:
                continue
            messages[payer, b] += 1
            replies[3, i, b] = partner
            if faults.loss > 0.0 and uniform_at(key, b, t, first_slot + n_learners + i) < faults.loss:
                continue
            if faults.up_now[receiver, partner] and faults.up_on_arrival[receiver, partner]:
                replies[0, i, b] = partner
                replies[1, i, b] = receiver
                replies[2, i, b] = offers[partner, b]
    return replies


@kernel
def transmit(
    key: Key,
    t: int,
    pairs: IntArray,
    sizes: IntArray,
    both_ways: bool,
    faults: Faults,
    messages: IntArray,
    bits: IntArray,
) -> BoolArray:
    """Count a message on each link, and return whether it arrives, (E, B).

    Args:
        key: Of the network stream.
        t: Round.
        pairs: Receiver and sender of each link, (E, 2).
        sizes: Bits of each message, (E, B); -1 where there is none.
        both_ways: Each of the two sends one, and both arrive or neither does.
        faults: The faults of this round.
        messages: Count of messages to each learner, (N, B); it is updated.
        bits: Their size, likewise.
    """
    n_learners, size = messages.shape
    arrives = np.zeros((pairs.shape[0], size), dtype=np.bool_)
    for e in range(pairs.shape[0]):
        i, j = pairs[e, 0], pairs[e, 1]
        if not faults.up_now[i, j]:
            continue
        for b in range(size):
            if sizes[e, b] < 0 or messages[i, b] >= faults.budget or (both_ways and messages[j, b] >= faults.budget):
                continue
            messages[i, b] += 1
            bits[i, b] += sizes[e, b]
            if both_ways:
                messages[j, b] += 1
                bits[j, b] += sizes[e, b]
            lost = faults.loss > 0.0 and uniform_at(key, b, t, (4 + i) * n_learners + j) < faults.loss
            arrives[e, b] = faults.up_on_arrival[i, j] and not lost
    return arrives


def bits_of(values: NDArray[Any]) -> int:
    """Size of an array in bits: each number has the width of its type, and a boolean 1.

    Raises:
        ValueError: It holds something else.
    """
    if values.dtype.kind not in "biuf":
        raise ValueError(f"values must be real numbers or booleans, got {values.dtype}")
    width = 1 if values.dtype.kind == "b" else 8 * values.itemsize
    return width * values.size


class Links:
    """The faults of a network and its counts of messages and bits. `Network` explains the arguments."""

    def __init__(
        self,
        stream: Stream,
        n_learners: int,
        delay: int,
        loss: float,
        budget: int | None,
        away: Sequence[Sequence[int]],
        splits: Sequence[Sequence[int]],
    ) -> None:
        self.delay = delay
        self.messages = np.zeros((n_learners, stream.size), dtype=np.int64)
        self.bits = np.zeros_like(self.messages)
        self._key = stream.key
        self._loss = float(loss)
        self._budget = np.iinfo(np.int64).max if budget is None else budget
        self._away = [tuple(spell) for spell in away]
        self._splits = [tuple(spell) for spell in splits]

    def ask(
        self,
        t: int,
        slot: int,
        weights: FloatArray,
        members: IntArray,
        offers: IntArray,
        asking: BoolArray,
        bits: int,
        *,
        charge_asker: bool = False,
    ) -> IntArray:
        """Carry replies of so many ``bits`` each: see `exchange`."""
        before = self.messages.copy()
        faults = self._faults(t)
        replies = exchange(self._key, t, slot, weights, faults, members, charge_asker, offers, asking, self.messages)
        self.bits += (self.messages - before) * bits
        return replies

    def carry(self, t: int, pairs: IntArray, sizes: IntArray | int, *, both_ways: bool = False) -> BoolArray:
        """Carry messages of these sizes in bits, (E, B) or one for all: see `transmit`."""
        sizes = np.full((len(pairs), self.messages.shape[1]), sizes, dtype=np.int64)
        return transmit(self._key, t, pairs, sizes, both_ways, self._faults(t), self.messages, self.bits)

    def row_bits(self, values: NDArray[Any]) -> int:
        """Size in bits of one learner's part of ``values`` (N, ..., B), in one replication.

        Raises:
            ValueError: The array has another shape, or holds no numbers.
        """
        n_learners, size = self.messages.shape
        if values.ndim < 2 or (values.shape[0], values.shape[-1]) != (n_learners, size):
            raise ValueError(
                f"values must have the shape ({n_learners}, ..., {size}), got {values.shape}: put the learner first "
                "and the replication last"
            )
        return bits_of(values) // self.messages.size

    def _faults(self, t: int) -> Faults:
        up_now = self._up(t)
        up_on_arrival = self._up(t + self.delay) if self.delay else up_now
        return Faults(up_now, up_on_arrival, self._loss, self._budget)

    def _up(self, t: int) -> BoolArray:
        """Mark the pairs of learners between which messages pass in round t, shape (N, N)."""
        up = np.ones((len(self.messages),) * 2, dtype=np.bool_)
        for learner, first, last in self._away:
            if first <= t <= last:
                up[learner] = up[:, learner] = False
        for first, last, n in self._splits:
            if first <= t <= last:
                up[:n, n:] = up[n:, :n] = False
        return up
