"""An environment, an agent, a learner and a server for one replication, which write their calls into a ledger.

Every reward has noise of its own, so a reward in the log identifies its play. All numbers are multiples of a power of
two, so sums and rescaled rewards are exact. The methods take their arguments as one dict, ``given``: see `signatures`.
"""

import copy
from collections import Counter
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from bandits import Context, Feedback, Problem
from bandits.errors import NeedsUnitRewards

HORIZON = 10
N_LEARNERS = 3
N_ARMS = 4
SLATE_SIZE = 2
FEE = 1 / 64
REWARD_RANGE = (2.0, 6.0)
ARM_NAMES = ("d", "b", "c", "a")
ADJACENCY = np.array([[1, 1, 1, 0], [0, 1, 0, 1], [0, 0, 1, 0], [1, 0, 0, 1]], dtype=bool)  # the row is the arm played


@dataclass
class Round:
    """One round of one environment, in the environment's numbering of the arms."""

    t: int
    world: int  # the draw that the learners of a bandit share
    absent: list[int]
    contexts: list[Any]  # one for each learner of a team
    info: dict[str, Any] | None
    outcomes: np.ndarray | None = None  # the rewards of all arms, once they are drawn
    graph: np.ndarray | None = None  # from adjacency(t)
    given: dict[str, dict] = field(default_factory=dict)  # the arguments of each method
    n_calls: Counter = field(default_factory=Counter)


@dataclass
class Play:
    """The action of one learner, and the feedback that the environment has returned for it."""

    round: Round
    action: Any
    reward: float
    learner: int = 0  # in a team
    further: dict[str, Any] = field(default_factory=dict)  # observations, costs and extra
    n_steps: int | None = None  # steps of the environment so far, this one included


class Ledger:
    """The plays by their reward, and the agents by a number that each draws.

    The engine also plays one round on spare environments, whose draws repeat those of the run. An environment therefore
    enters its first round only when the second begins. Of agents, those of the run come last, and replace the others.
    """

    plays: dict[float, Play] = {}  # noqa: RUF012  # shared on purpose: a spy must not hold the ledger as its state
    agents: dict[int, AgentSpy] = {}  # noqa: RUF012  # as above


def make_generator(given):
    return np.random.default_rng(given["seed"]) if "seed" in given else given["rng"]


def compute_means(case, world, t):
    """Return the means of round t. Arm 2 is the best."""
    means = np.array([5, 7, 10, 4]) / 16 + np.array([1, 2, 0, 3]) * ((world + t) % 64) / 4096
    return REWARD_RANGE[0] + 4 * means if case.reward_range else means


def make_value(kind, number, t, buffer):
    """Return further feedback of some kind, made from a number that no other play has."""
    if kind is None:
        return None

    buffer[:] = number
    return {
        "number": number,
        "count": int(number * 2**32),
        "by_arm": number + np.arange(N_ARMS),
        "pair": np.array([number, -number]),
        "triple": number + np.arange(N_LEARNERS),  # as if it had an entry for each learner
        "matrix": number + np.arange(N_LEARNERS * N_LEARNERS).reshape(N_LEARNERS, -1),
        "buffer": buffer,  # the same array in every round
        "sometimes": number if t % 3 == 0 else None,
        "text": str(number),
        "dict": {"numbers": [number]},
        "ragged": [number] * (t % 3),
    }[kind]


class EnvironmentSpy:
    """A bandit whose means depend on a shared draw and on the round. A subclass sets ``case``."""

    may_skip_steps = True

    def set_up(self, given):
        self.rng = make_generator(given)
        self.world = int((given.get("world_rng") or self.rng).integers(2**20))
        self.buffers = np.zeros((N_LEARNERS, 3, 2))
        self.n_steps = 0
        self.first_plays = {}
        self.now = Round(0, self.world, [], [], None)
        self.problem = self.describe_problem()

    def describe_problem(self):
        case = self.case
        info = {"constant": [1, 2], "drawn": self.world, "function": self.read_hint}.get(case.info)
        fields = {
            "box": case.action == "point" and np.array([[0.0, 1.0], [0.0, 9.0]]),
            "n_places": case.action == "slate" and SLATE_SIZE,
            "n_learners": case.is_team and N_LEARNERS,
            "allows_idle": case.is_team and case.idles,
            "context": bool(case.context) and Context(n_features=2, per_arm=case.context == "by_arm"),
            "context_per_learner": bool(case.context) and case.action == "team with own contexts",
            "absent": case.sleeping and self.mark_absent,
            "reward_range": bool(case.reward_range) and REWARD_RANGE,
            "info": bool(case.info) and {"hint": info},
            "arm_names": case.graph == "named" and ARM_NAMES,
            "observation_sd": case.graph == "declared" and np.where(ADJACENCY, 1.0, np.inf),
        }
        n_arms = 1 if case.action == "point" else N_ARMS
        return Problem(n_arms=n_arms, **{name: value for name, value in fields.items() if value is not False})

    def mark_absent(self, t):
        return np.arange(N_ARMS) == (self.world + t) % N_ARMS

    def read_hint(self, t):
        hint = self.now.info["hint"]
        return np.full(N_LEARNERS, hint) if self.problem.context_per_learner else hint

    def draw_noise(self, *shape):
        return np.ceil(self.rng.random(shape) * 2**30) / 2**32

    def note_call(self, method, given):
        self.now.given.setdefault(method, given)
        self.now.n_calls[method] += 1

    def note_play(self, reward, play):
        plays = self.first_plays if self.now.t <= 1 else Ledger.plays
        plays[reward] = play

    def begin_round(self, given):
        """Implement ``observe``."""
        case = self.case
        t = self.now.t + 1
        if t == 2:
            Ledger.plays.update(self.first_plays)
        absent = np.flatnonzero(self.mark_absent(t)).tolist() if case.sleeping else []
        hint = {"constant": [1, 2], "drawn": self.world, "function": self.draw_noise()}.get(case.info)
        contexts = (
            self.draw_noise(N_LEARNERS, 2, N_ARMS) if case.context == "by_arm" else self.draw_noise(N_LEARNERS, 2)
        )
        if not self.problem.context_per_learner:
            contexts[:] = contexts[0]
        self.now = Round(t, self.world, absent, list(contexts.copy()), case.info and {"hint": hint})
        self.note_call("observe", given)

        if not case.context:
            return None
        return contexts if self.problem.context_per_learner else contexts[0]

    def draw_graph(self, given):
        """Implement ``adjacency(t)``."""
        self.note_call("adjacency", given)
        self.now.graph = (self.rng.random((N_ARMS, N_ARMS)) < 0.4) | np.eye(N_ARMS, dtype=bool)
        return self.now.graph.copy()

    def draw_rewards(self):
        return compute_means(self.case, self.world, self.now.t) + self.draw_noise(N_ARMS)

    def draw_outcomes(self, given):
        """Implement ``outcomes``. Without a ``step``, any of the rewards may be that of a play."""
        self.note_call("outcomes", given)
        self.now.outcomes = self.draw_rewards()
        if self.case.outcomes == "without step":
            for arm, reward in enumerate(self.now.outcomes):
                self.note_play(reward, Play(self.now, arm, reward))
        return compute_means(self.case, self.world, self.now.t), self.now.outcomes.copy()

    def take_step(self, given):
        """Implement ``step``."""
        self.note_call("step", copy.deepcopy(given))
        self.n_steps += 1
        action = given["arms"] if "arms" in given else given["arm"]
        if not self.case.is_team:
            reward, regret, further = self.pay_learner(0, action, given.get("reward"))
            return self.make_feedback(reward, regret, further)

        if "active" in given:
            assert np.array_equal(given["active"], action >= 0) or (
                self.case.idles and given["active"][action >= 0].all()
            )
        rewards, regrets, rows = zip(*(self.pay_learner(i, arm, None) for i, arm in enumerate(action)), strict=True)
        regret = sum(regrets) if self.case.action == "team with one regret" else regrets
        columns = {name: [row[name] for row in rows] for name in rows[0] if getattr(self.case, name)}
        return self.make_feedback(rewards, regret, columns)

    def make_feedback(self, reward, regret, further):
        extras = {"extra": further["extra"]} if self.case.extra else None
        return Feedback(reward, regret, further.get("observations"), further.get("costs"), extras=extras)

    def pay_learner(self, learner, action, drawn_reward):
        """Return the reward, the regret and the further feedback of one play."""
        case = self.case
        arms = np.atleast_1d(0 if case.action == "point" else action)
        rewards = self.draw_rewards()
        if drawn_reward is not None:
            rewards[arms] = drawn_reward
        reward = rewards[arms].sum() - (FEE if case.outcomes in ("fee", "optional fee") else 0)
        if case.action == "point":
            reward += action[1] / 256

        kinds = {"observations": case.observations, "costs": case.costs, "extra": case.extra}
        further = {
            name: make_value(kind, float(self.draw_noise()), self.now.t, buffer)
            for (name, kind), buffer in zip(kinds.items(), self.buffers[learner], strict=True)
        }
        if case.action == "slate":
            further["observations"] = rewards[arms]
        if case.graph == "declared":
            further["observations"] = rewards * ADJACENCY[action]
        if arms[0] < 0:  # the learner sits out
            return 0.0, 0.0, further

        play = Play(self.now, copy.deepcopy(action), reward, learner, copy.deepcopy(further), self.n_steps)
        self.note_play(reward, play)
        return reward, compute_gaps(compute_means(case, self.world, self.now.t), self.now.absent)[arms].sum(), further

    def report_columns(self, given):
        """Implement ``log``."""
        return {"n_steps": self.n_steps, "estimate": given.get("estimate", 0)}


def compute_gaps(means, absent):
    return np.delete(means, absent).max() - means


def count_messages(case, identity, t):
    """Return in how many exchanges of round t a learner sends."""
    return (identity + t) % (case.exchanges + 1) if case.exchanges else 1


class AgentSpy:
    """Chooses at random, steered by the rewards and contexts so far. A subclass sets ``case``.

    Attributes:
        calls: The arguments and the result of each call, by method.
    """

    def set_up(self, given):
        problem = given.get("view") or given.get("problem")
        if self.case.reward_range == "rescaled" and problem.reward_range != (0, 1):
            raise NeedsUnitRewards("needs rewards in [0, 1]")

        self.rng = given["view"].rng if "view" in given else make_generator(given)
        self.identity = int(self.rng.integers(2**40))
        self.digest = 0.0
        self.counts = np.zeros(N_ARMS)
        self.n_polls = Counter()
        self.outbox = np.zeros(3)
        self.calls = {method: [] for method in ("select", "update", "played", "receive")}
        self.constructor_arguments = given

    def note_call(self, method, given, result=None):
        self.calls[method].append((copy.deepcopy(given), result))
        for name in ("reward", "context"):  # so that a wrong value also changes the log of a twin
            if given.get(name) is not None:
                self.digest += np.sum(given[name])

        for value in given.values() if self.case.scribbles else ():  # which must reach no other object
            if isinstance(value, np.ndarray):
                value[...] = 0
            elif isinstance(value, list | dict):
                value.clear()
        return result

    def pick_action(self, given):
        """Implement ``select_arm``, or ``act`` of a learner."""
        Ledger.agents[self.identity] = self
        allowed = given.get("available") or range(N_ARMS)
        options = [arm for arm in allowed if arm not in (given.get("absent") or ())]
        first, *others = np.roll(options, self.rng.integers(1000) + int(self.digest * 2**32)).tolist()

        if self.case.idles and self.rng.random() < 1 / 3:
            return self.note_call("select", given, -1)
        if self.case.action == "point":
            return self.note_call("select", given, [0.5, first + self.rng.integers(2**10) / 2**10])
        action = [first, others[0]] if self.case.plays_lists else first
        self.counts[action] += 1
        return self.note_call("select", given, action)

    def recommend_arm(self, given):
        """Implement ``answer``."""
        return self.identity % N_ARMS if len(self.calls["select"]) >= 3 + self.identity % 3 else -1

    def report_columns(self, given):
        """Implement ``log``."""
        return {"counts": self.counts}

    def estimate_means(self, given):
        """Implement ``estimate``, with numbers that tell the arms apart."""
        return self.counts / 32

    def write_message(self, given):
        """Implement ``send``: the sender, the round and the sender's identity, always in the same array."""
        self.n_polls[given["t"]] += 1
        if self.case.exchanges:
            self.digest += 2**-32  # so that a call too many changes the log of a twin
            if self.n_polls[given["t"]] > count_messages(self.case, self.identity, given["t"]):
                return None
        self.outbox[:] = self.constructor_arguments["view"].number, given["t"], self.identity
        return self.outbox


class ServerSpy:
    """Tells all learners the sum of the identities that it has heard in an exchange."""

    def __init__(self, view):
        self.number = view.number
        self.total = 0.0

    def receive(self, t, sender, message):
        self.total += message[2]

    def send(self, t):
        if not self.total:
            return None
        message = np.array([self.number, t, self.total])
        self.total = 0.0
        return message
