"""A sum of floats that has the bits of a plain loop."""

from collections.abc import Iterable
from functools import reduce
from operator import add


def sum_in_order(values: Iterable[float]) -> float:
    """Add floats from left to right. The built-in ``sum`` compensates for rounding, and so gives other bits."""
    return reduce(add, values, 0.0)
