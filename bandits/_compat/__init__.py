"""Compatibility layer: import paths, names and arguments of released versions keep working.

`moves` maps old import paths to today's modules. `tables` lists renamed names, arguments and attributes, which an
import hook adds to a module as it is loaded; the modules themselves know nothing of them. The other files hold
adapters for changed signatures, and are imported only when a program uses one.

The hook wraps each function with a renamed argument, such as the loop's ``play``, whose ``at_checkpoint`` was released
as ``told``. Tracebacks therefore show one frame of this package above such a function.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import reduce, wraps
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from types import ModuleType
from typing import Any

from .moves import MOVED as MOVED
from .moves import current
from .tables import ATTRIBUTES, CALLS, RENAMED, FormerCall

_MODULES = {f"bandits.{name}" for name in (*RENAMED, *CALLS, *ATTRIBUTES)}


def install() -> None:
    """Install the import hook, ahead of Python's own finders."""
    sys.meta_path.insert(0, _Finder())


def located(address: str) -> Any:
    """Return the object at ``module:name`` or ``module:Class.name``. A leading dot marks a module of this package."""
    module, _, path = address.partition(":")
    home = import_module(module, __name__) if module.startswith(".") else import_module(f"bandits.{module}")
    return reduce(getattr, path.split("."), home)


class _Finder:
    def find_spec(self, name: str, path: Sequence[str] | None, target: Any = None) -> ModuleSpec | None:
        if not name.startswith("bandits."):
            return None
        if (today := f"bandits.{current(name.removeprefix('bandits.'))}") != name:
            return ModuleSpec(name, _Alias(today)) if find_spec(today) else None
        if name not in _MODULES:
            return None
        spec = PathFinder.find_spec(name, path) or ModuleSpec(name, None)
        spec.loader = _Loader(name, spec.origin or "")
        return spec


class _Alias(Loader):
    """Replaces the empty module that Python has created for an old path by the current module."""

    def __init__(self, today: str) -> None:
        self._today = today

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = today = import_module(self._today)
        for name, value in list(vars(today).items()):  # else importing the module plots.draw would hide the function
            if (submodule := sys.modules.get(f"{self._today}.{name}")) and submodule is not value:
                sys.modules[f"{module.__name__}.{name}"] = submodule


class _Loader(SourceFileLoader):
    """Executes a module's file, if there still is one, and adds the former names and signatures from `tables`."""

    def exec_module(self, module: ModuleType) -> None:
        if self.path:
            super().exec_module(module)

        short = self.name.removeprefix("bandits.")
        for path, former in CALLS.get(short, {}).items():
            class_name, _, name = path.rpartition(".")
            # else `_add_names` wraps it
            if name in vars(owner := getattr(module, class_name) if class_name else module):
                member = vars(owner)[name]
                if isinstance(member, staticmethod | classmethod):
                    setattr(owner, name, type(member)(_with_former_calls(member.__func__, former)))
                else:
                    setattr(owner, name, _with_former_calls(getattr(owner, name), former))

        for path, today in ATTRIBUTES.get(short, {}).items():
            class_name, _, name = path.partition(".")
            setattr(getattr(module, class_name), name, _attribute(today))
        if short in RENAMED:
            _add_names(module, short)


def _add_names(module: ModuleType, short: str) -> None:
    renamed = RENAMED[short]

    def look_up(name: str) -> Any:
        if name not in renamed:
            raise AttributeError(f"module {module.__name__!r} has no attribute {name!r}")
        value = located(renamed[name])
        if former := CALLS.get(short, {}).get(name):
            value = vars(module)[name] = _with_former_calls(value, former)
            value.__module__, value.__qualname__ = module.__name__, name  # where pickle finds it
        return value

    # `from module import *` finds the former names only through __all__, which internal modules do not have
    public_names = getattr(module, "__all__", [name for name in vars(module) if not name.startswith("_")])
    vars(module).update(__getattr__=look_up, __all__=[*dict.fromkeys([*public_names, *renamed])])


def _with_former_calls(function: Callable[..., Any], former: FormerCall) -> Any:
    """Wrap a function, so that a call that does not fit its signature is read as one of version 0.1.0."""
    adapter, position, types = former if isinstance(former, tuple) else (former, sys.maxsize, "")

    @wraps(function)
    def call(*values: Any, **named: Any) -> Any:
        if len(values) <= position or type(values[position]).__name__ not in types.split():
            try:
                return function(*values, **named)
            except TypeError as error:
                if error.__traceback__ and error.__traceback__.tb_next:  # raised inside the function: the arguments fit
                    raise

        if isinstance(adapter, str):
            return located(adapter)(*values, **named)
        return function(*values, **{adapter.get(name, name): value for name, value in named.items()})

    return call


def _attribute(today: str) -> property:
    if ":" in today:
        return property(lambda self: located(today)(self))
    return property(lambda self: getattr(self, today), lambda self, value: setattr(self, today, value))
