"""An agent whose rewards arrive late, in batches, or never.

In the round in which rewards arrive, the agent learns from them one after the other, in the order of their plays. Fast
agents take them all at once, with ``learn_each``. For the others, `update` is called for the first reward that arrived
in each replication, then for the second, and so on. Replications without one stay as they are
(`bandits.simulation.delays.masked_update`). An agent that needs more of the old round than action and feedback gets it
back first (`bandits.simulation.delays.round_state`).

The second way alone would do, and is what lets an agent of two methods play. But it takes a call for each reward that
the unluckiest replication gets in a round, where ``learn_each`` takes one.

Where an arm is replaced by a new one, the agent forgets the old one (`bandits.simulation.delays.arm_reset`), and
rewards of the old one that are on their way are lost. With batches, it hears of a new arm at the end of the batch, as
of all else.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from ...numerics.arrays import FloatArray, IntArray
from ...numerics.streams import Streams
from ...protocol import Agent, Feedback, Problem, method
from .arm_reset import Renewal
from .masked_update import Withheld
from .queues import OneByOne, Parcel, Post, Together
from .round_state import Reminder
from .schedule import Arrivals

__all__ = ["Late"]


class Late:
    """Plays as an agent does whose rewards arrive late.

    Args:
        agent: The agent.
        problem: What it plays.
        arrivals: When rewards arrive.
        streams: Random streams of the batch; delays are drawn from ``delay``.
        horizon: Last round: what would arrive later is forgotten.
        renewed: `Environment.renewed`, if arms are replaced.

    Attributes:
        agent: The agent.
    """

    def __init__(
        self,
        agent: Agent,
        problem: Problem,
        arrivals: Arrivals,
        streams: Streams,
        horizon: int,
        renewed: Callable[[int], IntArray | None] | None = None,
    ) -> None:
        self.agent, self._every = agent, arrivals.batch_every
        self._reminder = Reminder(agent, problem)
        self._learn_each = None if self._reminder.needed else learns_each(agent)
        in_turns = self._learn_each is None or self._every > 1 or renewed is not None
        self._post: Post = (
            Together(arrivals, streams.delay, horizon)
            if arrivals.together
            else OneByOne(arrivals, streams.delay, horizon, in_turns=in_turns)
        )
        self._withheld = Withheld(agent, problem, streams.size)
        self._played = method(agent, "played")
        self._context: Any = None
        if answer := method(agent, "answer"):
            self.answer = answer
        self._regret = np.full(streams.size, np.nan)  # for the log alone
        self._lists = problem.n_places is not None
        self._renewed, self._lane = renewed, np.arange(streams.size)
        self._renewal = None if renewed is None else Renewal(agent, problem, streams.size)

    def act(self, t: int, context: Any = None) -> IntArray:
        """Choose as the agent does: int64, shape (B,)."""
        self._context = context
        if self._renewed is not None and self._renewal is not None:
            if (arm := self._renewed(t)) is not None:
                self._renewal.replaced(arm)
            if (t - 1) % self._every == 0:
                self._renewal.forget()
        return self.agent.act(t, context)

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Send the reward off, and let the agent learn from those that arrive in this round."""
        if self._played is not None:
            self._played(t, action)
        self._send(t, action, feedback)
        if t % self._every:
            return
        if self._renewal is not None:
            self._renewal.forget()
        if self._learn_each is not None:
            self._learn_all(t, self._learn_each)
            return
        for then, parcel in self._receive(t):
            self._update(then, parcel)

    def _send(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Send a play off, with notes of all that its update will need; they are taken off again from the end."""
        notes = self._reminder.notes(self._context, action)
        if feedback.observations is not None and self._learn_each is None:
            notes.append(feedback.observations)
        if self._renewal is not None:
            notes.append(self._renewal.times[action, self._lane])
        if self._lists:
            notes.append(action)
        self._post.send(t, action[0] if self._lists else action, feedback.reward, notes)

    def _receive(self, t: int) -> Iterator[tuple[int, Parcel]]:
        """What arrives in round t, and the round that it counts for.

        Rewards of a batch count as those of its rounds: an agent that draws random numbers needs different ones.
        """
        for turn, parcel in enumerate(self._post.receive(t)):
            if self._renewal is not None:
                parcel = self._of_present_arms(parcel, self._renewal.times)
            if self._lists:
                parcel = parcel._replace(action=parcel.notes[-1], notes=parcel.notes[:-1])
            yield min(t - self._every + 1 + turn, t), parcel

    def _learn_all(self, t: int, learn_each: Callable[..., None]) -> None:
        """Hand over what arrives; all that counts for round t in one call, so each has a random number of its own."""
        last: list[tuple[IntArray, FloatArray, IntArray | None]] = []
        for then, (action, reward, _, arrived, lanes) in self._receive(t):
            if arrived is not None:
                lanes = np.flatnonzero(arrived)
                action, reward = action[lanes], reward[lanes]
            if then < t:
                learn_each(then, action, reward, lanes)
            else:
                last.append((action, reward, lanes))
        if len(last) == 1:
            learn_each(t, *last[0])
        elif last:
            plays = [(action, reward, self._lane if lanes is None else lanes) for action, reward, lanes in last]
            learn_each(t, *(np.concatenate(parts) for parts in zip(*plays, strict=True)))

    def _update(self, t: int, parcel: Parcel) -> None:
        """Call `update` for at most one play of each replication."""
        action, reward, notes, arrived, _ = parcel
        feedback = Feedback(reward, self._regret, *self._reminder.remind(t, notes))
        if self._lists and arrived is not None and feedback.observations is not None:
            feedback.observations[:, ~arrived] = np.nan  # as if nobody had looked
        if arrived is None or self._lists:
            self.agent.update(t, action, feedback)
        else:
            self._withheld.update(t, action, feedback, arrived)

    def _of_present_arms(self, parcel: Parcel, times: IntArray) -> Parcel:
        """Without the rewards of arms that were replaced after the play."""
        *notes, then = parcel.notes
        present = then == times[parcel.action, self._lane]
        arrived = present if parcel.arrived is None else present & parcel.arrived
        return parcel._replace(notes=notes, arrived=None if arrived.all() else arrived)


def learns_each(agent: Agent) -> Callable[..., None] | None:
    """The agent's ``learn_each``; None if it has none, or an `update` that was written after it."""
    for cls in type(agent).__mro__:
        if "learn_each" in vars(cls):
            return agent.learn_each  # type: ignore[attr-defined,no-any-return]  # optional
        if "update" in vars(cls):
            return None
    return None
