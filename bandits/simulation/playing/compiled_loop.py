"""Compiled simulation loop: many rounds in one call, if both agent and environment provide kernels.

A round costs Python five microseconds, however few replications play it. Here the four calls of a round are compiled
into one loop. The loop calls the same kernels in the same order, so the bits are the same. The loop also records the
checkpoints that it passes: returning to Python for a checkpoint takes as long as a hundred rounds of a small batch.

Where a round is many kernels, as with contexts or an LP, a `CapturedRound` fuses the kernels that the four methods
launch.

Two wrappers stay inside the loop. The loop itself translates shuffled arms, between ``act`` and ``step``. A constant
delay is captured as a part of ``update``.
"""

from __future__ import annotations

from abc import abstractmethod
from bisect import bisect_left, bisect_right
from functools import cache, partial
from time import perf_counter
from typing import Any, NamedTuple, Protocol

import numpy as np

from ...fast_paths import is_built_in, stands_for
from ...feedback_graph import Revealed
from ...interfaces import SupportsRecommendation, SupportsRejection, SupportsRoundKernel, SupportsRoundKernels, supports
from ...numerics.arrays import FloatArray, IntArray, empty
from ...numerics.capture import can_call_addresses
from ...numerics.kernels import count_pulls, inline, kernel, unsigned
from ...protocol import Agent, Environment, Feedback, RoundKernels
from ..checking.validation import RoundValidator, find_invalid_arm
from ..delays.agent import DelayedAgent
from ..recording.record import Record, Rows, add_round
from ..wrappers.shuffled_arms import Shuffled
from .captured_round import CapturedRound, DelayedKernels, LastingKernels, SupportsCapture, is_capturable

_WORK_PER_CALL = 2**23  # rounds times arms times lanes: some milliseconds, after which Ctrl-C is handled
_FIRST_CAPTURED_ROUNDS = 16  # such a round may take milliseconds, so the length of later calls follows the clock
_SECONDS_PER_CALL = 0.2
_NO_STOPS = np.zeros(2, dtype=np.int64)  # for kernels that never stop for Python
_NOT_SHUFFLED = np.zeros((0, 0), dtype=np.int64)
_NO_ROWS = Rows(empty((0, 0)), empty((0, 0)), empty((0, 0)))


def is_worth_compiling(horizon: int, replications: int, size: int) -> bool:
    """Return whether compiling pays off: it takes a second, once, and saves a second in 200,000 rounds.

    Runs with few replications gain the most and are often repeated, so their threshold is lower.
    """
    batches = -(-replications // size)
    return horizon * batches >= (10_000 if replications <= 256 else 200_000)


class SupportsRevealingKernel(Protocol):
    """An environment with side observations whose round can be compiled into the loop."""

    @abstractmethod
    def revealing_kernel(self, revealed: Revealed) -> partial[Any] | None:
        """Return a kernel like ``round_kernel`` that also writes the side observations into ``revealed``."""


class _Outcome(NamedTuple):
    """The arrays that the loop writes: the latest round, with the environment's arms, and `Record.totals`."""

    played: IntArray
    reward: FloatArray
    regret: FloatArray
    total_reward: FloatArray
    total_regret: FloatArray
    pulls: IntArray


class CompiledLoop:
    """Plays many rounds of a batch in one call.

    Args:
        environment: An environment with ``round_kernel``.
        agent: An agent with ``round_kernels``. A `CapturedRound` is given as both.
        n_arms: Number of arms K.
        size: Number of replications B.
        record: Adds up the rounds.
        validator: Raises the error for an invalid action.
        order: With shuffled arms, the environment's arm for each arm of the agent, (K, B).
    """

    def __init__(
        self,
        environment: SupportsRoundKernel,
        agent: SupportsRoundKernels,
        n_arms: int,
        size: int,
        record: Record,
        validator: RoundValidator,
        order: IntArray = _NOT_SHUFFLED,
    ) -> None:
        self._environment = environment
        has_revealing_kernel = supports(environment, SupportsRevealingKernel)
        self._can_reveal = has_revealing_kernel and stands_for(environment, "revealing_kernel")
        self._agent = agent
        self._n_arms = n_arms
        self._validator = validator
        self._record = record
        self._has_no_step = False
        self._kernels: RoundKernels | None = None
        self._captured = agent if isinstance(agent, CapturedRound) else None
        self._order = order

        self._played = np.zeros(size, dtype=np.int64)
        self._last_feedback = Feedback(empty(size), empty(size))
        self._rounds_per_call = max(1, _WORK_PER_CALL // (n_arms * size))
        if self._captured is not None:
            self._rounds_per_call = min(self._rounds_per_call, _FIRST_CAPTURED_ROUNDS)

    @staticmethod
    def of(
        environment: Environment, agent: Agent, size: int, record: Record, validator: RoundValidator
    ) -> CompiledLoop | None:
        """Return the compiled loop; None unless agent and environment have kernels, and a round plays one arm."""
        kernels = find_kernels(environment, agent)
        if kernels is None:
            return None
        order = _NOT_SHUFFLED
        if isinstance(agent, Shuffled):
            order = agent.get_order()
        return CompiledLoop(*kernels, environment.problem.n_arms, size, record, validator, order)

    def play(self, t: int, checkpoint: int, recorded: tuple[int, ...] = ()) -> int:
        """Play the rounds after round t.

        Args:
            t: The last round that was played.
            checkpoint: The round to play up to, at most.
            recorded: All checkpoints. Rows before the last round played are written into `Record.unwritten`.

        Returns:
            The last round played; t if the agent or the environment has no kernel for the next round.
        """
        if self._has_no_step:
            return t

        last = min(checkpoint, t + self._rounds_per_call)
        if not isinstance(self._kernels, LastingKernels):
            self._kernels = self._agent.round_kernels(last)
        kernels = self._kernels
        if kernels is None:
            return t
        step = self._find_step_kernel(kernels)
        if step is None:
            self._has_no_step = True  # asking the agent again in every round would cost more than the round
            return t

        passed_checkpoints = np.array(recorded[bisect_right(recorded, t) : bisect_left(recorded, last)], dtype=np.int64)
        captured = self._captured
        has_lists = captured is not None and captured.has_lists
        loop = _compile_loop(kernels.act.func, step.func, kernels.learn.func, has_lists)
        states = (kernels.act.args, step.args, kernels.learn.args)
        rows = self._record.unwritten or _NO_ROWS

        if captured is None:
            latest = self._last_feedback
            stops = _NO_STOPS
            played = self._played
        else:
            latest = captured.feedback
            stops = captured.stops
            played = captured.played
        arms = (self._n_arms, self._order, kernels.action)
        outcome = _Outcome(played, latest.reward, latest.regret, *self._record.totals)

        has_acted = captured is not None and captured.finish_act(t + 1)
        start = perf_counter()
        last_played: int = loop(*states, t, last, has_acted, *arms, outcome, passed_checkpoints, rows, stops)
        if last_played == t and stops[0]:  # `act` stopped halfway, so the Python loop must not restart the round
            return self.play(t, checkpoint, recorded)
        if last_played < last:
            passed_checkpoints = passed_checkpoints[passed_checkpoints < last_played]
            if not stops.any():
                self._validator.action(kernels.action)  # raises with the arm and the replication

        if captured is not None:
            rounds_per_second = (last_played - t) / max(perf_counter() - start, 1e-6)
            self._rounds_per_call = max(1, int(rounds_per_second * _SECONDS_PER_CALL))
            captured.finish_update(last_played)
        self._record.latest = latest.regret
        self._record.skip(len(passed_checkpoints))
        return last_played

    def _find_step_kernel(self, agent_kernels: RoundKernels) -> partial[Any] | None:
        """Return the environment's kernel, with side observations if the agent reads them."""
        if agent_kernels.revealed is None:
            return self._environment.round_kernel()
        if supports(self._environment, SupportsRevealingKernel) and self._can_reveal:
            return self._environment.revealing_kernel(agent_kernels.revealed)
        return None


def find_kernels(environment: Environment, agent: Agent) -> tuple[SupportsRoundKernel, SupportsRoundKernels] | None:
    """Return the objects that provide the environment's and the agent's kernels; None unless both are valid."""
    problem = environment.problem
    if problem.absent or problem.n_places or problem.n_learners:
        return None
    if supports(environment, SupportsRejection) or supports(agent, SupportsRecommendation):
        return None

    if isinstance(agent, Shuffled) and stands_for(agent, "get_order"):
        agent = agent.agent
    delayed = None
    if isinstance(agent, DelayedAgent) and stands_for(agent, "only_delays") and agent.only_delays():
        delayed = agent
        agent = delayed.agent

    if _has_capture(agent) and _has_capture(environment) and is_capturable(environment) and can_call_addresses():
        captured = CapturedRound(environment, delayed or agent)
        return captured, captured

    if problem.context:  # the kernels below never call `observe`
        return None
    if not supports(environment, SupportsRoundKernel) or not stands_for(environment, "round_kernel"):
        return None
    if not supports(agent, SupportsRoundKernels) or not stands_for(agent, "round_kernels"):
        return None
    if delayed is None:
        return environment, agent
    if is_built_in(agent.round_kernels) and can_call_addresses():  # a user's `update` cannot be captured
        return environment, DelayedKernels(agent, delayed)
    return None


def _has_capture(holder: object) -> bool:
    """Return whether ``is_capturable`` is trusted. Only built-in code is known to follow the rules of a capture."""
    if not supports(holder, SupportsCapture):
        return False
    return is_built_in(holder.is_capturable) and stands_for(holder, "is_capturable")


@inline
def _translate_arms(order: IntArray, action: IntArray, played: IntArray) -> None:
    """Write the agent's arms (B,) as the environment numbers them."""
    if order.size:
        for b in range(action.size):
            played[b] = order[unsigned(action[b]), b]
    else:
        for b in range(action.size):
            played[b] = action[b]


@cache
def _compile_loop(act: Any, step: Any, learn: Any, has_lists: bool) -> Any:
    """Compile the loop around three kernels. The loop returns the last round that it has played.

    The loop ends before a round whose action is invalid or whose ``act`` sets ``stops[0]``, and after a round whose
    ``learn`` sets ``stops[1]``. With ``has_acted``, ``action`` already holds the choice of the first round.
    """

    def play_rounds(
        act_args: Any, step_args: Any, learn_args: Any, start_round: int, last: int, has_acted: bool, n_arms: int,
        order: IntArray, action: IntArray, outcome: _Outcome, checkpoints: IntArray, rows: Rows, stops: IntArray,
    ) -> int:  # fmt: skip  # arguments in rows that belong together
        played, reward, regret, total_reward, total_regret, pulls = outcome
        row = 0
        for t in range(start_round + 1, last + 1):
            if t > start_round + 1 or not has_acted:
                act(*act_args, t, action)
            if stops[0] or find_invalid_arm(action, n_arms, 0) >= 0:
                return t - 1
            _translate_arms(order, action, played)
            step(*step_args, t, played, reward, regret)
            add_round(reward, regret, total_reward, total_regret)
            if pulls.size:
                count_pulls(played, pulls)
            learn(*learn_args, t, action, reward, None)
            if row < checkpoints.size and t == checkpoints[row]:
                for b in range(action.size):
                    rows.reward[row, b] = total_reward[b]
                    rows.regret[row, b] = total_regret[b]
                    rows.gap[row, b] = regret[b]
                row += 1
            if stops[1]:
                return t
        return last

    # Counting references to the arrays takes a quarter of a short round, but numba needs the counting for typed lists.
    return kernel(play_rounds) if has_lists else inline(play_rounds)
