"""The set-up of the simulation loop: record, checks and compiled loop, and the round and remedy of an error."""

import math
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, field
from typing import Any

import numpy as np

from ...errors import PlayError, location_of, with_location
from ...errors.doubts import add_doubt, set_opening
from ...network.marks import LOST_MARKS
from ...protocol import Agent, Environment, Traits
from ..checking.validation import RoundValidator
from ..recording.agent_log import AgentLog
from ..recording.identification import Answers
from ..recording.record import Record
from .checked_record import CheckedRecord
from .compiled_loop import CompiledLoop
from .guards import Guards, Observe, check_contexts, guard_round
from .loop import play
from .stretches import Stretches
from .unbatched import REMEDY, has_scalar_reward, takes_array_for_number


@dataclass
class Batch:
    """An environment and an agent that play B replications together, once.

    Attributes:
        size: Number of replications B.
        checkpoints: Rounds to record, increasing; the last one is the horizon.
        extras, agent_log: The further columns of the `Record`.
        guards: The settings of the checks.
        t: The latest round that has begun.
        compiled_rounds: Number of rounds that the compiled loop has played.
    """

    environment: Environment
    agent: Agent
    _: KW_ONLY
    size: int
    checkpoints: Sequence[int]
    extras: Iterable[str] = ()
    agent_log: AgentLog | None = None
    guards: Guards = field(default_factory=Guards)
    t: int = field(default=0, init=False)
    compiled_rounds: int = field(default=0, init=False)

    def play(
        self,
        *,
        compiled: bool = False,
        in_stretches: bool = False,
        at_checkpoint: Callable[[int], object] = lambda t: None,
        stops: Iterable[int] | None = None,
    ) -> dict[str, Any]:
        """Play up to the last checkpoint, or until all replications have recommended an arm.

        Args:
            compiled: Compile the whole loop if agent and environment have kernels. Never changes a result.
            in_stretches: Let a plain agent play in `Stretches` where it can. Never changes a result either.
            at_checkpoint: Called with the round at each checkpoint.
            stops: If given, only these checkpoints need a call of ``at_checkpoint`` right after their round.

        Returns:
            The arrays of `Record.log`.

        Raises:
            PlayError: The agent or the environment raised, or returned something of the wrong shape, type or range.
                The error's ``t`` is the round.
        """
        environment, agent, size = self.environment, self.agent, self.size
        answers = Answers.of(agent, environment, size)
        record = Record(environment, size, len(self.checkpoints), self.extras, answers, self.agent_log)
        validator = RoundValidator(environment.problem, size, self.guards.first)
        checked_record = CheckedRecord(record, answers, environment, validator, self.checkpoints, at_checkpoint)

        observe = self._follow_rounds(environment.observe)
        if environment.problem.context is not None:
            observe = check_contexts(observe, validator, checked_record)
        act, step, update = guard_round(agent.act, agent.update, environment, validator, size, self.guards)
        play_compiled = self._compile_rounds(record, validator, stops) if compiled else None
        if in_stretches and play_compiled is None and answers is None:
            play_compiled = self._stretch_rounds(record, validator, stops)

        with _begin_opening(), self._explain_errors(record, checked_record):
            play(observe, act, step, update, checked_record, play_compiled)

        network = environment.problem.network
        if self.guards.warns and network is not None and network._arm_marks.are_lost:
            add_doubt(LOST_MARKS)
        return record.log()

    def _follow_rounds(self, observe: Observe) -> Observe:
        """Wrap ``observe``, the first call of a round, so that it updates `t` and ends the opening."""
        end_of_opening: float = self.guards.opening

        def begin_round(t: int) -> Any:
            nonlocal end_of_opening
            self.t = t
            if t > end_of_opening:
                end_of_opening = math.inf
                set_opening(False)
            return observe(t)

        return begin_round

    def _compile_rounds(
        self, record: Record, validator: RoundValidator, stops: Iterable[int] | None
    ) -> Callable[[int], int] | None:
        """Return a function that plays from a round to the next stop in the compiled loop; None without kernels."""
        checkpoints = tuple(self.checkpoints)
        compiled_loop = CompiledLoop.of(self.environment, self.agent, self.size, record, validator, checkpoints)
        if compiled_loop is None:
            return None
        ends = self._list_ends(record, stops)

        def play_compiled(t: int) -> int:
            self.t = compiled_loop.play(t, ends[bisect_right(ends, t)])
            self.compiled_rounds += self.t - t
            return self.t

        return play_compiled

    def _stretch_rounds(
        self, record: Record, validator: RoundValidator, stops: Iterable[int] | None
    ) -> Callable[[int], int] | None:
        """Return a function that plays from a round to the next checkpoint in stretches; None if lockstep is needed."""
        stretches = Stretches.of(self.environment, self.agent, self.size, record, validator, self.checkpoints)
        if stretches is None:
            return None
        ends = sorted({*self._list_ends(record, stops), self.guards.opening})

        def play_stretches(t: int) -> int:
            self.t = t + 1  # the round of an error
            set_opening(t < self.guards.opening)
            self.t = stretches.play(t, ends)
            return self.t

        return play_stretches

    def _list_ends(self, record: Record, stops: Iterable[int] | None) -> Sequence[int]:
        """Return the rounds after which agent and environment must not play on before the checkpoint is written."""
        return self.checkpoints if stops is None or not record.is_capturable else (*stops, self.checkpoints[-1])

    @contextmanager
    def _explain_errors(self, record: Record, checked_record: CheckedRecord) -> Iterator[None]:
        """Turn any error into a `PlayError` with the round, and with the remedy if the mistake is a known one."""
        try:
            yield
        except PlayError as error:
            if remedy := _suggest_remedy(self.environment, checked_record.last_feedback, record):
                raise PlayError(f"{error}. {remedy}", t=self.t) from error
            if error.t is None:
                error.t = self.t
            raise
        except (Exception, SystemExit) as error:  # sys.exit() in a user's class must not end the worker
            if takes_array_for_number(self.environment, error):
                raise PlayError(
                    f"the environment uses an array as a single number{location_of(error)}, but actions and draws have "
                    f"an entry for each replication. {REMEDY}",
                    t=self.t,
                ) from error
            raise PlayError(with_location(error), t=self.t) from error


@contextmanager
def _begin_opening() -> Iterator[None]:
    """Begin the opening rounds, and end them with the block at the latest."""
    set_opening(True)
    try:
        yield
    finally:
        set_opening(False)


def _suggest_remedy(environment: Environment, feedback: object, record: Record) -> str | None:
    """Return the remedy for a failed play, if the environment's feedback shows a known mistake."""
    if has_scalar_reward(feedback):
        return REMEDY
    if np.isnan(record.totals[1]).any() and not Traits.of(environment).regret_unknown:
        return "If regret is unknown, set regret_unknown = True on the environment's class"
    return None
