"""The loop of a plain agent: each replication plays a stretch of rounds alone, and the record follows.

In *lockstep*, all replications of a batch play a round before any plays the next. Such a round costs more than a simple
plain agent does. In a stretch, each of the user's objects gets the same calls in the same order, under the same global
generators. So the bits are the same, and only the order of the replications differs.
"""

import operator
from bisect import bisect_left, bisect_right
from collections.abc import Sequence
from enum import IntEnum
from time import perf_counter
from typing import Any, NamedTuple

import numpy as np

from ...errors import PlayError
from ...fast_paths import is_built_in, stands_for
from ...interfaces import SupportsRejection, supports
from ...numerics.global_generators import GeneratorTurns
from ...problem_features import DENSE_CONTEXTS, ONE_ARM_ONE_REWARD, Feature
from ...protocol import Agent, Environment, Problem
from ..checking.validation import RoundValidator
from ..lone_lanes import Lane, Lanes, SupportsLanes
from ..plain.agent import PlainAgent, Policies
from ..plain.calls import tracer
from ..plain.offers import CONTEXT_ROLES
from ..recording.record import Record
from .rounds_ahead import compute_rounds_ahead

_FEATURES = ONE_ARM_ONE_REWARD | DENSE_CONTEXTS | {Feature.SIDE_OBSERVATIONS}
_ROLES = CONTEXT_ROLES | {"t", "arm", "reward", "observations", "adjacency"}
_WHOLE_CONTEXT_ROLES = CONTEXT_ROLES - {"chosen_features"}
_MAX_PLAYS = 2**17  # rounds times lanes of a stretch
_WIDE_BATCH = 32  # with more lanes, lockstep is as fast or faster, unless it switches global generators
_SECONDS = 0.1  # of a stretch: between stretches, a task shows its progress, and may be stopped
_GROWTH = 8  # of the length, from one stretch to the next


class _Stage(IntEnum):
    """The calls of a round. In lockstep, all replications finish one call before any begins the next."""

    OBSERVE = 0
    CHOOSE = 1
    CHECK_ARM = 2
    STEP = 3
    UPDATE = 4


class _Failure(NamedTuple):
    """An error in a replication. Lockstep would have met the error with the least ``order`` first."""

    order: tuple[int, _Stage, bool, int]  # round, stage, whether a check of the results has raised it, and lane
    error: BaseException


class Stretches:
    """Plays stretches of rounds, and adds them to the record up to each checkpoint.

    Args:
        policies: The objects of a plain agent.
        lanes: The replications of the environment.
        problem: The environment's problem.
        size: Number of lanes B.
        record: Adds up the rounds.
        validator: Raises the errors of invalid arms and contexts.
        checkpoints: The rounds to record.
    """

    def __init__(
        self,
        policies: Policies,
        lanes: Lanes,
        problem: Problem,
        size: int,
        record: Record,
        validator: RoundValidator,
        checkpoints: Sequence[int],
    ) -> None:
        self._policies = policies
        self._lanes = lanes
        self._n_arms = problem.n_arms
        self._size = size
        self._record = record
        self._validator = validator
        self._checkpoints = checkpoints
        self._is_checkpoint = frozenset(checkpoints if problem.context is not None else ())

        self._select = policies.select.bind()
        self._learn = policies.learn.bind()
        self._graphs = None
        if "adjacency" in (*policies.select.call.names, *policies.learn.call.names):
            assert problem.feedback_graph is not None
            self._graphs = np.broadcast_to(problem.feedback_graph.adjacency(), (self._n_arms, self._n_arms, size))

        self._max_length = min(lanes.max_rounds, 1 + _MAX_PLAYS // size)
        self._length = 1
        self._first = 0  # round of the latest stretch
        self._rounds: list[int] = []  # of that stretch; cutting this list ends the loop of a lane, too
        self._plays = np.empty((3, 0, size))  # arms, rewards and regrets
        self._failures: list[_Failure] = []

    @staticmethod
    def of(
        environment: Environment,
        agent: Agent,
        size: int,
        record: Record,
        validator: RoundValidator,
        checkpoints: Sequence[int],
    ) -> Stretches | None:
        """Return the loop; None if lockstep is faster, or if a wrapper, an argument or a feature needs it."""
        problem = environment.problem
        if not isinstance(agent, PlainAgent) or not stands_for(agent, "get_policies", ("act", "update")):
            return None
        if problem.why_unsupported(_FEATURES) or problem.allows_idle or supports(environment, SupportsRejection):
            return None
        if tracer.get():  # a dry run shows the rounds in their order
            return None

        policies = agent.get_policies()
        extras = policies.learn.returned
        if not (_ROLES | extras.keys()).issuperset((*policies.select.call.names, *policies.learn.call.names)):
            return None

        if not supports(environment, SupportsLanes) or (lanes := _split_lanes(environment, extras)) is None:
            lanes = compute_rounds_ahead(environment, policies, size, checkpoints[-1])
        if lanes is None:
            return None
        if size > _WIDE_BATCH and not any([*policies.generators, *(lane.generators for lane in lanes.items)]):
            return None
        return Stretches(policies, lanes, problem, size, record, validator, checkpoints)

    def play(self, t: int, ends: Sequence[int]) -> int:
        """Record the rounds after round t, up to the next checkpoint at most.

        Args:
            t: The last round that was recorded.
            ends: Increasing rounds, beyond which no stretch goes.

        Returns:
            The last round recorded; t if the next round must play in lockstep.
        """
        if t < self._lanes.lockstep_rounds:
            return t
        if not self._failures and t + 1 >= self._first + len(self._rounds):
            start = perf_counter()
            self._play_stretch(range(t + 1, min(t + self._length, ends[bisect_right(ends, t)]) + 1))
            affordable = int(_SECONDS * len(self._rounds) / max(perf_counter() - start, 1e-6))
            self._length = max(1, min(affordable, _GROWTH * self._length, self._max_length))

        last = min(self._rounds[-1], self._checkpoints[bisect_right(self._checkpoints, t)])
        if self._failures:
            (failed_round, *_), error = min(self._failures)
            if failed_round == t + 1:
                raise error
            last = min(last, failed_round - 1)

        arms, rewards, regrets = self._plays[:, t + 1 - self._first : last + 1 - self._first]
        self._record.add_rounds(arms, rewards, regrets)
        return last

    def _play_stretch(self, rounds: range) -> None:
        """Let one replication after the other play these rounds."""
        self._first = rounds.start
        self._rounds = list(rounds)
        self._plays = np.zeros((3, len(rounds), self._size))
        if self._lanes.prepare is not None:
            self._lanes.prepare(rounds)

        environments = self._lanes.items
        n_policies = len(self._policies.objects)
        with GeneratorTurns([*self._policies.generators, *(each.generators for each in environments)]) as turns:
            for lane in range(n_policies):
                plays = np.fromiter(self._play_lane(lane, environments[lane], turns), np.float64).reshape(-1, 3)
                self._plays[:, : len(plays), lane] = plays.T
            if not self._record.is_capturable:  # the environment's `log` also reads the lanes that only fill the batch
                for environment in environments[n_policies:]:
                    self._play_first_arm(environment, turns)

    def _play_lane(self, lane: int, environment: Lane, turns: GeneratorTurns) -> list[float]:
        """Play the stretch in one replication, and return the arm, the reward and the regret of each round in turn."""
        policy = self._policies.objects[lane]
        select, learn, step = self._select, self._learn, environment.step
        observe = environment.observe if environment.observes else None
        generators = self._policies.generators[lane]
        other = environment.generators if self._lanes.prepare is None else generators  # a table draws nothing
        agent_again, to_environment, to_agent = turns.bind_turns(generators, other)
        choice_roles = self._policies.select.call.names.keys() - {"t"}
        update_roles = self._policies.learn.call.names.keys() & {*CONTEXT_ROLES, "adjacency"}

        n_arms = self._n_arms
        values: dict[str, Any] = {}
        context = None
        plays: list[float] = []
        observing, choosing, checking, stepping, updating = _Stage
        try:
            for t in self._rounds:
                values["t"] = t
                if observe:
                    stage = observing
                    to_environment()
                    context = observe(values)
                    to_agent()
                    if t in self._is_checkpoint:
                        self._validator.check_context_values(context)
                else:
                    agent_again()

                stage = choosing
                if choice_roles:
                    self._copy_arguments(choice_roles, values, context, lane)
                arm = select(policy, values)

                stage = checking
                if type(arm) is not int or not 0 <= arm < n_arms:
                    arm = self._check_arm(arm, lane)
                values["arm"] = arm

                stage = stepping
                to_environment()
                reward, regret = step(values)
                to_agent()
                values["reward"] = reward
                if reward - reward:  # NaN or infinite, which the next checkpoint reports
                    self._end_at(self._checkpoints[bisect_left(self._checkpoints, t)])

                stage = updating
                if update_roles:
                    self._copy_arguments(update_roles, values, context, lane)
                learn(policy, values)
                plays += (arm, reward, regret)
        except (Exception, SystemExit) as error:  # a later lane may fail earlier, and so may a checkpoint
            self._failures.append(_Failure((t, stage, isinstance(error, PlayError), lane), error))
            self._end_at(t)
        return plays

    def _end_at(self, t: int) -> None:
        """Let this lane and all later ones play up to round t at most."""
        del self._rounds[t + 1 - self._first :]

    def _copy_arguments(self, roles: set[str], values: dict[str, Any], context: Any, lane: int) -> None:
        """Put new copies of the context and the graph into ``values``, since a method may keep or change them."""
        if not _WHOLE_CONTEXT_ROLES.isdisjoint(roles):
            values["context"] = values["features"] = copy = context.copy()
            values["arm_features"] = copy.T
        if "chosen_features" in roles:
            values["chosen_features"] = context[:, values["arm"]].copy()
        if self._graphs is not None and "adjacency" in roles:
            values["adjacency"] = self._graphs[..., lane].copy()

    def _check_arm(self, result: Any, lane: int) -> int:
        """Return the result of a choice as an int, or raise the error that lockstep would raise."""
        try:
            arm = operator.index(result)
        except TypeError:
            (arm,) = self._policies.select.check_arms([result])
        if not 0 <= arm < self._n_arms:
            action = np.zeros(self._size, dtype=np.int64)
            action[[lane]] = [arm]
            self._validator.action(action)
        return arm

    def _play_first_arm(self, environment: Lane, turns: GeneratorTurns) -> None:
        """Play the stretch in a lane that has no agent."""
        step_again = turns.bind_turns(environment.generators, environment.generators).agent_again
        for t in self._rounds:
            values = {"t": t, "arm": 0}
            if environment.observes:
                step_again()
                environment.observe(values)
            step_again()
            environment.step(values)


def _split_lanes(environment: SupportsLanes, extras: Any) -> Lanes | None:
    """Return the lanes of an environment, unless a user's subclass has changed its round."""
    is_valid = is_built_in(environment._split_lanes) and stands_for(environment, "_split_lanes", ("observe", "step"))
    return environment._split_lanes(extras) if is_valid else None
