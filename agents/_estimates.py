"""Estimated rewards of arms, for the optional method ``estimate_rewards``: NaN stands for no estimate."""

from __future__ import annotations

import numpy as np

from bandits.protocol import FloatArray, IntArray

__all__ = ["average", "where_observed"]


def where_observed(mean: FloatArray, count: FloatArray | IntArray) -> FloatArray:
    """Return the means (K, B) of the arms whose count is positive, and NaN for the others."""
    return np.where(count > 0, mean, np.nan)


def average(total: FloatArray, count: FloatArray | IntArray) -> FloatArray:
    """Return ``total / count``, (K, B), and NaN where the count is not positive."""
    return total / np.where(count > 0, count, np.nan)
