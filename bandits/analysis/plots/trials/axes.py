"""Axes and legends that the figures of neural runs share."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import numpy as np


def keep_within_share(axis: Any, values: Iterable[float]) -> None:
    """End the y axis at 0 and 1 if all values lie between them, as an accuracy does; an interval may not."""
    finite = [value for value in values if np.isfinite(value)]
    if finite and min(finite) >= 0 and max(finite) <= 1 and axis.get_yscale() == "linear":
        low, high = axis.get_ylim()
        room = 0.02 * (min(high, 1) - max(low, 0))  # for a marker at the very end
        axis.set_ylim(max(low, min(0, min(finite) - room)), min(high, max(1, max(finite) + room)))
