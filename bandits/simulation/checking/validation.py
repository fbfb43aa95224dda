"""Validate the contexts, actions and feedback that agents and environments return in each round."""

from typing import Any

import numpy as np

from ...errors import PlayError
from ...numerics.arrays import IntArray
from ...numerics.kernels import kernel
from ...numerics.sparse_rows import ENTRY
from ...protocol import Feedback, Problem

_INT, _FLOAT = np.dtype(np.int64), np.dtype(np.float64)  # a comparison with dtype objects takes a third of the time
_UNSET: Any = object()  # not None, which an agent may return by mistake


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
        self._lists = _collect_slates(problem.lists)
        self._calls = 0

        self._action_shape = self._shape
        self._lowest_arm = -1 if problem.allows_idle else 0
        if problem.n_places is not None:
            self._action_shape = (problem.n_places, size)
            self._lowest_arm = -1  # an empty position

        self._context_shape = compute_context_shape(problem, size)
        is_sparse = problem.context is not None and problem.context.sparse
        self._context_dtype = ENTRY if is_sparse else _FLOAT
        self._costs_shape = None
        if problem.budgets is not None:
            self._costs_shape = (len(problem.budgets), size)
        self._action = self._flat_action = self._reward = self._regret = _UNSET  # the arrays that passed last

    def context(self, context: Any, *, last: bool) -> Any:
        """Check the shape of a context, and return it. With ``last``, at a checkpoint, check the values, too."""
        if (shape := self._context_shape) is not None:
            dtype = self._context_dtype
            if type(context) is not np.ndarray or context.shape != shape or context.dtype != dtype:
                raise PlayError(
                    f"the environment's context must be {dtype} of shape {shape}, got {_describe_type(context)}"
                )
            if last:
                self.check_context_values(context["value"] if dtype.names else context)
        return context

    @staticmethod
    def check_context_values(values: Any) -> None:
        """Refuse a context with a number that is not finite."""
        if not np.isfinite(values).all():
            raise PlayError("the environment's context holds a number that is NaN or infinite")

    def action(self, action: Any) -> IntArray:
        """Check that an action has the right shape and arms in 0..K-1, and return it as int64."""
        if action is not self._action:
            self._action = self._convert_action(action)
            self._flat_action = self._action.reshape(-1)  # a view: the array is contiguous

        position = find_invalid_arm(self._flat_action, self._n_arms, self._lowest_arm)
        if position >= 0:
            arm = self._flat_action[position]
            replication = self._first + position % self._size // self._copies
            message = f"the agent chose arm {arm}, expected 0..{self._n_arms - 1} (replication {replication})"
            if arm == -1 and len(self._shape) > 1:
                message += ". A learner can sit out a round only if the environment declares allows_idle"
            if arm == self._n_arms:
                message += ". If the class counts arms from 1, number them from 0 in all methods"
            raise PlayError(message)

        if self._n_places is not None and (b := _find_repeated_arm(self._action)) >= 0:
            slate = self._action[:, b].tolist()
            raise PlayError(f"the agent's slate {slate} contains an arm twice (replication {self._first + b})")
        if self._lists:
            self._check_slates()
        checked: IntArray = self._action
        return checked

    def _check_slates(self) -> None:
        """Reject a slate that is not allowed. This is slow, so it is checked in some rounds only."""
        self._calls += 1
        if self._calls & (self._calls - 1):  # in the rounds 1, 2, 4, 8, ...
            return
        for b, slate in enumerate(self._action.T.tolist()):
            if tuple(slate) not in self._lists:
                raise PlayError(f"the slate {slate} is not among those allowed (replication {self._first + b})")

    def _convert_action(self, action: Any) -> IntArray:
        """Accept any integer array of the right shape; refuse the rest with a message that names the remedy."""
        array = np.asarray(action)
        if array.shape != self._action_shape:
            if self._n_places is not None:
                layout = "one arm per position and replication"
            elif len(self._shape) > 1:
                layout = "one arm per learner and replication"
            else:
                layout = "one arm per replication"
            raise PlayError(f"the agent's action has shape {array.shape}, expected {self._action_shape}: {layout}")
        if array.dtype.kind not in "iu":
            raise PlayError(f"the agent's action has dtype {array.dtype}, expected int64: arms are counted from 0")
        return np.ascontiguousarray(array, dtype=np.int64)

    def feedback(self, feedback: Feedback) -> Feedback:
        """Check that reward and regret are float64 of the right shape, and return the feedback."""
        try:
            reward, regret = feedback.reward, feedback.regret
        except AttributeError:
            expectation = f"Feedback(reward=..., regret=...), got {_describe_type(feedback)}"
            raise PlayError(f"the environment's step must return {expectation}") from None

        if reward is not self._reward or regret is not self._regret:
            for value in (reward, regret):
                if type(value) is not np.ndarray or value.dtype != _FLOAT or value.shape != self._shape:
                    expectation = f"float64 of shape {self._shape}, got {_describe_type(value)}"
                    raise PlayError(f"the environment's reward and regret must be {expectation}")
            self._reward = reward
            self._regret = regret
        if (shape := self._costs_shape) is not None and getattr(feedback.costs, "shape", None) != shape:
            raise PlayError(
                f"the environment has budgets, so its feedback must include costs= of shape {shape}, got "
                f"{_describe_type(feedback.costs)}"
            )
        return feedback


def _collect_slates(lists: IntArray | None) -> set[tuple[int, ...]]:
    """Return the feasible slates as a set, which is empty if all slates are allowed."""
    if lists is None:
        return set()
    return {tuple(row) for row in lists.tolist()}


@kernel
def find_invalid_arm(action: IntArray, n_arms: int, least: int) -> int:
    """Return the index of the first action outside least..K-1, or -1."""
    invalid = 0
    for b in range(action.size):
        invalid |= (action[b] < least) | (action[b] >= n_arms)
    if invalid:
        for b in range(action.size):
            if action[b] < least or action[b] >= n_arms:
                return b
    return -1


@kernel
def _find_repeated_arm(action: IntArray) -> int:
    """Return the first replication whose slate (M, B) contains an arm twice, or -1."""
    for b in range(action.shape[1]):
        for i in range(action.shape[0]):
            for j in range(i):
                if action[i, b] == action[j, b] and action[i, b] >= 0:
                    return b
    return -1


def compute_context_shape(problem: Problem, size: int) -> tuple[int, ...] | None:
    """Return the shape of a context: (d, K, B), (d, B), or (m, B) if sparse; None without contexts."""
    if problem.context is None:
        return None
    lanes = (problem.n_learners or 1, size) if problem.context_per_learner else (size,)
    if problem.context.sparse:
        return (problem.context.max_nonzeros or 1, *lanes)
    d = problem.context.n_features
    if problem.context.per_arm:
        return (d, problem.n_arms, *lanes)
    return (d, *lanes)


def _describe_type(value: object) -> str:
    if isinstance(value, np.ndarray):
        return f"{value.dtype} of shape {value.shape}"
    return repr(type(value))
