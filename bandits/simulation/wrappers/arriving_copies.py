"""Copies of a single-learner agent where only some learners play in a round: one who arrives, or the active ones.

A copy counts only the rounds in which it plays, and so behaves like a lone agent. These counts differ between
replications, and an agent has one round for its whole batch. So each copy of each replication is an object of its own,
built on first use. A round takes one Python call for each play in each replication.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from itertools import groupby
from operator import itemgetter
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...errors import PlayError, with_location
from ...interfaces import SupportsPendingPlays, supports
from ...numerics.arrays import FloatArray, IntArray
from ...numerics.streams import Streams
from ...problem_features import BATCHED_FEEDBACK, Layer, RoundValue
from ...protocol import Agent, Feedback, Problem
from ..checking.validation import RoundValidator
from ..delays.round_state import RoundState
from .single_learner import make_streams, narrow_feedback, narrow_problem

ARRIVING_COPIES = Layer(
    "playing as copies that arrive one at a time",
    BATCHED_FEEDBACK | {RoundValue.ENVIRONMENT_COLUMNS},
    {
        RoundValue.ANSWERS: "such copies play until the horizon. Use arrival='all', or a class for one learner",
        RoundValue.AGENT_COLUMNS: "such copies have no common round. Use arrival='all', or a class for one learner",
    },
)
INACTIVE_COPIES = Layer(
    "playing as copies that are not always active",
    ARRIVING_COPIES.carries,
    {
        RoundValue.ANSWERS: "such copies play until the horizon. Use a class for one learner",
        RoundValue.AGENT_COLUMNS: "such copies have no common round. Use a class for one learner",
    },
)

_LANES = 2  # the smallest batch; the second lane repeats the first


class _Pending(NamedTuple):
    """A play whose reward has not arrived: its feedback, and the state of the agent's round."""

    feedback: Feedback
    notes: list[NDArray[Any]]


class _Copy:
    """One agent in one replication, with the number of rounds that it has played."""

    def __init__(self, agent: Agent, problem: Problem, replication: int, selection: _OneLane) -> None:
        self.agent = agent
        self.selection = selection
        self.rounds = 0
        self.horizon = problem.horizon or math.inf
        self.context: NDArray[Any] | None = None
        self.round_state = RoundState(agent, problem)
        self.validator = RoundValidator(problem, _LANES, replication, copies=_LANES)
        self.played = None
        if supports(agent, SupportsPendingPlays):
            self.played = agent.played

    def call(self, method: Callable[..., Any], *arguments: Any) -> Any:
        """Call a method of the agent in the copy's own round."""
        try:
            return method(self.rounds, *arguments)
        except (LookupError, ArithmeticError) as error:
            if self.rounds <= self.horizon:
                raise
            raise PlayError(
                f"{with_location(error)}. The learner has arrived {self.rounds} times, more than its horizon of "
                f"{self.horizon} expected plays: let it play up to problem.max_plays rounds, or use arrival='cyclic'"
            ) from error


class ArrivingCopies:
    """Lets the copies of the learners that are due play; actions and rewards are (N, B).

    Args:
        build: Constructs the agent, as ``build(problem, streams)``.
        problem: The multi-agent problem.
        streams: Random streams of the batch.
        owner: The copy that plays for each learner, (N,).

    Attributes:
        agent: The first copy of the first replication, for checks of its class.
        round: The environment's present round.
    """

    def __init__(
        self, build: Callable[[Problem, Streams], Agent], problem: Problem, streams: Streams, owner: IntArray
    ) -> None:
        assert problem.inbox is not None
        self._build = build
        self._problem = problem
        self._streams = streams
        self._owner = owner
        self._inbox = problem.inbox

        self.round = 0
        self._copies: dict[tuple[int, int], _Copy] = {}  # by number and lane
        self._playing: list[tuple[int, int]] = []  # the learner and the lane of each play of this round
        self._pending: dict[tuple[int, int, int], _Pending] = {}  # by round, learner and lane
        self._action = np.zeros((owner.size, streams.size), dtype=np.int64)
        self.agent = self._find_copy(0, 0).agent

    def act(self, t: int, context: Any = None) -> IntArray:
        """Return the arms of the learners that are due. The entries of the other learners mean nothing."""
        is_new_round = t != self.round
        if is_new_round:
            self._begin_round(t)
        for learner, lane in self._playing:
            self._choose_arm(learner, lane, context, is_new_round)
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let the copies learn from the rewards that are due."""
        for learner, lane in self._playing:
            self._pending[t, learner, lane] = self._save_play(learner, lane, feedback)

        plays = self._inbox.collect(t, action, feedback.reward)
        for learner, lane, play_round, arm, reward in zip(*(field.tolist() for field in plays[:-1]), strict=True):
            self._learn(self._find_copy(learner, lane), self._pending.pop((play_round, learner, lane)), arm, reward)

    def play_in_turn(self, t: int, context: Any, play: Callable[[int, IntArray, IntArray], FloatArray]) -> IntArray:
        """Play round t in place of `act` and `update`: one learner after the other, each with its reward at once."""
        if t == self.round:  # asked again: every learner has played
            return self._action

        self._begin_round(t)
        for learner, plays in groupby(self._playing, key=itemgetter(0)):
            lanes = [lane for _, lane in plays]
            for lane in lanes:
                self._choose_arm(learner, lane, context, True)
            reward = play(t, np.array([learner]), self._action[learner, None])[0]
            for lane in lanes:
                pending = self._save_play(learner, lane, None)
                self._learn(self._find_copy(learner, lane), pending, self._action[learner, lane], reward[lane])
        return self._action

    def _begin_round(self, t: int) -> None:
        self.round = t
        learners, lanes = np.nonzero(self._problem.mask_idle(t, self._action) >= 0)
        self._playing = list(zip(learners.tolist(), lanes.tolist(), strict=True))

    def _choose_arm(self, learner: int, lane: int, context: Any, is_new_round: bool) -> None:
        copy = self._find_copy(learner, lane)
        copy.rounds += is_new_round
        copy.selection.learner = learner
        copy.context = None if context is None else copy.selection.select(context, self._problem.context_per_learner)
        self._action[learner, lane] = copy.validator.action(copy.call(copy.agent.act, copy.context))[0]

    def _learn(self, copy: _Copy, pending: _Pending, arm: int, reward: float) -> None:
        pending.feedback.reward[:] = reward
        if self._inbox.is_delayed:
            copy.round_state.remind(copy.rounds, pending.notes)
        copy.call(copy.agent.update, np.full(_LANES, arm), pending.feedback)

    def _save_play(self, learner: int, lane: int, feedback: Feedback | None) -> _Pending:
        """Return what a copy will need to learn from this round. A play in turn has no ``feedback``."""
        copy = self._find_copy(learner, lane)
        arm = np.full(_LANES, self._action[learner, lane])
        if copy.played is not None:
            copy.played(copy.rounds, arm)

        notes = []
        if self._inbox.is_delayed:
            notes = [note.copy() for note in copy.round_state.notes(copy.context, arm)]
        copy.context = None
        copy_feedback = Feedback(np.empty(_LANES), np.full(_LANES, np.nan))
        if feedback is not None:
            copy_feedback = narrow_feedback(self._problem, feedback, copy_feedback, copy.selection)
        return _Pending(copy_feedback, notes)

    def _find_copy(self, learner: int, lane: int) -> _Copy:
        """Return the copy that plays for a learner in a replication; build it if it is new."""
        number = int(self._owner[learner])
        if (number, lane) not in self._copies:
            replication = self._streams.first + lane
            streams = make_streams(self._streams.seed, replication * self._owner.size + number, _LANES, used=1)
            selection = _OneLane(self, learner, lane)
            problem = narrow_problem(self._problem, selection)
            # The layers are checked with the first copy, so that no warning is repeated.
            layer = ARRIVING_COPIES if self._problem.active_learners is None else INACTIVE_COPIES
            problem = problem.replace(layers=()) if self._copies else problem.add_layer(layer)
            if problem.horizon is not None and self._problem.arrival_share is not None:
                shares = self._problem.arrival_share[self._owner == number]
                expected_plays = math.ceil(round(problem.horizon * shares.sum(), 6)) or 1
                max_plays = problem.horizon * (1 if self._problem.active_learners is None else shares.size)
                problem = problem.replace(horizon=expected_plays, max_plays=max_plays)
            self._copies[number, lane] = _Copy(self._build(problem, streams), problem, replication, selection)
            streams.agent.earliest = streams.ties.earliest = 1
        return self._copies[number, lane]


@dataclass
class _OneLane:
    """The `LaneSelection` of one copy: its replication and its latest learner, in the environment's present round."""

    copies: ArrivingCopies
    learner: int
    lane: int

    def select(self, values: NDArray[Any], has_learners: bool) -> NDArray[Any]:
        if has_learners:
            values = values[..., self.learner, :]
        return values[..., self.lane : self.lane + 1].repeat(_LANES, axis=-1)

    def find_round(self, t: int) -> int:
        return self.copies.round
