"""Introspection of registered classes: the parameters of their constructors, and their former versions."""

from __future__ import annotations

import inspect
import typing
from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import cache
from typing import Any


@cache
def keywords(target: Any) -> dict[str, inspect.Parameter]:
    """Keyword-only arguments of a constructor: its parameters."""
    return {p.name: p for p in inspect.signature(target).parameters.values() if p.kind is p.KEYWORD_ONLY}


@cache
def type_hints(target: Any) -> dict[str, Any]:
    """Annotations of a constructor."""
    return typing.get_type_hints(target.__init__)


def known_hints(target: Any) -> dict[str, Any]:
    """Return the `type_hints` of a constructor, or an empty dict if they cannot be evaluated."""
    with suppress(NameError, TypeError, AttributeError):  # a hint may name what is not there, or not yet
        return type_hints(target)
    return {}


def constructor_advice(kind: str, target: Any, arguments: Sequence[Any], parameters: Mapping[str, Any]) -> str:
    """Return the end of an error message that states the required signature; empty if the arguments fit."""
    try:
        inspect.signature(target).bind(*arguments, **parameters)
    except TypeError:
        takes = {"agent": "problem, streams, *, ", "environment": "streams, *, ", "trial": "*, "}[kind]
        known = "; problem.n_arms is the number of arms" if kind == "agent" else ""
        return f": the constructor must be __init__(self, {takes}parameters...){known}"
    except ValueError:  # it tells nothing of its parameters
        pass
    return ""


def former_versions(target: Any) -> dict[int, Any]:
    """The classes that play its lower versions for stored runs. A subclass does not inherit them."""
    return dict(vars(target).get("former_versions", {})) if inspect.isclass(target) else {}
