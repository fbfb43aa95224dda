"""The parameters that a constructor or method passes on to its parent class through ``*args`` and ``**kwargs``."""

import ast
from collections.abc import Iterator, Mapping, Sequence
from inspect import Parameter, isfunction
from itertools import pairwise, takewhile
from types import FunctionType, MethodType

from ...system.signatures import read_signature
from ..checking.used_names import parse_function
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
    """Yield the parameters of each definition that a method overrides, apart from those that the subclass fills.

    Those of built-in classes on arrays stay out.
    """
    definitions = [vars(base)[name] for base in cls.__mro__ if name in vars(base)]
    for caller, function in pairwise(definitions):
        if not isfunction(function):
            continue
        parameters = read_signature(MethodType(function, cls)).parameters
        if str(function.__module__).startswith("bandits.") and "streams" in parameters:
            return
        filled = _list_filled_names(cls, caller, list(parameters)) if isfunction(caller) else set()
        defaults = dict(_list_own_defaults(caller)) if isfunction(caller) else {}
        packed = [p for p in parameters.values() if p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
        named = [p for p in parameters.values() if p not in packed and p.name not in filled]
        yield [p.replace(default=defaults.get(p.name, p.default)) for p in named] + packed


def _list_filled_names(cls: type, caller: FunctionType, names: Sequence[str]) -> set[str]:
    """Return the parent's parameters that a method passes itself, as by ``super().__init__(c=2, **kwargs)``."""
    filled: set[str] = set()
    removed: set[str] = set()
    for node in _walk(caller):
        match node:
            case ast.Call(ast.Attribute(owner, name), arguments, keywords) if name == caller.__name__:
                n = len(list(takewhile(lambda argument: not isinstance(argument, ast.Starred), arguments)))
                n -= n > 0 and not isinstance(owner, ast.Call)  # Parent.__init__ also gets self
                if any(keyword.arg is None for keyword in keywords):
                    filled.update(names[:n], filter(None, (keyword.arg for keyword in keywords)))
                for keyword in keywords:
                    filled.update(() if keyword.arg else _read_preset(cls, caller, keyword.value))
            case ast.Call(ast.Attribute(attr="pop"), [ast.Constant(str() as name), *_]):
                removed.add(name)
    return filled - removed


def _read_preset(cls: type, caller: FunctionType, node: ast.expr) -> Mapping[str, object]:
    """Return the dict of the module or the class that an expression names; an empty one for any other expression."""
    preset = None
    match node:
        case ast.Name(name) if name not in caller.__code__.co_varnames:
            preset = caller.__globals__.get(name)
        case ast.Attribute(attr=name):
            preset = getattr(cls, name, None)
    return preset if isinstance(preset, Mapping) else {}


def _list_own_defaults(caller: FunctionType) -> Iterator[tuple[object, object]]:
    """Yield each name and default, as of ``kwargs.setdefault("c", 2)``, ``pop("c", 2)`` or ``{"c": 2, **kwargs}``."""
    for node in _walk(caller):
        match node:
            case ast.Call(ast.Attribute(attr="setdefault" | "pop"), [ast.Constant(name), ast.Constant(default)]):
                yield name, default
            case ast.Dict([*keys, None], values):
                for key, value in zip(keys, values, strict=False):
                    if isinstance(key, ast.Constant) and isinstance(value, ast.Constant):
                        yield key.value, value.value


def _walk(function: FunctionType) -> Iterator[ast.AST]:
    return (node for tree in parse_function(function) for node in ast.walk(tree))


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
