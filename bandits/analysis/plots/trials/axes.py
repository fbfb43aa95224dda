"""Axes and legends that the figures of neural runs share."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    from matplotlib.axes import Axes


def clip_to_unit_interval(axis: Axes, values: Iterable[float]) -> None:
    """Clip the y axis to [0, 1] if all values lie in that range, as accuracies do, even if intervals are wider."""
    finite = [value for value in values if np.isfinite(value)]
    if finite and min(finite) >= 0 and max(finite) <= 1 and axis.get_yscale() == "linear":
        low, high = axis.get_ylim()
        margin = 0.02 * (min(high, 1) - max(low, 0))  # for a marker at the very end
        axis.set_ylim(max(low, min(0, min(finite) - margin)), min(high, max(1, max(finite) + margin)))
