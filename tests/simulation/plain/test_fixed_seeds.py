"""The warning of a generator that has the same seed in every replication."""

import random
import warnings
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import environment, external_optimiser, register_agent, simulate

COINS = environment("bernoulli", means=[0.3, 0.6])
TEAM = environment("multi_agent", of=COINS, n_learners=2)


def list_warnings(env, player, replications=3):
    with warnings.catch_warnings(action="ignore"):
        log = simulate(env, player, horizon=12, replications=replications)
    return [line for line in log.cells[0].warnings if "same seed" in line]


def make_agent(make_draw):
    """Return a class whose constructor gets a function for uniform numbers from ``make_draw(rng, seed)``."""

    class Mine:
        def __init__(self, n_arms, rng, seed):
            self.helper = SimpleNamespace(parts={"draw": [make_draw(rng, seed)]})

        def select_arm(self):
            return int(self.helper.parts["draw"][0]() < 0.5)

        def update(self, arm, reward):
            pass

    return Mine


def draw_with_torch(rng, seed):
    torch = pytest.importorskip("torch")
    generator = torch.Generator().manual_seed(1)
    return lambda: torch.rand(1, generator=generator).item()


def fix_threshold(rng, seed):
    fixed = np.random.default_rng(1)
    threshold = fixed.random()
    return lambda: fixed and rng.random() * threshold


def use_consecutive_seeds(rng, seed):
    first, second = np.random.default_rng(seed), np.random.default_rng(seed + 1)
    return lambda: first.random() * second.random()


@pytest.mark.parametrize(
    "make_draw",
    [
        lambda rng, seed: np.random.default_rng(42).random,
        lambda rng, seed: np.random.RandomState(42).rand,
        lambda rng, seed: random.Random(42).random,
        pytest.param(draw_with_torch, marks=pytest.mark.slow),
    ],
    ids=["Generator", "RandomState", "Random", "torch"],
)
def test_agent_with_a_fixed_seed_gets_one_warning_in_every_run(make_draw):
    player = make_agent(make_draw)
    for _ in range(2):  # the second run needs no probe
        (line,) = list_warnings(COINS, player)
        assert line.startswith("Mine draws") and "argument rng" in line


@pytest.mark.parametrize(
    "make_draw",
    [
        lambda rng, seed: rng.random,
        lambda rng, seed: rng.spawn(1)[0].random,
        lambda rng, seed: random.Random(seed).random,
        lambda rng, seed: np.random.RandomState(rng.integers(2**32)).rand,
        fix_threshold,
        use_consecutive_seeds,
    ],
)
def test_agent_with_random_numbers_of_its_replication_gets_no_warning(make_draw):
    assert not list_warnings(COINS, make_agent(make_draw))


class Fixed:
    def __init__(self, n_arms):
        self.rng = random.Random(3)

    def select_arm(self):
        return int(self.rng.random() < 0.5)

    def update(self, arm, reward):
        pass


class Lazy(Fixed):
    def __init__(self, n_arms):
        self.rng = None

    def select_arm(self):
        self.rng = self.rng or random.Random(3)
        return super().select_arm()


class Global(Fixed):
    def __init__(self, n_arms):
        np.random.seed(0)
        self.rng = np.random.mtrand._rand


class Learner:
    def __init__(self, view):
        self.rng = np.random.default_rng(view.number)

    def act(self, t):
        return self.rng.integers(2)

    def update(self, t, arm, reward):
        pass


class World:
    n_arms = 2
    reward_range = (0, 1)

    def __init__(self):
        self.noise = np.random.default_rng(42)

    def step(self, arm):
        return self.noise.random(), 0.0


class SharedWorld(World):
    def __init__(self, rng, world_rng):
        self.noise = world_rng
        self.instance = np.random.default_rng(42)
        self.means = self.instance.random(2)


@pytest.mark.parametrize(
    ("env", "player", "remedy"),
    [
        (COINS, Lazy, "argument rng"),
        (TEAM, Fixed, "argument rng"),
        (TEAM.with_parameters(arrival="cyclic"), Fixed, "argument rng"),
        (TEAM, Learner, "view.rng"),
        (World, "uniform", "fixed instance"),
    ],
    ids=["created in play", "copies", "arriving copies", "learner", "environment"],
)
def test_each_form_gets_its_remedy(env, player, remedy):
    (line,) = list_warnings(env, player)
    assert remedy in line


def test_global_generator_and_fixed_instance_get_no_warning():
    assert not list_warnings(COINS, Global)
    assert not list_warnings(environment("multi_agent", of=environment(SharedWorld), n_learners=2), "uniform")


def test_optimiser_with_a_fixed_seed_gets_a_warning():
    class Search:
        def __init__(self, box):
            self.box = box
            self.rng = np.random.default_rng(0)

        def ask(self):
            return self.rng.uniform(*self.box.T)

        def tell(self, point, value):
            pass

    external_optimiser("fixed_search", Search)
    assert list_warnings(environment("black_box"), "fixed_search")


@pytest.mark.slow
def test_compiled_class_with_a_fixed_seed_gets_a_warning():
    register_agent("compiled_fixed", compiled=True)(Fixed)
    assert list_warnings(COINS, "compiled_fixed") == list_warnings(COINS, "compiled_fixed") != []


def test_fixed_seed_is_harmless_in_a_single_replication():
    player = make_agent(lambda rng, seed: np.random.default_rng(1).random)
    assert [len(list_warnings(COINS, player, replications)) for replications in (1, 2, 1)] == [0, 1, 0]
