"""The rounds of a built-in environment, computed in advance for all arms, for replications that play alone.

A built-in environment for one learner whose round can be captured depends on no earlier play. So its own kernels can
play every arm in every round of a stretch, and a replication then looks up the arm that it has chosen.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any, NamedTuple

import numpy as np

from ...fast_paths import stands_for
from ...feedback_graph import Revealed
from ...interfaces import SupportsRoundKernel, supports
from ...numerics.arrays import FloatArray, IntArray
from ...numerics.call_table import CallTable, can_run_call_tables, run_rows
from ...numerics.capture import ROUND, Capture, capture_turns, launch
from ...numerics.global_generators import GlobalGenerators
from ...numerics.kernels import lean_kernel
from ...protocol import Environment, Feedback
from ...registry import is_built_in_module
from ..captured_round import has_capture, is_capturable, launch_step
from ..checking.validation import compute_context_shape
from ..lanes import list_extras
from ..lone_lanes import Lanes
from ..plain.agent import Policies

_MAX_NUMBERS = 2**20  # in the tables of a stretch
_DRAWS_PER_ROUND = 800  # so many rewards or observations take as long as the fixed cost of a round in lockstep
_DRAWS_PER_SWITCH = 100  # and so many as long as the switches to a replication's global generators in that round


class _Tables(NamedTuple):
    """The results of n rounds for K arms in B replications. A play reveals at most D arms.

    Attributes:
        first: The first round, (1,).
        contexts: (B, n, ..), or empty.
        rewards, regrets: (B, n K).
        counts: The number of arms that a play reveals, (B, n K); empty unless the agent takes observations.
        arms, values: These arms and their observations, (B, n K D).
    """

    first: IntArray
    contexts: FloatArray
    rewards: FloatArray
    regrets: FloatArray
    counts: IntArray
    arms: IntArray
    values: FloatArray


class _TableLane:
    """A `Lane` that looks its rounds up. The entries of a memoryview are Python's numbers, and are fast to read."""

    generators: GlobalGenerators | None = None

    def __init__(self, tables: _Tables, lane: int, n_arms: int, depth: int, extras: Mapping[str, Any]) -> None:
        self.observes = tables.contexts.size > 0
        self._first = memoryview(tables.first)
        self._contexts = tables.contexts[lane]
        self._rewards, self._regrets, self._counts, self._arms, self._values = (memoryview(x[lane]) for x in tables[2:])
        self._n_arms = n_arms
        self._depth = depth
        self._extras = extras

    def observe(self, values: dict[str, Any]) -> Any:
        return self._contexts[values["t"] - self._first[0]]

    def step(self, values: dict[str, Any]) -> tuple[float, float]:
        play = (values["t"] - self._first[0]) * self._n_arms + values["arm"]
        if self._depth:
            start = play * self._depth
            seen = slice(start, start + self._counts[play])
            values["observations"] = dict(zip(self._arms[seen], self._values[seen]))  # noqa: B905  # faster
        if self._extras:
            values |= self._extras
        return self._rewards[play], self._regrets[play]


def compute_rounds_ahead(environment: Environment, policies: Policies, size: int, horizon: int) -> Lanes | None:
    """Return the lanes of a built-in environment; None if its round cannot be captured, or has too many outcomes.

    Args:
        environment: An environment for one learner.
        policies: The objects that play it.
        size: Number of lanes B.
        horizon: Number of rounds.
    """
    problem = environment.problem
    used = len(policies.objects)
    reveals = problem.has_side_observations and "observations" in policies.learn.call.names
    if not is_built_in_module(type(environment).__module__) or not (route := _find_step(environment, reveals)):
        return None
    step, depth = route
    draws = problem.n_arms * (1 + depth)
    if (
        draws * size > _DRAWS_PER_ROUND + _DRAWS_PER_SWITCH * used * any(policies.generators)
        or not can_run_call_tables()
    ):
        return None

    depth *= reveals
    context_shape = (compute_context_shape(problem, size) or (0, size))[:-1]
    rounds = min(horizon, 1 + _MAX_NUMBERS // (used * (2 * draws + int(np.prod(context_shape)))))
    tables = _allocate_tables(used, rounds, problem.n_arms, depth, context_shape)
    if (call_table := _capture_all_arms(environment, step, size, tables)) is None:
        return None

    lanes = [_TableLane(tables, lane, problem.n_arms, depth, policies.learn.returned) for lane in range(used)]
    return Lanes(lanes, prepare=partial(_fill_tables, call_table, tables), max_rounds=rounds)


def _find_step(environment: Environment, reveals: bool) -> tuple[Callable[[IntArray], Feedback], int] | None:
    """Return the step to capture, and the most side observations that it draws for a play."""
    problem = environment.problem
    if supports(environment, SupportsRoundKernel) and problem.context is None and not reveals:
        kernel = environment.round_kernel() if stands_for(environment, "round_kernel") else None
        if kernel is not None:
            return partial(launch_step, kernel, None), 0
    if not has_capture(environment) or not is_capturable(environment):
        return None
    graph = problem.feedback_graph
    return partial(environment.step, ROUND), 0 if graph is None else max(1, graph.max_degree)


def _allocate_tables(lanes: int, rounds: int, n_arms: int, depth: int, context_shape: tuple[int, ...]) -> _Tables:
    plays = rounds * n_arms
    return _Tables(
        first=np.zeros(1, dtype=np.int64),
        contexts=np.empty((lanes, rounds, *context_shape)),
        rewards=np.empty((lanes, plays)),
        regrets=np.empty((lanes, plays)),
        counts=np.empty((lanes, plays if depth else 0), dtype=np.int64),
        arms=np.empty((lanes, plays * depth), dtype=np.int64),
        values=np.empty((lanes, plays * depth)),
    )


def _capture_all_arms(
    environment: Environment, step: Callable[[IntArray], Feedback], size: int, tables: _Tables
) -> CallTable | None:
    """Capture a round that plays one arm after the other; None if it has extras, or needs Python."""
    problem = environment.problem
    action = np.full(size, -1)
    play = np.zeros(1, dtype=np.int64)  # the column of the tables
    extras = {}

    def play_arm() -> None:
        feedback = step(action)
        extras.update(list_extras(feedback, problem))
        launch(_store_play, play, feedback.reward, feedback.regret, tables.rewards, tables.regrets)
        if tables.counts.size:
            revealed = feedback.revealed(problem, action)
            launch(_store_observations, play, revealed, tables.counts, tables.arms, tables.values)

    with Capture() as capture:
        context = environment.observe(ROUND)
        if context is not None:
            flat = tables.contexts.reshape(*tables.contexts.shape[:2], -1)
            launch(_store_context, tables.first, ROUND, context if context.ndim == 3 else context[:, None], flat)
        capture_turns(partial(_take_next_arm, tables.first, problem.n_arms, action, play, ROUND), play_arm)

    call_table = CallTable(capture.launches)
    return None if extras or any(item.in_python for item in call_table.launches) else call_table


def _fill_tables(call_table: CallTable, tables: _Tables, rounds: range) -> None:
    tables.first[0] = rounds.start
    _run_rounds(call_table.rows, call_table.words, rounds.start, rounds.stop)


@lean_kernel
def _run_rounds(table: IntArray, words: IntArray, start: int, stop: int) -> None:
    for t in range(start, stop):
        run_rows(table, words, t, 0)


@lean_kernel
def _take_next_arm(first: IntArray, n_arms: int, action: IntArray, play: IntArray, t: int) -> int:
    """Write the next arm into all lanes, and return t; after the last arm, return 0 and begin again."""
    arm = action[0] + 1 if action[0] + 1 < n_arms else -1
    for b in range(action.size):
        action[b] = arm
    play[0] = (t - first[0]) * n_arms + arm
    return t if arm >= 0 else 0


@lean_kernel
def _store_context(first: IntArray, t: int, context: FloatArray, contexts: FloatArray) -> None:
    """Copy a context (d, K, B) into its round of (B, n, d K)."""
    d, n_arms, _ = context.shape
    for b in range(len(contexts)):
        for i in range(d):
            for k in range(n_arms):
                contexts[b, t - first[0], i * n_arms + k] = context[i, k, b]


@lean_kernel
def _store_play(
    play: IntArray, reward: FloatArray, regret: FloatArray, rewards: FloatArray, regrets: FloatArray
) -> None:
    for b in range(len(rewards)):
        rewards[b, play[0]] = reward[b]
        regrets[b, play[0]] = regret[b]


@lean_kernel
def _store_observations(
    play: IntArray, revealed: Revealed, counts: IntArray, arms: IntArray, values: FloatArray
) -> None:
    start = play[0] * (arms.shape[1] // counts.shape[1])
    for b in range(len(counts)):
        counts[b, play[0]] = revealed.count[b]
        for n in range(revealed.count[b]):
            arms[b, start + n] = revealed.arms[n, b]
            values[b, start + n] = revealed.values[n, b]
