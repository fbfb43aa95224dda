"""An agent with a warm start: it learns the logged rounds before its first choice, and counts them as rounds."""

import contextvars
from collections.abc import Callable
from typing import Any

from ...errors import PlayError, UnsupportedProblem
from ...numerics.capture import ROUND, call_later
from ...protocol import Agent, Feedback, IntArray
from ..captured_round import CapturedRound, _AgentCalls
from ..delays.agent import DelayedAgent


class WarmStarted:
    """Wraps an agent whose round t + n is the environment's round t.

    Args:
        agent: The agent.
        rounds: The number n of logged rounds.
        teach: Lets the agent learn the logged rounds. A plan builds many agents that never play, so the first
            choice calls this function.
        may_refuse: Whether the logged rounds may show that the agent cannot learn them.
    """

    def __init__(self, agent: Agent, rounds: int, teach: Callable[[], object], may_refuse: bool) -> None:
        self.agent = agent
        self.rounds = rounds
        self.may_refuse = may_refuse
        self._teach: Callable[[], object] | None = teach
        self.update_shift = rounds
        if isinstance(agent, DelayedAgent):  # the delays follow the environment's clock
            agent.shift_updates(rounds)
            self.update_shift = 0

    @property
    def has_learnt(self) -> bool:
        """Whether the agent has learnt the logged rounds."""
        return self._teach is None

    def learn_history(self) -> None:
        """Let the agent learn the logged rounds, unless it has."""
        if self._teach is not None:
            teach, self._teach = self._teach, None
            contextvars.copy_context().run(teach)  # a play sets whether the opening is over

    def act(self, t: int, context: Any = None) -> IntArray:
        """Choose as the agent does."""
        try:
            self.learn_history()
        except UnsupportedProblem as refusal:  # of a round or replication that the plan has not tried
            raise PlayError(str(refusal)) from refusal
        return self.agent.act(t + self.rounds, context)

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let the agent learn."""
        self.agent.update(t + self.update_shift, action, feedback)


class WarmStartedRound(CapturedRound):
    """The `CapturedRound` of the agent inside a `WarmStarted`, whose launches get the agent's round."""

    def __init__(self, started: WarmStarted, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._started = started

    def _find_agent_calls(self, last: int) -> _AgentCalls | None:
        started = self._started
        if not started.has_learnt or (calls := super()._find_agent_calls(last + started.rounds)) is None:
            return None

        def delay_call(rounds: int, method: Callable[..., Any]) -> Callable[..., Any]:
            return lambda *arguments: call_later(rounds, lambda t: method(*arguments), ROUND)

        act, update = delay_call(started.rounds, calls.act), delay_call(started.update_shift, calls.update)
        return calls._replace(act=act, update=update)
