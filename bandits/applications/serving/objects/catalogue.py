"""The external values that a policy file may name: what a new object holds, and what the code of its class names.

The catalogue is made from a newly constructed object alone. So a file cannot import a module, or bring code.
"""

import builtins
import pickle
import random
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum
from io import IOBase
from types import CodeType, FunctionType, ModuleType
from typing import Any

from ....plugins.secret_digests import mark_secrets
from ....plugins.sources import is_installed
from ....simulation.checking.choice_state import Lending
from ....simulation.checking.used_names import list_functions, list_names
from ....simulation.state import is_table
from .kinds import BASES, GLOBAL_GENERATORS, PROBLEM_TYPES
from .snapshot import Snapshot

_STANDARD: dict[str, Any] = {cls.__name__: cls for cls in (*BASES.values(), Counter, int, float, bool, str)}
_STANDARD |= {"random": GLOBAL_GENERATORS[0], "numpy.random": GLOBAL_GENERATORS[1]}
_STANDARD |= {str(lending): lending for lending in Lending}
_WITHOUT_STATE = (*PROBLEM_TYPES, random.SystemRandom, type(threading.Lock()), type(threading.RLock()))


class Catalogue:
    """The external values of a plain class, by their names in a file.

    Args:
        new: The snapshot of a newly constructed object.

    Attributes:
        values: The values by name. A value may have several names.
        user_code: The classes and functions among them that come from no installed package.
    """

    def __init__(self, new: Snapshot) -> None:
        self.values: dict[str, Any] = {f"standard {name}": value for name, value in _STANDARD.items()}
        self.user_code: list[Any] = []

        externals = new.list_externals()
        for position, value in externals.items():
            self._add(_name_attribute(new.paths[position]), value)
        for node in new.nodes:
            if node.kind == "function":  # an inner function, of which a snapshot has the code and the globals
                code, namespace = (externals[node.arguments[name]] for name in ("__code__", "__globals__"))
                if not is_installed(str(namespace.get("__name__"))):
                    self._add_code(f"code {code.co_qualname}", code, namespace)

        self._names = {id(value): name for name, value in reversed(self.values.items())}

    def find_name(self, value: object, path: str) -> str | None:
        """Return the name of an external value that an object holds at a path; None if a new object has no such."""
        if id(value) in self._names:
            return self._names[id(value)]
        name = _name_attribute(path)
        return name if name in self.values and _is_equivalent(value, self.values[name]) else None

    def _add(self, name: str, value: Any) -> None:
        while self.values.setdefault(name, value) is not value:
            name += "'"
        self._add_members(value)

    def _add_members(self, value: Any) -> None:
        """Add the members of an enumeration, and all that a class or a function of the user's names."""
        if isinstance(value, type) and issubclass(value, Enum):
            self.values |= {f"member {value.__qualname__}.{name}": each for name, each in value.__members__.items()}
        is_user_code = isinstance(value, type | FunctionType) and not is_installed(str(value.__module__))
        if not is_user_code or any(value is known for known in self.user_code):
            return
        self.user_code.append(value)

        if isinstance(value, FunctionType):
            self._add_code(f"code {value.__qualname__}", value.__code__, value.__globals__)
            members = dict(zip(value.__code__.co_freevars, _list_variables(value), strict=True))
            members |= {f"({position})": default for position, default in enumerate(value.__defaults__ or ())}
            members |= value.__kwdefaults__ or {}
        else:
            members = {**vars(value), **{base.__name__: base for base in value.__bases__}}
        for name, member in members.items():
            for each in [*list_functions(member)] or [member]:
                self._add(f"member {value.__qualname__}.{name}", each)

    def _add_code(self, name: str, code: CodeType, namespace: dict[str, Any]) -> None:
        """Add code with its inner functions, the globals that it names, and the members that it names of modules."""
        self._add(f"{name} globals", namespace)
        for inner in _list_codes(code):
            self._add(f"code {inner.co_qualname} {inner.co_varnames} {inner.co_names}", inner)

        names = sorted(list_names(code))
        modules: list[ModuleType] = []
        scopes = [("global", vars(builtins) | namespace)]
        for prefix, scope in scopes:  # the list grows
            for name in filter(scope.__contains__, names):
                self._add(f"{prefix} {name}", scope[name])
                if isinstance(scope[name], ModuleType) and scope[name] not in modules:
                    modules.append(scope[name])
                    scopes.append((f"{prefix} {name}", vars(scope[name])))


def _name_attribute(path: str) -> str:
    return f"attribute {mark_secrets(path)}"  # a key in the path may be a secret


def _list_codes(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _list_codes(constant)


def _list_variables(function: FunctionType) -> Iterator[Any]:
    """Yield the values of the outer variables that a function uses."""
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:  # the variable has no value yet
            yield None


def _is_equivalent(value: Any, new: Any) -> bool:
    """Return whether the value that a constructor has just made can stand for an external value."""
    if type(value) is not type(new):
        return False
    if isinstance(value, type):  # a class that each call of a function defines anew
        return bool(value.__qualname__ == new.__qualname__)
    if isinstance(value, FunctionType):  # SciPy compiles functions for each distribution
        return value.__code__ == new.__code__ and not value.__closure__
    if isinstance(value, _WITHOUT_STATE) or type(value) is object:
        return True
    if isinstance(value, IOBase):
        return not value.closed and not value.readable()
    if is_table(value):
        return bool(value.equals(new))
    if type(value).__module__.startswith("numba.") and hasattr(value, "py_func"):
        return value.py_func is new.py_func
    with suppress(Exception):  # a pickle is only written and compared, and many objects have none
        return pickle.dumps(value) == pickle.dumps(new)
    return False
