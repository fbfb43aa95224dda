"""The state of a served agent, and its rounds: choosing, pending rewards and learning, on inputs that were checked."""

from __future__ import annotations

import math
from collections import OrderedDict
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ...errors import BadParameter, PolicyFileError, UnsupportedProblem, UsageError
from ...interfaces import SupportsEstimate, SupportsPendingPlays, SupportsRewardEstimates, supports
from ...numerics.arrays import BoolArray, FloatArray, IntArray
from ...numerics.global_generators import GlobalGenerators
from ...numerics.sparse_rows import ENTRY, SparseRows
from ...numerics.streams import Streams
from ...protocol import Abilities, Feedback, Problem
from ...registry import lookup
from ...simulation.delays.round_state import RoundState
from ...simulation.loop import MIN_LANES
from ...simulation.pairing import build_for, problem_for
from ...simulation.specs import Spec
from ...simulation.validation import RoundValidator
from ...simulation.wrappers.slate import SlateAgent
from .arms import Absence
from .batches import Outcomes, Requests, each
from .bulk import Bulk, played_features
from .chances import Chances, exact_probabilities
from .items import PairedContexts, make_converter
from .knowledge import difference, put, take, wipe
from .names import ArmNames
from .observed import budgets_of, repeated
from .problem import described, problem_of
from .sparse_requests import check_pools, of_arm

Waiting = tuple[Any, Sequence[NDArray[Any]]]  # a round without a reward: its arm, and notes to remind the agent
_TRIAL_ROUNDS_PER_ARM = 100  # a horizon that any agent accepts, to find out whether it lacks only that


class ServedAgent:
    """An agent with its pending rounds: the base of `Policy`, which checks the inputs."""

    def __init__(self, spec: Spec, problem: Problem, horizon: int | None, seed: int, most_waiting: int) -> None:
        self.spec = spec
        self.horizon = horizon
        self.seed = seed
        self.most_waiting = most_waiting
        self.t = 0
        self._learnt = 0
        self.left: FloatArray | None = None if problem.budgets is None else budgets_of(problem.budgets)
        self._start(problem)

    def _start(self, problem: Problem) -> None:
        """Set up an agent that knows nothing yet."""
        self.problem = problem_of(described(problem))
        self._rows = make_converter(self.problem)
        self._names = ArmNames(self.problem.arm_names)
        self._absence: Absence | None = None
        entry = lookup("agent", self.spec.name)
        self._reads_sparse = entry.abilities.context_form == "sparse" and entry.abilities.leaves_out_arms
        # The state of some agents is too large to copy for a request. They are asked themselves, as their own twins.
        self._in_place = self._reads_sparse or (entry.built_in and getattr(entry.target, "asked_in_place", False))
        self._agent = self._without().twin if self._in_place else self._new_agent()
        wipe(self._agent, self._new_agent())
        self._validator = RoundValidator(self.problem, MIN_LANES)
        self._round_state = RoundState(self._agent, self.problem)
        self._reminded = False  # whether the agent was reminded of another round than the last
        self._waiting: OrderedDict[int, Waiting] = OrderedDict()  # a dict looks long for its first entry
        self._bulk = Bulk.of(self._agent, self.spec, self.problem, self.seed)

    def _check_learns_from_others(self, what: str) -> None:
        if Abilities.of(self._agent).learns_own_choices:
            raise BadParameter(f"agent {self.spec.label} learns only from arms that it chose: leave out {what}")

    def _pending_arm(self, t: Any) -> Any:
        """The arm of a round that waits for its reward."""
        if not isinstance(t, int | np.integer):
            raise BadParameter(f"t must be the whole number that act returned, got {t!r}")
        if t not in self._waiting:
            raise BadParameter(
                f"round {t} is not pending: it was never played, already has its reward, or was dropped (see "
                "most_waiting)"
            )
        return self._waiting[int(t)][0]

    def _pending_arms(self, rounds: Sequence[Any]) -> list[Any]:
        """Return the arms of rounds that wait for their rewards."""
        if {*map(type, rounds)} == {int}:
            with suppress(KeyError):
                return [self._waiting[t][0] for t in rounds]
        return each("t", self._pending_arm, rounds)

    def _choose(self, seen: FloatArray | None, arm: Any = None, absent: BoolArray | None = None) -> Any:
        """Play the next round, with this arm or else the agent's; return the arm."""
        t = self.t + 1
        spent_all = arm is None and self.left is not None and (self.left < 1).any()
        if absent is not None:
            if arm is not None:
                raise BadParameter("arm and absent cannot be combined: pass only one of them")
            arm = self._validator.action(self._without().choose(self._agent, t, seen, absent))[..., 0].tolist()
        chosen = self._validator.action(self._agent.act(t, seen))[..., 0].tolist()
        if spent_all:
            arm = self.problem.n_arms - 1  # the arm that skips the round
        elif arm is None:
            arm = chosen
        arm = tuple(arm) if isinstance(arm, list) else arm
        notes = [np.array(note[..., 0]) for note in self._round_state.notes(seen, repeated(arm))]
        if self._reads_sparse and self._round_state.played_arm_only and isinstance(arm, int):
            notes = [of_arm(note, arm) if note.dtype == ENTRY else note for note in notes]
        if supports(self._agent, SupportsPendingPlays):
            self._agent.played(t, repeated(arm))
        self.t = t
        self._reminded = False
        self._waiting[t] = (arm, notes)
        self._drop_oldest()
        return arm

    def _without(self) -> Absence:
        """Return the helper for sleeping arms, which is built at its first use."""
        self._absence = self._absence or Absence(self.problem, self._new_agent)
        return self._absence

    def _check_absent(self, requests: Requests) -> None:
        """Refuse absent arms before any request is played: if the agent cannot leave them out, or fill its slate."""
        if requests.absent is None:
            return
        absence = self._without()
        if self.problem.context is not None and self.problem.context.sparse and self.problem.context.per_arm:
            check_pools(self.problem, requests.contexts, requests.absent)
        elif self.problem.n_places is not None and len(requests):
            seen = next(iter(requests))
            for absent in np.unique(requests.absent, axis=0):
                absence.choose(self._agent, self.t + 1, seen, absent)

    def _drop_oldest(self) -> None:
        while len(self._waiting) > self.most_waiting:
            self._waiting.popitem(last=False)

    def _learn(self, t: int, reward: float, shown: FloatArray | None, paid: FloatArray | None) -> None:
        """Learn from a pending round."""
        arm, notes = self._waiting.pop(t)
        # each counts as a round of its own, because rewards that come together need different random numbers, and not
        # as one before the last request: agents that forget count rounds
        self._learnt = max(self._learnt + 1, self.t)
        if t != self.t or self._reminded:
            self._round_state.remind(self._learnt, [repeated(note) for note in notes])
            self._reminded = True
        if self.left is not None and paid is not None:
            self.left -= paid
        seen, cost = (None if values is None else repeated(values) for values in (shown, paid))
        feedback = Feedback(np.full(MIN_LANES, float(reward)), np.full(MIN_LANES, math.nan), seen, cost)
        self._agent.update(self._learnt, repeated(arm), feedback)

    def _choose_many(self, requests: Requests) -> IntArray:
        """Play a round for each request; return the arms."""
        n = len(requests)
        contexts = requests.contexts
        self._check_absent(requests)
        if self._bulk is None or not isinstance(contexts, np.ndarray) or not self._bulk.chooses(n):
            chosen = [self._choose(seen, None, requests.absent_in(i)) for i, seen in enumerate(requests)]
            arms = np.array(chosen, dtype=np.int64)
            return arms if self.problem.n_places is None else arms.reshape(-1, self.problem.n_places)
        arms = self._bulk.choose(self.problem, self.t + 1, contexts, requests.absent)
        notes = zip(map(np.ndarray.copy, played_features(contexts, arms)[..., None]))  # a view would keep them all
        self._waiting.update(enumerate(zip(arms.tolist(), notes, strict=True), start=self.t + 1))
        self.t = self.t + n
        self._reminded = True
        self._drop_oldest()
        return arms

    def _learn_many(self, rounds: Sequence[int], arms: Sequence[Any], outcomes: Outcomes) -> None:
        """Learn from pending rounds, which have these arms, in this order."""
        if self._bulk is None or not self._bulk.learns(len(rounds)):
            for t, reward, shown, paid in zip(rounds, *outcomes, strict=True):
                self._learn(t, reward, shown, paid)
            return
        features = np.concatenate([self._waiting.pop(t)[1][0] for t in rounds]).reshape(len(rounds), -1)
        self._bulk.learn(features, np.array(arms), outcomes.rewards)
        self._learnt = max(self._learnt + 1, self.t) + len(rounds) - 1
        self._reminded = True

    def _learn_logged(self, requests: Requests, arms: Sequence[Any], outcomes: Outcomes) -> None:
        """Play rounds with the given arms, and learn from each at once."""
        n = len(requests)
        contexts = requests.contexts
        in_bulk = self._bulk is not None and self._bulk.learns(n)
        if isinstance(contexts, PairedContexts) and self._round_state.played_arm_only and n:
            is_pool = isinstance(contexts.items, SparseRows) and self.spec.built_in
            if in_bulk or is_pool:  # the other items would only take time
                contexts = contexts.take_played(np.array(arms))
                requests = Requests(n, contexts)

        check_pools(self.problem, contexts, None, arms)
        if self._bulk is None or not isinstance(contexts, np.ndarray) or not in_bulk:
            for seen, arm, reward, shown, paid in zip(requests, arms, *outcomes, strict=True):
                self._choose(seen, arm)
                self._learn(self.t, reward, shown, paid)
            return
        played = np.array(arms)
        self._bulk.learn(played_features(contexts, played), played, outcomes.rewards)
        self._learnt = max(self._learnt, self.t) + n
        self.t += n
        self._reminded = True

    def _probabilities_many(self, requests: Requests, draws: int) -> FloatArray:
        """The probabilities (n, K) in the next round; the agent stays as it is."""
        self._check_absent(requests)
        t = self.t + 1
        if self._in_place and getattr(self._agent, "drawn_from", None):
            return self._probabilities_in_place(t, requests)
        streams = self._new_streams()
        if Chances(self._agent, streams).exact:
            draws = 1
        contexts = requests.contexts
        if self._bulk is not None and isinstance(contexts, np.ndarray) and self._bulk.chooses(len(requests) * draws):
            return self._bulk.probabilities(self.problem, t, contexts, requests.absent, draws)
        _, asked = self._copied(streams)
        absence = None
        if requests.absent is not None:
            absence = Absence(self.problem, partial(self._new_agent, streams=streams))
            absence.follow(asked)
            asked = absence.twin
        return Chances(asked, streams).of_each(t, requests, self.problem.n_arms, draws, absence)

    def _probabilities_in_place(self, t: int, requests: Requests) -> FloatArray:
        """The probabilities (n, K) from which the agent itself draws."""
        self._reminded = True  # it is asked about other rounds than the last
        absence = self._without()
        found = np.empty((len(requests), self.problem.n_arms))
        try:
            for i, seen in enumerate(requests):
                if requests.absent is not None:
                    absence.mark(requests.absent[i])
                found[i] = exact_probabilities(self._agent, self._agent.drawn_from, t, seen)
        finally:
            absence.clear()
        return found

    def _estimate_many(self, requests: Requests) -> FloatArray:
        """The estimated rewards (n, K); the agent stays as it is."""
        agent = self._agent.agent if isinstance(self._agent, SlateAgent) else self._agent
        if supports(agent, SupportsRewardEstimates):
            rows = [agent.estimate_rewards(seen)[:, 0].copy() for seen in requests]
        elif supports(agent, SupportsEstimate):
            rows = [agent.estimate()[:, 0]] * len(requests)
        else:
            raise UnsupportedProblem(
                f"agent {self.spec.label} keeps no estimate of each arm's reward: use one that does, such as "
                "thompson_beta or linucb_auto, or give your class a method estimate_rewards(context)"
            )
        return np.array(rows, dtype=np.float64).reshape(len(requests), self.problem.n_arms)

    def _new_streams(self) -> Streams:
        """The streams of an agent, of whose batch only the first replication counts."""
        return Streams(self.seed, MIN_LANES, used=1)

    def _copied(self, streams: Streams | None = None) -> tuple[dict[str, Any], Any]:
        """Return the agent's state, and a new agent with the same state.

        Raises:
            PolicyFileError: The agent keeps something that is neither an array nor a number.
        """
        knowledge = take(self._agent, public=True)
        new = self._new_agent(streams=streams)
        put(knowledge, new)
        if (path := difference(knowledge, take(new, public=True))) is not None:
            reason = _explain_unsaved(path, knowledge.get(path))
            raise PolicyFileError(f"agent {self.spec.label} cannot be saved or copied: {reason}")
        return knowledge, new

    def _new_agent(self, problem: Problem | None = None, streams: Streams | None = None) -> Any:
        """An agent that knows nothing yet.

        Agents of the package get the horizon only where they need it: more requests may come.
        """
        problem = problem or self.problem
        streams = streams or self._new_streams()

        def build(horizon: int | None) -> Any:
            return build_for(self.spec, problem_for(self.spec, problem, horizon), streams)

        if not self.spec.built_in:
            return build(self.horizon)
        try:
            return build(None)
        except UnsupportedProblem as error:
            refusal = error
        if self.horizon is not None:
            return build(self.horizon)
        try:
            build(_TRIAL_ROUNDS_PER_ARM * problem.n_arms)
        except UsageError:
            raise refusal from None
        raise UnsupportedProblem(f"{refusal}, or pass the expected number of rounds as horizon=")


def _explain_unsaved(path: str, value: object) -> str:
    """Return why a part of the state cannot be restored in a new agent, with the remedy."""
    if isinstance(value, GlobalGenerators):
        return (
            "its class may draw from the global generators, whose state is not saved. If it draws nothing, give its "
            "constructor a parameter seed; else write it as an agent on arrays"
        )
    return (
        f"its attribute {path!r:.100} ({type(value).__name__}) cannot be restored in a new agent. Keep what it learns "
        "in arrays, or in tensors that its constructor creates"
    )
