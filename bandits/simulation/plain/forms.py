"""Tell a plain class, which plays one replication, from a class on arrays by its signatures."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from ...fast_paths import is_built_in
from ...protocol import method
from ...registry import list_loaded_entries
from ..checking.used_names import is_package_code
from .calls import find_method, list_positional_names
from .messaging import can_send
from .roles import METHOD_SYNONYMS, Form, is_name_for_role

_SELECT_METHODS = ("select_arm", *METHOD_SYNONYMS["select_arm"])


def find_form(kind: str, cls: type) -> Form | None:
    """Return the form of an "agent" or "environment"; None for a class on arrays."""
    if "streams" in list_positional_names(cls) or _extends_engine(cls):
        return None
    if kind == "agent":
        return _find_agent_form(cls)

    calls = {"observe": ("self", "t"), "step": ("self", "t", "action")}
    if hasattr(cls, "step") and not all(accepts_arguments(method(cls, name), call) for name, call in calls.items()):
        return "environment"

    from .other_spellings import is_plain_environment  # on arrays, streams may have another name

    return "environment" if is_plain_environment(cls) else None


def _find_agent_form(cls: type) -> Form | None:
    """Return "agent" or "learner"; None for a class on arrays."""
    update = find_method(cls, "update")
    takes_feedback = update is not None and "feedback" in list_positional_names(update)
    plays_population = getattr(cls, "plays_population", False)
    may_be_learner = not plays_population and not (takes_feedback and accepts_arguments(cls, ("problem", "streams")))
    names = list_positional_names(cls)
    if may_be_learner and (names[:1] == ["view"] or can_send(cls)):
        return "learner"
    if method(cls, "select_arm") and not method(cls, "act"):
        return "agent"

    from .other_spellings import is_learner, is_plain_agent

    if may_be_learner and is_learner(cls):
        return "learner"
    return "agent" if has_plain_methods(cls) or is_plain_agent(cls) else None


def has_plain_methods(holder: object) -> bool:
    """Return whether an agent or its class chooses or learns with the methods of a plain class."""
    if not method(holder, "act"):
        return any(method(holder, name) for name in _SELECT_METHODS)
    self_argument = ("self",) if inspect.isclass(holder) else ()
    update = method(holder, "update")
    if update is None or is_built_in(update) or accepts_arguments(update, (*self_argument, "t", "action", "feedback")):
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


def _extends_engine(cls: type) -> bool:
    """Return whether a user's class inherits from an agent or environment of the package, other than a plain class."""
    if is_package_code(cls):  # one of the package's own classes on arrays names its streams
        return False
    bases = [base for base in cls.__mro__ if is_package_code(base) and not getattr(base, "_is_protocol", False)]
    return bool(bases) and not any(entry.is_plain and entry.user_class is bases[0] for entry in list_loaded_entries())
