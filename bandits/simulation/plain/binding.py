"""Argument binding for plain classes: decide by name which value each parameter of a user's function gets.

A parameter gets a role (see `roles`) if it has one of the role's usual names, or else by position, where the documented
order leaves no doubt.
"""

from __future__ import annotations

import operator
import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from inspect import Parameter, isfunction, signature
from itertools import repeat
from types import MethodType
from typing import Any, NamedTuple

from ...errors import BadParameter
from ...interfaces import find_optional_methods
from ...numerics.global_generators import GeneratorSwitch
from ..checking.used_names import is_own_helper
from .roles import HOOKS, ROLES, is_name_for_role

_CONTROL_THEORY = {"k": "t", "u": "arm"}  # the roles in step(k, u)
_WITHOUT_ROUND = ("bound", "adjacency", "begin")  # optional methods that are called before the first round


@dataclass(frozen=True)
class Call:
    """The arguments of a function: the role of each parameter that the engine fills.

    Attributes:
        positional: Roles of the first parameters, in order.
        keywords: Roles of the other parameters, by name.
        names: The parameter's name for each of these roles.
        required: The roles whose parameters have no default.
    """

    positional: tuple[str, ...]
    keywords: Mapping[str, str]
    names: Mapping[str, str]
    required: frozenset[str]

    @staticmethod
    def of(parameters: Sequence[Parameter], roles: Mapping[str, str]) -> Call:
        """Return the call that gives the parameters these roles, which are listed by the parameter's name."""
        keywords = dict(roles)
        positional = []
        for parameter in select_positional(parameters):
            if parameter.name not in keywords:
                break
            positional.append(keywords.pop(parameter.name))
        names = {role: name for name, role in roles.items()}
        required = frozenset(roles[p.name] for p in parameters if p.name in roles and is_required(p))
        return Call(tuple(positional), keywords, names, required)

    def without(self, roles: Collection[str]) -> Call:
        """Return the call in which the parameters of these roles keep their defaults."""
        if not roles:
            return self
        names = {role: name for role, name in self.names.items() if role not in roles}
        n = next((i for i, role in enumerate(self.positional) if role in roles), len(self.positional))
        keywords = {name: role for role, name in names.items() if role not in self.positional[:n]}
        return Call(self.positional[:n], keywords, names, self.required)

    def __call__(self, function: Callable[..., Any], values: Mapping[str, Any], /, **keywords: Any) -> Any:
        """Call the function with the values of its roles, and with more keyword arguments."""
        for name, role in self.keywords.items():
            keywords[name] = values[role]
        return function(*[values[role] for role in self.positional], **keywords)


class Method(NamedTuple):
    """A method of the user's objects.

    Attributes:
        name: Name of the method.
        call: The roles of its parameters.
        returned: The roles whose values come unchanged from the feedback, each with the parameter's default.
    """

    name: str
    call: Call
    returned: Mapping[str, Any] = {}

    def call_on_lanes(
        self, objects: Any, switch: GeneratorSwitch, lanes: Sequence[Any], columns: Mapping[str, Iterable[Any]]
    ) -> list[Any]:
        """Call the method of some objects, each under its global generators, and return the results.

        Args:
            objects: The objects, by lane; learners by the pair of number and lane.
            switch: Switches between the objects' global generators.
            lanes: The keys of the objects that are called.
            columns: For each role, its value for each of these objects.
        """
        name, call, _ = self
        calls = zip(lanes, _zip_columns([columns[role] for role in call.positional]), strict=False)
        if not call.keywords:
            return switch.collect(lanes, (getattr(objects[lane], name)(*arguments) for lane, arguments in calls))

        named = _zip_columns([columns[role] for role in call.keywords.values()])
        results = (
            getattr(objects[lane], name)(*arguments, **dict(zip(call.keywords, values, strict=True)))
            for (lane, arguments), values in zip(calls, named, strict=False)
        )
        return switch.collect(lanes, results)

    def check_arms(self, results: Sequence[Any], otherwise: str = "") -> list[int]:
        """Return the method's results as arms. Any type of whole number will do, but 1.9 will not."""
        arms = []
        for result in results:
            try:
                arms.append(operator.index(result))
            except TypeError:
                expected = f"expected an arm, a whole number from 0{otherwise}"
                raise TypeError(f"{self.name}() returned {result!r}, {expected}") from None
        return arms


def _zip_columns(columns: Sequence[Iterable[Any]]) -> Iterable[tuple[Any, ...]]:
    """Return the rows of some columns; without a column, empty rows."""
    return zip(*columns, strict=False) if columns else repeat(())


def bind_method(
    function: Callable[..., Any], order: Sequence[str], named_roles: Sequence[str] = (), known: Mapping[str, str] = {}
) -> Call:
    """Decide which value each parameter of a method gets.

    Args:
        function: A method of the user's object.
        order: The roles of the documented form, such as ``("arm", "reward")``.
        named_roles: Further roles, which are bound only by name.
        known: The roles of some parameters, by name, which the caller has decided.

    Raises:
        BadParameter: A parameter without a default has no role.
    """
    parameters = list_parameters(function, order)
    order = [role for role in order if role not in known.values()]
    named_roles = [role for role in named_roles if role not in (*order, *known.values())]
    undecided = [p for p in parameters if p.name not in known]
    roles = match_roles_by_name(undecided, [*order, *named_roles])
    positional = select_positional(undecided)
    if len(positional) >= len(order):
        roles = _drop_accidental_roles(roles, positional, order)
        for parameter, role in zip(positional, order, strict=False):
            is_unassigned = roles.get(parameter.name) in (None, "features")  # the x of update(arm, x) is the reward
            if is_unassigned and role not in roles.values():
                roles[parameter.name] = role

    for parameter in undecided:
        if is_required(parameter) and parameter.name not in roles:
            valid_names = ", ".join([*order, *(role for role in named_roles if ROLES[role].meaning)])
            raise BadParameter(
                f"{format_signature(function)} has the parameter '{parameter.name}', whose meaning is unknown: give it "
                f"a default, or one of the names {valid_names}"
            )
    return Call.of(parameters, {**roles, **known})


def bind_hooks(instance: object, kind: str) -> dict[str, Method]:
    """Bind the optional methods of an "agent", "learner" or "environment". Other signatures are a user's helpers."""
    hooks = {}
    for name, function in find_optional_methods(instance).items():
        if name not in HOOKS[kind] or (name in ("begin", "played", "gap_of") and is_own_helper(instance, name)):
            continue
        parameters = list_parameters(function, ())
        roles = match_roles_by_name(parameters, HOOKS[kind][name])
        takes_all = len(roles) == len(HOOKS[kind][name])
        if name not in _WITHOUT_ROUND:
            roles |= {p.name: "t" for p in parameters if p.name == "t"}
        if takes_all and len(roles) == len(parameters):
            hooks[name] = Method(name, Call.of(parameters, roles))
    return hooks


def _drop_accidental_roles(
    roles: Mapping[str, str], positional: Sequence[Parameter], order: Sequence[str]
) -> dict[str, str]:
    """Return the roles except where a parameter's name matches a role only by accident.

    In ``update(index, reward, k=1)``, the option ``k`` is not the arm, since ``index`` would then get no value. In
    ``step(k, u)`` of control theory, ``k`` is the round.
    """
    documented = dict(zip(order, positional, strict=False))
    if {p.name: role for role, p in documented.items()} == _CONTROL_THEORY:
        return dict(_CONTROL_THEORY)

    required = {p.name for p in positional if is_required(p)}
    unfilled = {role for role, p in documented.items() if p.name in required and p.name not in roles}
    return {
        name: role
        for name, role in roles.items()
        if name in required or role not in unfilled or re.search("arm|action|reward", name, re.IGNORECASE)
    }


def list_parameters(function: Callable[..., Any], order: Sequence[str]) -> list[Parameter]:
    """Return the named parameters of a function. ``*args``, or no signature at all, stands for the documented order."""
    try:
        parameters = _read_parameters(function)
    except ValueError:  # compiled
        parameters = [Parameter("args", Parameter.VAR_POSITIONAL)]
    named = [p for p in parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    if any(p.kind is p.VAR_POSITIONAL for p in parameters):
        assigned_roles = match_roles_by_name([p for p in named if p.kind is not p.KEYWORD_ONLY], order).values()
        n = len(select_positional(named))
        named[n:n] = [Parameter(role, Parameter.POSITIONAL_ONLY) for role in order[n:] if role not in assigned_roles]
    return named


def _read_parameters(function: Callable[..., Any]) -> Sequence[Parameter]:
    """Return all parameters of a function. A method is inspected once for its class, and again after a reload."""
    if isinstance(function, MethodType) and isfunction(shared := function.__func__) and not vars(shared):
        defaults = (*(shared.__defaults__ or ()), *(shared.__kwdefaults__ or {}).values())
        return _read_method_parameters(shared, (shared.__code__, *map(id, defaults)))
    return tuple(signature(function).parameters.values())


@lru_cache(maxsize=256)
def _read_method_parameters(function: Callable[..., Any], cache_key: object) -> Sequence[Parameter]:
    return tuple(signature(MethodType(function, object())).parameters.values())


def match_roles_by_name(parameters: Sequence[Parameter], roles: Sequence[str]) -> dict[str, str]:
    """Return the roles that the parameters have by their names, as a dict from name to role.

    Among several candidates for a role, a required parameter wins, and then a word beats a single letter. A tie leaves
    the role unassigned.
    """

    def rank(parameter: Parameter) -> tuple[bool, bool]:
        return not is_required(parameter), len(parameter.name) == 1

    role_by_name = {}
    for role in roles:
        candidates = sorted((p for p in parameters if is_name_for_role(role, p.name)), key=rank)
        if len(candidates) == 1 or (candidates and rank(candidates[0]) < rank(candidates[1])):
            role_by_name[candidates[0].name] = role
    return role_by_name


def is_required(parameter: Parameter) -> bool:
    """Return whether a parameter has no default."""
    return parameter.default is parameter.empty


def select_positional(parameters: Sequence[Parameter]) -> list[Parameter]:
    """Return the parameters that can be given by position."""
    return [p for p in parameters if p.kind is not p.KEYWORD_ONLY]


def format_signature(function: Callable[..., Any]) -> str:
    """Return a function with the names of its parameters, for messages: ``update(reward, arm)``."""
    names = ", ".join(p.name for p in list_parameters(function, ()))
    name = getattr(function, "__name__", "<lambda>").replace("<lambda>", "lambda")
    return f"{name}({names})"
