"""Introspection of registered classes: the parameters of their constructors, and their former versions."""

import inspect
import typing
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from types import FunctionType
from typing import Any

from ...system.signatures import read_signature
from ..memo import memoised
from .hints import split_union

FUNCTION_REMEDY = (
    "A function that returns environment(...) cannot be registered, unlike a subclass of the built-in class. Call the "
    "function for each value, and make the value an axis with .with_coordinates(name=value)"
)


@memoised
def read_parameters(target: Any) -> dict[str, inspect.Parameter]:
    """Return the keyword-only arguments of a constructor: its parameters.

    A user's class is read in each run, because a notebook's ``%autoreload`` changes functions in place.
    """
    if _is_built_in(target):
        return _read_built_in_keywords(target)
    parameters = _read_keywords(target)
    for function in reversed(_list_wrapped_functions(target)):
        for name, default in _read_defaults(function).items():
            if name in parameters:
                parameters[name] = parameters[name].replace(default=default)
    return parameters


def _is_built_in(target: object) -> bool:
    return str(getattr(target, "__module__", "")).startswith("bandits.")


def _read_keywords(target: Any) -> dict[str, inspect.Parameter]:
    return {p.name: p for p in read_signature(target).parameters.values() if p.kind is p.KEYWORD_ONLY}


_read_built_in_keywords = cache(_read_keywords)


def _list_wrapped_functions(target: Any) -> list[FunctionType]:
    """Return the user's functions from which the signature of a class was copied, highest priority first."""
    if hasattr(target, "__signature__"):  # the class wraps a plain class or a learner
        constructor: Any = getattr(getattr(target, "binding", None), "make", None)
        functions = [getattr(constructor, "__init__", None), constructor]
    elif hasattr(target.__init__, "__signature__"):  # a formula, or a constructor with **shared
        bases = [base for base in target.__mro__ if not _is_built_in(base)]
        functions = [vars(base).get("formula") or vars(base).get("__init__") for base in bases]
    else:
        return []
    return list(filter(inspect.isfunction, map(inspect.unwrap, filter(None, functions))))


def _read_defaults(function: FunctionType) -> dict[str, Any]:
    """Return the present defaults of a function, whatever its ``__signature__`` says."""
    code = function.__code__
    positional = code.co_varnames[: code.co_argcount]
    keyword_only = code.co_varnames[code.co_argcount :][: code.co_kwonlyargcount]
    defaults = dict(zip(reversed(positional), reversed(function.__defaults__ or ()), strict=False))
    return defaults | dict.fromkeys(keyword_only, inspect.Parameter.empty) | (function.__kwdefaults__ or {})


def list_inherited_parameters(target: Any) -> set[str]:
    """Return the names of the parameters that the built-in base classes of a class have, except choices of words."""
    bases = filter(_is_built_in, getattr(target, "__mro__", ()))
    return {
        name
        for base in bases
        for name in read_parameters(base)
        if typing.get_origin(read_type_hints(base).get(name)) is not typing.Literal
    }


def read_type_hints(target: Any) -> dict[str, Any]:
    """Return the annotations of a constructor, or an empty dict if they cannot be evaluated."""
    with suppress(NameError, TypeError, AttributeError):  # a hint may name what is not there, or not yet
        cache_key = ""
        if not _is_built_in(target):
            cache_key = repr(target.__init__.__annotations__)
        return _evaluate_hints(target.__init__, cache_key)
    return {}


@cache
def _evaluate_hints(constructor: FunctionType, cache_key: str) -> dict[str, Any]:
    """Evaluate the annotations of a constructor. ``cache_key`` invalidates the cache when they change."""
    return typing.get_type_hints(constructor)


def list_parameters_of_type(target: Any, cls: type) -> list[str]:
    """Return the parameters of a constructor that are annotated with a class or a subclass, alone or in a union."""
    if _is_built_in(target):
        return _list_hinted_built_in(target, cls)
    return _list_hinted(target, cls)


def _list_hinted(target: Any, cls: type) -> list[str]:
    return [
        name
        for name, hint in read_type_hints(target).items()
        if any(isinstance(member, type) and issubclass(member, cls) for member in split_union(hint))
    ]


_list_hinted_built_in = cache(_list_hinted)


def advise_on_constructor(kind: str, target: Any, arguments: Sequence[Any], parameters: Mapping[str, Any]) -> str:
    """Return the end of an error message that states the required signature; empty if the arguments fit."""
    try:
        read_signature(target).bind(*arguments, **parameters)
    except TypeError:
        leading_arguments = {"agent": "problem, streams, *, ", "environment": "streams, *, ", "trial": "*, "}[kind]
        hint = ""
        if kind == "agent":
            hint = "; problem.n_arms is the number of arms"
        return f": the constructor must be __init__(self, {leading_arguments}parameters...){hint}"
    except ValueError:  # the constructor has no signature
        pass
    return ""


def get_former_versions(target: Any) -> dict[int, Any]:
    """Return the classes that play the earlier versions of a class. Subclasses do not inherit former versions."""
    if not inspect.isclass(target):
        return {}
    return dict(vars(target).get("former_versions", {}))
