"""Generators with a fixed seed: an agent's get streams of their replications, and an environment's are refused."""

import random
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import environment, external_optimiser, register_agent, simulate, step_through
from bandits.errors import BanditsError

COINS = environment("bernoulli", means=[0.3, 0.6])
TEAM = environment("multi_agent", of=COINS, n_learners=2)


def play(env, player, replications=4):
    """Return the regret of each replication."""
    log = simulate(env, player, horizon=40, replications=replications)
    assert not log.cells[0].warnings
    return log.to_pandas(at=40)["regret"].tolist()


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
def test_agent_with_a_fixed_seed_draws_other_numbers_in_each_replication(make_draw):
    player = make_agent(make_draw)
    regrets = play(COINS, player)
    assert len(set(regrets)) > 1 and play(COINS, player, 1) == regrets[:1]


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
def test_generator_that_depends_on_the_replication_is_left_alone(make_draw):
    seeds = []
    player = make_agent(lambda rng, seed: seeds.append(seed) or make_draw(rng, seed))
    arms = [now.action for now in step_through(COINS, player, horizon=30)]
    draw = make_draw(np.random.default_rng(seeds[0]), seeds[0])
    assert arms == [int(draw() < 0.5) for _ in arms]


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


class Sequence(World):
    def begin(self, horizon):
        self.rewards = self.noise.random(horizon)

    def step(self, t, arm):
        return self.rewards[t - 1], 0.0


@pytest.mark.parametrize(
    ("env", "player"),
    [(TEAM, Fixed), (TEAM.with_parameters(arrival="cyclic"), Fixed), (TEAM, Learner), (COINS, Global)],
    ids=["copies", "arriving copies", "learner", "global"],
)
def test_each_form_has_independent_replications(env, player):
    regrets = play(env, player)
    assert len(set(regrets)) > 1 and play(env, player, 1) == regrets[:1]


def test_learners_that_share_a_seed_still_draw_alike():
    class Agreeing(Learner):
        def __init__(self, view):
            self.rng = np.random.default_rng(7)

    assert all(len(set(now.action)) == 1 for now in step_through(TEAM, Agreeing, horizon=20))
    assert len(set(play(TEAM, Agreeing))) > 1


@pytest.mark.parametrize(
    ("env", "player", "remedy"),
    [(COINS, Lazy, "create the generator in the constructor"), (World, "uniform", "argument rng.* one fixed sequence")],
    ids=["created in play", "environment"],
)
def test_fixed_seed_that_cannot_be_replaced_is_refused_for_several_replications(env, player, remedy):
    assert len(play(env, player, 1)) == 1
    with pytest.raises(BanditsError, match=f"same seed in every replication.*{remedy}"):
        play(env, player)


def test_fixed_instance_and_fixed_sequence_stay_fixed():
    assert play(environment("multi_agent", of=environment(SharedWorld), n_learners=2), "uniform") == [0] * 4
    rewards = simulate(Sequence, "uniform", horizon=9, replications=3).to_pandas(at=9)["reward"]
    assert rewards.tolist() == pytest.approx([np.random.default_rng(42).random(9).sum()] * 3)


def test_optimiser_with_a_fixed_seed_has_independent_replications():
    class Search:
        def __init__(self, box):
            self.box = box
            self.rng = np.random.default_rng(0)

        def ask(self):
            return self.rng.uniform(*self.box.T)

        def tell(self, point, value):
            pass

    external_optimiser("fixed_search", Search)
    searches = step_through(environment("black_box"), "fixed_search", horizon=1)
    first, second = next(searches).agent.point.T
    assert (first != second).all()


@pytest.mark.slow
def test_compiled_class_with_a_fixed_seed_plays_as_in_python():
    register_agent("compiled_fixed", compiled=True)(Fixed)
    assert play(COINS, "compiled_fixed") == play(COINS, Fixed)
