"""Tell a plain class, which plays one replication, from an agent on arrays by the signatures of its methods."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ...protocol import method
from ..wrappers.binding import is_name_for_role, list_parameters, select_positional
from ..wrappers.external_agent import SELECT_METHODS


def has_plain_methods(holder: object) -> bool:
    """Return whether an agent or its class chooses or learns with the methods of an external agent."""
    if not method(holder, "act"):
        return any(method(holder, name) for name in SELECT_METHODS)
    self_argument = ("self",) if inspect.isclass(holder) else ()
    update = method(holder, "update")
    if update is None or accepts_arguments(update, (*self_argument, "t", "action", "feedback")):
        return False
    return any(is_name_for_role("reward", name) for name in list_positional_names(update))


def accepts_arguments(function: Any, arguments: Sequence[str]) -> bool:
    """Return whether a function can be called with these positional arguments."""
    try:
        with suppress(ValueError):  # compiled, without a signature
            inspect.signature(function).bind(*arguments)
    except TypeError:
        return False
    return True


def list_positional_names(function: Any) -> list[str]:
    """Return the names of the parameters that a function or class takes by position."""
    return [parameter.name for parameter in select_positional(list_parameters(function, ()))]
