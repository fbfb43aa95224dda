"""Plain classes that draw from global generators: each replication has its own state, and the caller's is restored."""

from __future__ import annotations

import random
import time
from concurrent.futures import ThreadPoolExecutor
from random import uniform

import numpy as np
import pytest

from bandits import Problem, Streams, agent, environment, external_agent, external_environment
from bandits.numerics import python_generator
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.plain.agent import derive_seeds

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])
SEED = derive_seeds(Streams(0, 2))[0]


class NeverLearns:
    def update(self, arm, reward): ...


class EpsilonGreedy:
    """No seed, both global generators, and the number of arms in a second step."""

    def __init__(self, epsilon):
        self.epsilon = epsilon

    def initialize(self, n_arms):
        self.counts = [0] * n_arms
        self.values = [0.0] * n_arms

    def select_arm(self):
        if random.random() > self.epsilon:
            return np.argmax(self.values)
        return np.random.randint(len(self.values))

    def update(self, chosen_arm, reward):
        self.counts[chosen_arm] += 1
        self.values[chosen_arm] += (reward - self.values[chosen_arm]) / self.counts[chosen_arm]


class Testbed:
    """The ten-armed testbed, on the global generator, with one instance for all replications."""

    __test__ = False

    def __init__(self, k=10, sd=1.0):
        np.random.seed(0)
        self.n_arms = k
        self.means = np.random.randn(k)
        self.sd = sd

    def step(self, action, round):
        assert 0 <= action < self.n_arms
        return self.means[action] + self.sd * np.random.randn(), self.means.max() - self.means[action]


@pytest.mark.slow
def test_global_generators_are_private_to_a_replication_and_restored():
    external_agent("mine", EpsilonGreedy)
    external_environment("testbed", Testbed)
    cell = Cell(environment("testbed", k=4), agent("mine", epsilon=0.3), 3, (40,), 6)
    before = random.getstate(), np.random.get_state()[1].tolist()

    whole = SimulationJob(cell, 6).run(0, 6)

    assert (random.getstate(), np.random.get_state()[1].tolist()) == before
    assert SimulationJob(cell, 2).run(3, 3).equals(whole.slice(3, 3))
    assert len(set(whole["regret"].to_pylist())) == 6


class Dice(NeverLearns):
    """Notes its draws from the module, which each subclass reaches in another way."""

    def __init__(self):
        self.drawn = []

    def draw(self):
        return random.random()

    def select_arm(self):
        self.drawn += [self.draw(), random.gauss(0, 1), random.randrange(1000), random.betavariate(2, 3)]
        return 0


class ImportedName(Dice):
    def draw(self):
        return uniform(0, 1)


class KeptInDefault(Dice):
    def draw(self, function=random.random):
        return function()


class KeptInAttribute(Dice):
    def reset(self):
        self.draw = random.random


class KeptLater(Dice):
    def draw(self):
        self.draw = random.random
        return self.draw()


@pytest.mark.parametrize("cls", [Dice, ImportedName, KeptLater, KeptInDefault, KeptInAttribute])
@pytest.mark.parametrize("copies_memory", [True, False])
def test_module_random_gives_a_replications_own_numbers_under_any_name(cls, copies_memory, monkeypatch):
    assert python_generator._memory is not None

    if not copies_memory:
        monkeypatch.setattr(python_generator, "_memory", None)
    before = dict(vars(random)), uniform, random.getstate()
    player = external_agent("mine", cls)(Problem(n_arms=3), Streams(0, 2))
    for t in (1, 2, 3):
        player.act(t)
    own = random.Random(f"global {SEED + 2**32}")
    expected = [[own.random(), own.gauss(0, 1), own.randrange(1000), own.betavariate(2, 3)] for _ in range(3)]
    [dice] = player.objects_of(0)
    assert dice.drawn == np.ravel(expected).tolist()
    assert (vars(random), uniform, random.getstate()) == before


def test_global_generators_are_put_back_after_ctrl_c():
    def select_arm(self):
        random.random()
        raise KeyboardInterrupt

    before = dict(vars(random)), random.getstate(), np.random.get_bit_generator()
    player = external_agent("mine", type("Mine", (Dice,), {"select_arm": select_arm}))(Problem(n_arms=3), Streams(0, 2))

    with pytest.raises(KeyboardInterrupt):
        player.act(1)
    assert (vars(random), random.getstate(), np.random.get_bit_generator()) == before


def test_concurrent_threads_draw_as_in_isolation():
    class Sleepy(Dice):
        def draw(self):
            time.sleep(1e-4)  # lets the other thread run
            return random.random()

    wrapper = external_agent("mine", Sleepy)

    def draw_numbers(seed):
        player = wrapper(Problem(n_arms=3), Streams(seed, 2))
        for t in range(1, 30):
            player.act(t)
        return player.objects_of(1)[0].drawn

    with ThreadPoolExecutor(2) as pool:
        together = list(pool.map(draw_numbers, [1, 2]))

    assert together == [draw_numbers(1), draw_numbers(2)]


@pytest.mark.slow
def test_generator_of_torch_is_private_to_a_replication():
    torch = pytest.importorskip("torch")

    class Network(NeverLearns):
        def __init__(self, n_arms):
            self.layer = torch.nn.Linear(2, n_arms)

        def select_arm(self):
            return int(self.layer(torch.randn(2)).argmax())

    external_agent("mine", Network)
    cell = Cell(COINS, agent("mine"), 3, (40,), 6)
    before = torch.get_rng_state()

    whole = SimulationJob(cell, 6).run(0, 6)

    assert torch.equal(torch.get_rng_state(), before)
    assert SimulationJob(cell, 2).run(3, 3).equals(whole.slice(3, 3))
    assert len(set(whole["regret"].to_pylist())) > 3
