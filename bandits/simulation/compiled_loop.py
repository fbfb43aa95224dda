"""Compiled simulation loop: many rounds in one call, if both agent and environment provide kernels.

A round costs Python five microseconds, however few replications play it. Here the four calls of a round are compiled
into one loop. It calls the same kernels in the same order, so the bits are the same.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from ..numerics.arrays import FloatArray, IntArray, empty
from ..numerics.kernels import count_pulls, inline
from ..protocol import Agent, Environment, RoundKernels, method
from .record import Record, add_round
from .validation import RoundValidator, first_invalid

_WORK_OF_A_CALL = 2**23  # rounds times arms times lanes: some milliseconds, after which Ctrl-C is heard


def is_worth_compiling(horizon: int, replications: int, size: int) -> bool:
    """Whether a cell gains enough: the loop takes a second to compile, once, and saves that in 200,000 rounds.

    Few replications gain most of their time, and are played again and again, so shorter horizons will do for them.
    """
    batches = -(-replications // size)
    return horizon * batches >= (10_000 if replications <= 256 else 200_000)


class CompiledLoop:
    """Plays the rounds between two checkpoints of a batch.

    Args:
        environment: Its ``round_kernel``.
        agent: Its ``round_kernels``.
        n_arms: Number of arms K.
        size: Number of replications B.
        record: Adds up the rounds.
        validator: Says what is wrong with an action.
    """

    def __init__(
        self,
        environment: Callable[[], Any],
        agent: Callable[[int], RoundKernels | None],
        n_arms: int,
        size: int,
        record: Record,
        validator: RoundValidator,
    ) -> None:
        self._environment = environment
        self._agent = agent
        self._n_arms = n_arms
        self._validator = validator
        self._record = record
        self._outcome = (empty(size), empty(size), *record.totals)
        self._most_rounds = max(1, _WORK_OF_A_CALL // (n_arms * size))

    @staticmethod
    def of(
        environment: Environment, agent: Agent, size: int, record: Record, validator: RoundValidator
    ) -> CompiledLoop | None:
        """None unless both have kernels, and a round is no more than an arm and its reward."""
        problem = environment.problem
        if problem.context or problem.absent or problem.n_places or problem.n_learners:
            return None
        if method(environment, "refuse") or method(agent, "answer"):
            return None
        step = _unless_overridden(environment, "round_kernel")
        player = _unless_overridden(agent, "round_kernels")
        return CompiledLoop(step, player, problem.n_arms, size, record, validator) if step and player else None

    def play(self, t: int, checkpoint: int) -> int:
        """Play on after round t, up to the checkpoint at most; return the last round played, t if the agent cannot."""
        last = min(checkpoint, t + self._most_rounds)
        if (agent := self._agent(last)) is None:
            return t
        step = self._environment()
        loop = _compose(agent.act.func, step.func, agent.learn.func)
        if not loop(agent.act.args, step.args, agent.learn.args, t, last, self._n_arms, agent.action, *self._outcome):
            self._validator.action(agent.action)
        self._record.latest = self._outcome[1]
        return last


def _unless_overridden(holder: Any, name: str) -> Any:
    """The method of this name; None if a subclass or the object replaces another method, which kernels would skip."""
    replaced = {attribute for attribute, value in getattr(holder, "__dict__", {}).items() if callable(value)}
    for cls in type(holder).__mro__:
        if name in vars(cls):
            return None if any(hasattr(cls, attribute) for attribute in replaced) else method(holder, name)
        replaced |= {attribute for attribute in vars(cls) if method(cls, attribute) and not attribute.startswith("__")}
    return None


@cache
def _compose(act: Any, step: Any, learn: Any) -> Any:
    """The loop around three kernels. It returns False as soon as an action is no arm."""

    @inline  # so that nobody counts references to the arrays
    def play_rounds(
        of_act: Any, of_step: Any, of_learn: Any, before: int, last: int, n_arms: int, action: IntArray,
        reward: FloatArray, regret: FloatArray, total_reward: FloatArray, total_regret: FloatArray, pulls: IntArray,
    ) -> bool:  # fmt: skip  # arguments in rows that belong together
        for t in range(before + 1, last + 1):
            act(*of_act, t, action)
            if first_invalid(action, n_arms, 0) >= 0:
                return False
            step(*of_step, t, action, reward, regret)
            add_round(reward, regret, total_reward, total_regret)
            if pulls.size:
                count_pulls(action, pulls)
            learn(*of_learn, t, action, reward, None)
        return True

    return play_rounds
