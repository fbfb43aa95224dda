"""A plain class in the engine, beside its own bare loop: ``python benchmarks/speed/plain_classes.py``, 20 seconds.

The class is epsilon-greedy on six Bernoulli arms, and takes its random numbers in one of four ways. Times are
microseconds of CPU time for one round of one replication, the least of up to three runs.
"""

import random
import time
from collections.abc import Callable
from functools import partial

import numpy as np

from bandits import agent, environment, external_agent, simulate

MEANS = [0.1, 0.2, 0.3, 0.4, 0.5, 0.6]
HORIZON = 2_000
REPLICATIONS = 60


class Greedy:
    """Takes no seed, and draws from the module ``random``."""

    def __init__(self, n_arms: int) -> None:
        self.counts = [0] * n_arms
        self.values = [0.0] * n_arms

    def uniform(self) -> float:
        return random.random()

    def select_arm(self) -> int:
        if self.uniform() < 0.1:
            return int(self.uniform() * len(self.values))
        return self.values.index(max(self.values))

    def update(self, arm: int, reward: float) -> None:
        self.counts[arm] += 1
        self.values[arm] += (reward - self.values[arm]) / self.counts[arm]


class WithNumpy(Greedy):
    """Takes no seed, and draws from ``np.random``."""

    def uniform(self) -> float:
        return np.random.random()  # noqa: NPY002 - the global generator is the subject


class WithKeptFunction(Greedy):
    """Takes no seed, and keeps ``random.random`` in a default, so the generator's state must be copied."""

    def uniform(self, draw: Callable[[], float] = random.random) -> float:
        return draw()


class WithSeed(Greedy):
    """Has a generator of its own."""

    def __init__(self, n_arms: int, seed: int = 0) -> None:
        super().__init__(n_arms)
        self.generator = random.Random(seed)

    def uniform(self) -> float:
        return self.generator.random()


def play_bare_loop(cls: type[Greedy]) -> None:
    for _ in range(REPLICATIONS):
        policy = cls(len(MEANS))
        regret = 0.0
        curve = []
        for _ in range(HORIZON):
            arm = policy.select_arm()
            policy.update(arm, float(random.random() < MEANS[arm]))
            regret += MEANS[-1] - MEANS[arm]
            curve.append(regret)


def measure_microseconds(play: Callable[[], object], runs: int) -> float:
    seconds = []
    for _ in range(runs):
        begun = time.process_time()
        play()
        seconds.append(time.process_time() - begun)
    return 1e6 * min(seconds) / HORIZON / REPLICATIONS


if __name__ == "__main__":
    arms = environment("bernoulli", means=MEANS)
    print(f"{'class':18} {'engine':>8} {'own loop':>8}")
    for cls, runs in ((WithSeed, 3), (Greedy, 3), (WithNumpy, 3), (WithKeptFunction, 1)):
        external_agent("plain", cls)
        engine = partial(simulate, arms, agent("plain"), horizon=HORIZON, replications=REPLICATIONS)
        own = measure_microseconds(partial(play_bare_loop, cls), 3)
        print(f"{cls.__name__:18} {measure_microseconds(engine, runs):8.1f} {own:8.1f}")
