"""Checks of the parameters of environments. Each returns the value, or raises a ValueError that names it."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import TypeVar

import numpy as np

from bandits.protocol import FloatArray

__all__ = ["at_least", "implied", "matrix", "vector", "within"]

Number = TypeVar("Number", int, float)


def at_least(name: str, value: Number | None, least: int) -> Number:
    """A finite number of at least this size."""
    if value is None or not least <= value < math.inf:
        raise ValueError(f"{name} must be at least {least}{' and finite' * isinstance(value, float)}, got {value}")
    return value


def within(name: str, value: int, low: int, high: int, reason: str = "") -> int:
    """A whole number from low to high."""
    if not low <= value <= high:
        raise ValueError(f"{name} must lie in {low}..{high}, got {value}{reason and ': '}{reason}")
    return value


def implied(name: str, stated: int | None, size: int, source: str) -> int:
    """A size that follows from another parameter, ``source``, and must not be stated otherwise."""
    if stated not in (None, size):
        raise ValueError(f"{name} is {stated}, but {source} implies {size}: leave {name} out")
    return size


def vector(name: str, values: Sequence[float], entry_for: str = "arm") -> FloatArray:
    """Finite numbers, at least one, as an array."""
    numbers = np.asarray(values, dtype=np.float64)
    if numbers.ndim != 1:
        raise ValueError(f"{name} is {values!r}, expected a list of numbers")
    if not numbers.size:
        raise ValueError(f"{name} is empty: there must be at least one {entry_for}")
    for i in np.flatnonzero(~np.isfinite(numbers)):
        raise ValueError(f"{name}[{i}] = {numbers[i]:g} is not a finite number")
    return numbers


def matrix(name: str, rows: Sequence[Sequence[float]], row_for: str = "arm", entry_for: str = "feature") -> FloatArray:
    """Rows that are each a `vector`, of one length and at least one, as an array."""
    if len(rows) == 0:
        raise ValueError(f"{name} is empty: give one list of numbers for each {row_for}")
    for k, row in enumerate(rows):
        if vector(f"{name}[{k}]", row, entry_for).size != len(rows[0]):
            raise ValueError(f"{name}[{k}] has {len(row)} numbers, expected {len(rows[0])} like {name}[0]")
    return np.array(rows, dtype=np.float64)
