"""What a user is told about a binding: the guesses and exceptions of a run, and the table of ``bandits list``."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial

from ...active_pin import get_pin
from ...errors import BindingWarning, warn_at_caller
from ...text.wording import join_names
from ..checking.used_names import is_own_helper
from .binding import Binding, read_constructor, read_initialize
from .calls import Call, find_method, format_signature, is_required, list_parameters
from .helpers import IMPLIED_BY_KEYS, has_helper_answer
from .offers import EXTRA
from .roles import ALIASES, VIEW_FIELDS, list_roles

_LISTED_NAMES = {"features": "context", "maximised": "reward"}  # of the roles that have no name of their own

_notes: ContextVar[dict[str, None] | None] = ContextVar("notes", default=None)


@contextmanager
def warn_of_bindings() -> Iterator[None]:
    """Warn once of each note of the adapters that are constructed inside the block. Also works as a decorator."""
    notes: dict[str, None] = {}
    token = _notes.set(notes)
    try:
        yield
    finally:
        _notes.reset(token)
    for line in notes:
        warn_at_caller(line, BindingWarning)


def report(lines: Iterable[str]) -> None:
    """Add notes to those of `warn_of_bindings`. Outside that block, a lazy iterable is not even read."""
    if (notes := _notes.get()) is not None:
        notes.update(dict.fromkeys(lines))


def name_class(binding: Binding) -> str:
    """Return the name of a plain class or factory function, for messages."""
    make = binding.make
    while isinstance(make, partial):
        make = make.func
    return getattr(make, "__name__", type(make).__name__).replace("<lambda>", "lambda")


def list_notes(binding: Binding, instance: object, unoffered: Collection[str] = ()) -> Iterator[str]:
    """Yield a line for all guesses about a class, and one for each listed name that an exception leaves unfilled.

    Args:
        binding: The binding, after `Binding.fit`.
        instance: An object of the class.
        unoffered: The constructor's roles for which the problem has no value.
    """
    name = name_class(binding)
    if guesses := list(dict.fromkeys(_list_guesses(binding, instance))):
        readings = join_names(guesses, "and")
        yield f"{name}: the engine reads {readings}. Use these names, or rename what means something else"
    for line in (*_list_constructor_exceptions(binding, instance, unoffered), *_list_exceptions(binding, instance)):
        yield f"{name}: {line}"
    if get_pin() is None and binding.form != "learner":
        yield from (f"{name}: {line}" for line in _list_overrides(binding, instance, unoffered))


def _list_overrides(binding: Binding, instance: object, unoffered: Collection[str]) -> Iterator[str]:
    """Yield a line for each value of the user's that the engine overrides, and that a former release left alone."""
    former = read_constructor(binding.make, binding.form, IMPLIED_BY_KEYS, binding.given)
    filled = binding.constructor.call.names.values()
    for parameter in former.parameters:
        name = parameter.name
        if name in filled and name not in unoffered and not is_required(parameter) and parameter.default is not None:
            default = f"{parameter.default!r:.40}"
            yield (
                f"'{name}' of {format_signature(binding.make)} gets the run's value, and not its default {default}. "
                f"For the run's value, remove the default; for your own value, pass {name}={default}"
            )

    if binding.constructor.is_in_order and binding.calls_reset(instance):
        yield (
            "the engine calls reset() after the constructor. If a new object needs that, end the constructor with "
            "self.reset(); to keep what the constructor has set, rename the method"
        )


def _list_guesses(binding: Binding, instance: object) -> Iterator[str]:
    """Yield each method and argument that the engine uses under another name than the listed one."""
    for key, listed in (("act", "select_arm"), ("update", "update")):
        if binding.form == "agent" and binding.methods[key].name != listed:
            yield f"{binding.methods[key].name}() as {listed}()"

    for call in _list_calls(binding, instance).values():
        for role, name in call.names.items():
            listed = _LISTED_NAMES.get(role, role.removeprefix(EXTRA))
            if listed not in (name, ALIASES.get(name)) and name != "arm_features":
                yield f"'{name}' as {listed}"


def _list_constructor_exceptions(binding: Binding, instance: object, unoffered: Collection[str]) -> Iterator[str]:
    constructor = binding.constructor
    listed = VIEW_FIELDS if binding.form == "learner" else list_roles(binding.form, without=tuple(unoffered))
    for parameter in constructor.parameters:
        name = parameter.name
        if name in listed and name not in binding.given and not is_required(parameter):
            remedy = f"read view.{name}" if binding.form == "learner" else "remove the default"
            yield (
                f"'{name}' of {format_signature(binding.make)} keeps its default {parameter.default!r:.40}. For the "
                f"run's value, {remedy}; for your own value, pass {name}=..."
            )

    reset = find_method(instance, "reset")
    is_unused = reset and not list_parameters(reset) and not is_own_helper(instance, "reset")
    if is_unused and not binding.calls_reset(instance):
        yield "the engine does not call reset(): if a new object needs that method, call it in the constructor"


def _list_exceptions(binding: Binding, instance: object) -> Iterator[str]:
    """Yield a line for each listed name of a method that does not get what the reference lists."""
    for key in ("act", "update", "step"):
        if (method := binding.methods.get(key)) is None:
            continue
        function = getattr(instance, method.name)
        signature = format_signature(function)
        unfilled = {p.name for p in list_parameters(function)}.difference(method.call.names.values())

        if "t" in unfilled:
            yield f"'t' of {signature} keeps its default. To get the round, remove the default"
        if "adjacency" in unfilled and key != "step":
            yield f"'adjacency' of {signature} keeps its default. To get the round's feedback graph, remove the default"
        if binding.form == "learner" and "arms" in unfilled:
            yield f"'arms' of {signature} keeps its default. To show learners all arms, return these in the extras"
        if binding.form == "learner" and "arm_features" in method.call.names.values():
            yield f"'arm_features' of {signature} has shape (d, K), unlike an agent's: name it context"
        if key == "step" and ("reward" in unfilled or method.returned):
            yield (
                f"'reward' of {signature} keeps its default, unless a feedback graph draws the outcomes. To get the "
                "reward from outcomes() in every run, remove the default"
            )

    if has_helper_answer(instance, binding.form, binding.behaviour):
        yield "the class calls its own answer(), so that method counts as a helper, and ends no replication"


def _list_calls(binding: Binding, holder: object) -> Mapping[str, Call]:
    """Return the call of the constructor and of each method that the engine calls, by the name in the class."""
    calls = {"__init__": binding.constructor.call}
    if binding.form == "agent" and (initialize := read_initialize(holder, binding.constructor)):
        calls["initialize"] = initialize.call
    return calls | {method.name: method.call for method in binding.methods.values()}


def describe_binding(binding: Binding) -> dict[str, str]:
    """Return what the constructor and each method get, as far as the class itself shows that."""
    rows = {}
    for name, call in _list_calls(binding, binding.make).items():
        function = binding.make if name == "__init__" else find_method(binding.make, name)
        role_by_name = {parameter: role for role, parameter in call.names.items()}
        parameters = [] if function is None else list_parameters(function)
        filled = [*(p.name for p in parameters if p.name in role_by_name), *role_by_name]
        parts = [", ".join(_describe_argument(argument, role_by_name[argument]) for argument in dict.fromkeys(filled))]
        for parameter in parameters:
            if parameter.name not in role_by_name:
                default = "" if is_required(parameter) else f"={parameter.default!r:.40}"
                parts.append(f"{'parameter' if name == '__init__' else 'default'} {parameter.name}{default}")
        rows[name] = "; ".join(filter(None, parts)) or "nothing"

    if binding.calls_reset(binding.make):
        rows["reset"] = "nothing"
    return rows


def _describe_argument(name: str, role: str) -> str:
    listed = _LISTED_NAMES.get(role, role)
    if role.startswith(EXTRA):
        return f"{name} from the extras"
    return name if listed in (name, ALIASES.get(name)) else f"{listed} as {name}"
