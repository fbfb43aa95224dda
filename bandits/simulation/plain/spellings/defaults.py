"""Arguments that have a default, and that a synonym or a position would give a role. These keep their defaults.

Where the default looks like a placeholder for the run's value, the class has two readings, and is refused.
"""

from collections.abc import Callable, Collection, Iterator
from contextvars import ContextVar
from inspect import Parameter
from typing import Any

import numpy as np

from ....errors import BadParameter
from ....protocol import Problem, method
from ...checking.binding_notes import report
from ..calls import Call, format_signature, is_required, list_parameters, select_positional
from ..notes import LISTED_NAMES
from ..offers import CONTEXT_ROLES, EXTRA, is_returned
from ..roles import ALIASES, ROLES, is_name_for_role
from .constructors import ConstructorReading
from .synonyms import HYPERPARAMETER

_SHORTEST_HORIZON = 100  # a smaller T may be a temperature
_DIMENSION_NAMES = ("d", "dim", "dims", "dimension", "dimensions")  # of the features, or of a vector over the arms

# True for the agent of a saved policy whose class has learnt with such arguments filled, and after any reset()
fills_synonyms: ContextVar[bool] = ContextVar("fills_synonyms", default=False)


def keep_method_defaults(call: Call, function: Callable[..., Any], problem: Problem | None) -> Call:
    """Return a guessed call without the guesses for parameters that have a default.

    Raises:
        BadParameter: Such a parameter may be meant to get a value that the problem offers.
    """
    roles = {name: role for role, name in call.names.items()}
    for parameter in list_parameters(function):
        name = parameter.name
        role = roles.get(name, name)
        if is_required(parameter) or role in (name, ALIASES.get(name), EXTRA + name):
            continue
        if fills_synonyms.get() and role != "t":
            continue

        call = call.without([role])
        if problem is None or not _is_offered(role, problem) or fills_synonyms.get():
            continue
        is_in_doubt = _is_placeholder(parameter, role)
        is_notable = is_in_doubt or (role != "t" and name not in ROLES)  # any option may stand first
        if is_notable and (doubt := _explain_default(function, parameter, role, is_in_doubt, "put it after a *")):
            raise BadParameter(doubt)
    return call


def _is_placeholder(parameter: Parameter, role: str) -> bool:
    """Return whether the default of a method's parameter may only stand in for a value that the caller passes."""
    name, default = parameter.name, parameter.default
    if HYPERPARAMETER.fullmatch(name) or type(default) not in (int, float, type(None)):
        return False
    if not is_name_for_role(role, name):  # only its position speaks for the role
        return bool(default == 0)
    return default in (None, 0) or (len(name) > 1 and default in (-1, 1))


def takes_count(make: Callable[..., Any], constructor: ConstructorReading) -> bool:
    """Return whether an agent is told the number of arms or of features."""
    return bool(constructor.call.names.keys() & {"n_arms", "n_features", "problem"} or method(make, "initialize"))


def list_constructor_doubts(
    make: Callable[..., Any], constructor: ConstructorReading, problem: Problem | None
) -> Iterator[str]:
    """Yield a refusal for each default that may be meant to get the number of arms, rounds or features.

    Any other parameter that keeps its default, although it might stand for a value of the run, is reported.
    """
    has_no_count = not takes_count(make, constructor)
    for parameter in constructor.parameters:
        role = constructor.unfilled.get(parameter.name)
        if role == "n_features" and has_no_count and problem is not None and problem.context is None:
            role = "n_arms"  # a d may be the length of a vector over the arms
        if role is None or (problem is not None and not _is_offered(role, problem)):
            continue

        is_in_doubt = role not in ("seed", "rng")
        if role == "n_arms" and parameter.name in ("k", "n", "N"):  # as for nearest neighbours
            is_in_doubt = has_no_count
        elif role == "horizon" and len(parameter.name) == 1 and parameter.default is not None:
            is_in_doubt = parameter.default >= _SHORTEST_HORIZON
        own = f"pass {parameter.name}={parameter.default!r:.40}"
        if doubt := _explain_default(make, parameter, role, is_in_doubt, own):
            yield doubt


def check_arm_count(
    make: Callable[..., Any], constructor: ConstructorReading, instance: object, given: Collection[str], n_arms: int
) -> None:
    """Refuse an agent that is not told the number of arms, and whose arrays have the length of a default instead.

    Raises:
        BadParameter: The agent would play only some of the arms.
    """
    if takes_count(make, constructor):
        return
    values = getattr(instance, "__dict__", {}).values()
    lengths = {len(value) for value in values if isinstance(value, list | dict)}
    lengths |= {length for value in values if isinstance(value, np.ndarray) for length in value.shape}
    for parameter in select_positional(constructor.parameters):
        name, default = parameter.name, parameter.default
        if type(default) is int and default > 1 and name not in given and default in lengths and n_arms not in lengths:
            raise BadParameter(
                f"{format_signature(make)} does not get the number of arms, {n_arms}, and keeps {default} values by "
                f"the default of '{name}'. For the number of arms, name it n_arms or pass {name}={n_arms}; for your "
                "own value, put it after a *"
            )


def check_dimension(make: Callable[..., Any], constructor: ConstructorReading, roles: Collection[str]) -> None:
    """Refuse an agent whose only count is a ``d`` that may also count the arms, given the roles of its methods.

    Raises:
        BadParameter: The methods take no context, or ``d`` stands in the place of ``n_arms`` before the seed.
    """
    call = constructor.call
    name = call.names.get("n_features", "")
    if name.lower() not in _DIMENSION_NAMES or call.names.keys() & {"n_arms", "problem"} or method(make, "initialize"):
        return
    precedes_seed = call.positional[:2] in (("n_features", "seed"), ("n_features", "rng"))
    if CONTEXT_ROLES.isdisjoint(roles) or (precedes_seed and CONTEXT_ROLES.intersection(roles) == {"context"}):
        raise BadParameter(
            f"'{name}' of {format_signature(make)} may be the number of arms or of features: name it n_arms or "
            "n_features"
        )


def _explain_default(
    function: Callable[..., Any], parameter: Parameter, role: str, is_in_doubt: bool, own: str
) -> str | None:
    """Return the refusal of a parameter in doubt, and report any other. After a ``*``, it is the user's own."""
    subject = f"'{parameter.name}' of {format_signature(function)}"
    listed = LISTED_NAMES.get(role, role)
    if is_in_doubt and parameter.kind is not parameter.KEYWORD_ONLY:
        return (
            f"{subject} has a default, so it may be the run's {listed} or your own value. For the first, name it "
            f"{listed}; for the second, {own}"
        )
    report([f"{subject} keeps its default {parameter.default!r:.40}. For the run's {listed}, name it {listed}"])
    return None


def _is_offered(role: str, problem: Problem) -> bool:
    if role in CONTEXT_ROLES or role == "n_features":
        return problem.context is not None
    if role in ("available", "absent"):
        return problem.absent is not None
    if role in ("observations", "costs"):
        return is_returned(role, problem)
    offers = {"adjacency": problem.has_side_observations, "horizon": problem.horizon is not None, "loss": False}
    return offers.get(role, True)
