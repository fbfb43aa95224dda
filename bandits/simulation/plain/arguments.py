"""The arguments of ``act`` and ``update`` of plain agents and learners: bound once, and cut out of each round."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import repeat
from typing import Any

import numpy as np

from ...errors import PlayError, UnsupportedProblem
from ...interfaces import find_optional_methods
from ...protocol import Feedback, IntArray, Problem
from ..lanes import cut, has_learner_axis, list_extras
from .binding import Call, Method, format_signature, is_required, list_parameters
from .roles import list_roles

Columns = dict[str, Iterable[Any]]  # for each role, its value for each object

CONTEXT_ROLES = frozenset({"context", "features", "arm_features", "chosen_features"})
_EXTRA = "extras."  # prefix of the role of a value that the environment has named itself
_WHY_NOT_RETURNED = {
    "observations": "needs side observations, but the environment has none: give the parameter a default of None",
    "costs": "needs costs, but the environment returns none: give the parameter a default of None",
}


class NeedsSideObservations(UnsupportedProblem):
    """A plain class takes ``observations``, and its problem has none."""


@dataclass(frozen=True)
class WithheldExtras:
    """The `Problem.extra_names` inside a wrapper that passes on only rewards, such as one for each slate position."""

    outer: Problem

    def __call__(self) -> Collection[str]:
        """Return no names."""
        return ()


def list_named_roles(place: str, problem: Problem) -> tuple[str, ...]:
    """Return the roles of "act" or "update" beside action and reward. Without `Problem.info`, that name is free."""
    return list_roles(place, without=("arm", "arms", "reward", "info" if problem.info is None else ""))


def is_returned(name: str, problem: Problem) -> bool:
    """Return whether the environment's feedback has a value of this name."""
    if name == "observations" and (problem.has_side_observations or problem.n_places is not None):
        return True
    if name == "costs" and problem.budgets is not None:
        return True
    return problem.extra_names is not None and name in problem.extra_names()


def match_extras(function: Callable[..., Any], problem: Problem) -> dict[str, str]:
    """Return the role of each parameter of ``update`` that is named after an entry of `Feedback.extras`."""
    names = [parameter.name for parameter in list_parameters(function, ())]
    if isinstance(problem.extra_names, WithheldExtras) and (outer := problem.extra_names.outer).extra_names:
        for name in sorted(set(names).intersection(outer.extra_names())):
            if name != "observations" or outer.n_places is None:
                raise UnsupportedProblem(f"takes '{name}', but learns here from single rewards: remove the parameter")

    reserved = ("t", "arm", "action", "reward", "context", *_WHY_NOT_RETURNED)
    return {name: _EXTRA + name for name in names if name not in reserved and is_returned(name, problem)}


def fit_to_problem(
    name: str, function: Callable[..., Any], call: Call, problem: Problem, always: Collection[str] = ()
) -> Method:
    """Return a method without the roles that the problem does not offer, whose parameters keep their defaults.

    Args:
        name: Name of the method.
        function: The method.
        call: The roles of its parameters.
        problem: The agent's problem.
        always: Roles that the caller fills on any problem.

    Raises:
        UnsupportedProblem: A parameter without a default has a role that the problem does not offer, or the name of a
            parameter leaves open which form of the per-arm features is meant.
    """
    reasons = {}
    if problem.context is None:
        reason = "needs a context, but the environment has none: run it on linear or classification"
        reasons = dict.fromkeys(CONTEXT_ROLES, reason)
    elif not problem.context.per_arm:
        reason = "needs features for each arm, but here all arms share one context: run it on linear"
        reasons = dict.fromkeys(("arm_features", "chosen_features"), reason)
    elif "features" in call.names:
        raise UnsupportedProblem(
            f"each arm has its own features here, and '{call.names['features']}' of {format_signature(function)} "
            "does not say in which form: name it arm_features for shape (K, d), context for (d, K), or in update "
            "chosen_features for (d,)"
        )

    for role in sorted(call.required.difference(always)):
        if role in _WHY_NOT_RETURNED and not is_returned(role, problem):
            reasons[role] = _WHY_NOT_RETURNED[role]
        if role in reasons:
            error_class = NeedsSideObservations if role == "observations" else UnsupportedProblem
            raise error_class(f"'{call.names[role]}' of {format_signature(function)} {reasons[role]}")

    unneeded = {"t"} if problem.absent is not None else {"t", "available", "absent"}
    call = call.without({*reasons, *(unneeded - call.required)}.difference(always))

    defaults = {p.name: p.default for p in list_parameters(function, ()) if not is_required(p)}
    fields = ("costs",) if problem.has_side_observations else ("costs", "observations")
    returned = [role for role in call.names if role in fields or role.startswith(_EXTRA)]
    return Method(name, call, {role: defaults.get(call.names[role]) for role in returned})


def cut_round(
    method: Method, problem: Problem, t: int, context: Any, lanes: Sequence[int], learners: Sequence[int] | None = None
) -> Columns:
    """Return the arguments that are known before the play of round t. For the last two parameters, see `cut`."""
    roles = method.call.names
    owners = learners if problem.context_per_learner else None
    columns: Columns = {"t": repeat(t)}
    if not CONTEXT_ROLES.isdisjoint(roles):
        contexts: list[Any] = [None] * len(lanes) if context is None else cut(context, lanes, owners)
        columns |= {"context": contexts, "features": contexts, "arm_features": (features.T for features in contexts)}

    if "available" in roles or "absent" in roles:
        absent = np.zeros((problem.n_arms, 1), dtype=np.bool_) if problem.absent is None else problem.absent(t)
        masks = cut(absent, lanes if absent.shape[-1] > 1 else [0] * len(lanes), learners if absent.ndim > 2 else None)
        columns["available"] = (np.flatnonzero(~mask).tolist() for mask in masks)
        columns["absent"] = (np.flatnonzero(mask).tolist() for mask in masks)
    return columns


def cut_info(
    problem: Problem, t: int, size: int, lanes: Sequence[int], learners: Sequence[int] | None = None
) -> list[Mapping[str, Any]]:
    """Return `Problem.info` of round t for some objects of a batch of this size, with the values of its functions."""
    info = dict(problem.info or {})
    columns = {}
    for name in filter(lambda name: callable(info[name]), info):
        values = _check_lanes(info[name](t), size, f"problem.info['{name}'](t) must return")
        columns[name] = cut(values, lanes, learners if problem.context_per_learner else None)
    return [info | {name: column[i] for name, column in columns.items()} for i in range(len(lanes))]


def cut_feedback(
    method: Method,
    problem: Problem,
    action: IntArray,
    feedback: Feedback,
    lanes: Sequence[int],
    learners: Sequence[int] | None = None,
) -> Columns:
    """Return the arguments that come from a feedback, except the reward. A value of None leaves the default."""
    columns: Columns = {}
    if problem.has_side_observations and "observations" in method.call.names:  # a dict: no unseen arm reads as a 0
        revealed = feedback.revealed(problem, action)
        index: Any = (learners, lanes) if revealed.count.ndim > 1 else (lanes,)
        lists = zip(*(field[..., *index].T.tolist() for field in revealed[:3]), strict=True)  # faster than copies
        columns["observations"] = [dict(zip(arms[:count], values, strict=False)) for count, arms, values in lists]

    for role, default in method.returned.items():
        name = role.removeprefix(_EXTRA)
        columns[role] = [default] * len(lanes)
        if (values := list_extras(feedback, problem).get(name)) is not None:
            values = _check_lanes(values, action.shape[-1], f"'{name}' of the environment's feedback must be")
            parts = cut(values, lanes, learners if has_learner_axis(values, problem) else None)
            columns[role] = [default if part is None else part for part in parts]
    return columns


def cut_actions(problem: Problem, actions: Any, lanes: Sequence[int]) -> list[Any]:
    """Return the action of some lanes: an int, a point, the learners' arms, or a slate without its empty positions."""
    if actions.ndim == 1:
        arms = actions.tolist()
        return [arms[lane] for lane in lanes]
    if problem.n_places is None:
        return cut(actions, lanes)
    return [slate[slate >= 0] for slate in cut(actions, lanes)]


def select_chosen_features(contexts: Iterable[Any], arms: Iterable[Any]) -> Iterable[Any]:
    """Return the features of each object's arm, (d,), or slate, (d, M), lazily."""
    return (features[:, arm].copy() for features, arm in zip(contexts, arms, strict=True))


def declare_answers(make: object, answer: Callable[..., IntArray]) -> dict[str, Any]:
    """Return the attribute that marks an adapter's class for best-arm identification, if the user's class answers."""
    function = find_optional_methods(make).get("answer")
    if function is None or any(p.name != "t" for p in list_parameters(function, ())[1:]):
        return {}
    return {"answer": answer}


def check_answers(method: Method, results: Sequence[Any]) -> list[int]:
    """Return the results of ``answer`` as arms, with -1 for undecided."""
    return method.check_arms([-1 if result is None else result for result in results], ", or -1 while undecided")


def _check_lanes(values: Any, size: int, requirement: str) -> Any:
    if np.shape(values)[-1:] != (size,):
        raise PlayError(f"{requirement} an array of shape (..., {size}), got {np.shape(values)}")
    return np.asarray(values)
