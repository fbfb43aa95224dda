"""Changing arm sets in serving: sleeping arms for one request, and arms that are added later."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import BadParameter, UnsupportedProblem
from ...protocol import Problem
from ...simulation.loop import MIN_LANES
from .knowledge import is_array, is_plain, put, take


class Absence:
    """Sleeping arms: lets an agent choose without some arms.

    Args:
        problem: The policy's problem.
        build: Builds an agent that knows nothing yet, for another problem.

    Raises:
        UnsupportedProblem: The agent cannot leave out arms.
    """

    def __init__(self, problem: Problem, build: Callable[[Problem], Any]) -> None:
        self._away = np.zeros((problem.n_arms, MIN_LANES), dtype=np.bool_)
        self._twin = build(dataclasses.replace(problem, absent=lambda t: self._away))
        self.problem = dataclasses.replace(problem, absent=lambda t: self._away[:, :1])  # for any number of lanes

    def mark(self, absent: Iterable[int]) -> NDArray[Any]:
        """Let `problem` say that these arms are away, and return them.

        Raises:
            BadParameter: ``absent`` names something that is no arm, or all arms.
        """
        listed = np.atleast_1d(np.array([*absent]))
        n_arms = len(self._away)
        if not {*listed.tolist()} <= {*range(n_arms)} or len({*listed.tolist()}) == n_arms:
            raise BadParameter(f"absent must list some, but not all, of the arms 0 to {n_arms - 1}, got {[*absent]}")
        self._away[:] = False
        self._away[listed] = True
        return listed

    def choose(self, agent: Any, t: int, context: Any, absent: Iterable[int]) -> Any:
        """Return the agent's choice in round t without these arms. A twin is asked, so the agent does not change."""
        listed = self.mark(absent)
        knowledge = take(agent).items()  # not its switches, which say whether arms can be away
        put({path: value for path, value in knowledge if _is_state(value)}, self._twin)
        action = self._twin.act(t, context)
        if np.isin(action, listed).any():
            raise BadParameter(f"absent leaves too few arms to fill a slate, got {[*absent]}")
        return action


def with_more_arms(problem: Problem, n_arms: int) -> Problem:
    """Return the problem with more arms, described as the others are.

    Raises:
        BadParameter: There are not more, or the problem says something of each arm.
    """
    if not isinstance(n_arms, int | np.integer) or n_arms <= problem.n_arms:
        raise BadParameter(f"n_arms must be an integer above the current {problem.n_arms} arms, got {n_arms!r}")
    context = problem.context
    for name in ("observation_sd", "arm_values", "arm_groups", "n_options", "lists", "prices", "budgets"):
        if getattr(problem, name) is not None:
            raise BadParameter(
                f"cannot add arms to a problem that has {name}: declare a new problem, with {name} for all arms"
            )
    if context is not None and context.features is not None:
        raise BadParameter(
            "cannot add arms to a problem with fixed arm features: declare a new problem, with features for all arms"
        )
    noise = problem.noise_sd
    if noise is not None and (noise != noise[0]).any():
        raise BadParameter(
            "cannot add arms when noise_sd differs between arms: declare a new problem, with noise_sd for all arms"
        )
    if noise is not None:
        noise = np.full(n_arms, noise[0])
    names = problem.arm_names
    if names:
        names = (*names, *(f"arm {k}" for k in range(problem.n_arms, n_arms)))
    return dataclasses.replace(problem, n_arms=int(n_arms), arm_names=names, noise_sd=noise)


def with_room(knowledge: Mapping[str, Any], current: Mapping[str, Any]) -> dict[str, NDArray[Any]]:
    """Pad an agent's arrays to the shapes of an agent with more arms, with the entries that this one has.

    Raises:
        UnsupportedProblem: One of them has another shape altogether.
    """
    grown = {}
    for path, value in knowledge.items():
        new = current.get(path)
        if not isinstance(value, np.ndarray) or not isinstance(new, np.ndarray):
            continue
        if value.ndim != new.ndim or any(a > b for a, b in zip(value.shape, new.shape, strict=True)):
            raise UnsupportedProblem(
                f"cannot add arms: the agent's state '{path}' cannot be extended. Train a new policy"
            )
        grown[path] = new.copy()
        grown[path][tuple(map(slice, value.shape))] = value
    return grown


def _is_state(value: Any) -> bool:
    return is_array(value) or (is_plain(value) and not isinstance(value, bool))
