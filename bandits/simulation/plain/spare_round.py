"""The action of a spare round, which shows what an environment's feedback holds before an agent is built."""

from __future__ import annotations

import numpy as np

from ...protocol import IntArray, Problem


def choose_spare_action(problem: Problem, size: int, t: int = 1) -> IntArray:
    """Return a valid action for round t of a batch of this size, after ``observe``."""
    absent = np.zeros((problem.n_arms, 1), dtype=np.bool_) if problem.absent is None else problem.absent(t)
    if problem.n_places is not None:
        return problem.best_list(np.ones((problem.n_arms, size)) - absent)
    shape = (size,) if problem.n_learners is None else (problem.n_learners, size)
    return np.full(shape, absent.argmin(axis=0), dtype=np.int64)
