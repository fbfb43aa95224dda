"""The parameters that a constructor or method passes on to its parent class through ``*args`` and ``**kwargs``."""

from collections.abc import Iterator, Sequence
from inspect import Parameter, isfunction
from types import MethodType

from ...system.signatures import read_signature
from .roles import ROLES, is_name_for_role

_RANDOMNESS = {"seed", "rng"}


class Forwarded(Parameter):
    """A parameter of a parent class. The engine passes it by keyword, and never by position."""


def add_forwarded(cls: type, name: str, own: Sequence[Parameter]) -> list[Parameter]:
    """Return the parameters of a class's method, with those of its parents that ``**kwargs`` can reach."""
    parameters = list(own)
    reached = own
    for inherited in _list_parent_signatures(cls, name):
        if not has_kind(reached, Parameter.VAR_KEYWORD):
            break
        parameters += [Forwarded(p.name, p.kind, default=p.default) for p in _select_new(inherited, parameters)]
        reached = inherited
    return sorted(parameters, key=lambda parameter: parameter.kind)


def list_unreachable(cls: type, own: Sequence[Parameter]) -> list[str]:
    """Return the parameters of the parent's constructor that may have a role, and that only ``*args`` could reach."""
    if has_kind(own, Parameter.VAR_KEYWORD) or not has_kind(own, Parameter.VAR_POSITIONAL):
        return []
    inherited = next(_list_parent_signatures(cls, "__init__"), [])
    return [p.name for p in _select_new(inherited, own) if _list_possible_roles(p)]


def has_kind(parameters: Sequence[Parameter], kind: object) -> bool:
    """Return whether one of the parameters is of this kind."""
    return any(parameter.kind is kind for parameter in parameters)


def _list_parent_signatures(cls: type, name: str) -> Iterator[list[Parameter]]:
    """Yield the parameters of each definition that a method overrides. Those of built-in classes on arrays stay out."""
    definitions = [vars(base)[name] for base in cls.__mro__ if name in vars(base)]
    for function in filter(isfunction, definitions[1:]):
        parameters = read_signature(MethodType(function, cls)).parameters
        if str(function.__module__).startswith("bandits.") and "streams" in parameters:
            return
        yield list(parameters.values())


def _select_new(inherited: Sequence[Parameter], own: Sequence[Parameter]) -> list[Parameter]:
    """Return the parent's named parameters for which the subclass has neither the same name nor a synonym."""
    named = [p for p in inherited if p.kind in (p.POSITIONAL_OR_KEYWORD, p.KEYWORD_ONLY)]
    names = {p.name for p in own}
    roles = {role for p in own for role in _list_possible_roles(p)}
    if roles & _RANDOMNESS:  # a subclass that has a seed may build its parent's generator
        roles |= _RANDOMNESS
    return [p for p in named if p.name not in names and roles.isdisjoint(_list_possible_roles(p))]


def _list_possible_roles(parameter: Parameter) -> list[str]:
    if isinstance(parameter.default, float):  # T=0.1 is a temperature
        return []
    places = {"agent", "environment", "optimiser"}
    roles = (name for name, role in ROLES.items() if places.intersection(role.places.split()))
    return [role for role in roles if is_name_for_role(role, parameter.name)]
