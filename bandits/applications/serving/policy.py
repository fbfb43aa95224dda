"""Serving a policy: an agent chooses an arm for each request, and learns from rewards as they arrive.

    policy = Policy(agent("thompson_beta"), Problem(n_arms=3, reward_range=(0.0, 1.0)))
    t, arm = policy.act()           # for each request: show this arm, and remember t
    policy.update(t, reward=1.0)    # later, if at all
    policy.save("policy.npz")
    policy = Policy.load("policy.npz")

The agent plays as replication 0 of a simulation with the same seed does, to the last bit, if rewards come at once. A
batch has at least two replications (see `bandits.simulation.loop`): the second is given the same rewards, and its
choices are discarded.
"""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from ...errors import BadParameter, PolicyFileError, in_one_line
from ...interfaces import SupportsLeadingArm, SupportsPhases, SupportsRecommendation, SupportsWatch, supports
from ...numerics.arrays import FloatArray
from ...numerics.compiled import forget_outdated_code
from ...numerics.streams import STREAM_VERSION, Streams
from ...protocol import Abilities, Environment, Problem
from ...simulation.loop import MIN_LANES
from ...simulation.pairing import match_contexts
from ...simulation.specs import Spec, as_spec
from ...version import __version__
from .arms import absent_mask, absent_masks, is_per_request, transfer_state, with_more_arms
from .batches import Choices, Contexts, Requests, by_index, contexts_of, logged_arms, outcomes_of, rounds_of
from .chances import Chances
from .file import read, write
from .knowledge import is_array, is_plain, saved_agent
from .migration import lacks_noise_estimate, migrate_state, restore_state
from .names import IN_POOL, ArmNames
from .observed import arms_of, budgets_of, check_reward, check_whole, observed, spent
from .problem import check, described, of_known_noise, problem_of
from .rows import Request, has_table_for, with_encoder
from .served import ServedAgent
from .sparse_requests import check_pools, logged_events
from .training import LAST_WITH_WHOLE_CELLS, Training, check_training, match_arms, reads_whole_cells


class Choice(NamedTuple):
    """The decision for one request.

    Attributes:
        t: Number of the round, for `Policy.update`.
        arm: The arm, 0..K-1; for a slate, a tuple of arms in order of position.
    """

    t: int
    arm: Any


class Policy(ServedAgent):
    """An agent for production: it chooses an arm for each request, and learns from delayed rewards.

    An argument that takes arms takes their numbers 0..K-1, or as texts their names in ``problem.arm_names``.

    Args:
        agent: The agent, as for a simulation: ``agent("thompson_beta")``, its name, or a class.
        problem: A `Problem`: what the agent may know. Of an environment only its `Problem` is taken, not its means.
        horizon: Expected number of requests; some agents choose their parameters by it.
        seed: Seed of the agent's randomness.
        most_waiting: How many requests can wait for their reward; the oldest are dropped.

    Attributes:
        t: Number of requests (rounds) so far.
        left: What is left of each budget, (D,); None without budgets.

    Raises:
        BadParameter: A parameter is wrong, or the horizon is missing.
        UnsupportedProblem: The agent cannot play the problem, or cannot be served.

    Example:
        >>> from bandits import Policy, Problem, agent
        >>> policy = Policy(agent("thompson_beta"), Problem(n_arms=3, reward_range=(0.0, 1.0)))
        >>> t, arm = policy.act()  # for each request
        >>> policy.update(t, reward=1.0)  # when its reward arrives
        >>> policy.save("policy.npz")
        >>> Policy.load("policy.npz").t
        1
    """

    def __init__(
        self,
        agent: Spec | str | type,
        problem: Problem | Spec,
        *,
        horizon: int | None = None,
        seed: int = 0,
        most_waiting: int = 100_000,
    ) -> None:
        check_whole("seed", seed, 0)
        if horizon is not None:
            check_whole("horizon", horizon, 1)
            horizon = int(horizon)
        check_whole("most_waiting", most_waiting, 1)
        forget_outdated_code()
        if isinstance(agent, str | type):
            agent = as_spec("agent", agent)
        if not isinstance(agent, Spec) or agent.kind != "agent":
            raise BadParameter(f"the first argument must be an agent, declared with agent(...), got {agent!r:.80}")
        if isinstance(problem, Spec) and problem.kind != "environment":
            raise BadParameter(f"the problem must be a Problem or declared with environment(...), got {problem.label}")
        if isinstance(problem, Spec):
            world = problem.build(Streams(seed, MIN_LANES))
            match_contexts(agent, world)
            stated: Problem = world.problem.replace(absent=None)  # each request says which arms are absent
        else:
            stated = problem
        check(agent, stated)
        super().__init__(agent, stated, horizon, int(seed), int(most_waiting))

    def act(self, context: Request = None, *, arm: Any = None, absent: Iterable[int | str] = ()) -> Choice:
        """Choose an arm for the next request. Once a budget has no unit left, that is the last arm: skip the round.

        Args:
            context: Features of the round: shape (d, K), or (d,) if all arms share them. None if there are none, or if
                they never change. If the problem is from a table: a raw row, such as ``{"age": 20}``, which is prepared
                as the table was. An array is taken as it is. A sparse context is a dict of named features, a row of a
                SciPy matrix, or an example of Vowpal Wabbit; with features of arms, a pair of it and a list of theirs.
                The arm is then a position in this list. Of ratings with ``item_features``: the raw row of the user.
            arm: Use this arm instead of the agent's choice, for example to learn from past data. Agents that divide by
                the probability of their own choice cannot.
            absent: Sleeping arms: those unavailable for this request, such as sold-out items. Index policies, Thompson
                sampling and linear agents can leave them out.
        """
        names = self._get_names([context])
        if arm is not None:
            self._check_learns_from_others(f"arm={arm}")
            arm = arms_of(self.problem, names.to_numbers(arm))
        seen = self._rows.context(context)
        mask = absent_mask(names.convert_list(absent), self.problem.n_arms)
        if seen is not None and seen.dtype.names:
            check_pools(self.problem, seen.T[:1], None if mask is None else mask[None], None if arm is None else [arm])
        arm = self._choose(seen, arm, mask)
        return Choice(self.t, arm)

    def update(
        self, t: int, reward: float = 0.0, observations: ArrayLike | None = None, costs: ArrayLike | None = None
    ) -> None:
        """Learn from the reward of a round. Rewards may come in any order, once for each round.

        Args:
            t: The round, as `act` gave it.
            reward: The reward of that round; leave it out for a slate.
            observations: What each arm showed, shape (K,), if the problem has side observations; anything, such as None
                or NaN, for arms that showed nothing. For a slate, the feedback at each position, shape (M,), and
                None where the position was not examined.
            costs: What the round has spent of each budget, if the problem has some, (D,).
        """
        arm = self._pending_arm(t)
        check_reward(self.problem, reward)
        self._learn(t, reward, observed(self.problem, arm, observations), spent(self.problem, arm, costs))

    def act_many(self, contexts: Contexts, *, absent: Iterable[Any] = ()) -> Choices:
        """Choose an arm for each of n requests: the same arms as n calls of `act`, with a draw for each request.

        Args:
            contexts: An array (n, d) or (n, d, K), a SciPy matrix, raw rows as a data frame, or a list of contexts. If
                `act` needs no context, the number n.
            absent: Arms that are unavailable: one list for all requests, a list for each, or booleans (n, K). A pandas
                object is matched to a data frame of contexts by its index.

        Returns:
            The rounds ``t`` (n,) and the arms ``arm``: (n,), or (n, M) for slates.
        """
        requests = self._requests(contexts, absent)
        if len(requests) > self.most_waiting:
            raise BadParameter(
                f"{len(requests):,} requests cannot all wait for their reward: pass at most {self.most_waiting:,} at "
                "a time, or raise most_waiting"
            )
        first = self.t + 1
        arms = self._choose_many(requests)
        return Choices(np.arange(first, self.t + 1), arms)

    def _get_names(self, contexts: Contexts) -> ArmNames:
        """Return the names that the arms of these requests have."""
        return IN_POOL if self._rows.lists_own_arms(contexts) else self._names

    def _one_request(self, context: Request, absent: Iterable[int | str]) -> Requests:
        """Check and convert the context and the absent arms of one request."""
        seen = self._rows.context(context)
        contexts = None if seen is None else seen[None, ..., 0]
        mask = absent_mask(self._get_names([context]).convert_list(absent), self.problem.n_arms)
        return Requests(1, contexts, None if mask is None else mask[None])

    def _requests(self, contexts: Contexts, absent: Iterable[Any]) -> Requests:
        """Check and convert the contexts and the absent arms of many requests."""
        if hasattr(absent, "iloc") and is_per_request(absent):
            contexts, absent = by_index(contexts=contexts, absent=absent)
        requests = contexts_of(self._rows, self.problem, contexts)
        absent = self._get_names(contexts).convert_list(absent)
        return dataclasses.replace(requests, absent=absent_masks(absent, len(requests), self.problem.n_arms))

    def update_many(
        self, t: ArrayLike, rewards: ArrayLike | None = None, observations: Any = None, costs: Any = None
    ) -> None:
        """Learn from the rewards of n rounds, as n calls of `update` do; if one is refused, from none.

        Each argument has an entry for each round, as `update` takes it. Linear agents learn all in one step, which
        changes the last bits of their estimates, and for `linucb_auto` which rounds count as exploration of prices.
        """
        t, rewards, observations, costs = by_index(t=t, rewards=rewards, observations=observations, costs=costs)
        rounds = rounds_of(t)
        arms = self._pending_arms(rounds)
        self._learn_many(rounds, arms, outcomes_of(self.problem, arms, rewards, observations, costs))

    def learn(
        self,
        contexts: Contexts | None,
        arms: ArrayLike,
        rewards: ArrayLike | None = None,
        observations: Any = None,
        costs: Any = None,
    ) -> None:
        """Warm start from n logged rounds, as ``act(context, arm=arm)`` and `update` do; if one is refused, from none.

        Arguments that are pandas objects are matched by their index, as they are in `update_many`.

        Args:
            contexts: As for `act_many`; None if there are none.
            arms: The arms that were shown, by number or name: (n,), or (n, M) for slates.
            rewards: Their rewards, (n,).
            observations: As for `update_many`.
            costs: As for `update_many`.
        """
        self._check_learns_from_others("learn")
        contexts, arms, rewards, observations, costs = by_index(
            contexts=contexts, arms=arms, rewards=rewards, observations=observations, costs=costs
        )
        names = self._get_names(contexts)
        shown = logged_arms(self.problem, names.convert_list(arms))
        names.warn_of_ids(arms)
        if contexts is None:
            contexts = len(shown)
        requests = contexts_of(self._rows, self.problem, contexts, len(shown))
        self._learn_logged(requests, shown, outcomes_of(self.problem, shown, rewards, observations, costs))

    def learn_log(self, path: str | os.PathLike[str]) -> None:
        """Warm start a policy with sparse contexts from a log of Vowpal Wabbit, in text or dsjson, as `learn` does.

        Costs become rewards as in the environment `logged`. Actions 1..K of single lines are the arms 0..K-1, unless
        the problem has ``arm_names``.
        """
        self.learn(*logged_events(self.problem, os.fspath(path)))

    def with_arms(self, n_arms: int) -> Policy:
        """Return a copy with more arms: it knows what it knew of the others, and nothing of the new ones.

        Raises:
            BadParameter: There are not more, or the problem or a round that waits for its reward says too much of each.
            UnsupportedProblem: The agent has no room for them.
        """
        problem = with_more_arms(self.problem, n_arms)
        if any(notes for _, notes in self._waiting.values()):
            raise BadParameter(
                f"cannot add arms while {len(self._waiting)} rounds wait for their reward: call update for them first"
            )
        return self._changed(problem, self.horizon)

    def with_budget(self, budget: ArrayLike, horizon: int) -> Policy:
        """Return the same policy with a new budget, such as that of the next day; what was left is discarded.

        Args:
            budget: What may be spent of each resource from now on, (D,).
            horizon: How many rounds you expect from now on.
        """
        check_whole("horizon", horizon, 1)
        new_money = budgets_of(budget)
        budgets = self.problem.budgets
        n = 0 if budgets is None else len(budgets)
        if self.left is None or budgets is None or len(new_money) != n:
            raise BadParameter(f"budget must have one entry for each of the problem's {n} budgets, got {budget!r:.80}")
        problem = self.problem.replace(budgets=budgets - self.left + new_money)  # with what was spent
        new = self._changed(problem, self.t + horizon)
        new.left = new_money
        return new

    def _changed(self, problem: Problem, horizon: int | None) -> Policy:
        """A policy for another problem that knows what this one does."""
        new = Policy(self.spec, problem, horizon=horizon, seed=self.seed, most_waiting=self.most_waiting)
        transfer_state(self._agent, self._new_agent(), new._agent, grows=self._reads_sparse)
        new.t = self.t
        new._learnt = self._learnt
        new._reminded = True
        new._waiting = self._waiting.copy()
        return new

    def play(self, environment: Spec, rounds: int) -> FloatArray:
        """Train in a simulation, before the first request; return the rewards, shape (rounds,).

        The arms of another table are matched by their names. Items that it lacks are absent; such classes earn 0.
        """
        if environment.arrivals is not None:
            raise BadParameter(
                f"{environment.label} has delayed feedback, which Policy.play does not support: remove the delay"
            )
        check_whole("rounds", rounds, 0)

        world = self._build_world(environment)
        check_training(environment, world, self.problem)
        arms = match_arms(environment.label, world.problem, self.problem)
        lacks_items = arms is not None and self.problem.context is not None and self.problem.context.per_arm
        if self.t == 0 and has_table_for(world.problem, self.problem) and not lacks_items:
            names = self.problem.arm_names or world.problem.arm_names  # the scale is that of what it learns from
            self._start(self.problem.replace(arm_names=names, preparation=world.problem.preparation))
        elif environment.release is None and reads_whole_cells(self.problem, environment, world.problem):
            world = self._build_world(dataclasses.replace(environment, release=LAST_WITH_WHOLE_CELLS))
        if Abilities.of(self._agent).shares_items and supports(world, SupportsWatch):
            world.watch(self._agent)

        training = Training(world, self.problem, arms, environment.label, self._rows.warn)
        rewards = np.empty(rounds)
        for i in range(rounds):
            context, absent = training.observe(self.t + 1)
            t, arm = self.act(context, absent=absent)
            rewards[i], observations, costs = training.step(t, arm)
            self.update(t, rewards[i], observations, costs)
        return rewards

    def _build_world(self, environment: Spec) -> Environment:
        """Build an environment that shows its contexts in the policy's form."""
        world: Environment = environment.build(Streams(self.seed, MIN_LANES))
        if not self._reads_sparse or (self.problem.context is not None and self.problem.context.sparse):
            match_contexts(self.spec, world)  # not for a sparse agent that was declared with dense contexts
        return world

    @property
    def phases(self) -> Sequence[int]:
        """Rounds of each phase, if the agent looks at rewards at their ends only; else empty."""
        return tuple(self._agent.phases) if supports(self._agent, SupportsPhases) else ()

    def answer(self) -> int | None:
        """The arm that the agent recommends; None while it is undecided, or if it never gives an answer."""
        if not supports(self._agent, SupportsRecommendation):
            return None
        arm = int(self._agent.answer()[0])
        return None if arm < 0 else arm

    def leading(self) -> int | None:
        """The arm that looks best so far, if you must stop before the agent is sure; None if it never answers."""
        arm = self.answer()
        if arm is None and supports(self._agent, SupportsLeadingArm):
            return int(self._agent.leading()[0])
        return arm

    @property
    def exact(self) -> bool:
        """Whether `probabilities` are exact: the agent computes them to draw an arm, or it draws no random numbers."""
        return Chances(self._agent, Streams(self.seed, MIN_LANES)).exact

    def probabilities(
        self, context: Request = None, *, absent: Iterable[int | str] = (), draws: int = 1000
    ) -> FloatArray:
        """Probability of each arm in the next round, shape (K,). Asking changes nothing.

        They are exact if `exact` says so. Otherwise they are estimated from ``draws`` simulated choices: with 1000, the
        standard error is at most 0.016. ``context`` and ``absent`` are those of `act`; absent arms get 0.
        """
        if draws < 1:
            raise BadParameter(f"draws must be at least 1, got {draws}")
        found: FloatArray = self._probabilities_many(self._one_request(context, absent), draws)[0]
        return found

    def probabilities_many(self, contexts: Contexts, *, absent: Iterable[Any] = (), draws: int = 100) -> FloatArray:
        """`probabilities` in the next round for each of n requests, given as for `act_many`: shape (n, K).

        Unless they are `exact`, each row is an unbiased estimate from ``draws`` choices, independent of the others.
        """
        check_whole("draws", draws, 1)
        return self._probabilities_many(self._requests(contexts, absent), draws)

    def estimates(self, context: Request = None) -> FloatArray:
        """Estimated mean reward of each arm, in the units of the rewards, shape (K,). Asking changes nothing.

        It has no bonus and no random draw, so `act` may choose another arm than the best one here. An arm without
        rewards has the mean of the agent's prior, or NaN. ``context`` is that of `act`.

        Raises:
            UnsupportedProblem: The agent keeps no such estimate, as adversarial and dueling agents do not.
        """
        found: FloatArray = self._estimate_many(self._one_request(context, ()))[0]
        return found

    def estimates_many(self, contexts: Contexts) -> FloatArray:
        """`estimates` for each of n requests, given as for `act_many`: shape (n, K)."""
        return self._estimate_many(self._requests(contexts, ()))

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write what the agent knows into a file of plain arrays, from which `load` goes on to the bit.

        Raises:
            PolicyFileError: The agent keeps something that is neither an array nor a number.
            StoreError: The file cannot be written.
        """
        knowledge, _ = self._copied()
        arrays = {f"agent/{name}": np.asarray(value) for name, value in knowledge.items() if is_array(value)}
        arrays["waiting/t"] = np.array(list(self._waiting), dtype=np.int64)
        arrays["waiting/arm"] = np.array([arm for arm, _ in self._waiting.values()], dtype=np.int64)
        for i, notes in enumerate(zip(*(own for _, own in self._waiting.values()), strict=True)):
            if notes[0].dtype.names:  # sparse contexts differ in length
                arrays[f"waiting/notes/{i}"] = np.concatenate(notes)
                arrays[f"waiting/ends/{i}"] = np.cumsum([len(note) for note in notes])
            else:
                arrays[f"waiting/notes/{i}"] = np.stack(notes)
        facts = {
            "version": __version__,
            "streams": STREAM_VERSION,
            "agent": self.spec.as_json(),
            "agent_version": self.spec.entries[0].version,
            "problem": described(self.problem),
            "options": {"horizon": self.horizon, "seed": self.seed, "most_waiting": self.most_waiting},
            "rounds": [self.t, self._learnt, self._reminded],
            "left": None if self.left is None else self.left.tolist(),
            "values": {name: value for name, value in knowledge.items() if is_plain(value)},
        }
        write(path, facts, arrays)

    @classmethod
    def load(cls, path: str | os.PathLike[str], *, encoder: Any = None) -> Policy:
        """Read what `save` wrote. Nothing in the file is executed, and an oracle's text must pass the allow-list.

        Args:
            path: The file.
            encoder: The text encoder of the policy's table, if it is a function or its folder has moved. It must give
                the same embeddings.

        Raises:
            PolicyFileError: The file cannot be read, is damaged, or was saved by a version that is too different.
            UnknownName: No agent of its name is registered; load the plug-in that it comes from first.
        """
        facts, arrays = read(path)
        saved = f"{path} was saved by bandits {facts['version']}: load it with that version. In {__version__}, "
        stated = facts["problem"]
        if encoder is not None:  # before the agent is built, which may load the encoder
            stated = described(with_encoder(problem_of(stated), encoder))
        try:
            policy = cls(saved_agent(facts), problem_of(stated), **facts["options"])
        except (TypeError, BadParameter) as error:
            raise PolicyFileError(saved + in_one_line(error)) from error
        knowledge = {name.removeprefix("agent/"): a[()] for name, a in arrays.items() if name.startswith("agent/")}
        knowledge |= facts["values"]
        knowledge = migrate_state(knowledge, policy._agent)
        if lacks_noise_estimate(knowledge, policy._agent):
            policy = cls(policy.spec, of_known_noise(policy.problem), **facts["options"])
        key = restore_state(knowledge, policy._agent)
        if facts["streams"] != STREAM_VERSION:
            raise PolicyFileError(f"{saved}the random streams are different")
        if key is not None:
            raise PolicyFileError(f"{saved}agent {policy.spec.name} has a different '{key}'")
        policy.t, policy._learnt, _ = facts["rounds"]
        if policy.left is not None:
            policy.left[:] = facts["left"]
        policy._reminded = True  # what the agent computed for its last choice was scratch
        notes: list[Any] = [array for name, array in arrays.items() if name.startswith("waiting/notes/")]
        for i, joined in enumerate(notes):
            if (ends := arrays.get(f"waiting/ends/{i}")) is not None:
                notes[i] = np.split(joined, ends[:-1])
        for t, arm, *own in zip(arrays["waiting/t"].tolist(), arrays["waiting/arm"].tolist(), *notes, strict=True):
            policy._waiting[t] = (tuple(arm) if isinstance(arm, list) else arm, own)
        return policy
