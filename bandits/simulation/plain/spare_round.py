"""One round on a spare environment, which shows what the feedback holds before an agent is built."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from types import SimpleNamespace

import numpy as np

from ...interfaces import SupportsBegin, SupportsWatch, supports
from ...numerics.streams import Streams
from ...protocol import Environment, IntArray, Problem
from ..lanes import list_extras

_LANES = 2


def find_extra_names(build: Callable[[Streams], Environment], seed: int, horizon: int) -> frozenset[str]:
    """Return the names of the extras in the first round of the first replications: the same for every batch."""
    with suppress(Exception):  # the environment may need its agent; a true fault shows again in the run
        environment = build(Streams(seed, _LANES))
        if supports(environment, SupportsBegin):
            environment.begin(horizon)
        problem = environment.problem
        if problem.box is not None and supports(environment, SupportsWatch):
            environment.watch(SimpleNamespace(point=np.tile(problem.box.mean(axis=1, keepdims=True), _LANES)))

        environment.observe(1)
        return frozenset(list_extras(environment.step(1, choose_spare_action(problem, _LANES)), problem))
    return frozenset()


def choose_spare_action(problem: Problem, size: int) -> IntArray:
    """Return a valid action for round 1 of a batch of this size, after ``observe``."""
    absent = np.zeros((problem.n_arms, 1), dtype=np.bool_) if problem.absent is None else problem.absent(1)
    if problem.n_places is not None:
        return problem.best_list(np.ones((problem.n_arms, size)) - absent)
    shape = (size,) if problem.n_learners is None else (problem.n_learners, size)
    return np.full(shape, absent.argmin(axis=0), dtype=np.int64)
