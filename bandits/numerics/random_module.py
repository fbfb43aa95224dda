"""Redirection of the module ``random``: for the length of a block, its functions draw from a generator of our choice.

NumPy has `set_bit_generator` for this. Python has only ``getstate`` and ``setstate``, which convert 625 integers and
cost far more than a round of a simple agent. So the module's names are rebound, as ``unittest.mock.patch`` would do.
That misses a function which some code holds under another name, and `redirection_for` looks for those.
"""

from __future__ import annotations

import gc
import random
import sys
from collections.abc import Iterator
from types import BuiltinMethodType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any

_MOST_OBJECTS = 5_000  # that are searched, in a few milliseconds; larger code is slow beside the copying of states
_NOT_SEARCHED = ("builtins", "numpy", "random", "bandits")  # packages that draw through no such names

Slot = tuple[dict[str, Any], str]  # a module's namespace, and a name in it


class _Forwarder(random.Random):
    """Takes all its numbers from ``target``. The other distributions are inherited, and call these methods."""

    def __init__(self) -> None:
        self.target: Any = random  # between blocks, for a function that was kept

    def __deepcopy__(self, memo: object) -> _Forwarder:
        return self  # there is one for the process

    def random(self) -> Any:
        return self.target.random()

    def getrandbits(self, k: int) -> Any:
        return self.target.getrandbits(k)

    def gauss(self, *arguments: Any, **keywords: Any) -> Any:  # it keeps a second number in the generator
        return self.target.gauss(*arguments, **keywords)

    def seed(self, *arguments: Any, **keywords: Any) -> None:
        self.target.seed(*arguments, **keywords)

    def getstate(self) -> Any:
        return self.target.getstate()

    def setstate(self, state: Any) -> None:
        self.target.setstate(state)


_FORWARDER = _Forwarder()
_FUNCTIONS = {name: getattr(_FORWARDER, name) for name in random.__all__ if hasattr(_FORWARDER, name)}
_FUNCTIONS["_inst"] = _FORWARDER  # the module's own generator, which networkx asks for


class Redirection:
    """Rebinds the functions of ``random`` in that module, and where ``from random import`` has put them.

    Args:
        imported: For each such place, the name of the function in ``random``.

    Attributes:
        forwarder: Its ``target`` is the generator in force, and can be changed between `begin` and `end`.
    """

    forwarder = _FORWARDER

    def __init__(self, imported: list[tuple[Slot, str]]) -> None:
        self._imported = imported

    def __deepcopy__(self, memo: object) -> Redirection:
        return self  # the namespaces belong to modules

    def begin(self, generator: random.Random) -> Any:
        """Redirect to a generator, and return what `end` needs."""
        module = vars(random)
        before = _FORWARDER.target, dict(module), [namespace[name] for (namespace, name), _ in self._imported]
        _FORWARDER.target = generator
        module.update(_FUNCTIONS)
        for (namespace, name), function in self._imported:
            namespace[name] = _FUNCTIONS[function]
        return before

    def end(self, before: Any) -> None:
        """Put everything back."""
        target, module, functions = before
        vars(random).update(module)
        for ((namespace, name), _), function in zip(self._imported, functions, strict=True):
            namespace[name] = function
        _FORWARDER.target = target


def redirection_for(holder: object) -> Redirection | None:
    """Return the redirection for the methods of an object, after a search of all that they can reach.

    Returns:
        None if a function of ``random`` is kept where it cannot be rebound, such as in an attribute or a default, or
        if there is too much to search.
    """
    imported = []
    seen = {id(holder)}
    waiting = [holder]
    while waiting and len(seen) <= _MOST_OBJECTS:
        for slot, value in _references(waiting.pop()):
            if _is_function_of_random(value):
                if slot is None:
                    return None
                imported.append((slot, value.__name__))
            elif id(value) not in seen and _is_searched(value):
                seen.add(id(value))
                waiting.append(value)
    return None if waiting else Redirection(imported)


def _is_function_of_random(value: object) -> bool:
    if not isinstance(value, MethodType | BuiltinMethodType):
        return False
    return value.__self__ is getattr(random.random, "__self__", None) and value.__name__ in _FUNCTIONS


def _is_searched(value: object) -> bool:
    if isinstance(value, ModuleType):  # only the names that a function uses are
        return False
    if isinstance(value, type | FunctionType):
        return _package_of(value.__module__) not in _NOT_SEARCHED
    return gc.is_tracked(value)


def _package_of(module: object) -> str:
    return str(module).partition(".")[0]


def _references(value: object) -> Iterator[tuple[Slot | None, Any]]:
    """Yield what an object refers to, with its place if that is a module's namespace."""
    if not isinstance(value, FunctionType):
        yield from ((None, each) for each in gc.get_referents(value))
        return
    yield from ((None, each) for each in (value.__defaults__, value.__kwdefaults__, value.__closure__))
    names = _names_in(value.__code__)
    imported = [sys.modules[name] for name in names if name in sys.modules]  # by statements inside the function
    namespaces = [value.__globals__, *map(vars, imported)]
    visited = set()
    while namespaces:
        namespace = namespaces.pop()
        if id(namespace) in visited or _package_of(namespace.get("__name__")) in _NOT_SEARCHED:
            continue
        visited.add(id(namespace))
        for name in names & namespace.keys():
            if isinstance(namespace[name], ModuleType):
                namespaces.append(vars(namespace[name]))
            yield (namespace, name), namespace[name]


def _names_in(code: CodeType) -> set[str]:
    """Return the global names and attributes that a function uses, also in its comprehensions and inner functions."""
    names = set(code.co_names)
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            names |= _names_in(constant)
    return names
