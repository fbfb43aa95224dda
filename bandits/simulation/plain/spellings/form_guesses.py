"""Guesses about the form of a class whose signatures fit a plain class as well as a class on arrays."""

from ....protocol import method
from ..calls import (
    find_method,
    is_required,
    list_parameters,
    list_positional_names,
    select_positional,
)
from ..forms import accepts_arguments, has_plain_methods, may_be_learner
from ..roles import (
    Form,
    is_name_for_role,
    list_roles,
)


def guess_form(kind: str, cls: type) -> Form | None:
    """Return the form of an "agent" or "environment"; None for a class on arrays whose streams have another name."""
    if kind == "environment":
        return "environment" if _is_plain_environment(cls) else None
    if may_be_learner(cls) and _is_learner(cls):
        return "learner"
    return "agent" if has_plain_methods(cls) or _is_plain_agent(cls) else None


def _is_learner(cls: type) -> bool:
    """Return whether a class is a learner whose only required argument, the view, has another name."""
    parameters = list_parameters(cls)
    names = list_positional_names(cls)
    takes_only_view = len(names) == 1 and any(map(is_required, parameters)) and not hasattr(cls, "initialize")
    takes_role = any(is_name_for_role(role, name) for role in list_roles("agent") for name in names)
    return takes_only_view and not takes_role and _list_update_names(cls)[:3] == ["t", "arm", "reward"]


def _is_plain_agent(cls: type) -> bool:
    """Return whether a class is closer to a plain agent than to a class on arrays with other names."""
    names = list_positional_names(cls)
    if names and is_name_for_role("n_arms", names[0]):
        return True
    if _has_parent_on_arrays(cls):
        return False
    update_names = _list_update_names(cls)
    if "reward" in update_names:
        return True

    has_array_names = names[:1] == ["problem"] or "feedback" in update_names[2:] or hasattr(cls, "plays_population")
    calls = {"act": ("self", "t", "context"), "update": ("self", "t", "action", "feedback")}
    has_array_methods = all(accepts_arguments(method(cls, name), call) for name, call in calls.items())
    may_be_on_arrays = accepts_arguments(cls, ("problem", "streams")) and (has_array_methods or _delegates(cls))
    return not has_array_names and not may_be_on_arrays


def _delegates(cls: type) -> bool:
    """Return whether only an object may show its methods."""
    return hasattr(cls, "__getattr__") or not any(name[0] != "_" and method(cls, name) for name in dir(cls))


def _is_plain_environment(cls: type) -> bool:
    """Return whether a class is a plain environment, although its methods would also fit a class on arrays."""
    if _has_parent_on_arrays(cls):
        return False
    names = list_positional_names(cls)
    takes_seed = any(is_name_for_role(role, name) for role in list_roles("environment") for name in names)
    lacks_step = not hasattr(cls, "step") and not hasattr(cls, "observe") and not _delegates(cls)
    return takes_seed or lacks_step or sum(map(is_required, select_positional(list_parameters(cls)))) != 1


def _has_parent_on_arrays(cls: type) -> bool:
    return any("streams" in list_positional_names(base) for base in cls.__mro__[1:])


def _list_update_names(cls: type) -> list[str]:
    update = find_method(cls, "update")
    return [] if update is None else list_positional_names(update)
