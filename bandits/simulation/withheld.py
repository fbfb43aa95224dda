"""Let an agent learn in some replications only: in the others it stays as if `update` had not been called.

Agents keep what they know in arrays whose last axis is the replication. What these hold for the replications that learn
nothing is put aside, the agent learns, and it is put back. With ``changes_played_arm_only`` that is one row of each
array, not all K. An agent that keeps other objects cannot be put back from outside, and has ``update_some`` instead.
"""

from __future__ import annotations

import copy
import pickle
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..errors import PlayError
from ..numerics.arrays import IntArray
from ..numerics.kernels import kernel, unsigned
from ..protocol import Abilities, Agent, Feedback, Problem, method
from .state import leaves, part

__all__ = ["Withheld"]

BoolArray = NDArray[np.bool_]

_GROUP = 8  # arrays that a kernel takes at once


@kernel
def put_aside(tables: Any, aside: NDArray[np.uint64], lanes: IntArray, action: IntArray) -> None:
    """Copy lanes of tables (n, K, B): row ``action[b]`` where K > 1."""
    start = 0
    for table in tables:
        own = 1 if table.shape[1] > 1 else 0
        for i in range(table.shape[0]):
            for j in range(lanes.size):
                b = unsigned(lanes[j])
                aside[start + j] = table[i, unsigned(action[b] * own), b]
            start += lanes.size


@kernel
def put_back(tables: Any, aside: NDArray[np.uint64], lanes: IntArray, action: IntArray) -> None:
    """Undo it."""
    start = 0
    for table in tables:
        own = 1 if table.shape[1] > 1 else 0
        for i in range(table.shape[0]):
            for j in range(lanes.size):
                b = unsigned(lanes[j])
                table[i, unsigned(action[b] * own), b] = aside[start + j]
            start += lanes.size


class _Kept(NamedTuple):
    """An array of the agent: where it lies, and the same memory as words (n, K, B) or (n, 1, B), if it is that."""

    holder: Any
    name: Any
    array: NDArray[Any]
    words: NDArray[np.uint64] | None


class Withheld:
    """Updates an agent in some replications.

    Args:
        agent: The agent.
        problem: What it plays.
        size: Number of replications B.
    """

    def __init__(self, agent: Agent, problem: Problem, size: int) -> None:
        self._agent, self._problem, self._size = agent, problem, size
        self._own = method(agent, "update_some")
        self._n_arms = problem.n_arms if Abilities.of(agent).changes_played_arm_only else 0
        self._none = np.empty((0, 1, size), dtype=np.uint64)
        self._kept: list[_Kept] = []
        self._others: list[_Kept] = []
        self._tables: list[tuple[NDArray[np.uint64], ...]] = []
        self._aside: list[NDArray[np.uint64]] = []
        self._checked = type(agent).__module__.startswith("bandits.")  # tests have checked these

    def update(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Let the agent learn where ``seen`` (B,) is true; elsewhere action and feedback are valid, but ignored."""
        if self._own is not None:
            self._own(t, action, feedback, seen)
            return
        if not (self._kept and self._n_arms):
            self._find()
        if not self._checked:
            self._refuse_what_stays(t, action, feedback, seen)
            self._checked = bool(seen.any())
        lanes = np.flatnonzero(~seen)
        for tables, aside in zip(self._tables, self._aside, strict=True):
            put_aside(tables, aside, lanes, action)
        others = [(kept, kept.array[..., lanes]) for kept in self._others]
        self._agent.update(t, action, feedback)
        for tables, aside in zip(self._tables, self._aside, strict=True):
            put_back(tables, aside, lanes, action)
        if not self._n_arms:  # a new array may have replaced one whose lanes are back as they were
            restored = [kept for kept in self._kept if kept.words is not None]
            replaced = [kept for kept in restored if part(kept.holder, kept.name) is not kept.array]
            others += [(kept, kept.array[..., lanes]) for kept in replaced]
        for kept, values in others:
            now = part(kept.holder, kept.name)
            if isinstance(now, np.ndarray) and now.shape == kept.array.shape:
                now[..., lanes] = values

    def _refuse_what_stays(self, t: int, action: IntArray, feedback: Feedback, seen: BoolArray) -> None:
        """Refuse an agent that learns where it should not in what cannot be put back: lists, objects, other axes.

        Two copies learn the same where rewards have arrived. Elsewhere they get different things.
        """
        name = type(self._agent).__name__
        remedy = (
            "some rewards are late or missing: keep what it learns in arrays whose last axis is the replication, or "
            "define update_some(t, action, feedback, seen)"
        )
        low, high = self._problem.reward_range or (0.0, 1.0)
        differently = replace(
            feedback,
            reward=np.where(seen, feedback.reward, np.where(feedback.reward == low, high, low)),
            observations=feedback.observations if feedback.observations is None else feedback.observations + ~seen,
        )
        rounds = (action, feedback), (np.where(seen, action, (action + 1) % self._problem.n_arms), differently)
        before = {leaf.path: leaf.value for leaf in leaves(self._agent)}
        after: list[dict[Any, Any]] = []
        for arguments in rounds:
            try:
                twin = copy.deepcopy(self._agent)
            except Exception as error:
                raise PlayError(f"{name} cannot be copied, and {remedy}") from error
            twin.update(t, *copy.deepcopy(arguments))
            after.append({leaf.path: leaf.value for leaf in leaves(twin)})
        for path in after[0].keys() | after[1].keys():
            states: list[Any] = [state.get(path) for state in (before, *after)]
            if all(getattr(state, "shape", ())[-1:] == (self._size,) for state in states):
                states = [state[..., seen] for state in states]  # the rest is put back
            if self._may_be_of_replications(path, states[1]) and not _same(*states[1:]):
                does = "changes" if path in before else "grows"
                raise PlayError(f"{name}.{path[0]} {does} with each update, but {remedy}")

    def _may_be_of_replications(self, path: tuple[Any, ...], value: Any) -> bool:
        """Whether a part of the state is more than a number for all, or scratch for one replication after the other."""
        if any(isinstance(name, int) for name in path):
            return True
        if isinstance(value, np.ndarray):
            return self._size in value.shape[:-1] and self._size not in (2, self._problem.n_arms)
        return not isinstance(value, int | float | str | np.generic)

    def _find(self) -> None:
        """Look for the arrays, and make groups of `_GROUP`: a kernel is compiled for each length of its tuples."""
        self._kept = [*self._arrays()]
        self._others = [kept for kept in self._kept if kept.words is None]
        tables = [kept.words for kept in self._kept if kept.words is not None]
        tables += [self._none] * (-len(tables) % _GROUP if tables else _GROUP)
        self._tables = [tuple(tables[i : i + _GROUP]) for i in range(0, len(tables), _GROUP)]
        room = [self._size * sum(len(table) for table in group) for group in self._tables]
        if [aside.size for aside in self._aside] != room:
            self._aside = [np.empty(size, dtype=np.uint64) for size in room]

    def _arrays(self) -> Iterator[_Kept]:
        """Every array of the agent whose last axis is the replication."""
        seen: set[int] = set()
        for leaf in leaves(self._agent):
            value = leaf.value
            if not isinstance(value, np.ndarray) or id(value) in seen:
                continue
            seen.add(id(value))
            if value.ndim and value.shape[-1] == self._size and value.flags.writeable:
                words = None
                if value.itemsize == 8 and value.flags.c_contiguous:
                    rows = self._n_arms if value.ndim > 1 and value.shape[-2] == self._n_arms else 1
                    words = value.view(np.uint64).reshape(-1, rows, self._size)
                yield _Kept(leaf.holder, leaf.name, value, words)


def _same(a: Any, b: Any) -> bool:
    """Whether two parts of a state are equal; True where nobody can tell, as of open files."""
    with suppress(Exception):
        return pickle.dumps(a) == pickle.dumps(b)
    return True
