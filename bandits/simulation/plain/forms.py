"""Tell a plain class, which plays one replication, from a class on arrays by its signatures."""

from __future__ import annotations

import dis
import inspect
from collections.abc import Sequence
from contextlib import suppress
from itertools import pairwise
from typing import Any

from ...fast_paths import is_built_in
from ...protocol import method
from ..checking.used_names import is_package_code, list_class_functions
from .agent import SELECT_METHODS
from .binding import is_required, list_parameters, select_positional
from .learner import can_send
from .roles import is_name_for_role, list_roles

_STREAM_ATTRIBUTES = ("size", "instance", "reward", "context")  # of `Streams`, and of no generator


def is_learner_class(cls: type) -> bool:
    """Return whether a class plays one learner of a multi-agent system."""
    names = list_positional_names(cls)
    if _extends_engine(cls) or "streams" in names or getattr(cls, "plays_population", False):
        return False
    update = method(cls, "update")
    update_names = [] if update is None else list_positional_names(update)[1:]
    if "feedback" in update_names and accepts_arguments(cls, ("problem", "streams")):
        return False
    if names[:1] == ["view"] or can_send(cls):
        return True

    takes_only_view = len(names) == 1 and not accepts_arguments(cls, ()) and not hasattr(cls, "initialize")
    takes_role = any(is_name_for_role(role, name) for role in list_roles("agent") for name in names)
    return takes_only_view and not takes_role and update_names[:3] == ["t", "arm", "reward"]


def is_plain_agent_class(cls: type) -> bool:
    """Return whether a class is an agent for one replication."""
    names = list_positional_names(cls)
    if _extends_engine(cls) or "streams" in names:
        return False
    if has_plain_methods(cls) or (names and is_name_for_role("n_arms", names[0])):
        return True
    update = method(cls, "update")
    return update is not None and "reward" in list_positional_names(update) and not _reads_streams(cls, names)


def is_plain_environment_class(cls: type) -> bool:
    """Return whether a class is an environment for one replication. On arrays, ``streams`` may have another name."""
    names = list_positional_names(cls)
    if _extends_engine(cls) or "streams" in names:
        return False
    calls = {"observe": ("self", "t"), "step": ("self", "t", "action")}
    if hasattr(cls, "step") and not all(accepts_arguments(method(cls, name), call) for name, call in calls.items()):
        return True
    if _reads_streams(cls, names[:1]):
        return False

    takes_seed = any(is_name_for_role(role, name) for role in list_roles("environment") for name in names)
    return takes_seed or sum(map(is_required, select_positional(list_parameters(cls, ("seed",))))) != 1


def has_plain_methods(holder: object) -> bool:
    """Return whether an agent or its class chooses or learns with the methods of a plain class."""
    if not method(holder, "act"):
        return any(method(holder, name) for name in SELECT_METHODS)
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


def list_positional_names(function: Any) -> list[str]:
    """Return the names of the parameters that a function or class takes by position."""
    return [parameter.name for parameter in select_positional(list_parameters(function, ()))]


def _extends_engine(cls: type) -> bool:
    """Return whether a class inherits from an agent or environment of the package."""
    return any(is_package_code(base) and not getattr(base, "_is_protocol", False) for base in cls.__mro__)


def _reads_streams(cls: type, names: Sequence[str]) -> bool:
    """Return whether a class uses one of these variables as `Streams`, as in ``rng.reward``.

    An attribute that stores such a variable counts, too, and so does a parent's variable ``streams``.
    """
    steps = [step for function in list_class_functions(cls) for step in dis.get_instructions(function)]
    aliases = [*names, "streams"]
    for position, step in enumerate(steps):
        if step.opname == "STORE_ATTR" and _find_stored_variable(steps, position) in (*names, "streams"):
            aliases.append(step.argval)

    return any(
        first.argval in aliases and second.opname == "LOAD_ATTR" and second.argval in _STREAM_ATTRIBUTES
        for first, second in pairwise(steps)
    )


def _find_stored_variable(steps: Sequence[dis.Instruction], position: int) -> object:
    """Return the name ``x`` of the assignment ``self.a = x`` that ends at a position."""
    loaded = steps[position - 1].argval
    if isinstance(loaded, tuple):  # from Python 3.13 on, one instruction loads both variables
        return loaded[0]
    return steps[position - 2].argval
