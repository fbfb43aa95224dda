"""Kernels that call one method of all objects. They cut its arguments out of a batch's arrays, as `arguments` does."""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
from numba import types
from numba.typed import Dict

from ....numerics.arrays import FloatArray, IntArray
from ....numerics.capture import launch
from ....numerics.kernels import kernel
from ....protocol import Feedback, Problem
from ...lanes import list_extras
from ...plain.calls import Method
from ...plain.offers import CONTEXT_ROLES, is_returned
from ..class_compiler import ClassCompiler
from ..kinds import FEEDBACK, FLOAT, INT, NONE, Kind, describe, make_array_kind
from ..memory import get_shape
from ..refusal import NotCompilable, locate_refusals
from ..rules.arrays import as_numeric, assign, copy_in_c_order, transpose
from ..rules.indexing import wrap_index
from ..subset import apply, unwrap
from ..terms import NOTHING, Term, call, convert, in_order, make_intrinsic, require_equal, split, untag
from .compiled_objects import LANE, LEARNER, RECORD, SCOPE, Callee


class Inputs(NamedTuple):
    """The arrays of a round, (.., B) or (.., N, B), from which arguments are cut; None where a method needs none."""

    action: Any = None
    reward: Any = None
    context: Any = None
    absent: Any = None
    revealed: Any = None  # count, arms and values


class LaneLoop(NamedTuple):
    """The calls of one method in a round.

    Attributes:
        callee: The method.
        roles: The role of each argument.
        context_axes: The number of axes of one object's context.
        unfilled: The roles, such as costs, that the environment does not return, and whose default is None.
    """

    callee: Callee
    roles: tuple[str, ...]
    context_axes: int
    unfilled: tuple[str, ...]

    @staticmethod
    def of(cls: type, method: Method, problem: Problem) -> LaneLoop | None:
        """Return the loop of a method; None if the method takes a value that only Python's adapter can cut."""
        roles = (*method.call.positional, *method.call.keywords.values())
        context = problem.context
        context_axes = 0 if context is None or context.sparse else 1 + context.per_arm
        optional = [role for role in ("costs", "observations") if method.returned.get(role, role) is None]
        unfilled = tuple(role for role in optional if not is_returned(role, problem))
        loop = LaneLoop(Callee(cls, method.name, tuple(method.call.keywords)), roles, context_axes, unfilled)

        plays_one_arm = problem.box is None and problem.n_places is None
        has_known_roles = len(unfilled) == len(method.returned) and loop._list_kinds().keys() >= set(roles)
        return loop if plays_one_arm and has_known_roles else None

    def _list_kinds(self) -> dict[str, Kind]:
        kinds = {"t": INT, "arm": INT, "reward": FLOAT, "observations": types.DictType(INT, FLOAT)}
        kinds |= {"arms": make_array_kind(INT, 1), "available": types.List(INT), "absent": types.List(INT)}
        if self.context_axes:
            kinds |= dict.fromkeys(CONTEXT_ROLES, make_array_kind(FLOAT, self.context_axes))
            kinds["chosen_features"] = make_array_kind(FLOAT, 1)
        return kinds | dict.fromkeys(self.unfilled, NONE)

    def compile(self, compiler: ClassCompiler) -> Term:
        """Compile the method, and return a term with the kind of its result."""
        return self.callee.compile(compiler, *map(self._list_kinds().get, self.roles))

    def gather(
        self, problem: Problem, t: int, context: Any, action: IntArray, feedback: Feedback | None = None
    ) -> Inputs:
        """Return the arrays of an agent's round that the method needs."""
        absent = None
        if "available" in self.roles or "absent" in self.roles:
            absent = np.zeros((problem.n_arms, 1), dtype=np.bool_) if problem.absent is None else problem.absent(t)
            absent = np.broadcast_to(absent, (*absent.shape[:-1], action.shape[-1])).copy()
        if CONTEXT_ROLES.isdisjoint(self.roles):
            context = None
        if feedback is None:
            return Inputs(context=context, absent=absent)

        for role in self.unfilled:
            if role in list_extras(feedback, problem):
                raise NotCompilable(
                    f"{role} that come only in some rounds are not compiled: return them in every round"
                )

        has_graph = "observations" in self.roles and problem.has_side_observations
        revealed = feedback.revealed(problem, action)[:3] if has_graph else None
        return Inputs(action, feedback.reward, context, absent, revealed)

    def launch(
        self, compiler: ClassCompiler, t: int, table: IntArray, inputs: Inputs, *outputs: Any, by_learner: bool = False
    ) -> None:
        """Call the method of the objects in a table, except for those whose single arm is -1.

        Args:
            compiler: The compiler of the objects.
            t: The round.
            table: The objects: see `CompiledObjects.add_objects`.
            inputs: The arrays of the round.
            outputs: An array for each part of the method's result.
            by_learner: Whether the objects are learners, whose outputs are (N, B).
        """
        launch(compiler.build_once(_build_kernel, self, by_learner), t, table, tuple(inputs), outputs)


def split_result(result: Term, n_outputs: int) -> list[Term]:
    """Return the parts of a method's result: one value, a pair, or the fields of a `Feedback`."""
    result = unwrap(result)
    if result.family == FEEDBACK:
        return [unwrap(part) for part in split(untag(result))]
    if result.family == "tuple" and n_outputs > 1:
        return [unwrap(part) for part in split(result)]
    return [result]


def _build_kernel(compiler: ClassCompiler, loop: LaneLoop, by_learner: bool) -> Callable[..., None]:
    @make_intrinsic
    def is_idle(learner: Term, lane: Term, inputs: Term) -> Term:
        action = Inputs(*split(inputs)).action
        has_single_arm = action.ndim == 1 + by_learner
        return call(operator.lt, _Position(learner, lane).take(action, 0) if has_single_arm else 0, 0)

    @make_intrinsic
    @locate_refusals(getattr(loop.callee.cls, loop.callee.name))
    def call_method(scope: Term, record: Term, learner: Term, lane: Term, t: Term, inputs: Term, outputs: Term) -> Term:
        position = _Position(learner, lane)
        arguments = position.cut_arguments(loop, t, Inputs(*split(inputs)))
        result = loop.callee.call(compiler, scope, record, *arguments)
        targets = split(outputs)
        parts = zip(targets, split_result(result, len(targets)), strict=False)
        writes = [position.put(target, part, target.ndim - 1 - by_learner) for target, part in parts]
        return in_order(result, *writes, compiler.leave())

    def call_all_objects(t: int, table: IntArray, inputs: tuple[Any, ...], outputs: tuple[Any, ...]) -> None:
        for i in range(len(table)):
            learner, lane = table[i, LEARNER], table[i, LANE]
            if not is_idle((learner, lane, inputs)):
                call_method((table[i, SCOPE], table[i, RECORD], learner, lane, t, inputs, outputs))

    return kernel(call_all_objects)


class _Position(NamedTuple):
    """The place of one object in the arrays of a batch."""

    learner: Term
    lane: Term

    def _index(self, array: Term, own_axes: int) -> tuple[Term, ...]:
        lengths = split(get_shape(array))[own_axes:]
        indices = [
            call(wrap_index, index, length) for index, length in zip(self[-len(lengths) :], lengths, strict=True)
        ]
        return (*[call(slice, None, None)] * own_axes, *indices)

    def take(self, array: Term, own_axes: int) -> Term:
        """Return a view of the object's part of an array."""
        return call(operator.getitem, array, self._index(array, own_axes))

    def put(self, array: Term, value: Term, own_axes: int) -> Term:
        """Write the object's part of an array."""
        value = as_numeric(value)
        if value.ndim != own_axes or (array.dtype == INT and value.dtype == FLOAT):
            expected = describe(self.take(array, own_axes).kind)
            raise NotCompilable(f"a result that may be {describe(value.kind)} is not compiled: return {expected}")
        if not own_axes:
            return call(operator.setitem, array, self._index(array, 0), convert(value, array.dtype))

        target = self.take(array, own_axes)
        return in_order(require_equal(get_shape(target), get_shape(value), "another shape"), assign(target, value))

    def cut_arguments(self, loop: LaneLoop, t: Term, inputs: Inputs) -> list[Term]:
        """Return the arguments of a method. No code is written for the terms that the method does not take."""
        values = {"t": t} | dict.fromkeys(loop.unfilled, NOTHING)
        if "arms" in loop.roles:
            values["arms"] = copy_in_c_order(self.take(inputs.action, 1))
        elif inputs.action.kind != NONE:
            values["arm"] = convert(self.take(inputs.action, 0), INT)
        if inputs.reward.kind != NONE:
            values["reward"] = convert(self.take(inputs.reward, 0), FLOAT)

        if inputs.context.kind != NONE:
            if inputs.context.dtype != FLOAT:
                raise NotCompilable(f"contexts of type {inputs.context.dtype} are not compiled: return float64")
            view = self.take(inputs.context, loop.context_axes)
            values["context"] = values["features"] = copy_in_c_order(view)
            values["arm_features"] = transpose(values["context"])
            if "chosen_features" in loop.roles:
                values["chosen_features"] = copy_in_c_order(apply(operator.getitem, transpose(view), values["arm"]))
        if inputs.absent.kind != NONE:
            values["absent"] = call(_list_arms, self.take(inputs.absent, 1), True)
            values["available"] = call(_list_arms, self.take(inputs.absent, 1), False)
        if inputs.revealed.kind != NONE:
            values["observations"] = call(_collect_observations, *map(self.take, split(inputs.revealed), (0, 1, 1)))
        return [values[role] for role in loop.roles]


@kernel
def _list_arms(is_absent: Any, wanted: bool) -> list[int]:
    return [arm for arm in range(len(is_absent)) if is_absent[arm] == wanted]


@kernel
def _collect_observations(count: int, arms: IntArray, values: FloatArray) -> Any:
    observations = Dict.empty(INT, FLOAT, n_keys=count)
    for i in range(count):
        observations[arms[i]] = values[i]
    return observations
