"""State that a plain class keeps outside its object, where no snapshot reaches: in its class, or in a module."""

import pickle
from collections import deque
from collections.abc import Iterator
from contextlib import suppress
from types import FunctionType
from typing import Any

import numpy as np

from ....errors import PolicyFileError
from ....simulation.checking.used_names import list_names
from .catalogue import Catalogue
from .generators import GENERATOR_TYPES
from .kinds import GLOBAL_GENERATORS

_DATA = (*GENERATOR_TYPES, list, dict, set, deque, np.ndarray, int, float)


class OutsideState:
    """Notices a change of the class attributes and the modules' generators that the methods of a class name.

    Args:
        catalogue: The catalogue of the class.
    """

    def __init__(self, catalogue: Catalogue) -> None:
        self._code = catalogue.user_code
        self._initial = self._read()

    def check(self) -> None:
        """Raise `PolicyFileError` if such a value has changed."""
        for name, value in self._read().items():
            if self._initial.get(name) != value:
                raise PolicyFileError(
                    f"{name} has changed, but is no part of the agent's object. Create it in the constructor, as an "
                    "attribute of self"
                )

    def _read(self) -> dict[str, bytes]:
        pickles = {}
        for name, value in self._list_values():
            if not any(value is generator for generator in GLOBAL_GENERATORS):
                pickles[name] = b""
                with suppress(Exception):  # a pickle is only written and compared, and many objects have none
                    pickles[name] = pickle.dumps(value)
        return pickles

    def _list_values(self) -> Iterator[tuple[str, Any]]:
        methods = [each for each in self._code if isinstance(each, FunctionType) and each.__name__ != "__init__"]
        names: set[str] = set()
        for method in methods:
            names |= list_names(method.__code__)
            for name in list_names(method.__code__):
                if isinstance(value := method.__globals__.get(name), GENERATOR_TYPES):
                    yield f"the module's generator '{name}'", value

        for cls in self._code:
            for name, value in vars(cls).items() if isinstance(cls, type) else ():
                if name in names and isinstance(value, _DATA):
                    yield f"the class attribute '{cls.__name__}.{name}'", value
