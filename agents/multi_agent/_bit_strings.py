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
_MAX_STEPS = 2.0**60  # so that a sum fits into an integer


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
def write(message: Bytes, offset: int, x: int, width: int) -> int:
    """Write x in ``width`` bits, the highest first, into a zeroed message. Pass an empty message to only count bits."""
    if message.size:
        for i in range(width):
            message[(offset + i) >> 3] |= ((x >> (width - 1 - i)) & 1) << ((offset + i) & 7)
    return offset + width


@lean_kernel
def read(message: Bytes, offset: int, width: int) -> tuple[int, int]:
    """Read a number of ``width`` bits."""
    x = 0
    for i in range(offset, offset + width):
        x = 2 * x + ((message[i >> 3] >> (i & 7)) & 1)
    return x, offset + width


@lean_kernel
def write_gamma(message: Bytes, offset: int, x: int) -> int:
    """Write x >= 1 in the Elias gamma code: a zero for each of its digits but the first, then the digits."""
    width = bit_length(x)
    return write(message, offset + width - 1, x, width)


@lean_kernel
def read_gamma(message: Bytes, offset: int) -> tuple[int, int]:
    """Read a number in the Elias gamma code."""
    width = 1
    while read(message, offset, 1)[0] == 0:
        offset += 1
        width += 1
    return read(message, offset, width)


@inline
def quantise_sum(pulls: float, total: float) -> int:
    """Return a Gaussian sum as a whole number of steps."""
    steps = np.rint(_STEPS * total / np.sqrt(pulls))
    return int(min(max(steps, -_MAX_STEPS), _MAX_STEPS))


@inline
def dequantise_sum(pulls: float, steps: int) -> float:
    """Return the Gaussian sum that a number of steps stands for."""
    return float(steps * np.sqrt(pulls) / _STEPS)


@lean_kernel
def write_statistics(message: Bytes, offset: int, pulls: float, total: float, gaussian: bool) -> int:
    """Write the pulls and the sum of one entry."""
    offset = write_gamma(message, offset, int(pulls))
    if not gaussian:
        return write(message, offset, int(total), bit_length(int(pulls)))
    steps = quantise_sum(pulls, total)
    offset = write(message, offset, int(steps < 0), 1)
    return write_gamma(message, offset, abs(steps) + 1)


@lean_kernel
def read_statistics(message: Bytes, offset: int, gaussian: bool) -> tuple[float, float, int]:
    """Read the pulls and the sum of one entry."""
    pulls, offset = read_gamma(message, offset)
    if not gaussian:
        successes, offset = read(message, offset, bit_length(pulls))
        return float(pulls), float(successes), offset
    negative, offset = read(message, offset, 1)
    magnitude, offset = read_gamma(message, offset)
    steps = 1 - magnitude if negative else magnitude - 1
    return float(pulls), dequantise_sum(float(pulls), steps), offset
