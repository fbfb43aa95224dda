"""Base of agents that solve the linear program (LP) of the regret lower bound at their estimated means."""

from __future__ import annotations

import numpy as np

from bandits import checks
from bandits.numerics.kernels import count_pulls
from bandits.numerics.streams import Streams
from bandits.protocol import BoolArray, Feedback, FloatArray, IntArray, Problem
from bandits.theory.information_lp import Kind, WarmSimplex

from ._pooled import PooledPolicy
from ._side_information import warn_of_dense_cost
from ._sparse_program import SparseSolver

__all__ = ["BoolArray", "ProgramPolicy"]


class ProgramPolicy(PooledPolicy):
    """Pooled estimates, and the allocation that the lower-bound LP prescribes for them.

    Args:
        gap_floor: Floor on the estimated gaps in the linear program, relative to
            ``max(1, largest mean - smallest mean)``.

    Attributes:
        pulls: How often each arm was played, int64 (K, B).
        allocation: Last solution of each lane: plays per unit of log t, 0 for the leader, (K, B).
        solver: The programs of all lanes.
        program: Which one is solved where the leader does not see itself: the exact (Graves-Lai) or the linear one.
    """

    program: Kind = "graves_lai"

    def __init__(self, problem: Problem, streams: Streams, *, gap_floor: float = 1e-6) -> None:
        checks.within("gap_floor", gap_floor, "(0, 1)")
        super().__init__(problem, streams)
        shape = self.mean.shape
        self.pulls = np.zeros(shape, dtype=np.int64)
        self.allocation = np.zeros(shape)
        self.solver = self._new_solver(gap_floor)
        self._some_unseen = bool(self.side.visible.any() and not self.side.visible.all())

    def _new_solver(self, gap_floor: float) -> WarmSimplex | SparseSolver:
        """Return the solver of the programs: a dense one, which is fast enough to be exact in every round."""
        warn_of_dense_cost(self.n_arms, "solving the LP in each replication", shared=8, per_replication=3)
        return WarmSimplex(self.side.precision, self._action.size, gap_floor=gap_floor, kind=self.program)

    def solve(self, lanes: IntArray) -> None:
        """Bring the allocation of the listed lanes up to date, except for those in their opening."""
        if self._opening_goes_on:
            lanes = lanes[~self._in_opening[lanes]]
        self.solver.solve(self._estimates(), lanes, self.allocation)

    def _estimates(self) -> FloatArray:
        """Return the means for the LP, which needs a number for every arm: an unobservable one counts as the worst."""
        if not self._some_unseen:
            return self.mean
        visible = self.side.visible
        return np.where(visible[:, None], self.mean, self.mean[visible].min(axis=0))

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        count_pulls(action, self.pulls)
        super().update(t, action, feedback)
