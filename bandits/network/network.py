"""The network that agents see: gossip of arms, and arrays for neighbours."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ..numerics.arrays import BoolArray, FloatArray, IntArray
from ..numerics.streams import Stream
from .links import Links
from .messages import Arrays, Messages
from .mixing import Mixer, metropolis


class Network:
    """A communication network: draws partners, delivers arms and arrays, and counts the communication cost.

    Args:
        stream: Network stream of the batch.
        gossip: Probability that the learner of the row asks the learner of the column, shape (N, N). Where it is
            positive, the second is a neighbour of the first. A learner with a row of zeros hears no other.
        n_arms: Number of arms K. An arm has ``ceil(log2 K)`` bits.
        delay: Rounds until a message arrives. A reply is from the round of the question.
        loss: Probability that a message is lost.
        budget: Largest number of messages to each learner; None for no limit.
        away: Periods (learner, first round, last round) in which a learner neither sends nor receives.
        splits: Periods (first round, last round, n) in which nothing passes between learners below n and the others.

    Attributes:
        messages: Number of messages to each learner so far, including lost ones, shape (N, B).
        bits: Size of these messages in bits, shape (N, B).
        reliable: Whether every message arrives, if late: there is no loss, budget, outage or split.
        complete: Whether all learners are each other's neighbours.
    """

    def __init__(
        self,
        stream: Stream,
        gossip: FloatArray,
        n_arms: int,
        *,
        delay: int = 0,
        loss: float = 0.0,
        budget: int | None = None,
        away: Sequence[Sequence[int]] = (),
        splits: Sequence[Sequence[int]] = (),
    ) -> None:
        self.n_learners = gossip.shape[0]
        self.bits_per_message = max(1, (n_arms - 1).bit_length())
        self._links = Links(stream, self.n_learners, delay, loss, budget, away, splits)
        self.messages = self._links.messages
        self.bits = self._links.bits
        self.reliable = self._links.reliable
        self.complete = bool(((gossip > 0) | np.eye(self.n_learners, dtype=np.bool_)).all())
        self._gossip = np.ascontiguousarray(gossip)
        self._n_arms = n_arms
        self._everyone = np.ones_like(self.messages, dtype=np.bool_)
        self._nobody = np.empty((self.n_learners, 0), dtype=np.int64)
        self._under_way: dict[int, list[Messages]] = {}
        self._arrays_under_way: dict[int, list[Arrays]] = {}

    # --- arms

    def pull(
        self,
        t: int,
        offers: IntArray,
        *,
        asking: BoolArray | None = None,
        hand_over: IntArray | None = None,
        among: IntArray | None = None,
    ) -> None:
        """Let learners ask one partner each, drawn from the gossip matrix.

        Args:
            t: Round.
            offers: The arm that each learner replies with, shape (N, B); -1 for no reply.
            asking: Whether each learner asks, shape (N, B); by default, all do.
            hand_over: Members of each learner's group, shape (N, r), filled up with -1. A reply from outside the
                group goes directly to the peer in charge of that arm.
            among: A label for each learner, shape (N,). Learners ask only others with the same label.
        """
        weights = self._gossip
        if among is not None:
            weights = np.where(among[:, None] == among[None, :], weights, 0.0)
        members = self._nobody if hand_over is None else hand_over
        self._ask(t, 0, weights, members, offers, self._everyone if asking is None else asking)

    def pull_peer(self, t: int, offers: IntArray, members: IntArray) -> None:
        """Let every learner ask a random peer of its group. ``members`` is like ``hand_over`` in `pull`."""
        self._ask(t, 2 * self.n_learners, self._peers(members).astype(np.float64), self._nobody, offers, self._everyone)

    def pull_all_peers(self, t: int, offers: IntArray, members: IntArray, topic: str = "") -> None:
        """Let every learner ask each of its peers. The replies of each rank arrive together, with this ``topic``."""
        n = self.n_learners
        for rank in range(members.shape[1]):
            weights = self._peers(members[:, rank, None]).astype(np.float64)
            self._ask(t, (4 + n + 2 * rank) * n, weights, self._nobody, offers, self._everyone, topic)

    def arrivals(self, t: int) -> list[Messages]:
        """Return the arms that arrive in round t, in the order of the questions."""
        return self._under_way.pop(t, []) if self._under_way else []

    # --- arrays

    def send(self, t: int, values: NDArray[Any]) -> None:
        """Let every learner send its row of ``values``, shape (N, ..., B), to all whose neighbour it is.

        Each number costs the bits of its type: 64 for float64, 8 for int8, 1 for bool.
        """
        pairs, position = self._edges
        arrives = self._links.carry(t, pairs, values, both_ways=False)
        n_learners, size = self.messages.shape
        sender = np.full((n_learners, position.max(initial=0) + 1, size), -1)
        sender[pairs[:, 0], position] = np.where(arrives, pairs[:, 1:], -1)
        copies = np.zeros((*sender.shape[:2], *values.shape[1:]), dtype=values.dtype)
        arrives = np.expand_dims(arrives, tuple(range(1, values.ndim - 1)))
        copies[pairs[:, 0], position] = np.where(arrives, values[pairs[:, 1]], values.dtype.type(0))
        self._arrays_under_way.setdefault(t + self._links.delay, []).append(Arrays(sender, copies, t))

    def received(self, t: int) -> list[Arrays]:
        """Return the arrays that arrive in round t, in the order in which they were sent."""
        return self._arrays_under_way.pop(t, [])

    def mixer(self, members: IntArray | None = None) -> Mixer:
        """Set up average consensus with Metropolis weights; with ``members`` (N, r), on the links between peers only.

        A symmetric gossip matrix with a positive diagonal is itself the mixing matrix.

        Raises:
            UnsupportedProblem: The network is directed.
        """
        together = np.ones(self._gossip.shape, dtype=np.bool_) if members is None else self._peers(members)
        return Mixer(self._links, metropolis(self._gossip, together))

    def charge(self, messages: IntArray, bits_each: int) -> None:
        """Count messages that a reference agent exchanges without gossip, for each learner: (N, 1) or (N, B)."""
        self.messages += messages
        self.bits += messages * bits_each

    @cached_property
    def _edges(self) -> tuple[IntArray, IntArray]:
        """Pairs (learner, neighbour), shape (E, 2), and the position of each among the learner's, (E,)."""
        hears = (self._gossip > 0) & ~np.eye(self.n_learners, dtype=np.bool_)
        return np.ascontiguousarray(np.argwhere(hears)), np.cumsum(hears, axis=1)[hears] - 1

    def _peers(self, members: IntArray) -> BoolArray:
        """Whether the column's learner is another member of the row's group, shape (N, N)."""
        learner = np.arange(self.n_learners)
        peers: BoolArray = (members[:, :, None] == learner).any(axis=1) & (learner[:, None] != learner)
        return peers

    def _ask(
        self,
        t: int,
        slot: int,
        weights: FloatArray,
        members: IntArray,
        offers: IntArray,
        asking: BoolArray,
        topic: str = "",
    ) -> None:
        """Ask with the random numbers from ``slot`` on, which is 0 for partners from the gossip matrix."""
        shape = self.messages.shape  # compiled code does not check it
        if offers.shape != shape or offers.dtype != np.int64:
            raise ValueError(f"offers must be int64 of shape {shape}, got {offers.dtype} of shape {offers.shape}")
        if asking.shape != shape or len(members) != shape[0]:
            raise ValueError(
                f"asking must have shape {shape}, and hand_over a row for each learner, got {asking.shape} and "
                f"{len(members)} rows"
            )
        if (largest := offers.max()) >= self._n_arms:
            raise ValueError(
                f"offers must be arms 0..{self._n_arms - 1}, or -1 for no reply, got {largest}: for other numbers, use "
                "network.send"
            )
        sender, receiver, arm = self._links.ask(t, slot, weights, members, offers, asking, self.bits_per_message)
        replies = Messages(sender, receiver, arm, slot > 0, t, topic)
        self._under_way.setdefault(t + self._links.delay, []).append(replies)
