"""The two ways besides its name in which an argument gets a value: a listed synonym, and elimination."""

import re
from collections.abc import Mapping, Sequence
from inspect import Parameter

from ..calls import is_required
from ..roles import ROLES, is_name_for_role

Roles = dict[str, str]  # the role of each parameter that the engine fills, by the parameter's name

HYPERPARAMETER = re.compile(r"c|eps|epsilon|alpha|beta|gamma|delta|eta|tau|sigma|lam|lambda_|lr|temperature|window")
_ENVIRONMENT = re.compile(r"(?!n_|nb|num|k_)\w*(env|environment|bandits?|mab|machines?|testbed|casino)(_?obj\w*)?")


def has_synonym(parameters: Sequence[Parameter], roles: Sequence[str]) -> bool:
    """Return whether a parameter has the name of one of these roles, or a synonym."""
    return any(is_name_for_role(role, p.name) for p in parameters for role in roles)


def match_synonyms(parameters: Sequence[Parameter], roles: Sequence[str], known: Mapping[str, str] = {}) -> Roles:
    """Return the roles that the parameters have by their names, apart from the parameters and roles that are known.

    Among several candidates for a role, a required parameter wins, and then a word beats a single letter. A tie leaves
    the role unassigned.
    """

    def rank(parameter: Parameter) -> tuple[bool, bool]:
        return not is_required(parameter), len(parameter.name) == 1

    role_by_name = {}
    for role in (role for role in roles if role not in known.values()):
        candidates = sorted((p for p in parameters if p.name not in known and is_name_for_role(role, p.name)), key=rank)
        if len(candidates) == 1 or (candidates and rank(candidates[0]) < rank(candidates[1])):
            role_by_name[candidates[0].name] = role
    return role_by_name


def eliminate(unfilled: Sequence[Parameter], left: Sequence[str], offered: Sequence[str]) -> Roles:
    """Give the only value that is left to the only parameter without a default, unless its name means something else.

    Args:
        unfilled: The parameters that have no role.
        left: The needed values that no parameter gets.
        offered: All roles that the function can take.
    """
    required = [p for p in unfilled if is_required(p)]
    if len(required) == len(left) == 1 and is_unknown(required[0], offered):
        return {required[0].name: left[0]}
    return {}


def is_unknown(parameter: Parameter, offered: Sequence[str]) -> bool:
    """Return whether a parameter's name says nothing. Each of ``arm`` and ``arms`` may stand for the other."""
    name = parameter.name
    is_listed = name in ROLES and ROLES[name].meaning and name not in ("arm", "arms")
    is_own = HYPERPARAMETER.fullmatch(name) or ("n_arms" in offered and _ENVIRONMENT.fullmatch(name))
    return not (is_listed or is_own or has_synonym([parameter], offered))


def may_be_count(parameter: Parameter) -> bool:
    """Return whether the default of a parameter, if it has one, may stand for a number of arms, rounds or features."""
    default = parameter.default
    is_whole = isinstance(default, int) or (isinstance(default, float) and default >= 100 and default.is_integer())
    return is_required(parameter) or default is None or is_whole
