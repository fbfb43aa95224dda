"""A sum of floats that has the same bits in every Python."""

from collections.abc import Iterable
from functools import reduce
from operator import add


def sum_in_order(values: Iterable[float]) -> float:
    """Add floats from left to right. The built-in ``sum`` compensates for rounding, but only from Python 3.12 on."""
    return reduce(add, values, 0.0)
