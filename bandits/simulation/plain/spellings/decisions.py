"""The texts that tell a user of each guess, replaced default and ignored method."""

import inspect
from collections.abc import Collection, Iterator

from ....errors.doubts import add_doubt
from ....interfaces import find_optional_methods
from ....text.wording import join_names
from ...checking.used_names import is_own_helper
from ..calls import (
    find_method,
    find_parameter,
    format_signature,
    is_required,
    list_parameters,
)
from ..notes import LISTED_NAMES, list_calls, name_class
from ..offers import EXTRA
from ..roles import (
    ALIASES,
    HOOKS,
    format_hook,
)
from .classes import Reading
from .own_names import has_helper_answer


def list_notes(binding: Reading, instance: object, unoffered: Collection[str] = ()) -> Iterator[str]:
    """Yield a line for all guesses about a class, and one for each default that is replaced or method that is left out.

    Args:
        binding: The binding, after `Binding.fit`.
        instance: An object of the class.
        unoffered: The constructor's roles for which the problem has no value.
    """
    name = name_class(binding)
    if guesses := list_guesses(binding, instance):
        readings = join_names(guesses, "and")
        yield f"{name}: the engine reads {readings}. Use these names, or rename what means something else"

    for line in (*_list_overrides(binding, unoffered), *_list_unused(binding, instance)):
        add_doubt(f"{name}: {line}", show=False)  # unlike a synonym, these can change the result
        yield f"{name}: {line}"


def _list_overrides(binding: Reading, unoffered: Collection[str]) -> Iterator[str]:
    """Yield a line for each default of the user's that the run's value replaces."""
    filled = set(binding.constructor.undecided) - {*binding.given, *binding.constructor.unfilled, *unoffered}
    for parameter in list_parameters(binding.make):
        name = parameter.name
        is_count = name in ("horizon", "n_features") and name in filled
        if is_count and not is_required(parameter) and parameter.default is not None:
            default = f"{parameter.default!r:.40}"
            yield (
                f"'{name}' of {format_signature(binding.make)} gets the run's value, and not its default {default}. "
                f"For the run's value, remove the default; for your own value, pass {name}={default}"
            )


def _list_unused(binding: Reading, instance: object) -> Iterator[str]:
    reset = find_method(instance, "reset")
    is_unused = reset and not list_parameters(reset) and not is_own_helper(instance, "reset")
    if is_unused and not binding.calls_reset(instance):
        yield "the engine does not call reset(): if a new object needs that method, call it in the constructor"

    takes_arms = binding.form == "learner" and find_parameter(find_method(instance, "update"), "arms")
    if takes_arms and "arms" not in binding.methods["update"].call.names.values():
        yield "'arms' of update keeps its default. To show learners all arms, return these in the extras"
    if has_helper_answer(instance, binding.form):
        yield "the class calls its own answer(), so that method counts as a helper, and ends no replication"


def list_guesses(binding: Reading, holder: object) -> list[str]:
    """Return each method and argument that the engine uses under another name than the listed one."""
    guesses = []
    for key, listed in (("act", "select_arm"), ("update", "update")):
        if binding.form == "agent" and key in binding.methods and binding.methods[key].name != listed:
            guesses.append(f"{binding.methods[key].name}() as {listed}()")

    for call in list_calls(binding, holder).values():
        for role, name in call.names.items():
            listed = LISTED_NAMES.get(role, role.removeprefix(EXTRA))
            if listed not in (name, ALIASES.get(name)):
                guesses.append(f"'{name}' as {listed}")
    return list(dict.fromkeys(guesses))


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
