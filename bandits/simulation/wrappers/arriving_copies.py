"""Copies of a single-learner agent where one learner arrives in each round.

A copy counts only the rounds in which it plays, and so behaves like a lone agent. These counts differ between
replications, and an agent has one round for its whole batch. So each copy of each replication is an object of its own,
built on first use. A round takes one Python call for each replication, however many learners there are.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ...errors import PlayError, with_location
from ...interfaces import SupportsPendingPlays, supports
from ...numerics.arrays import IntArray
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

_LANES = 2  # the smallest batch; the second lane repeats the first


class _Pending(NamedTuple):
    """A play whose reward has not arrived: its feedback, and the state of the agent's round."""

    feedback: Feedback
    notes: list[NDArray[Any]]


class _Copy:
    """One agent in one replication, with the number of rounds that it has played."""

    def __init__(self, agent: Agent, problem: Problem, replication: int) -> None:
        self.agent = agent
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
    """Lets the copy of the arriving learner play; actions and rewards are (N, B).

    Args:
        build: Constructs the agent, as ``build(problem, streams)``.
        problem: The multi-agent problem.
        streams: Random streams of the batch.
        owner: The copy that plays for each learner, (N,).

    Attributes:
        agent: The first copy of the first replication, for checks of its class.
        round: The environment's present round.
        arriving_learner: As in the problem.
    """

    def __init__(
        self, build: Callable[[Problem, Streams], Agent], problem: Problem, streams: Streams, owner: IntArray
    ) -> None:
        assert problem.arriving_learner is not None
        assert problem.inbox is not None
        self._build = build
        self._problem = problem
        self._streams = streams
        self._owner = owner
        self.arriving_learner = problem.arriving_learner
        self._inbox = problem.inbox

        self.round = 0
        self._copies: dict[tuple[int, int], _Copy] = {}  # by number and lane
        self._playing: list[_Copy] = []  # in this round, by lane
        self._pending: dict[tuple[int, int], _Pending] = {}  # by round and lane
        self._action = np.zeros((owner.size, streams.size), dtype=np.int64)
        self.agent = self._find_copy(0, 0).agent

    def act(self, t: int, context: Any = None) -> IntArray:
        """Return the arm of each replication's arriving learner, in all rows."""
        if t != self.round:
            self.round = t
            self._playing = [self._find_copy(learner, lane) for lane, learner in enumerate(self.arriving_learner(t))]
            for copy in self._playing:
                copy.rounds += 1

        for lane, copy in enumerate(self._playing):
            copy.context = None if context is None else _select_lane(context, lane)
            self._action[:, lane] = copy.validator.action(copy.call(copy.agent.act, copy.context))[0]
        return self._action

    def update(self, t: int, action: IntArray, feedback: Feedback) -> None:
        """Let the copies learn from the rewards that are due."""
        for lane, copy in enumerate(self._playing):
            self._pending[t, lane] = self._save_play(copy, lane, feedback)

        plays = self._inbox.collect(t, action, feedback.reward)
        for learner, lane, play_round, arm, reward in zip(*plays[:-1], strict=True):
            copy = self._find_copy(learner, lane)
            pending = self._pending.pop((play_round, lane))
            pending.feedback.reward[:] = reward
            if self._inbox.is_delayed:
                copy.round_state.remind(copy.rounds, pending.notes)
            copy.call(copy.agent.update, np.full(_LANES, arm), pending.feedback)

    def _save_play(self, copy: _Copy, lane: int, feedback: Feedback) -> _Pending:
        """Return what a copy will need to learn from this round."""
        arm = np.full(_LANES, self._action[0, lane])
        if copy.played is not None:
            copy.played(copy.rounds, arm)

        notes = []
        if self._inbox.is_delayed:
            notes = [note.copy() for note in copy.round_state.notes(copy.context, arm)]
        copy.context = None
        empty_feedback = Feedback(np.empty(_LANES), np.full(_LANES, np.nan))
        copy_feedback = narrow_feedback(self._problem, feedback, empty_feedback, _OneLane(self, lane))
        return _Pending(copy_feedback, notes)

    def _find_copy(self, learner: int, lane: int) -> _Copy:
        """Return the copy that plays for a learner in a replication; build it if it is new."""
        number = int(self._owner[learner])
        if (number, lane) not in self._copies:
            replication = self._streams.first + lane
            streams = make_streams(self._streams.seed, replication * self._owner.size + number, _LANES, used=1)
            problem = narrow_problem(self._problem, _OneLane(self, lane))
            # The layers are checked with the first copy, so that no warning is repeated.
            problem = problem.replace(layers=()) if self._copies else problem.add_layer(ARRIVING_COPIES)
            if problem.horizon is not None and self._problem.arrival_share is not None:
                expected_plays = problem.horizon * self._problem.arrival_share[self._owner == number].sum()
                problem = problem.replace(horizon=math.ceil(round(expected_plays, 6)) or 1, max_plays=problem.horizon)
            self._copies[number, lane] = _Copy(self._build(problem, streams), problem, replication)
            streams.agent.earliest = streams.ties.earliest = 1
        return self._copies[number, lane]


class _OneLane(NamedTuple):
    """The `LaneSelection` of one copy: its replication, in the environment's present round."""

    copies: ArrivingCopies
    lane: int

    def select(self, values: NDArray[Any], has_learners: bool) -> NDArray[Any]:
        if has_learners:
            values = values[..., self.copies.arriving_learner(self.copies.round)[self.lane], :]
        return _select_lane(values, self.lane)

    def find_round(self, t: int) -> int:
        return self.copies.round


def _select_lane(values: NDArray[Any], lane: int) -> NDArray[Any]:
    """Return one replication of an array (.., B) as a batch of the smallest size."""
    return values[..., lane : lane + 1].repeat(_LANES, axis=-1)
