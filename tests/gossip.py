"""What tests of gossiping agents share: populations to play, and a slow simulation of one replication.

The simulation has dictionaries and lists, and reads like the pseudo-code of the papers.
"""

from __future__ import annotations

import math

import numpy as np

from bandits import Streams, agent, environment
from bandits.agents.multi_agent._phases import Phased
from bandits.errors import UnsupportedProblem
from bandits.registry import entries, lookup
from bandits.simulation.declaring.experiment import Cell
from bandits.simulation.specs import Spec

SEED, SIZE, HORIZON = 3, 3, 400
TWO = environment("collaborative", n_learners=6, n_bandits=2, n_arms=12)
ONE = environment("collaborative", n_learners=5, n_bandits=1, n_arms=15)
RING = environment("collaborative", n_learners=6, n_bandits=3, n_arms=12, network="ring", rewards="gaussian", sd=0.4)


def build(env_spec: Spec, spec: Spec, size: int = SIZE):
    cell = Cell(env_spec, spec, SEED, (HORIZON,), size)
    env = cell.build_environment(Streams(SEED, size))
    return env, cell.build_agent(env, Streams(SEED, size))


def talks(name: str) -> bool:
    """Whether it plays several bandits over a network; others are for players who collide, or average rewards."""
    try:
        build(TWO, agent(name))
    except UnsupportedProblem:
        return False
    return True


POPULATION_AGENTS = [
    entry.name for entry in entries("agent") if getattr(entry.target, "plays_population", False) and talks(entry.name)
]
CENTRALISED = ["centralised_ucb", "full_sharing"]
DECENTRALISED = [name for name in POPULATION_AGENTS if name not in (*CENTRALISED, "centralised")]
GOSSIP = [name for name in DECENTRALISED if issubclass(lookup("agent", name).target, Phased)]  # UCB in slots


def play(env, player, horizon: int = HORIZON, change=lambda t, reward: None):
    """Actions, int64 (T, N, B); ``change`` may alter what the agent is told it earned."""
    actions = []
    for t in range(1, horizon + 1):
        action = player.act(t, None)
        actions.append(action.copy())
        feedback = env.step(t, action)
        change(t, feedback.reward)
        player.update(t, action, feedback)
    return np.array(actions)


class Learner:
    def __init__(self, arms: list[int], n_sticky: int) -> None:
        self.arms, self.n_sticky = list(arms), n_sticky
        self.pulls: dict[int, int] = {}
        self.sum: dict[int, float] = {}
        self.plays: dict[int, int] = {}  # in this phase
        self.offer = arms[0]

    def choose(self, t: int, scale: float) -> int:
        def index(arm: int) -> float:
            n = self.pulls.get(arm, 0)
            return self.sum[arm] / n + scale * math.sqrt(4.0 * math.log(t) / n) if n else math.inf

        return max(self.arms, key=index)  # the first of equals

    def learn(self, arm: int, reward: float) -> None:
        self.pulls[arm] = self.pulls.get(arm, 0) + 1
        self.sum[arm] = self.sum.get(arm, 0.0) + reward
        self.plays[arm] = self.plays.get(arm, 0) + 1

    def end_phase(self) -> None:
        self.offer = max(self.arms, key=lambda arm: self.plays.get(arm, 0))
        dynamic = self.arms[self.n_sticky :]
        winner = max(dynamic, key=lambda arm: self.plays.get(arm, 0))
        at = self.arms.index(winner)
        self.arms[self.n_sticky], self.arms[at] = self.arms[at], self.arms[self.n_sticky]
        self.plays = {}

    def adopt(self, arm: int, slot: int) -> None:
        if arm not in self.arms:
            self.arms[slot] = arm
            self.plays.pop(arm, None)


class Slow:
    """One replication of a gossiping population; subclasses say who asks whom."""

    def __init__(self, env, lane: int, n_sticky: int, dynamic: int = 2) -> None:
        self.env, self.lane, self.bandit = env, lane, env.bandit
        self.n_learners, self.n_arms = len(env.bandit), env.means.shape[1]
        self.streams = Streams(SEED, SIZE)
        self.scale = 2.0 * env.problem.noise_sd[0] if env.problem.noise_sd is not None else 1.0
        self.learners = [
            Learner([(q * n_sticky + s) % self.n_arms for s in range(n_sticky + dynamic)], n_sticky)
            for q in self.ranks()
        ]

    def ranks(self) -> list[int]:
        return [int((self.bandit[:i] == m).sum()) for i, m in enumerate(self.bandit)]

    def network_uniforms(self, t: int) -> np.ndarray:
        return self.streams.network.uniforms(t, 4 * self.n_learners)[:, self.lane]

    def partner(self, weights: np.ndarray, uniform: float) -> int:
        return int(np.searchsorted(np.cumsum(weights), uniform * weights.sum(), side="right"))

    def play(self, horizon: int) -> np.ndarray:
        actions = []
        for t in range(1, horizon + 1):
            if self.scale == 1.0:
                noise = self.streams.reward.uniforms(t, self.n_learners)[:, self.lane]
            else:
                noise = self.streams.reward.normals(t, self.n_learners)[:, self.lane]
            row = []
            for i, learner in enumerate(self.learners):
                arm = learner.choose(t, self.scale)
                mean = self.env.means[self.bandit[i], arm]
                sd = 0.5 * self.scale
                learner.learn(arm, float(noise[i] < mean) if self.scale == 1.0 else mean + sd * noise[i])
                row.append(arm)
            self.after(t)
            actions.append(row)
        return np.array(actions)

    def after(self, t: int) -> None:
        if round(t ** (1 / 3)) ** 3 == t:
            self.end_phases(t)

    def end_phases(self, t: int) -> None:
        for learner in self.learners:
            learner.end_phase()
        u = self.network_uniforms(t)
        for i, learner in enumerate(self.learners):
            learner.adopt(self.learners[self.partner(self.weights(i), u[i])].offer, -1)

    def weights(self, i: int) -> np.ndarray:
        return self.env.gossip[i]


class SlowGlobal(Slow):
    def ranks(self):
        return list(range(self.n_learners))


class SlowSequential(SlowGlobal):
    """As the authors' code: one after the other; the partner's list is that of the moment, its plays the phase's."""

    def end_phases(self, t):
        plays = [dict(learner.plays) for learner in self.learners]
        u = self.network_uniforms(t)
        for i, learner in enumerate(self.learners):
            a, b = learner.arms[-2:]
            if plays[i].get(a, 0) < plays[i].get(b, 0):
                learner.arms[-2:] = [b, a]
            q = self.partner(self.weights(i), u[i])
            learner.adopt(max(self.learners[q].arms, key=lambda arm: plays[q].get(arm, 0)), -1)
        for learner in self.learners:
            learner.plays = {}


class SlowSameBandit(Slow):
    def weights(self, i):
        return np.where(self.bandit == self.bandit[i], self.env.gossip[i], 0.0)


class SlowAsync(SlowGlobal):
    def play(self, horizon):
        self.phase, self.end = [0] * self.n_learners, [0] * self.n_learners
        for i in range(self.n_learners):
            self.draw(i)
        return super().play(horizon)

    def draw(self, i: int) -> None:
        self.phase[i] += 1
        j = self.phase[i]
        low = j**3 - (j - 1) ** 3
        uniform = self.streams.agent.uniforms(j, self.n_learners)[i, self.lane]
        self.end[i] += low + int(uniform * (math.ceil(1.5 * low) - low + 1))

    def after(self, t):
        ending = [i for i in range(self.n_learners) if self.end[i] == t]
        for i in ending:
            self.learners[i].end_phase()
            self.draw(i)
        u = self.network_uniforms(t)
        for i in ending:
            self.learners[i].adopt(self.learners[self.partner(self.weights(i), u[i])].offer, -1)


class SlowAware(Slow):
    def __init__(self, env, lane, n_sticky, r):
        super().__init__(env, lane, n_sticky, dynamic=3)
        ranks = self.ranks()
        label = [(self.bandit[i], ranks[i] // r) for i in range(self.n_learners)]
        self.group = [[n for n in range(self.n_learners) if label[n] == label[i]] for i in range(self.n_learners)]

    def end_phases(self, t):
        for learner in self.learners:
            learner.end_phase()
        u = self.network_uniforms(t)
        inbox = [[] for _ in self.learners]
        for i, group in enumerate(self.group):
            q = self.partner(self.weights(i), u[i])
            arm = self.learners[q].offer
            to = i if q in group else group[arm % len(group)]
            inbox[to].append((i, arm))
        for i, group in enumerate(self.group):
            if len(group) > 1:
                among = np.array([float(n in group and n != i) for n in range(self.n_learners)])
                p = self.partner(among, u[2 * self.n_learners + i])
                self.learners[i].adopt(self.learners[p].offer, -1)
        pick = self.streams.agent.uniforms(t, self.n_learners)[:, self.lane]
        for i, messages in enumerate(inbox):
            if messages:
                self.learners[i].adopt(messages[int(pick[i] * len(messages))][1], -2)
