"""The links between learners: which messages get through in a round, and what they cost.

Slots of the network stream's uniforms in a round, for N learners: 2 N for questions to partners, 2 N for questions to
a random peer, N^2 for the loss of arrays on each link, and then 2 N for each peer that all learners ask.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..numerics.arrays import BoolArray, FloatArray, IntArray
from ..numerics.kernels import kernel
from ..numerics.philox import Key, choose, uniform_at
from ..numerics.streams import Stream


@kernel
def exchange(
    key: Key,
    t: int,
    first_slot: int,
    weights: FloatArray,
    linked: BoolArray,
    loss: float,
    budget: int,
    members: IntArray,
    offers: IntArray,
    asking: BoolArray,
    messages: IntArray,
) -> IntArray:
    """Serve every learner that asks: draw its partner, count the reply, lose it or deliver it.

    Slots ``first_slot + i`` and ``first_slot + N + i`` of the network stream's uniforms belong to learner i. With a
    table of ``members`` (N, r) the reply of a partner outside the own group goes to the peer of rank ``arm mod size``.
    Returns sender, receiver and arm as in `Messages`, (3, N, B).
    """
    n_learners, size = offers.shape
    replies = np.full((3, n_learners, size), -1)
    for i in range(n_learners):
        for b in range(size):
            if not asking[i, b] or messages[i, b] >= budget:
                continue
            n = choose(weights[i], uniform_at(key, b, t, first_slot + i))
            if n < 0 or not linked[i, n] or offers[n, b] < 0:
                continue
            messages[i, b] += 1
            if loss > 0.0 and uniform_at(key, b, t, first_slot + n_learners + i) < loss:
                continue
            to = i
            if members.shape[1] > 1:
                from_peer = False
                group_size = 0
                for j in range(members.shape[1]):
                    from_peer |= members[i, j] == n
                    group_size += members[i, j] >= 0
                if not from_peer:
                    to = members[i, offers[n, b] % group_size]
            if linked[to, n]:
                replies[0, i, b] = n
                replies[1, i, b] = to
                replies[2, i, b] = offers[n, b]
    return replies


@kernel
def transmit(
    key: Key, t: int, pairs: IntArray, both_ways: bool, linked: BoolArray, loss: float, budget: int, messages: IntArray
) -> BoolArray:
    """Count a message for each pair (receiver, sender) of (E, 2), and say whether it arrives, (E, B).

    With ``both_ways`` each of the two sends one, and both arrive or neither does.
    """
    n_learners, size = messages.shape
    arrives = np.zeros((pairs.shape[0], size), dtype=np.bool_)
    for e in range(pairs.shape[0]):
        i, j = pairs[e, 0], pairs[e, 1]
        if not linked[i, j]:
            continue
        for b in range(size):
            if messages[i, b] >= budget or (both_ways and messages[j, b] >= budget):
                continue
            messages[i, b] += 1
            messages[j, b] += both_ways
            arrives[e, b] = loss == 0.0 or uniform_at(key, b, t, (4 + i) * n_learners + j) >= loss
    return arrives


class Links:
    """The faults of a network and its counts of messages and bits. `Network` explains the arguments.

    Attributes:
        reliable: Whether every message arrives, if late.
    """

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
        self.reliable = loss == 0.0 and budget is None and not len(away) and not len(splits)
        self.messages = np.zeros((n_learners, stream.size), dtype=np.int64)
        self.bits = np.zeros_like(self.messages)
        self._key = stream.key
        self._loss = float(loss)
        self._budget = np.iinfo(np.int64).max if budget is None else budget
        self._away = [tuple(spell) for spell in away]
        self._splits = [tuple(spell) for spell in splits]

    def ask(
        self, t: int, slot: int, weights: FloatArray, members: IntArray, offers: IntArray, asking: BoolArray, bits: int
    ) -> IntArray:
        """Carry replies of so many ``bits`` each: see `exchange`."""
        before = self.messages.copy()
        faults = (self._linked(t), self._loss, self._budget)
        replies = exchange(self._key, t, slot, weights, *faults, members, offers, asking, self.messages)
        self.bits += (self.messages - before) * bits
        return replies

    def carry(self, t: int, pairs: IntArray, values: NDArray[Any], *, both_ways: bool) -> BoolArray:
        """Carry the senders' rows of ``values`` (N, ..., B), at the width of their type: see `transmit`."""
        n_learners, size = self.messages.shape
        if values.ndim < 2 or (values.shape[0], values.shape[-1]) != (n_learners, size):
            raise ValueError(
                f"values must have the shape ({n_learners}, ..., {size}), got {values.shape}: put the learner first "
                "and the replication last"
            )
        if values.dtype.kind not in "biuf":
            raise ValueError(f"values must be real numbers or booleans, got {values.dtype}")
        before = self.messages.copy()
        arrives = transmit(self._key, t, pairs, both_ways, self._linked(t), self._loss, self._budget, self.messages)
        width = 1 if values.dtype.kind == "b" else 8 * values.itemsize
        self.bits += (self.messages - before) * (width * values.size // before.size)
        return arrives

    def _linked(self, t: int) -> BoolArray:
        """Mark the pairs of learners between which messages pass in round t, shape (N, N)."""
        linked = np.ones((len(self.messages),) * 2, dtype=np.bool_)
        for learner, first, last in self._away:
            if first <= t <= last:
                linked[learner] = linked[:, learner] = False
        for first, last, n in self._splits:
            if first <= t <= last:
                linked[:n, n:] = linked[n:, :n] = False
        return linked
