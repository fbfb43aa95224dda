"""A backup of a served agent in memory, so that a refused call leaves the agent as it was."""

import copy
import random
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import ModuleType
from typing import Any

import numpy as np

from ...protocol import Problem
from ...simulation.checking.frozen_state import SCALAR_TYPES, has_only_members, list_members


class Backup:
    """The contents of all that a value holds. They are put back in place, so views and aliases stay valid."""

    def __init__(self, value: object) -> None:
        self._steps: list[Callable[[], object]] = []
        self._kept: dict[int, Any] = {}  # by id: what takes the place of each value, as in the memo of `deepcopy`
        self._keep(value)

    def restore(self) -> None:
        """Put the contents back."""
        for step in self._steps:
            step()

    def _keep(self, value: Any) -> Any:
        """Save the contents of a value, and return the value. If its contents are hidden, return a copy."""
        if type(value) in SCALAR_TYPES or isinstance(value, type | ModuleType | Problem):
            return value
        if id(value) in self._kept:
            return self._kept[id(value)]
        self._kept[id(value)] = value

        if isinstance(value, np.ndarray):
            if value.flags.writeable:
                self._steps.append(partial(np.copyto, value, value.copy()))
        elif isinstance(value, dict):
            entries = {self._keep(key): self._keep(part) for key, part in value.items()}
            self._steps += [value.clear, partial(value.update, entries)]
        elif isinstance(value, list | deque | set):
            refill = value.update if isinstance(value, set) else value.extend
            self._steps += [value.clear, partial(refill, list(map(self._keep, value)))]
        elif isinstance(value, np.random.BitGenerator | np.random.RandomState | random.Random):
            generator: Any = value
            self._steps.append(partial(generator.__setstate__, generator.__getstate__()))
        elif isinstance(value, np.random.Generator):
            self._keep(value.bit_generator)
        elif isinstance(value, tuple):
            for part in value:
                self._keep(part)
        elif has_only_members(value):
            self._keep_members(value)
        elif not callable(value):
            del self._kept[id(value)]
            with suppress(TypeError, RuntimeError):  # such as a file, or a tensor inside a graph
                return copy.deepcopy(value, self._kept)
        return value

    def _keep_members(self, holder: Any) -> None:
        attributes = getattr(holder, "__dict__", None)
        self._keep(attributes)
        for name, member in list_members(holder).items():
            kept = self._keep(member)
            if attributes is None:  # a slot, or the content of a cell
                self._steps.append(partial(_set_slot, holder, name, kept))


def _set_slot(holder: object, name: str, value: object) -> None:
    with suppress(AttributeError):  # a value in the body of the class
        object.__setattr__(holder, name, value)
