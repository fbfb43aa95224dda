"""An agent whose ``reset`` or ``initialize`` erases what its constructor has set, such as a prior, has two readings."""

from collections.abc import Iterator
from contextlib import contextmanager

import numpy as np

from ....errors import BadParameter
from ....numerics.arrays import FloatArray
from ...checking.used_names import list_class_functions, list_names, list_reachable_names

_UNINITIALISED = frozenset({"empty", "empty_like", "masked_all"})  # these leave arbitrary numbers in a NumPy array
_DISCRETE_DRAWS = frozenset({"binomial", "choice", "choices", "integers", "randint", "randrange"})  # these may repeat
_REMEDIES = {
    "reset": "To keep these, rename the method; else end the constructor with self.reset()",
    "initialize": "To keep these, give the constructor an argument n_arms; else let it store an empty list there",
}


@contextmanager
def keep_priors(agent: object, name: str) -> Iterator[None]:
    """Watch a new agent while the engine calls its method of this name, ``reset`` or ``initialize``.

    Raises:
        BadParameter: The constructor has put numbers other than 0 into an array or list, and the method replaces them
            by a constant.
    """
    priors = {key: numbers for key, numbers in _copy_numbers(agent).items() if np.nan_to_num(numbers).any()}
    yield
    if not priors:
        return

    cls = type(agent)
    for key, numbers in _copy_numbers(agent).items():
        if key in priors and _is_erased(priors[key], numbers) and not _sets_arbitrary_numbers(cls, name):
            raise BadParameter(
                f"the engine calls {name}() after the constructor, and so erases the numbers in {cls.__name__}.{key}. "
                f"{_REMEDIES[name]}"
            )


def _is_erased(before: FloatArray, after: FloatArray) -> bool:
    """Return whether numbers have become another constant. Ones are a placeholder, unless they become zeros."""
    constant = after.flat[0]
    is_placeholder = constant != 0.0 and (before == 1.0).all()
    return bool((after == constant).all() and not is_placeholder and not np.allclose(before, constant, atol=0.0))


def _copy_numbers(holder: object) -> dict[str, FloatArray]:
    """Return copies of the attributes that are arrays, lists or tuples of several numbers."""
    return {
        name: np.array(value, dtype=np.float64)
        for name, value in getattr(holder, "__dict__", {}).items()
        if _holds_numbers(value)
    }


def _holds_numbers(value: object) -> bool:
    if isinstance(value, list | tuple) and all(isinstance(entry, int | float | np.integer) for entry in value):
        value = np.array(value)
    return isinstance(value, np.ndarray) and value.size > 1 and value.dtype.kind in "iuf"


def _sets_arbitrary_numbers(cls: type, name: str) -> bool:
    """Return whether a class leaves arrays uninitialised, or its method may draw equal numbers by chance."""
    if _DISCRETE_DRAWS & list_reachable_names(getattr(cls, name, None), cls):
        return True
    return any(_UNINITIALISED & list_names(function.__code__) for function in list_class_functions(cls))
