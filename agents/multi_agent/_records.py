"""Versioned records of counts and sums, which learners spread by anti-entropy gossip.

A *record* has the pulls and the sum of rewards of each arm, as one learner has published them. Its *version* is the
last epoch in which it changed. Every learner has a table with the newest record that it knows of every learner. In each
epoch it sends its versions to a partner, which replies with the entries that are newer, relayed ones included. These
replace the old ones. Nothing is added up, so loss, delay and repeats cannot count a reward twice.

A reply is a string of bits, so its size is what a real network would carry. With ``[x]`` for the Elias gamma code of
x >= 1, and *steps* from one learner or arm to the next, the first from -1:

    request    for each other learner: [epoch - version + 1]
    reply      [epoch], the records, 0
    record     1, [step to its learner], [epoch - version + 1], the entries, 0
    entry      1, [step to its arm], [version - epoch of the entry + 1], [pulls], sum

A sum of Bernoulli rewards has as many bits as its pulls. A Gaussian one is rounded to an eighth of its standard error,
and sent as a sign and ``[size + 1]``. Gaussian rewards are in units of their standard deviation here.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from bandits.network import Network
from bandits.numerics.kernels import inline, kernel, lean_kernel
from bandits.protocol import FloatArray, IntArray

__all__ = ["Records"]

Bytes = NDArray[np.uint8]

_STEPS = 8.0  # of a Gaussian sum, in one standard error
_MOST_STEPS = 2.0**60  # so that a sum fits into an integer


class Tables(NamedTuple):
    """The table of each learner; the axes are replication, learner, author of the record, and arm.

    Attributes:
        pulls, sums: The entries, (B, N, N, K).
        changed: The epoch in which each entry was published, (B, N, N, K).
        version: The latest of these in each record, (B, N, N); 0 for a learner that was never heard of.
    """

    pulls: FloatArray
    sums: FloatArray
    changed: IntArray
    version: IntArray


# --- strings of bits: each function returns the position after what it has written or read


@inline
def bit_length(x: int) -> int:
    """Number of binary digits of x >= 0."""
    length = 0
    while x >> length:
        length += 1
    return length


@lean_kernel
def write(message: Bytes, at: int, x: int, width: int) -> int:
    """Write x in ``width`` bits, the highest first, into zeros. An empty message only measures."""
    if message.size:
        for i in range(width):
            message[(at + i) >> 3] |= ((x >> (width - 1 - i)) & 1) << ((at + i) & 7)
    return at + width


@lean_kernel
def read(message: Bytes, at: int, width: int) -> tuple[int, int]:
    """Read a number of ``width`` bits."""
    x = 0
    for i in range(at, at + width):
        x = 2 * x + ((message[i >> 3] >> (i & 7)) & 1)
    return x, at + width


@lean_kernel
def write_gamma(message: Bytes, at: int, x: int) -> int:
    """Write x >= 1 in the Elias gamma code: a zero for each of its digits but the first, then the digits."""
    width = bit_length(x)
    return write(message, at + width - 1, x, width)


@lean_kernel
def read_gamma(message: Bytes, at: int) -> tuple[int, int]:
    """Read a number in the Elias gamma code."""
    width = 1
    while read(message, at, 1)[0] == 0:
        at += 1
        width += 1
    return read(message, at, width)


@inline
def steps_of(pulls: float, total: float) -> int:
    """A Gaussian sum as a whole number of steps."""
    steps = np.rint(_STEPS * total / np.sqrt(pulls))
    return int(min(max(steps, -_MOST_STEPS), _MOST_STEPS))


@inline
def sum_of(pulls: float, steps: int) -> float:
    """The Gaussian sum that a number of steps stands for."""
    return float(steps * np.sqrt(pulls) / _STEPS)


@lean_kernel
def write_statistics(message: Bytes, at: int, pulls: float, total: float, gaussian: bool) -> int:
    """Write the pulls and the sum of one entry."""
    at = write_gamma(message, at, int(pulls))
    if not gaussian:
        return write(message, at, int(total), bit_length(int(pulls)))
    steps = steps_of(pulls, total)
    at = write(message, at, int(steps < 0), 1)
    return write_gamma(message, at, abs(steps) + 1)


@lean_kernel
def read_statistics(message: Bytes, at: int, gaussian: bool) -> tuple[float, float, int]:
    """Read the pulls and the sum of one entry."""
    pulls, at = read_gamma(message, at)
    if not gaussian:
        successes, at = read(message, at, bit_length(pulls))
        return float(pulls), float(successes), at
    negative, at = read(message, at, 1)
    size, at = read_gamma(message, at)
    steps = 1 - size if negative else size - 1
    return float(pulls), sum_of(float(pulls), steps), at


# --- the protocol


@kernel
def publish(tables: Tables, epoch: int, pulls: FloatArray, sums: FloatArray, factor: float) -> None:
    """Copy into each learner's own record those of its entries, (N, K, B), whose pulls have grown by the factor."""
    n_learners, n_arms, size = pulls.shape
    for b in range(size):
        for i in range(n_learners):
            for k in range(n_arms):
                published = tables.pulls[b, i, i, k]
                if pulls[i, k, b] > published and pulls[i, k, b] >= factor * published:
                    tables.pulls[b, i, i, k] = pulls[i, k, b]
                    tables.sums[b, i, i, k] = sums[i, k, b]
                    tables.changed[b, i, i, k] = epoch
                    tables.version[b, i, i] = epoch


@kernel
def request_sizes(version: IntArray, epoch: int) -> IntArray:
    """Bits of each learner's request, (N, B)."""
    size, n_learners, _ = version.shape
    bits = np.zeros((n_learners, size), dtype=np.int64)
    for b in range(size):
        for i in range(n_learners):
            for author in range(n_learners):
                if author != i:
                    bits[i, b] += 2 * bit_length(epoch - version[b, i, author] + 1) - 1
    return bits


@kernel
def encode(tables: Tables, epoch: int, partner: IntArray, gaussian: bool, replies: Bytes) -> IntArray:
    """Write the reply of each learner's partner (N, B) into ``replies``, (B, N, bytes), and return its bits, (N, B).

    Of the learner that asks, it reads only the versions, which are the request.
    """
    size, n_learners, _, n_arms = tables.pulls.shape
    bits = np.zeros((n_learners, size), dtype=np.int64)
    for b in range(size):
        for i in range(n_learners):
            j = partner[i, b]
            if j < 0:
                continue
            message = replies[b, i]
            at = write_gamma(message, 0, epoch)
            last_author = -1
            for author in range(n_learners):
                known = tables.version[b, i, author]
                version = tables.version[b, j, author]
                if author == i or version <= known:
                    continue
                at = write(message, at, 1, 1)
                at = write_gamma(message, at, author - last_author)
                at = write_gamma(message, at, epoch - version + 1)
                last_author = author
                last_arm = -1
                for k in range(n_arms):
                    entry = (b, j, author, k)
                    if tables.changed[entry] > known:
                        at = write(message, at, 1, 1)
                        at = write_gamma(message, at, k - last_arm)
                        at = write_gamma(message, at, version - tables.changed[entry] + 1)
                        at = write_statistics(message, at, tables.pulls[entry], tables.sums[entry], gaussian)
                        last_arm = k
                at += 1  # the 0 after the entries
            bits[i, b] = at + 1  # and that after the records
    return bits


@kernel
def decode(tables: Tables, sender: IntArray, gaussian: bool, replies: Bytes) -> None:
    """Merge the replies, (B, N, bytes), into the tables of the learners that have a ``sender``, (N, B)."""
    for b in range(sender.shape[1]):
        for i in range(sender.shape[0]):
            if sender[i, b] < 0:
                continue
            message = replies[b, i]
            epoch, at = read_gamma(message, 0)
            author = -1
            while read(message, at, 1)[0]:
                step, at = read_gamma(message, at + 1)
                age, at = read_gamma(message, at)
                author += step
                version = epoch - age + 1
                is_newer = version > tables.version[b, i, author]  # a late reply may have been overtaken
                k = -1
                while read(message, at, 1)[0]:
                    step, at = read_gamma(message, at + 1)
                    age, at = read_gamma(message, at)
                    pulls, total, at = read_statistics(message, at, gaussian)
                    k += step
                    if is_newer:
                        tables.pulls[b, i, author, k] = pulls
                        tables.sums[b, i, author, k] = total
                        tables.changed[b, i, author, k] = version - age + 1
                at += 1  # the 0 after the entries
                if is_newer:
                    tables.version[b, i, author] = version


class Records:
    """Every learner's table of records, and the gossip that keeps them up to date.

    Args:
        network: The network that carries requests and replies.
        n_arms: Number of arms K.
        gaussian: Whether rewards are Gaussian, not Bernoulli.
        factor: An entry is published anew when its pulls have grown by this factor.

    Attributes:
        tables: The records that each learner knows.
        epoch: Number of requests so far.
    """

    def __init__(self, network: Network, n_arms: int, *, gaussian: bool, factor: float) -> None:
        n_learners, size = network.messages.shape
        shape = (size, n_learners, n_learners, n_arms)
        changed = np.zeros(shape, dtype=np.int64)
        self.tables = Tables(np.zeros(shape), np.zeros(shape), changed, np.zeros(shape[:3], dtype=np.int64))
        self.epoch = 0
        self._network = network
        self._gaussian = gaussian
        self._factor = factor

    def request(self, t: int, pulls: FloatArray, sums: FloatArray) -> None:
        """Begin an epoch: every learner publishes its statistics, both (N, K, B), and asks a partner for news."""
        self.epoch += 1
        publish(self.tables, self.epoch, np.ascontiguousarray(pulls), np.ascontiguousarray(sums), self._factor)
        for forger in self._network.forgers.tolist():
            self._forge(forger)
        self._network.pull_array(t, self._respond, request_bits=request_sizes(self.tables.version, self.epoch))

    def receive(self, t: int) -> None:
        """Merge the replies that arrive in round t."""
        for message in self._network.received(t):
            replies = np.ascontiguousarray(np.moveaxis(message.values[:, 0], -1, 0))
            decode(self.tables, np.ascontiguousarray(message.sender[:, 0]), self._gaussian, replies)

    def _respond(self, partner: IntArray) -> tuple[Bytes, IntArray]:
        """Return the partners' replies, (N, bytes, B), padded with zeros to the longest, and their bits, (N, B)."""
        lanes = self.tables.version.shape[:2]
        bits = encode(self.tables, self.epoch, partner, self._gaussian, np.zeros((*lanes, 0), dtype=np.uint8))
        replies = np.zeros((*lanes, bits.max() // 8 + 1), dtype=np.uint8)
        encode(self.tables, self.epoch, partner, self._gaussian, replies)
        return np.moveaxis(replies, 0, -1), bits

    def _forge(self, forger: int) -> None:
        """Let a malicious learner pass off its own record as the newest one of every learner."""
        pulls, sums, changed, version = (values[:, forger] for values in self.tables)
        pulls[:] = pulls[:, forger, None]
        sums[:] = sums[:, forger, None]
        changed[:] = self.epoch * (pulls > 0)
        version[:] = self.epoch
