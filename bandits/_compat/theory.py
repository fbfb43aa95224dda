"""Adapters for the solvers of linear programs."""

from __future__ import annotations

from typing import Any

from numba.extending import overload

from ..numerics.arrays import FloatArray, IntArray
from ..numerics.kernels import kernel
from ..theory.simplex import LabelArray, Work, solve_in_work
from ..theory.simplex_batch import Program, State, new_room, solve_listed


def solve_lanes(
    program: Program, state: State, means: FloatArray, lanes: IntArray, allocation: FloatArray, status: IntArray
) -> int:
    """Call `solve_listed` with a newly allocated workspace."""
    return solve_listed(program, state, new_room(state), means, lanes, allocation, status)


@kernel
def _solve_in_arrays(
    matrix: FloatArray, transposed: FloatArray, tableau: FloatArray, basic: LabelArray, nonbasic: LabelArray,
    age: IntArray, lower: FloatArray, cost: FloatArray,
    rates: FloatArray, x: FloatArray, d: FloatArray, weight: FloatArray, c: FloatArray, y: FloatArray,
) -> int:  # fmt: skip  # arguments in rows that belong together
    return solve_in_work(
        matrix, transposed, lower, cost, age, Work(tableau, basic, nonbasic, x, d, c, y, rates, weight)
    )


def solve(*values: Any, **named: Any) -> int:
    """Call the simplex kernel with the 6 arguments of version 0.2.0, or the 14 of 0.1.0; in Python and in kernels."""
    function: Any = solve_in_work if len(values) + len(named) == 6 else _solve_in_arrays
    return int(function.machine_code(*values, **named))


@overload(solve)  # type: ignore[untyped-decorator]  # numba has no types
def _solve_in_kernels(*values: Any) -> Any:
    function: Any = solve_in_work if len(values) == 6 else _solve_in_arrays

    def call(*values: Any) -> Any:
        return function(*values)

    return call
