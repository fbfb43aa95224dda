"""The warning of a parameter that has no effect beside the other parameters.

Such a parameter is not refused, because a sweep of the other parameters may need it in some cells.
"""

from __future__ import annotations

import numpy as np
from numpy.typing import ArrayLike

from bandits.errors import warn_at_caller


def warn_if_set(name: str, value: ArrayLike, default: float, condition: str, remedy: str) -> None:
    """Warn that a parameter has no effect under a condition, unless the parameter has its default."""
    if not np.array_equal(value, default):
        warn_at_caller(f"{name} has no effect {condition}: {remedy}, or leave out {name}")
