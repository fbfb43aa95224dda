"""Comparison of a user's object before and after a call, by the values of its attributes.

The comparison covers helper objects, the variables of a factory's closures and the data in the body of a class. It
leaves out random generators, code and the engine's own objects. It does not see global variables.
"""

import io
import pickle
import random
from collections.abc import Collection, Iterator
from contextlib import suppress
from functools import lru_cache
from types import CellType, FunctionType, MemberDescriptorType, MethodType, ModuleType, SimpleNamespace
from typing import Any

import numpy as np

from ..attribute_paths import Path
from ..state import is_table
from .used_names import is_package_code

SCALAR_TYPES = frozenset({type(None), bool, int, float, str, np.bool_, np.int64, np.float64})

_NOT_STATE = (type, ModuleType, np.random.Generator, np.random.BitGenerator, np.random.RandomState, random.Random)
_MISSING: Any = object()


class FrozenState:
    """The values of an object's attributes at one moment. A container counts as one value.

    Args:
        holder: The object.
        ignored: The paths of attributes to leave out.

    Attributes:
        values: The value of each attribute, which is not a copy.
    """

    def __init__(self, holder: object, ignored: Collection[Path] = ()) -> None:
        self.values: dict[Path, Any] = {}
        self._frozen: dict[Path, Any] = {}
        self._ignored = ignored
        self._visited = {id(holder): holder}  # which keeps the objects alive, and their ids distinct
        self._freeze_members(holder, ())

    def list_changes(self, earlier: FrozenState) -> list[Path]:
        """Return the attributes that are new, gone or different. An iterator that hides its position is different."""
        now, before = self._frozen, earlier._frozen
        if now == before:
            return []
        pairs = ((path, now.get(path, _MISSING), before.get(path, _MISSING)) for path in now | before)
        return [path for path, new, old in pairs if new is not old and (type(new) is not type(old) or new != old)]

    def measure_step(self, earlier: FrozenState, path: Path) -> float | None:
        """Return the amount by which a number, or every entry of an array, has grown; None for any other change."""
        new, old = (_thaw_numbers(state._frozen.get(path)) for state in (self, earlier))
        if new is None or old is None or new.size != old.size:
            return None
        steps = set((new - old).tolist())
        return steps.pop() if len(steps) == 1 else None

    def _freeze_members(self, holder: object, prefix: Path) -> None:
        for name, value in list_members(holder).items():
            path = (*prefix, name)
            cls = type(value)
            if path in self._ignored:
                continue
            if cls in SCALAR_TYPES:
                self._frozen[path] = value
            elif cls is np.ndarray and not value.dtype.hasobject:  # a read-only array may be a large, shared table
                self._frozen[path] = (value.dtype, value.tobytes()) if value.flags.writeable else id(value)
            elif _is_left_out(value) or id(value) in self._visited:
                continue
            elif has_only_members(value):
                self._visited[id(value)] = value
                self._freeze_members(value, path)
                continue
            else:
                self._frozen[path] = _pickle_state(value, self._visited)
            self.values[path] = value


def list_members(holder: Any) -> dict[str, Any]:
    """Return the attributes of an object, and what a function or method is bound to, by their steps in a `Path`."""
    if isinstance(holder, FunctionType):
        return {"__closure__": SimpleNamespace(**{str(i): cell for i, cell in enumerate(holder.__closure__ or ())})}
    if isinstance(holder, MethodType):
        return {"__self__": holder.__self__}

    members = dict(getattr(holder, "__dict__", ()))
    cls: type = type(holder)
    for name in _list_class_data(cls):
        with suppress(AttributeError, ValueError):  # an empty slot or cell
            members[name] = getattr(holder, name)
    return members


def has_only_members(value: object) -> bool:
    """Return whether `list_members` shows the whole state of a value, unlike that of a container or an iterator."""
    if isinstance(value, FunctionType | MethodType | CellType | SimpleNamespace):
        return True
    if isinstance(value, dict | list | tuple | Iterator) or is_table(value):
        return False
    cls: Any = type(value)
    is_pickled_by_attributes = cls.__reduce__ is object.__reduce__ and cls.__reduce_ex__ is object.__reduce_ex__
    return is_pickled_by_attributes and (hasattr(value, "__dict__") or hasattr(value, "__slots__"))


@lru_cache(maxsize=1024)
def _list_class_data(cls: type) -> list[str]:
    """Return the names of the slots of a class, and of the values in its body."""
    if cls is CellType:
        return ["cell_contents"]
    members = ((name, value) for base in cls.__mro__ for name, value in vars(base).items())
    return [
        name
        for name, value in members
        if not name.startswith(("__", "_abc_"))
        and (isinstance(value, MemberDescriptorType) or not hasattr(value, "__get__"))
    ]


def _is_left_out(value: object) -> bool:
    if isinstance(value, FunctionType):
        return is_package_code(value)
    cls = type(value)
    is_torch_generator = cls.__name__ == "Generator" and cls.__module__.startswith("torch")
    return isinstance(value, _NOT_STATE) or is_package_code(cls) or is_torch_generator


def _thaw_numbers(frozen: object) -> np.ndarray | None:
    """Return the entries of a frozen number or array as floats; None for any other value."""
    numbers = np.frombuffer(frozen[1], frozen[0]) if isinstance(frozen, tuple) else np.array([frozen])
    return numbers.astype(np.float64) if numbers.dtype.kind in "iuf" else None


def _pickle_state(value: object, visited: Collection[int]) -> object:
    """Return bytes that stay equal as long as a value does, or else an object that equals no other."""
    data = io.BytesIO()
    try:
        _StatePickler(data, visited).dump(value)
    except Exception:  # a user's class may refuse in any way
        return object()
    return data.getvalue()


class _StatePickler(pickle.Pickler):
    """Writes only the identity of what is no state, or is compared elsewhere. The bytes are never loaded."""

    def __init__(self, data: io.BytesIO, visited: Collection[int]) -> None:
        super().__init__(data, protocol=4)
        self._visited = visited

    def reducer_override(self, value: Any) -> Any:
        if value is int:
            return NotImplemented
        if not (isinstance(value, FunctionType) or _is_left_out(value) or id(value) in self._visited):
            try:
                if not isinstance(reduced := value.__reduce_ex__(4), str):  # a text names a global, such as a TypeVar
                    return reduced
            except TypeError:  # a file, lock or connection keeps nothing of a choice, but an iterator may
                if isinstance(value, Iterator) and not isinstance(value, io.IOBase):
                    raise
        return int, (id(value),)
