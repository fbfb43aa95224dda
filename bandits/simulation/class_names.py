"""Classes in place of names, as in ``agent(MyClass)``: find the name of a class, or register it under its own."""

from __future__ import annotations

import inspect
import re
import sys
from itertools import count
from typing import Literal

from ..protocol import method
from ..registry import Entry, entries, find, register_agent, register_environment
from .plain_methods import has_plain_methods, positional_names
from .wrappers.binding import is_name_of
from .wrappers.external_agent import external_agent
from .wrappers.external_environment import external_environment
from .wrappers.plain_learner import register_learner

Kind = Literal["agent", "environment"]

_WORD_BORDER = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])")  # as in My|UCB|Agent


def name_class(kind: Kind, cls: type) -> str:
    """Return the name under which a class plays. One that has none is registered, in snake case."""
    names = [entry.name for entry in entries(kind) if _class_of(entry) is cls]
    if _is_redefined(cls):  # its plain name passes to the new definition, which may be played beside it
        names = [name for name in names if name != _plain_name(kind, cls)]
    if names:
        return names[0]
    name = _choose_name(kind, cls)
    if kind == "environment":
        _register_environment(name, cls)
    else:
        _register_agent(name, cls)
    return name


def _class_of(entry: Entry) -> object:
    """Return the class that the user wrote: the registered one, or the plain class or learner that this wraps."""
    bases = getattr(entry.target, "__bases__", ())  # a function may be registered, too
    if not any(base.__module__.startswith(f"{__package__}.wrappers.") for base in bases):
        return entry.target
    return getattr(getattr(entry.target, "factory", entry.target), "make", None)


def _plain_name(kind: Kind, cls: type) -> str:
    """Return the name of a class in snake case, after ``my_`` if the package has that name."""
    name = _WORD_BORDER.sub("_", cls.__name__).lower()
    taken = find(kind, name)
    return f"my_{name}" if taken is not None and taken.built_in else name


def _in_module(cls: type) -> object:
    """Return what the module of a class has under its name now; None for a class that a function has made."""
    return getattr(sys.modules.get(cls.__module__), cls.__qualname__, None)


def _is_redefined(cls: type) -> bool:
    """Whether the definition of a class was run again since, as a cell of a notebook is."""
    return _in_module(cls) is not cls and _is_defined_alike(_in_module(cls), cls)


def _choose_name(kind: Kind, cls: type) -> str:
    """Return the plain name if it is free or belongs to an earlier definition of the class; else one with a number."""
    name = _plain_name(kind, cls)
    taken = find(kind, name)
    if taken is None and not _is_redefined(cls):
        return name
    if taken is not None and _in_module(cls) is cls and _is_defined_alike(_class_of(taken), cls):
        return name
    return next(f"{name}_{n}" for n in count(2) if find(kind, f"{name}_{n}") is None)


def _is_defined_alike(other: object, cls: type) -> bool:
    return isinstance(other, type) and (other.__module__, other.__qualname__) == (cls.__module__, cls.__qualname__)


def _register_agent(name: str, cls: type) -> None:
    """Register a learner, a plain class or an agent on arrays, as its methods say."""
    if method(cls, "send") and method(cls, "receive") and not getattr(cls, "plays_population", False):
        register_learner(name)(cls)
    elif has_plain_methods(cls) or _has_plain_constructor(cls):
        external_agent(name, cls)
    else:
        register_agent(name)(cls)


def _has_plain_constructor(cls: type) -> bool:
    """Whether a constructor takes the number of arms, where an agent on arrays takes the problem and the streams."""
    names = positional_names(cls)
    return bool(names) and is_name_of("n_arms", names[0]) and "streams" not in names


def _register_environment(name: str, cls: type) -> None:
    """Register an environment on arrays, whose constructor takes streams, or else a plain class."""
    if "streams" in inspect.signature(cls).parameters:
        register_environment(name)(cls)
    else:
        external_environment(name, cls)
