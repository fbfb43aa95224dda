"""The texts that tell a user of each guess, exception and ignored method."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Iterator

from ....doubts import note_doubts
from ....interfaces import find_optional_methods
from ....text.wording import join_names
from ...checking.used_names import is_own_helper
from ..calls import (
    find_method,
    format_signature,
    is_required,
    list_parameters,
)
from ..notes import LISTED_NAMES, list_calls, name_class
from ..offers import EXTRA
from ..roles import (
    ALIASES,
    HOOKS,
    VIEW_FIELDS,
    format_hook,
    list_roles,
)
from .classes import Reading
from .constructors import read_constructor
from .own_names import has_helper_answer


def list_notes(binding: Reading, instance: object, unoffered: Collection[str] = ()) -> Iterator[str]:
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

    lines = [*_list_constructor_exceptions(binding, instance, unoffered), *_list_exceptions(binding, instance)]
    if binding.form != "learner":
        lines += _list_overrides(binding, instance, unoffered)
    for line in lines:
        note_doubts(f"{name}: {line}")  # unlike a synonym, a default that is kept or replaced can change the result
        yield f"{name}: {line}"


def _list_overrides(binding: Reading, instance: object, unoffered: Collection[str]) -> Iterator[str]:
    """Yield a line for each value of the user's that the engine overrides."""
    unfilled = read_constructor(binding.make, binding.form, given=binding.constructor.undecided)
    filled = binding.constructor.call.names.values()
    for parameter in unfilled.parameters:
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


def _list_guesses(binding: Reading, instance: object) -> Iterator[str]:
    """Yield each method and argument that the engine uses under another name than the listed one."""
    for key, listed in (("act", "select_arm"), ("update", "update")):
        if binding.form == "agent" and binding.methods[key].name != listed:
            yield f"{binding.methods[key].name}() as {listed}()"

    for call in list_calls(binding, instance).values():
        for role, name in call.names.items():
            listed = LISTED_NAMES.get(role, role.removeprefix(EXTRA))
            if listed not in (name, ALIASES.get(name)) and name != "arm_features":
                yield f"'{name}' as {listed}"


def _list_constructor_exceptions(binding: Reading, instance: object, unoffered: Collection[str]) -> Iterator[str]:
    constructor = binding.constructor
    listed = VIEW_FIELDS if binding.form == "learner" else list_roles(binding.form, without=tuple(unoffered))
    for parameter in constructor.parameters:
        name = parameter.name
        if name in listed and name not in binding.given and not is_required(parameter):
            remedy = f"read view.{name}" if binding.form == "learner" else "remove the default"
            if binding.form == "learner" and name == "horizon":
                remedy = f"set uses_horizon = True in the class, and {remedy}"
            yield (
                f"'{name}' of {format_signature(binding.make)} keeps its default {parameter.default!r:.40}. For the "
                f"run's value, {remedy}; for your own value, pass {name}=..."
            )

    reset = find_method(instance, "reset")
    is_unused = reset and not list_parameters(reset) and not is_own_helper(instance, "reset")
    if is_unused and not binding.calls_reset(instance):
        yield "the engine does not call reset(): if a new object needs that method, call it in the constructor"


def _list_exceptions(binding: Reading, instance: object) -> Iterator[str]:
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

    if has_helper_answer(instance, binding.form):
        yield "the class calls its own answer(), so that method counts as a helper, and ends no replication"


def list_ignored_hooks(binding: Reading, instance: object) -> list[str]:
    """Return a warning for each optional method of an object that neither the engine nor its own class calls."""
    kind = binding.form
    called = {*binding.methods} if kind == "environment" else {"log", *binding.methods}  # `find_log` reads the objects
    lines = []
    for name, function in find_optional_methods(instance).items():
        is_method = inspect.ismethod(function) or hasattr(type(instance), name)
        if name in called or not is_method or (name != "log" and is_own_helper(instance, name)):
            continue
        reason = f"the engine does not call it on a plain {kind}, only on a class on arrays"
        if name in HOOKS[kind]:
            reason = f"the engine calls it only as {format_hook(kind, name)}"
        lines.append(f"{type(instance).__name__}.{name} is ignored: {reason}. If it is your own helper, rename it")
    return lines
