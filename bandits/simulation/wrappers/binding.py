"""Argument binding for plain classes: decide by name which value each parameter of a user's function gets.

A *role* is a value that the engine can pass, such as "arm" or "reward". A parameter gets a role if it has one of the
role's usual names, or else by position, where the documented order leaves no doubt.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from inspect import Parameter, signature
from itertools import repeat
from typing import Any

from ...errors import BadParameter
from ...numerics.global_generators import GeneratorSwitch

# The usual names of each role, in lower case and without underscores.
_NAMES = {
    # of constructors
    "n_arms": r"[kn]|(n|nb|no|num|number|k)?(of)?(arms|actions)|(n|nb|num|k)(arm|action|bandits)|(arm|action)s?count",
    "seed": r".*seed|seed(value|no|number)|randomstate",
    "rng": r"rng|prng|generator|nprandom",
    "horizon": r"t|(time)?horizon|(n|num|total)(rounds|steps)",
    "n_features": r"d|(n|num|context|feature)?(dims?|dimensions?)|(n|num)features",
    "observation_sd": r"observationsd",
    "adjacency": r"adjacency(matrix)?",
    "problem": r"problem",
    "box": r"box|bounds",
    "lower": r"low|lower(bounds?)?|lb",
    "upper": r"high|upper(bounds?)?|ub",
    # of methods
    "t": r"t|round|time|(time)?step",
    "arm": r"[aik]|(chosen|selected|pulled|played|last)?(arm|action)(index|idx|id|chosen|pulled|played)?|choice|idx",
    "reward": r"[ry]|(observed|last)?(reward|rew|payoff)|value|outcome",
    "loss": r"loss|losses|regret",
    "context": r"context",
    "features": r"xs?|xt|ctx|contexts|contextvector|features?|featurevector|state",
    "arm_features": r"armfeatures",
    "chosen_features": r"chosenfeatures",
    "observations": r"observations|sideobs(ervations)?",
    "costs": r"costs",
    "info": r"info",
    "available": r"(available|awake)(arms|actions)?",
    "absent": r"(absent|sleeping)(arms|actions)?",
    "point": r"xs?|point|params|solution|candidate",
    "value": r"[yf]|fx|fval|value|loss|cost|objective",
    "maximised": r"reward",
}
_CONTROL_THEORY = {"k": "t", "u": "arm"}  # the roles in step(k, u)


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
        names = {role: name for role, name in self.names.items() if role not in roles}
        n = next((i for i, role in enumerate(self.positional) if role in roles), len(self.positional))
        keywords = {name: role for role, name in names.items() if role not in self.positional[:n]}
        return Call(self.positional[:n], keywords, names, self.required)

    def __call__(self, function: Callable[..., Any], values: Mapping[str, Any], /, **keywords: Any) -> Any:
        """Call the function with the values of its roles, and with more keyword arguments."""
        for name, role in self.keywords.items():
            keywords[name] = values[role]
        return function(*[values[role] for role in self.positional], **keywords)

    def call_on_lanes(
        self,
        name: str,
        objects: Sequence[Any],
        switch: GeneratorSwitch,
        lanes: Sequence[int],
        columns: Mapping[str, Iterable[Any]],
    ) -> list[Any]:
        """Call a method of the objects in some lanes, each under its global generators, and return the results.

        Args:
            name: Name of the method.
            objects: The object of each lane.
            switch: Switches between the objects' global generators.
            lanes: The lanes whose objects are called.
            columns: For each role, its value in each of these lanes.
        """
        positional = _zip_columns([columns[role] for role in self.positional])
        calls = zip(lanes, positional, strict=False)
        if not self.keywords:
            return switch.collect(lanes, (getattr(objects[lane], name)(*arguments) for lane, arguments in calls))

        named = _zip_columns([columns[role] for role in self.keywords.values()])
        results = (
            getattr(objects[lane], name)(*arguments, **dict(zip(self.keywords, values, strict=True)))
            for (lane, arguments), values in zip(calls, named, strict=False)
        )
        return switch.collect(lanes, results)


def _zip_columns(columns: Sequence[Iterable[Any]]) -> Iterable[tuple[Any, ...]]:
    """Return the rows of some columns; without a column, empty rows."""
    return zip(*columns, strict=False) if columns else repeat(())


def bind_method(function: Callable[..., Any], order: Sequence[str], named_roles: Sequence[str] = ()) -> Call:
    """Decide which value each parameter of a method gets.

    Args:
        function: A method of the user's object.
        order: The roles of the documented form, such as ``("arm", "reward")``.
        named_roles: Further roles, which are bound only by name.

    Raises:
        BadParameter: A parameter without a default has no role.
    """
    parameters = list_parameters(function, order)
    roles = match_roles_by_name(parameters, [*order, *named_roles])
    positional = select_positional(parameters)
    if len(positional) >= len(order):
        roles = _drop_accidental_roles(roles, positional, order)
        for parameter, role in zip(positional, order, strict=False):
            is_unassigned = roles.get(parameter.name) in (None, "features")  # the x of update(arm, x) is the reward
            if is_unassigned and role not in roles.values():
                roles[parameter.name] = role

    for parameter in parameters:
        if is_required(parameter) and parameter.name not in roles:
            valid_names = ", ".join(
                role for role in (*order, *named_roles) if role not in ("loss", "features", "maximised")
            )
            raise BadParameter(
                f"{format_signature(function)} has the parameter '{parameter.name}', whose meaning is unknown: give it "
                f"a default, or one of the names {valid_names}"
            )
    return Call.of(parameters, roles)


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
        parameters = list(signature(function).parameters.values())
    except ValueError:  # compiled
        parameters = [Parameter("args", Parameter.VAR_POSITIONAL)]
    named = [p for p in parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    if any(p.kind is p.VAR_POSITIONAL for p in parameters):
        assigned_roles = match_roles_by_name([p for p in named if p.kind is not p.KEYWORD_ONLY], order).values()
        n = len(select_positional(named))
        named[n:n] = [Parameter(role, Parameter.POSITIONAL_ONLY) for role in order[n:] if role not in assigned_roles]
    return named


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


def is_name_for_role(role: str, name: str) -> bool:
    """Return whether this is a usual name of a role, in any case and with any underscores."""
    return re.fullmatch(_NAMES[role], name.lower().replace("_", "")) is not None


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
