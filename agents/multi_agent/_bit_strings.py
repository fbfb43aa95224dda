"""Strings of bits: whole numbers in the Elias gamma code, and the pulls and sum of an arm.

Each function returns the position after the bits that were written or read. A sum of Bernoulli rewards takes as many
bits as the number of pulls. A Gaussian sum, in units of the rewards' standard deviation, is rounded to an eighth of its
standard error, and written as a sign and the magnitude plus 1.
"""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from bandits.numerics.kernels import inline, lean_kernel

__all__ = ["Bytes", "gamma_length", "read", "read_gamma", "read_statistics", "write", "write_gamma", "write_statistics"]

Bytes = NDArray[np.uint8]

_STEPS = 8.0  # quantisation steps of a Gaussian sum per standard error
_MOST_STEPS = 2.0**60  # so that a sum fits into an integer


@inline
def bit_length(x: int) -> int:
    """Return the number of binary digits of x >= 0."""
    length = 0
    while x >> length:
        length += 1
    return length


@inline
def gamma_length(x: int) -> int:
    """Return the number of bits of x >= 1 in the Elias gamma code."""
    return 2 * bit_length(x) - 1


@lean_kernel
def write(message: Bytes, at: int, x: int, width: int) -> int:
    """Write x in ``width`` bits, the highest first, into a zeroed message. Pass an empty message to only count bits."""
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
def quantise_sum(pulls: float, total: float) -> int:
    """Return a Gaussian sum as a whole number of steps."""
    steps = np.rint(_STEPS * total / np.sqrt(pulls))
    return int(min(max(steps, -_MOST_STEPS), _MOST_STEPS))


@inline
def dequantise_sum(pulls: float, steps: int) -> float:
    """Return the Gaussian sum that a number of steps stands for."""
    return float(steps * np.sqrt(pulls) / _STEPS)


@lean_kernel
def write_statistics(message: Bytes, at: int, pulls: float, total: float, gaussian: bool) -> int:
    """Write the pulls and the sum of one entry."""
    at = write_gamma(message, at, int(pulls))
    if not gaussian:
        return write(message, at, int(total), bit_length(int(pulls)))
    steps = quantise_sum(pulls, total)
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
    return float(pulls), dequantise_sum(float(pulls), steps), at
