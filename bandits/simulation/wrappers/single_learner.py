"""The problem, feedback and random streams of a single-learner agent inside a multi-agent problem."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import UnsupportedProblem
from ...feedback_graph import Revealed
from ...numerics.arrays import BoolArray
from ...numerics.streams import Streams
from ...problem import Population, SparseFeedback
from ...problem_features import DENSE_CONTEXTS, ONE_ARM_ONE_REWARD, Feature
from ...protocol import Feedback, Problem

_SEED_STEP = 0x9E3779B97F4A7C15  # 2^64 / golden ratio, as in Philox's key schedule: far from any seed that users choose
_PER_LEARNER = (
    ONE_ARM_ONE_REWARD
    | DENSE_CONTEXTS
    | {Feature.MULTI_AGENT, Feature.ARRIVING_LEARNERS, Feature.SLEEPING_ARMS, Feature.SPARSE_CONTEXTS}
    | {Feature.EPISODES, Feature.SIDE_OBSERVATIONS, Feature.UNCERTAIN_GRAPH, Feature.ROUND_INFO}
)


def make_streams(seed: int, first: int, size: int, used: int, family: int = 0) -> Streams:
    """Return streams for copies of an agent, independent of the run's own and of those of another ``family``."""
    return Streams((seed + (1 + family) * _SEED_STEP) % 2**64, size, first, used=used)


def narrow_problem(
    problem: Problem, select: Callable[[NDArray[Any], bool], NDArray[Any]], find_round: Callable[[int], int]
) -> Problem:
    """Return a multi-agent problem as a single learner sees it.

    Args:
        problem: The multi-agent problem.
        select: ``select(values, has_learners)`` turns an array (.., B), or (.., N, B), into one for the agent's lanes.
        find_round: Returns the environment's round for a round of the agent.

    Raises:
        UnsupportedProblem: The problem has parts that cannot be divided among learners.
    """
    if reason := problem.why_unsupported(_PER_LEARNER):
        raise UnsupportedProblem(f"playing as independent copies {reason}: use a multi-agent algorithm")

    def select_absent(absent: BoolArray) -> BoolArray:
        return absent if absent.shape[1:] == (1,) else select(absent, absent.ndim == 3)

    def select_best(best: NDArray[Any]) -> NDArray[Any]:
        return select(np.broadcast_to(best, (problem.n_learners or 1, np.shape(best)[-1])), True)

    def select_info(value: Any) -> Any:
        if not callable(value):
            return value
        return lambda t: select(value(find_round(t)), problem.context_per_learner)

    changes: dict[str, Any] = {field.name: field.default for field in dataclasses.fields(Population)}
    if (absent := problem.absent) is not None:
        changes["absent"] = lambda t: select_absent(absent(find_round(t)))
    if (best_action := problem.best_action) is not None:
        changes["best_action"] = lambda t: select_best(best_action(find_round(t)))
    if (graph_at := problem.graph_at) is not None:
        changes["graph_at"] = lambda t: graph_at(find_round(t))
    if problem.info is not None:
        changes["info"] = {name: select_info(value) for name, value in problem.info.items()}

    context = problem.context
    if context is not None and context.features is not None and context.features.shape[-1] > 1:
        changes["context"] = dataclasses.replace(context, features=select(context.features, False))
    return problem.replace(informed_action=None, best_single_arm=None, **changes)


def narrow_feedback(
    problem: Problem, feedback: Feedback, own: Feedback, select: Callable[[NDArray[Any]], NDArray[Any]]
) -> Feedback:
    """Return an agent's ``own`` feedback with its side observations, which ``select`` takes from those of all."""
    if not problem.has_side_observations:
        return own
    if isinstance(feedback, SparseFeedback) and feedback.lists is not None:
        lists = Revealed(*map(select, feedback.lists))
        return SparseFeedback(own.reward, own.regret, lists=lists, n_arms=problem.n_arms)

    assert feedback.observations is not None  # the loop has checked that
    return Feedback(own.reward, own.regret, select(feedback.observations))
