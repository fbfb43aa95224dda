"""Plain classes with and without ``compiled=True``, beside a bare Python loop on the same classes.

    python benchmarks/speed/compiled_classes.py

Times are microseconds of CPU time for one round of one replication, the least of three runs. In Python, the engine
plays 1, 10 and 100 replications; compiled, it plays 100. The last column is what the first run of a process takes more
than later runs: compilation and checks.
"""

import math
import time
from collections.abc import Callable
from functools import partial
from types import SimpleNamespace

import numpy as np

from bandits import Feedback, environment, register_agent, register_environment, simulate

REPLICATIONS = 100
HORIZON = 2_000
PYTHON_HORIZONS = {1: 10_000, 10: 2_000, 100: 500}  # by replications; also for a class that is as slow with the option
GRAPH_MEANS = np.linspace(0.0, 1.0, 20)
TEAM_MEANS = np.linspace(0.1, 0.9, 24).tolist()
N_LEARNERS = 8
THETA = np.full(10, 10**-0.5)


class Adverts:
    n_arms = 5
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.rates = rng.beta(2, 5, size=self.n_arms)

    def step(self, arm):
        click = self.rng.random() < self.rates[arm]
        return click, self.rates.max() - self.rates[arm]


class Thompson:
    def __init__(self, n_arms, rng):
        self.rng = rng
        self.wins = np.zeros(n_arms)
        self.losses = np.zeros(n_arms)

    def select_arm(self):
        return self.rng.beta(1 + self.wins, 1 + self.losses).argmax()

    def update(self, arm, reward):
        self.wins[arm] += reward
        self.losses[arm] += 1 - reward


class GraphUCB:
    def __init__(self, n_arms, rng):
        self.count = np.full(n_arms, 1e-9)
        self.total = np.zeros(n_arms)

    def select_arm(self, t):
        return np.argmax(self.total / self.count + np.sqrt(2 * np.log(t) / self.count))

    def update(self, arm, reward, observations):
        for seen, value in observations.items():
            self.count[seen] += 1
            self.total[seen] += value


class Gossip:
    """UCB on five arms. In the rounds j^3, a learner tells a random neighbour its most played arm."""

    def __init__(self, view):
        self.view = view
        self.active = (3 * view.number + np.arange(5)) % view.n_arms
        self.count = np.zeros(view.n_arms)
        self.total = np.zeros(view.n_arms)
        self.phase = 1

    def act(self, t):
        best, largest = 0, -1.0
        level = 4 * math.log(t)
        for arm in self.active:
            n = self.count[arm]
            if n == 0:
                return arm
            index = self.total[arm] / n + math.sqrt(level / n)
            if index > largest:
                best, largest = arm, index
        return best

    def update(self, t, arm, reward):
        self.count[arm] += 1
        self.total[arm] += reward

    def send(self, t):
        if t < self.phase**3:
            return None
        self.phase += 1
        return {self.view.rng.choice(self.view.neighbours): self.view.as_arm(self.count.argmax())}

    def receive(self, t, sender, message):
        if message not in self.active:
            self.active[3 + self.count[self.active[3:]].argmin()] = message


class LinUCB:
    def __init__(self, n_features, rng):
        self.inverse = np.eye(n_features)
        self.target = np.zeros(n_features)

    def select_arm(self, arm_features):
        solved = arm_features @ self.inverse
        return np.argmax(solved @ self.target + np.sqrt((solved * arm_features).sum(axis=1)))

    def update(self, reward, chosen_features):
        direction = self.inverse @ chosen_features
        self.inverse -= np.outer(direction, direction) / (1 + direction @ chosen_features)
        self.target += reward * chosen_features


class Glimpses:
    """Bernoulli arms of which a play may reveal another."""

    n_arms = 10
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.means = np.linspace(0.9, 0.1, 10)

    def step(self, arm):
        seen = {}
        if self.rng.random() < 0.3:
            other = self.rng.integers(10)
            seen[other] = float(self.rng.random() < self.means[other])
        reward = float(self.rng.random() < self.means[arm])
        return Feedback(reward, 0.9 - self.means[arm], observations=seen)


class Delays(Glimpses):
    def step(self, arm):
        reward = float(self.rng.random() < self.means[arm])
        return Feedback(reward, 0.9 - self.means[arm], extras={"delay": self.rng.exponential()})


class Counting:
    def __init__(self, n_arms):
        self.total = np.ones(n_arms)
        self.count = np.ones(n_arms)

    def select_arm(self, t):
        return np.argmax(self.total / self.count + np.sqrt(np.log(t) / self.count))

    def update(self, arm, reward, observations):
        self.total[arm] += reward
        self.count[arm] += 1
        for other, value in observations.items():
            self.total[other] += value
            self.count[other] += 1


class Discounting(Counting):
    def update(self, arm, reward, delay):
        self.total[arm] += reward / (1 + delay)
        self.count[arm] += 1


class Sampling(LinUCB):
    """Linear Thompson sampling, whose time goes into a function that compiled code calls back."""

    def __init__(self, n_features, rng):
        super().__init__(n_features, rng)
        self.rng = rng

    def select_arm(self, arm_features):
        return np.argmax(arm_features @ self.rng.multivariate_normal(self.inverse @ self.target, self.inverse))


def loop_thompson(rng: np.random.Generator) -> None:
    world, player = Adverts(rng), Thompson(5, rng)
    for _ in range(HORIZON):
        arm = player.select_arm()
        player.update(arm, float(world.step(arm)[0]))


def loop_graph(rng: np.random.Generator) -> None:
    player = GraphUCB(20, rng)
    means = GRAPH_MEANS.tolist()
    revealed = [((arm - 1) % 20, arm, (arm + 1) % 20) for arm in range(20)]
    for t in range(1, HORIZON + 1):
        arm = player.select_arm(t)
        observations = {seen: means[seen] + rng.normal() for seen in revealed[arm]}
        player.update(arm, observations[arm], observations)


def loop_gossip(rng: np.random.Generator) -> None:
    everyone = range(N_LEARNERS)
    learners = [
        Gossip(SimpleNamespace(number=i, n_arms=24, rng=rng, neighbours=everyone, as_arm=int)) for i in everyone
    ]
    for t in range(1, HORIZON + 1):
        for sender, learner in enumerate(learners):
            arm = learner.act(t)
            learner.update(t, arm, float(rng.random() < TEAM_MEANS[arm]))
            for receiver, message in (learner.send(t) or {}).items():
                learners[receiver].receive(t, sender, message)


def loop_linucb(rng: np.random.Generator, cls: type = LinUCB) -> None:
    player = cls(10, rng)
    for _ in range(HORIZON):
        features = rng.normal(size=(10, 10)) / 3
        arm = player.select_arm(features)
        player.update(features[arm] @ THETA + rng.normal(), features[arm])


def loop_glimpses(rng: np.random.Generator) -> None:
    world = Glimpses(rng)
    player = Counting(10)
    for t in range(1, HORIZON + 1):
        arm = player.select_arm(t)
        feedback = world.step(arm)
        player.update(arm, feedback.reward, feedback.observations)


def loop_delays(rng: np.random.Generator) -> None:
    world = Delays(rng)
    player = Discounting(10)
    for t in range(1, HORIZON + 1):
        arm = player.select_arm(t)
        feedback = world.step(arm)
        player.update(arm, feedback.reward, **feedback.extras)


WORKLOADS = [
    (Thompson, "adverts", loop_thompson),
    (GraphUCB, environment("gaussian_side_observations", means=GRAPH_MEANS, graph="cycle"), loop_graph),
    (Gossip, environment("collaborative", n_learners=N_LEARNERS, means=[TEAM_MEANS]), loop_gossip),
    (LinUCB, environment("linear", n_arms=10, n_features=10, parameter=THETA, sd=1.0), loop_linucb),
    (
        Sampling,
        environment("linear", n_arms=10, n_features=10, parameter=THETA, sd=1.0),
        partial(loop_linucb, cls=Sampling),
    ),
    (Counting, "glimpses", loop_glimpses),
    (Discounting, "delays", loop_delays),
]


def measure_seconds(play: Callable[[], object]) -> list[float]:
    seconds = []
    for _ in range(3):
        start = time.process_time()
        play()
        seconds.append(time.process_time() - start)
    return seconds


def measure_engine(cls: type, world: object, replications: int, horizon: int, compiled: bool) -> tuple[float, float]:
    """Return the microseconds of a round, and the further seconds of the first run."""
    for own in (Adverts, Glimpses, Delays):
        register_environment(own.__name__.lower(), compiled=compiled)(own)
    register_agent("plain", compiled=compiled)(cls)
    seconds = measure_seconds(partial(simulate, world, "plain", horizon=horizon, replications=replications))
    return 1e6 * min(seconds) / horizon / replications, seconds[0] - min(seconds)


if __name__ == "__main__":
    print("class         bare loop   1 replication       10      100   compiled  first run")
    for cls, world, loop in WORKLOADS:
        in_python = [measure_engine(cls, world, *size, False)[0] for size in PYTHON_HORIZONS.items()]
        horizon = PYTHON_HORIZONS[REPLICATIONS] if cls is Sampling else HORIZON
        compiled, first = measure_engine(cls, world, REPLICATIONS, horizon, True)
        bare = 1e6 * min(measure_seconds(partial(loop, np.random.default_rng(0)))) / HORIZON
        one, ten, hundred = in_python
        print(f"{cls.__name__:12} {bare:10.1f} {one:15.1f} {ten:8.1f} {hundred:8.1f} {compiled:10.2f} {first:8.1f} s")
