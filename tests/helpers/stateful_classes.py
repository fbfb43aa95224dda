"""Plain classes that keep their state in many ways. Each choice depends on all of that state."""

import datetime
import heapq
import math
import random
import threading
from collections import Counter, OrderedDict, defaultdict, deque, namedtuple
from dataclasses import dataclass, field
from enum import Enum
from fractions import Fraction
from functools import partial
from types import SimpleNamespace

import numpy as np


class Sampler:
    def __init__(self, n_arms, rng):
        self.rng = rng
        self.counts = np.ones((2, n_arms))

    def select_arm(self):
        return int(self.rng.beta(*self.counts).argmax())

    def update(self, arm, reward):
        self.counts[int(reward < 0.5), arm] += 1


class Bootstrap:
    """Lists that grow, and the global generator of NumPy."""

    def __init__(self, n_arms):
        self.rewards = [[0.0, 1.0] for _ in range(n_arms)]

    def select_arm(self):
        return int(np.argmax([np.random.choice(each, len(each)).mean() + np.random.randn() for each in self.rewards]))

    def update(self, arm, reward):
        self.rewards[arm].append(np.float32(reward))


class Transitions:
    """Tuples and frozen sets as keys, and the global generator of Python, with its spare normal number."""

    def __init__(self, n_arms):
        self.arms = range(n_arms)
        self.values = {}
        self.previous = 0
        self.gauss = random.gauss

    def select_arm(self):
        noise = self.gauss(0, 1)
        return max(self.arms, key=lambda arm: self.values.get((self.previous, arm), 1.0) + noise * (arm % 3))

    def update(self, arm, reward):
        self.values[self.previous, arm] = reward + self.values.get(frozenset({arm, self.previous}), 0.0)
        self.values[frozenset({arm, self.previous})] = reward
        self.previous = arm


class Tables:
    """Dicts with defaults, whose inner function exists only after the first update."""

    def __init__(self, n_arms, seed):
        self.n_arms = n_arms
        self.random = random.Random(seed)
        self.table = defaultdict(lambda: defaultdict(lambda: [1, 1]))
        self.plays = Counter()
        self.recent = OrderedDict()

    def select_arm(self):
        row = self.table[next(iter(self.recent), None)]
        return max(range(self.n_arms), key=lambda arm: self.random.betavariate(*row[arm]) / (1 + self.plays[arm] % 3))

    def update(self, arm, reward):
        self.table[next(iter(self.recent), None)][arm][reward < 0.5] += 1
        self.plays.update([arm])
        self.recent[arm] = str(reward)
        self.recent.move_to_end(arm)


class Window:
    """A bounded queue, named tuples, and a `RandomState` with its spare normal number."""

    Play = namedtuple("Play", "arm reward")

    def __init__(self, n_arms, seed):
        self.n_arms = n_arms
        self.state = np.random.RandomState(seed)
        self.window = deque(maxlen=7)
        self.remember = self.window.append

    def select_arm(self):
        sums = np.arange(self.n_arms) * self.state.randn() / 9
        for play in self.window:
            sums[play.arm] -= play.reward
        return int(sums.argmax())

    def update(self, arm, reward):
        self.remember(self.Play(arm, reward))


class Pools:
    """Sets whose order depends on their history."""

    def __init__(self, n_arms, rng):
        self.n_arms = n_arms
        self.rng = rng
        self.pool = set(range(0, 400, 8))
        self.pool -= set(range(0, 300, 16))

    def select_arm(self):
        return list(self.pool)[self.rng.integers(len(self.pool))] % self.n_arms

    def update(self, arm, reward):
        self.pool.add((self.pool.pop() * 7 + arm) % 300)
        self.pool.add(int(self.rng.integers(1000)))
        self.pool.discard(int(self.rng.integers(300)))


class Arm:
    __slots__ = ("number", "owner", "rewards", "rng")

    def __init__(self, owner, number, rng):
        self.owner = owner
        self.number = number
        self.rng = rng
        self.rewards = []

    def __call__(self):
        return self.rng.normal(sum(self.rewards) / (1 + len(self.rewards)), self.owner.width)


class Helpers:
    """An object for each arm, with a shared generator and a way back. The choice keeps one of these objects."""

    remembers = ("chosen",)

    def __init__(self, n_arms, rng):
        self.width = 1.0
        self.arms = [Arm(self, number, rng) for number in range(n_arms)]
        self.lock = threading.Lock()

    def select_arm(self):
        with self.lock:
            self.chosen = max(self.arms, key=Arm.__call__)
        return self.chosen.number

    def update(self, reward):
        self.chosen.rewards.append(reward)
        self.width *= 0.99


class Phase(Enum):
    EXPLORE = 1
    EXPLOIT = 2


@dataclass(frozen=True, order=True, slots=True)
class Record:
    reward: Fraction
    arm: int
    day: datetime.date


@dataclass
class Memory:
    heap: list = field(default_factory=list)
    counts: dict = field(default_factory=dict)


@dataclass
class Records:
    """Data classes, also as keys and created during play, and a phase with its method."""

    n_arms: int

    def __post_init__(self):
        self.memory = Memory()
        self.phase = Phase.EXPLORE
        self.rule = self._explore

    def _explore(self):
        return len(self.memory.heap) % self.n_arms

    def _exploit(self):
        worst = self.memory.heap[0]
        return (worst.arm + self.memory.counts[worst] + worst.day.day + len(self.memory.heap)) % self.n_arms

    def select_arm(self):
        return self.rule()

    def update(self, arm, reward):
        record = Record(Fraction(reward), arm, datetime.date(2026, 1, 1 + arm))
        heapq.heappush(self.memory.heap, record)
        self.memory.counts[record] = self.memory.counts.get(record, 0) + 1
        if self.phase is Phase.EXPLORE and len(self.memory.heap) > 8:
            self.phase = Phase.EXPLOIT
            self.rule = self._exploit


class Aliases:
    """Views of one array, one list under two names, and functions that hold the object."""

    def __init__(self, n_arms):
        self.table = np.ones((n_arms, 2), order="F")
        self.sums, self.counts = self.table.T
        self.log = self.same_log = []
        self.matrix = np.asmatrix(np.eye(2))
        self.bonus = lambda: np.sqrt(math.log(2 + len(self.same_log)) / self.table[:, 1])
        self.mean = partial(np.divide, self.sums)

    def select_arm(self):
        return int((self.mean(self.table[:, 1]) + self.bonus() / (self.matrix * self.matrix)[0, 0]).argmax())

    def update(self, arm, reward):
        self.sums[arm] += reward
        self.counts[arm] += 1
        self.log.append((arm, reward))
        self.matrix = self.matrix * 1.001


class Lazy:
    """Attributes that are None or missing at first, an array that grows, and a generator that comes later."""

    def __init__(self, n_arms, seed):
        self.n_arms = n_arms
        self.seeds = np.random.SeedSequence(seed).generate_state(2)
        self.memory = None
        self.start = 0

    def select_arm(self):
        if self.memory is None:
            return self.start
        return (
            int(self.rng.spawn(1)[0].integers(self.n_arms) + self.history.sum() + self.memory.counts[0]) % self.n_arms
        )

    def update(self, arm, reward):
        if self.memory is None:
            self.memory = Memory()
            self.rng = np.random.Generator(np.random.Philox(self.seeds))
            self.history = np.empty((0, 2))
            del self.start
        self.history = np.vstack([self.history, [arm, reward]])
        self.memory.counts[0] = arm


def make_closures(n_arms, rng):
    """An object whose state is in the variables of its functions."""
    n_updates = 0
    wins = np.ones(n_arms)

    def update(arm, reward):
        nonlocal n_updates
        n_updates += 1
        wins[arm] += reward

    return SimpleNamespace(select_arm=lambda: int(rng.gamma(wins).argmax() + n_updates) % n_arms, update=update)


class Network:
    """A network of torch with dropout, and its optimiser."""

    def __init__(self, n_arms):
        import torch

        self.torch = torch
        self.generator = torch.Generator().manual_seed(int(torch.randint(1000, ())))
        self.net = torch.nn.Sequential(torch.nn.Linear(2, 8), torch.nn.Dropout(), torch.nn.Linear(8, n_arms))
        self.optimiser = torch.optim.Adam(self.net.parameters(), 0.05)

    def select_arm(self):
        return int(self.net(self.torch.randn(2, generator=self.generator)).argmax())

    def update(self, arm, reward):
        self.optimiser.zero_grad()
        ((self.net(self.torch.ones(2))[arm] - reward) ** 2).backward()
        self.optimiser.step()
