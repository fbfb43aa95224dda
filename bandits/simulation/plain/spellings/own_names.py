"""Names with two meanings: a user's helper may have the name of an optional method.

A method that its class calls counts as a helper, and a class that works in both readings gets a question.
"""

import copy
from collections.abc import Collection
from contextlib import suppress
from numbers import Integral
from typing import Any

from ....errors import BadParameter
from ....numerics.global_generators import GlobalGenerators
from ....protocol import Problem
from ...checking.used_names import is_own_helper
from ..calls import find_method, find_parameter, format_signature, list_parameters
from ..roles import HOOKS, Form

# Methods that are not part of a plain round, so a call from there makes no method a helper
_NOT_IN_PLAY = ("__repr__", "__str__", "leading", "estimate", "estimate_rewards", "played")


def is_helper(holder: object, name: str, roles: Collection[str]) -> bool:
    """Return whether a method is the helper of its class, although it has the signature of an optional method."""
    if name in ("begin", "played", "gap_of") or "estimate" in roles:
        return is_own_helper(holder, name)
    return name == "answer" and is_own_helper(holder, name, ignoring=_NOT_IN_PLAY)


def has_helper_answer(holder: object, form: Form) -> bool:
    """Return whether an agent or learner has an ``answer()`` of the optional method's form that is a helper."""
    function = find_method(holder, "answer")
    if function is None or "answer" not in HOOKS.get(form, ()) or any(p.name != "t" for p in list_parameters(function)):
        return False
    return is_helper(holder, "answer", ())


def check_helper_answer(instance: Any) -> None:
    """Ask the user about a helper ``answer()``, unless it has a result at once, which no stopping rule has.

    Raises:
        BadParameter: A new object is undecided, so the method may also be meant to end the replication.
    """
    function = find_method(instance, "answer")
    with suppress(Exception), GlobalGenerators(0):  # on a copy, since the method may draw or change the state
        result = copy.deepcopy(instance).answer(**{p.name: 1 for p in list_parameters(function)})
        if result is not None and not (isinstance(result, Integral) and result < 0):
            return

    raise BadParameter(
        f"{type(instance).__name__} calls its own {format_signature(function)}, which may be a helper or the "
        "recommendation that ends a replication. For a helper, rename the method. For a "
        "recommendation, let answer() and the other methods call a helper of another name"
    )


def shares_propensities(holder: object) -> bool:
    """Return whether an agent calls its own ``propensities``, so that one more call might change its plays."""
    if find_method(holder, "propensities") is None:
        return False
    return is_own_helper(holder, "propensities", ignoring=_NOT_IN_PLAY)


def has_learners(instance: object) -> bool:
    """Return whether an environment's attribute ``n_learners`` counts the arms of its ``step``.

    Raises:
        BadParameter: The names of the arguments of ``step`` leave that open.
    """
    n_learners = getattr(instance, "n_learners", None)
    step = find_method(instance, "step")
    if isinstance(getattr(instance, "problem", None), Problem) or not isinstance(n_learners, Integral):
        return False
    if not n_learners or step is None or find_parameter(step, "arm"):
        return False
    if find_parameter(step, "arms") or find_parameter(step, "actions"):
        return True
    raise BadParameter(
        f"{type(instance).__name__} has n_learners = {n_learners}, so {format_signature(step)} may take one arm or the "
        "arms of all learners. Name the parameter arm or arms"
    )
