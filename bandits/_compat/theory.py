"""Adapters for the solvers of linear programs."""

from __future__ import annotations

from ..numerics.arrays import FloatArray, IntArray
from ..theory.simplex_batch import Program, State, new_room, solve_listed


def solve_lanes(
    program: Program, state: State, means: FloatArray, lanes: IntArray, allocation: FloatArray, status: IntArray
) -> int:
    """`solve_listed` with room of its own."""
    return solve_listed(program, state, new_room(state), means, lanes, allocation, status)
