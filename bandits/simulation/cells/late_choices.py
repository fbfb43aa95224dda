"""Check of the attributes that were inferred for late rewards: the probe compares an object around its choices."""

from dataclasses import dataclass
from typing import Any

from ...errors import PlayError
from ...protocol import Agent, Feedback, IntArray
from ..checking.choice_state import ChoiceState
from ..delays.round_state import find_user_agent, read_array_state
from ..plain.agent import PlainAgent
from ..plain.learner import PlainLearners


def watch_choices(wrapper: Agent, agent: Agent) -> Agent:
    """Return a wrapper of an agent, inside the check if the agent has a user's class without ``remembers``."""
    user = find_user_agent(agent)
    if user is None:
        return wrapper
    if isinstance(user, PlainAgent | PlainLearners):
        holder, state = user.objects_of(0)[0], user.read_choice_state()
    else:
        holder, state = user, read_array_state(user)
    return wrapper if state.is_declared else _WatchedChoices(wrapper, holder, state)


@dataclass
class _WatchedChoices:
    """Wraps an agent, and refuses a choice that changes the user's object, ``holder``, in an unforeseen way."""

    agent: Agent
    holder: object
    state: ChoiceState

    def act(self, t: int, context: Any = None) -> IntArray:
        if t == 1:  # which may also learn logged rounds
            return self.agent.act(t, context)

        before = self.state.freeze(self.holder)
        action = self.agent.act(t, context)
        self.state.compare(self.holder, before)
        if self.state.refusal:
            raise PlayError(self.state.refusal)
        return action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        self.agent.update(t, action, feedback)
