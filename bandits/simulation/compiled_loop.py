"""Compiled simulation loop: many rounds in one call, if both agent and environment provide kernels.

A round costs Python five microseconds, however few replications play it. Here the four calls of a round are compiled
into one loop. It calls the same kernels in the same order, so the bits are the same.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any

from ..interfaces import SupportsRecommendation, SupportsRejection, SupportsRoundKernel, SupportsRoundKernels, supports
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
        validator: Raises the error for an invalid action.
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
        """Return the compiled loop; None unless both have kernels, and a round is only an arm and its reward."""
        problem = environment.problem
        if problem.context or problem.absent or problem.n_places or problem.n_learners:
            return None
        if supports(environment, SupportsRejection) or supports(agent, SupportsRecommendation):
            return None
        if not supports(environment, SupportsRoundKernel) or _is_outdated(environment, "round_kernel"):
            return None
        if not supports(agent, SupportsRoundKernels) or _is_outdated(agent, "round_kernels"):
            return None
        return CompiledLoop(environment.round_kernel, agent.round_kernels, problem.n_arms, size, record, validator)

    def play(self, t: int, checkpoint: int) -> int:
        """Play on after round t, up to the checkpoint at most; return the last round played, t if the agent cannot."""
        last = min(checkpoint, t + self._most_rounds)
        if (agent := self._agent(last)) is None:
            return t
        step = self._environment()
        loop = _compose(agent.act.func, step.func, agent.learn.func)
        if not loop(agent.act.args, step.args, agent.learn.args, t, last, self._n_arms, agent.action, *self._outcome):
            self._validator.action(agent.action)  # raises, with the arm and the replication
        self._record.latest = self._outcome[1]
        return last


def _is_outdated(holder: Any, name: str) -> bool:
    """Return whether a subclass or the object overrides another method, which the kernels of this one would skip."""
    replaced = {attribute for attribute, value in getattr(holder, "__dict__", {}).items() if callable(value)}
    for cls in type(holder).__mro__:
        if name in vars(cls):
            return any(hasattr(cls, attribute) for attribute in replaced)
        replaced |= {attribute for attribute in vars(cls) if method(cls, attribute) and not attribute.startswith("__")}
    return True  # no class defines it, so nothing says which methods it stands for


@cache
def _compose(act: Any, step: Any, learn: Any) -> Any:
    """The loop around three kernels. It returns False as soon as an action is no arm."""

    @inline  # saves numba's reference counting of the arrays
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
