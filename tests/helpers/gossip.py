"""Problems, helpers and reference implementations for the tests of gossip agents.

A reference plays one replication with lists and dictionaries, and takes the parameters of the agent.
"""

from __future__ import annotations

import math
from collections import Counter

import numpy as np

from bandits import Streams, agent, environment
from bandits.agents.multi_agent._phases import Phased
from bandits.errors import UnsupportedProblem
from bandits.registry import entries, lookup
from bandits.simulation.experiment import Cell
from bandits.simulation.specs import Spec

SEED = 3
SIZE = 3  # replications
HORIZON = 400
STREAMS = Streams(SEED, SIZE)  # the random numbers of the references

TWO_BANDITS = environment("collaborative", n_learners=6, n_bandits=2, n_arms=12)
ONE_BANDIT = environment("collaborative", n_learners=5, n_bandits=1, n_arms=15)
GAUSSIAN_RING = environment(
    "collaborative", n_learners=6, n_bandits=3, n_arms=12, network="ring", rewards="gaussian", sd=0.4
)
UNEVEN_TEAMS = environment(
    "collaborative", n_learners=9, n_bandits=2, n_arms=17, assignment=[1, 0, 0, 1, 1, 0, 1, 0, 1]
)


def build(env_spec: Spec, spec: Spec, size: int = SIZE):
    """Return the environment and the agent."""
    cell = Cell(env_spec, spec, SEED, (HORIZON,), size)
    env = cell.build_environment(Streams(SEED, size))
    return env, cell.build_agent(env, Streams(SEED, size))


def plays_several_bandits(name: str) -> bool:
    """Return whether an agent accepts several bandits. Collision, consensus and linear agents do not."""
    try:
        build(TWO_BANDITS, agent(name))
    except UnsupportedProblem:
        return False
    return True


POPULATION_AGENTS = [
    entry.name
    for entry in entries("agent")
    if getattr(entry.target, "plays_population", False) and plays_several_bandits(entry.name)
]
CENTRALISED = ["centralised_ucb", "full_sharing"]
DECENTRALISED = [name for name in POPULATION_AGENTS if name not in (*CENTRALISED, "centralised")]
GOSSIP = [name for name in DECENTRALISED if issubclass(lookup("agent", name).target, Phased)]  # UCB in slots


def play(env, player, horizon: int = HORIZON, change=lambda t, reward: None):
    """Return the actions, (T, N, B). ``change`` may alter the rewards before the agent learns."""
    actions = []
    for t in range(1, horizon + 1):
        action = player.act(t, None)
        actions.append(action.copy())
        feedback = env.step(t, action)
        change(t, feedback.reward)
        player.update(t, action, feedback)
    return np.array(actions)


def draw_reward(env, t: int, lane: int, learner: int, arm: int) -> float:
    """Return the reward that `collaborative` must pay."""
    stream = STREAMS.reward
    mean = env.means[env.bandit[learner], arm]
    if env.problem.noise_sd is None:
        return float(stream.uniforms(t, len(env.bandit))[learner, lane] < mean)
    return mean + env.problem.noise_sd[arm] * stream.normals(t, len(env.bandit))[learner, lane]


def draw_partner(weights: np.ndarray, uniform: float) -> int:
    return int(np.searchsorted(np.cumsum(weights), uniform * weights.sum(), side="right"))


class ReferenceUCB:
    """UCB(alpha) on a list of arms. Ties go to the first arm of the list."""

    def __init__(self, env, arms, alpha: float) -> None:
        self.arms = list(arms)
        self.alpha = alpha
        self.scale = 1.0 if env.problem.noise_sd is None else 2.0 * env.problem.noise_sd[0]
        self.pulls = Counter()
        self.reward_sum = Counter()
        self.phase_pulls = Counter()

    def choose(self, t: int) -> int:
        def compute_index(arm: int) -> float:
            n = self.pulls[arm]
            if n == 0:
                return math.inf
            return self.reward_sum[arm] / n + self.scale * math.sqrt(self.alpha * math.log(t) / n)

        return max(self.arms, key=compute_index)

    def learn(self, arm: int, reward: float) -> None:
        self.pulls[arm] += 1
        self.reward_sum[arm] += reward
        self.phase_pulls[arm] += 1

    def find_most_played(self, arms) -> int:
        return max(arms, key=lambda arm: self.phase_pulls[arm])

    def keep_winner(self, n_sticky: int) -> None:
        """Swap the most played dynamic arm into the first dynamic slot."""
        slot = self.arms.index(self.find_most_played(self.arms[n_sticky:]))
        self.arms[n_sticky], self.arms[slot] = self.arms[slot], self.arms[n_sticky]

    def adopt(self, arm: int, slot: int) -> None:
        if arm not in self.arms:
            self.arms[slot] = arm
            self.phase_pulls[arm] = 0


class ReferenceGossip:
    """`gosine_context_unaware`: sticky arms, and the dynamic slots U and L."""

    n_dynamic = 2

    def __init__(self, env, lane, *, alpha=4.0, beta=3.0, sticky="oracle", sticky_size=None, gamma=0.05):
        self.env = env
        self.lane = lane
        self.n_learners = len(env.bandit)
        self.n_bandits, self.n_arms = env.means.shape
        self.rank = [int((env.bandit[:i] == m).sum()) for i, m in enumerate(env.bandit)]
        self.phase_ends = [math.ceil(j**beta) for j in range(HORIZON)]

        self.n_sticky = sticky_size or self.compute_sticky_size(sticky, gamma)
        self.learners = [ReferenceUCB(env, self.list_first_arms(i, sticky), alpha) for i in range(self.n_learners)]
        self.offers = [learner.arms[0] for learner in self.learners]

    def compute_sticky_size(self, sticky: str, gamma: float) -> int:
        smallest_team = np.bincount(self.env.bandit).min()
        sizes = {
            "oracle": self.n_arms / smallest_team,
            "random": self.n_arms / smallest_team * math.log(self.n_bandits / gamma),
            "global": self.n_arms / self.n_learners,
        }
        return math.ceil(sizes[sticky])

    def list_first_arms(self, i: int, sticky: str) -> list[int]:
        """Return learner i's sticky arms, and then the arms that follow the learner's block."""
        block = i if sticky == "global" else self.rank[i]
        sticky_arms = [(block * self.n_sticky + k) % self.n_arms for k in range(self.n_sticky)]
        if sticky == "random":
            sticky_arms = sorted(STREAMS.agent.permutation(i, self.n_arms)[: self.n_sticky, self.lane])

        following = [((block + 1) * self.n_sticky + k) % self.n_arms for k in range(self.n_arms)]
        return sticky_arms + [arm for arm in following if arm not in sticky_arms][: self.n_dynamic]

    def form_groups(self, r: int) -> list[list[int]]:
        """Return each learner's peer group: r learners of one bandit, in order of rank."""
        labels = [(m, rank // r) for m, rank in zip(self.env.bandit, self.rank, strict=True)]
        return [[j for j, other in enumerate(labels) if other == label] for label in labels]

    def play(self, horizon: int) -> np.ndarray:
        """Return the actions, (T, N)."""
        actions = np.zeros((horizon, self.n_learners), dtype=int)
        for t in range(1, horizon + 1):
            for i, learner in enumerate(self.learners):
                arm = actions[t - 1, i] = learner.choose(t)
                learner.learn(arm, draw_reward(self.env, t, self.lane, i, arm))

            if askers := self.list_askers(t):
                self.gossip(t, askers)
        return actions

    def list_askers(self, t: int) -> list[int]:
        """Return the learners whose phase ends in round t."""
        return list(range(self.n_learners)) if t in self.phase_ends else []

    def gossip(self, t: int, askers: list[int]) -> None:
        for i in askers:
            self.end_phase(i)
        for i in askers:
            self.learners[i].adopt(self.offers[self.find_partner(t, i)], slot=-1)

    def end_phase(self, i: int) -> None:
        learner = self.learners[i]
        self.offers[i] = learner.find_most_played(learner.arms)
        learner.keep_winner(self.n_sticky)
        learner.phase_pulls.clear()

    def find_partner(self, t: int, i: int) -> int:
        return draw_partner(self.env.gossip[i], self.draw_network_uniform(t, i))

    def draw_network_uniform(self, t: int, slot: int) -> float:
        return STREAMS.network.uniforms(t, 4 * self.n_learners)[slot, self.lane]


class ReferenceSameBandit(ReferenceGossip):
    """`same_bandit_gosine`: partners share the asker's bandit."""

    def find_partner(self, t, i):
        weights = self.env.gossip[i] * (self.env.bandit == self.env.bandit[i])
        return draw_partner(weights, self.draw_network_uniform(t, i))


class ReferenceGosine(ReferenceGossip):
    """`gosine`. With ``sequential``, a partner answers from the list that the partner has at that moment."""

    def __init__(self, env, lane, *, sequential=False, **shared):
        super().__init__(env, lane, sticky="global", **shared)
        self.sequential = sequential

    def gossip(self, t, askers):
        if not self.sequential:
            super().gossip(t, askers)
            return

        for i, learner in enumerate(self.learners):
            learner.keep_winner(self.n_sticky)
            partner = self.learners[self.find_partner(t, i)]
            learner.adopt(partner.find_most_played(partner.arms), slot=-1)

        for learner in self.learners:
            learner.phase_pulls.clear()


class ReferenceAsync(ReferenceGosine):
    """`gosine_async`: each learner has phases of random length."""

    def __init__(self, env, lane, *, slack=0.5, **shared):
        super().__init__(env, lane, **shared)
        self.slack = slack
        self.phase = [1] * self.n_learners
        self.last_round = [self.draw_phase_length(i) for i in range(self.n_learners)]

    def draw_phase_length(self, i: int) -> int:
        j = self.phase[i]
        shortest = self.phase_ends[j] - self.phase_ends[j - 1]
        longest = math.ceil((1 + self.slack) * shortest)
        uniform = STREAMS.agent.uniforms(j, self.n_learners)[i, self.lane]
        return shortest + int(uniform * (longest - shortest + 1))

    def list_askers(self, t):
        return [i for i in range(self.n_learners) if self.last_round[i] == t]

    def end_phase(self, i):
        super().end_phase(i)
        self.phase[i] += 1
        self.last_round[i] += self.draw_phase_length(i)


class ReferenceContextAware(ReferenceGossip):
    """`gosine_context_aware`, with the dynamic slots U, L and B. The steps are numbered as in the agent's module."""

    n_dynamic = 3

    def __init__(self, env, lane, *, r=2, **shared):
        super().__init__(env, lane, **shared)
        self.groups = self.form_groups(r)

    def gossip(self, t, askers):
        for i in askers:  # steps 1 and 2
            self.end_phase(i)

        replies = [[] for _ in askers]
        for i, group in enumerate(self.groups):  # step 3
            partner = self.find_partner(t, i)
            arm = self.offers[partner]
            receiver = i if partner in group else group[arm % len(group)]
            replies[receiver].append(arm)

        for i, group in enumerate(self.groups):  # step 4
            if peers := [j for j in group if j != i]:
                uniform = self.draw_network_uniform(t, 2 * self.n_learners + i)
                peer = peers[int(uniform * len(peers))]
                self.learners[i].adopt(self.offers[peer], slot=-1)

        for i, arms in enumerate(replies):  # step 5
            if arms:
                uniform = STREAMS.agent.uniforms(t, self.n_learners)[i, self.lane]
                self.learners[i].adopt(arms[int(uniform * len(arms))], slot=-2)
