"""Validate the contexts, actions and feedback that agents and environments return in each round."""

from __future__ import annotations

from typing import Any

import numpy as np

from ..errors import PlayError
from ..numerics.arrays import IntArray
from ..numerics.kernels import kernel
from ..numerics.sparse_rows import ENTRY
from ..protocol import Feedback, Problem

_INT, _FLOAT = np.dtype(np.int64), np.dtype(np.float64)  # a comparison with these takes a third of the time
_NOTHING: Any = object()  # not None, which an agent may return by mistake


class RoundValidator:
    """Checks the shape, dtype and range of the arrays of a round.

    Most agents and environments return the same arrays in every round, with other numbers. An array that has passed is
    recognised, and only its values are checked again: a full check would cost more than a round of a small batch.

    Args:
        problem: The problem, which defines the shapes.
        size: Number of replications B.
        first: Number of the first replication, for messages.
        copies: Consecutive lanes that belong to one replication, for messages.
    """

    def __init__(self, problem: Problem, size: int, first: int = 0, copies: int = 1) -> None:
        self._n_arms = problem.n_arms
        self._size = size
        self._first = first
        self._copies = copies
        self._shape = (size,) if problem.n_learners is None else (problem.n_learners, size)
        self._n_places = problem.n_places
        self._lists = _rows(problem.lists)
        self._calls = 0
        self._action_shape = self._shape
        self._lowest_arm = 0
        if problem.n_places is not None:
            self._action_shape = (problem.n_places, size)
            self._lowest_arm = -1  # an empty position
        self._context_shape = _context_shape(problem, size)
        self._context_dtype = ENTRY if problem.context is not None and problem.context.sparse else _FLOAT
        self._costs_shape = None if problem.budgets is None else (len(problem.budgets), size)
        self._action = self._flat_action = self._reward = self._regret = _NOTHING  # the arrays that passed last

    def context(self, context: Any, *, last: bool) -> Any:
        """The context, if it has the declared shape; its values are checked if ``last``, at a checkpoint."""
        if (shape := self._context_shape) is not None:
            dtype = self._context_dtype
            if type(context) is not np.ndarray or context.shape != shape or context.dtype != dtype:
                raise PlayError(f"the environment's context must be {dtype} of shape {shape}, got {_kind(context)}")
            if last and not np.isfinite(context["value"] if dtype.names else context).all():
                raise PlayError("the environment's context holds a number that is NaN or infinite")
        return context

    def action(self, action: Any) -> IntArray:
        """The action as int64 of the shape of a reward, with arms in 0..K-1."""
        if action is not self._action:
            self._action = self._converted(action)
            self._flat_action = self._action.reshape(-1)  # a view: the array is contiguous
        if (at := first_invalid(self._flat_action, self._n_arms, self._lowest_arm)) >= 0:
            arm = self._flat_action[at]
            replication = self._first + at % self._size // self._copies
            raise PlayError(f"the agent chose arm {arm}, expected 0..{self._n_arms - 1} (replication {replication})")
        if self._n_places is not None and (b := _first_repeated(self._action)) >= 0:
            listed = self._action[:, b].tolist()
            raise PlayError(f"the agent's slate {listed} contains an arm twice (replication {self._first + b})")
        if self._lists:
            self._check_lists()
        checked: IntArray = self._action
        return checked

    def _check_lists(self) -> None:
        """Reject a slate that is not allowed. This is slow, so it is checked in some rounds only."""
        self._calls += 1
        if self._calls & (self._calls - 1):  # in the rounds 1, 2, 4, 8, ...
            return
        for b, listed in enumerate(self._action.T.tolist()):
            if tuple(listed) not in self._lists:
                raise PlayError(f"the slate {listed} is not among those allowed (replication {self._first + b})")

    def _converted(self, action: Any) -> IntArray:
        """Accept any integer array of the right shape; refuse the rest with a message that names the remedy."""
        array = np.asarray(action)
        if array.shape != self._action_shape:
            if self._n_places is not None:
                each = "one arm per position and replication"
            elif len(self._shape) > 1:
                each = "one arm per learner and replication"
            else:
                each = "one arm per replication"
            raise PlayError(f"the agent's action has shape {array.shape}, expected {self._action_shape}: {each}")
        if array.dtype.kind not in "iu":
            raise PlayError(f"the agent's action has dtype {array.dtype}, expected int64: arms are counted from 0")
        return np.ascontiguousarray(array, dtype=np.int64)

    def feedback(self, feedback: Feedback) -> Feedback:
        """The feedback, if its reward and regret are float64 of the right shape."""
        try:
            reward, regret = feedback.reward, feedback.regret
        except AttributeError:
            what = f"Feedback(reward=..., regret=...), got {_kind(feedback)}"
            raise PlayError(f"the environment's step must return {what}") from None
        if reward is not self._reward or regret is not self._regret:
            for value in (reward, regret):
                if type(value) is not np.ndarray or value.dtype != _FLOAT or value.shape != self._shape:
                    what = f"float64 of shape {self._shape}, got {_kind(value)}"
                    raise PlayError(f"the environment's reward and regret must be {what}")
            self._reward = reward
            self._regret = regret
            if (shape := self._costs_shape) is not None and getattr(feedback.costs, "shape", None) != shape:
                raise PlayError(
                    f"the environment has budgets, so its feedback must include costs= of shape {shape}, got "
                    f"{_kind(feedback.costs)}"
                )
        return feedback


def _rows(lists: IntArray | None) -> set[tuple[int, ...]]:
    """The slates that are allowed, if not all are."""
    return set() if lists is None else {tuple(row) for row in lists.tolist()}


@kernel
def first_invalid(action: IntArray, n_arms: int, least: int) -> int:
    """Index of the first action outside least..K-1, or -1."""
    invalid = 0
    for b in range(action.size):
        invalid |= (action[b] < least) | (action[b] >= n_arms)
    if invalid:
        for b in range(action.size):
            if action[b] < least or action[b] >= n_arms:
                return b
    return -1


@kernel
def _first_repeated(action: IntArray) -> int:
    """First replication whose slate (M, B) contains an arm twice, or -1."""
    for b in range(action.shape[1]):
        for i in range(action.shape[0]):
            for j in range(i):
                if action[i, b] == action[j, b] and action[i, b] >= 0:
                    return b
    return -1


def _context_shape(problem: Problem, size: int) -> tuple[int, ...] | None:
    """Shape of a context, (d, K, B), (d, B), or (m, B) if it is sparse; None where the environment shows none."""
    if problem.context is None:
        return None
    lanes = (problem.n_learners or 1, size) if problem.context_per_learner else (size,)
    if problem.context.sparse:
        return (problem.context.max_nonzeros or 1, *lanes)
    d = problem.context.n_features
    return (d, problem.n_arms, *lanes) if problem.context.per_arm else (d, *lanes)


def _kind(value: Any) -> str:
    return f"{value.dtype} of shape {value.shape}" if isinstance(value, np.ndarray) else repr(type(value))
