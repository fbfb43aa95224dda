"""An agent whose ``reset()`` erases what its constructor has set, such as a prior, has two readings."""

from __future__ import annotations

from typing import Any

import numpy as np

from ....errors import BadParameter
from ....numerics.arrays import FloatArray
from ...checking.used_names import list_class_functions, list_names

_UNINITIALISED = frozenset({"empty", "empty_like"})  # NumPy's functions that leave arbitrary numbers in an array


def reset_keeping_priors(agent: Any) -> None:
    """Call ``reset()`` of a new agent.

    Raises:
        BadParameter: The constructor has put numbers other than 0 into an array or list, and ``reset()`` replaces them
            by a constant.
    """
    priors = {name: numbers for name, numbers in _copy_numbers(agent).items() if np.nan_to_num(numbers).any()}
    agent.reset()
    if not priors:
        return

    cls = type(agent)
    for name, numbers in _copy_numbers(agent).items():
        is_constant = (numbers == numbers.flat[0]).all()
        is_erased = name in priors and is_constant and not np.array_equal(numbers, priors[name])
        if is_erased and not _leaves_arrays_empty(cls):
            raise BadParameter(
                f"the engine calls reset() after the constructor, and so erases the numbers in {cls.__name__}.{name}. "
                "To keep these, rename the method; else end the constructor with self.reset()"
            )


def _copy_numbers(holder: object) -> dict[str, FloatArray]:
    """Return copies of the attributes that are arrays or lists of numbers, unless they are empty."""
    return {
        name: np.array(value, dtype=np.float64)
        for name, value in getattr(holder, "__dict__", {}).items()
        if _holds_numbers(value)
    }


def _holds_numbers(value: object) -> bool:
    if isinstance(value, np.ndarray):
        return value.size > 0 and value.dtype.kind in "iuf"
    if not isinstance(value, list) or not value:
        return False
    return all(isinstance(entry, int | float | np.integer) for entry in value)


def _leaves_arrays_empty(cls: type) -> bool:
    return any(_UNINITIALISED & list_names(function.__code__) for function in list_class_functions(cls))
