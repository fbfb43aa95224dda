"""The values that a problem offers to plain agents and learners, and the refusal of a method that needs others."""

from collections.abc import Callable, Collection
from typing import Any

from ...errors import UnsupportedProblem
from ...protocol import Problem
from .calls import Call, Method, format_signature, is_required, list_parameters
from .roles import ALIASES, ROLES, is_name_for_role, list_roles

CONTEXT_ROLES = frozenset({"context", "features", "arm_features", "chosen_features"})
UNLISTED_ROLES = ("features", "loss", "maximised")  # only a synonym has one of these roles
EXTRA = "extras."  # prefix of the role of a value that the environment has named itself
_WHY_NOT_RETURNED = {
    "observations": "needs side observations, but the environment has none: give the parameter a default of None",
    "costs": "needs costs, but the environment returns none: give the parameter a default of None",
}


class NeedsSideObservations(UnsupportedProblem):
    """A plain class takes ``observations``, and its problem has none."""


class NeedsListedName(UnsupportedProblem):
    """An argument has a synonym of the context, such as ``state``, and the problem has no context of that form."""


_ERROR_CLASSES: dict[str, type[UnsupportedProblem]] = {
    "observations": NeedsSideObservations,
    "adjacency": NeedsSideObservations,
    "features": NeedsListedName,
}


def list_offered_roles(place: str, problem: Problem | None) -> tuple[str, ...]:
    """Return the roles of "act" or "update" beside action and reward. Without `Problem.info`, that name is free."""
    has_info = problem is None or problem.info is not None
    return list_roles(place, without=("arm", "arms", "reward", "" if has_info else "info"))


def list_unoffered_roles(problem: Problem) -> list[str]:
    """Return the roles of an agent's constructor that need a context or a feedback graph, if the problem has none."""
    roles = ["n_features"] if problem.context is None else []
    return roles if problem.has_side_observations else [*roles, "observation_sd", "adjacency"]


def find_action_role(function: Callable[..., Any] | None, problem: Problem | None, *, is_system: bool = False) -> str:
    """Return "arm", or "arms" for a slate or a point; without a problem, the role that a method names.

    Args:
        function: An agent's ``update`` or an environment's ``step``.
        problem: The problem.
        is_system: Whether the method gets the arms of all learners, if there are several.
    """
    if problem is None:
        names = [] if function is None else [ALIASES.get(p.name, p.name) for p in list_parameters(function)]
        return "arms" if "arms" in names and "arm" not in names else "arm"
    has_several = problem.n_places is not None or problem.box is not None or (is_system and problem.n_learners)
    return "arms" if has_several else "arm"


def is_returned(name: str, problem: Problem) -> bool:
    """Return whether the environment's feedback has a value of this name."""
    if name == "observations" and (problem.has_side_observations or problem.n_places is not None):
        return True
    if name == "costs" and problem.budgets is not None:
        return True
    return problem.extra_names is not None and name in problem.extra_names()


def list_returned_names(update: Method) -> set[str]:
    """Return the names of the further feedback that ``update`` takes, the observations of a graph included."""
    return {role.removeprefix(EXTRA) for role in update.returned} | (update.call.names.keys() & {"observations"})


def match_extras(function: Callable[..., Any], problem: Problem | None) -> dict[str, str]:
    """Return the role of each parameter of ``update`` that is named after an entry of `Feedback.extras`.

    Without a problem, these are the required parameters with unknown names beside the action and ``reward``.
    """
    names = [parameter.name for parameter in list_parameters(function)]
    if problem is None:
        if "reward" not in names or not {"arm", "arms", *ALIASES}.intersection(names):
            return {}
        required = [p.name for p in list_parameters(function) if is_required(p)]
        return {name: EXTRA + name for name in required if not any(is_name_for_role(role, name) for role in ROLES)}

    reserved = ("t", "arm", "action", "reward", "context", *_WHY_NOT_RETURNED)
    return {name: EXTRA + name for name in names if name not in reserved and is_returned(name, problem)}


def fit_choice(name: str, function: Callable[..., Any], call: Call, problem: Problem | None) -> Method:
    """Fit an agent's ``select_arm`` to a problem, in which arms may be absent."""
    if problem is not None and problem.absent is not None and not call.names.keys() & {"available", "absent"}:
        raise UnsupportedProblem(
            f"does not support sleeping (absent) arms or slates: give {name} a parameter available, the list of arms "
            "to choose from. A class that returns a whole slate sets plays_lists = True"
        )
    return _fit_to_problem(name, function, call, problem)


def fit_update(name: str, function: Callable[..., Any], call: Call, problem: Problem | None) -> Method:
    """Fit an agent's ``update`` to a problem, in which some rewards may show only as side observations."""
    if problem is not None and problem.unseen_rewards.size and "observations" not in call.names:
        raise UnsupportedProblem(
            f"learns from rewards, but the reward of arm {problem.unseen_rewards[0]} is not observed when pulled: give "
            f"{name} a parameter observations"
        )
    return _fit_to_problem(name, function, call, problem)


def fit_learner_method(name: str, function: Callable[..., Any], call: Call, problem: Problem | None) -> Method:
    """Fit a learner's method to a problem. Without a context, a learner's ``context`` is None."""
    always = ["context", "available"]
    if problem is not None and problem.network is not None:
        always.append("observations")
    context = problem and problem.context
    is_square = problem and context and context.per_arm and context.n_features == problem.n_arms
    if is_square and "arm_features" in call.names:
        raise UnsupportedProblem(
            f"there are as many features as arms, so 'arm_features' of {format_signature(function)} may be read by "
            "rows or by columns: name it context, which has shape (d, K), and for (K, d) write context.T"
        )
    return _fit_to_problem(name, function, call, problem, always)


def _fit_to_problem(
    name: str, function: Callable[..., Any], call: Call, problem: Problem | None, always: Collection[str] = ()
) -> Method:
    """Return a method without the roles that the problem does not offer, whose parameters keep their defaults.

    Args:
        name: Name of the method.
        function: The method.
        call: The roles of its parameters.
        problem: The agent's problem; None stands for one that offers every value.
        always: Roles that the caller fills on any problem.

    Raises:
        UnsupportedProblem: A parameter without a default has a role that the problem does not offer, or the name of a
            parameter leaves open which form of the per-arm features is meant.
    """
    if problem is None:
        return Method(name, call)

    reasons = {}
    if problem.context is None:
        reason = "needs a context, but the environment has none: run it on linear or classification, or remove it"
        reasons = dict.fromkeys(CONTEXT_ROLES, reason)
    elif not problem.context.per_arm:
        reason = "needs features for each arm, but here all arms share one context: take 'context', or run it on linear"
        reasons = dict.fromkeys(("arm_features", "chosen_features"), reason)
    elif call.names.get("features", "arm_features") != "arm_features":
        raise NeedsListedName(
            f"each arm has its own features here, and '{call.names['features']}' of {format_signature(function)} "
            "does not say in which form: name it arm_features for shape (K, d), context for (d, K), or in update "
            "chosen_features for (d,)"
        )

    if not problem.has_side_observations:
        reasons["adjacency"] = "needs a feedback graph, but the environment has none: put it into graph_feedback"
    for role in sorted(call.required.difference(always)):
        if role in _WHY_NOT_RETURNED and not is_returned(role, problem):
            reasons[role] = _WHY_NOT_RETURNED[role]
        if role in reasons:
            error_class = _ERROR_CLASSES.get(role, UnsupportedProblem)
            raise error_class(f"'{call.names[role]}' of {format_signature(function)} {reasons[role]}")

    unneeded = {"available", "absent"} if problem.absent is None else set()
    call = call.without({*reasons, *(unneeded - call.required)}.difference(always))

    defaults = {p.name: p.default for p in list_parameters(function) if not is_required(p)}
    fields = ("costs",) if problem.has_side_observations else ("costs", "observations")
    returned = [role for role in call.names if role in fields or role.startswith(EXTRA)]
    return Method(name, call, {role: defaults.get(call.names[role]) for role in returned})
