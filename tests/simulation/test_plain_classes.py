"""Plain classes as researchers write them: every value reaches the parameter of its name, or one line says why not."""

# the global generator is what many of them use

from __future__ import annotations

import functools
import random

import numpy as np
import pytest

from bandits import (
    Feedback,
    Policy,
    Problem,
    Streams,
    agent,
    environment,
    external_agent,
    external_environment,
    external_optimiser,
    register_agent,
    registry,
    simulate,
)
from bandits.errors import BadParameter, BanditsError
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob
from bandits.simulation.wrappers.external_agent import seeds_of

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])
LINEAR = environment("linear", n_arms=4, n_features=4)  # square, so that swapped axes raise nothing
FULL = environment("bernoulli_side_observations", means=[0.0, 0.5, 1.0], graph="full")
SEED = seeds_of(Streams(0, 2))[0]


class Last:
    """Always plays arm 2."""

    def select_arm(self):
        return 2

    def update(self, arm, reward): ...


def variant(**methods):
    return type("Mine", (Last,), methods)


def table(make, env=COINS, horizon=30, **parameters):
    external_agent("mine", make)
    return simulate(env, agent("mine", **parameters), horizon=horizon, replications=4).to_pandas(at=horizon)


def noting(seen, result=None):
    """A function that notes its arguments."""
    return lambda *values: seen.append(values) or result


# --- constructors


@pytest.mark.parametrize(
    ("make", "given", "expected"),
    [
        (lambda f: lambda n_arms, seed: f(n_arms, seed), {}, (3, SEED)),
        (lambda f: lambda m, s: f(m, s), {}, (3, SEED)),
        (lambda f: lambda size, _: f(size, _), {}, (3, SEED)),
        (lambda f: lambda *arguments: f(*arguments), {}, (3, SEED)),
        (lambda f: lambda seed, n_arms: f(n_arms, seed), {}, (3, SEED)),
        (lambda f: lambda n_arms, epsilon=0.1: f(n_arms, epsilon), {}, (3, 0.1)),
        (lambda f: lambda n_arms, c: f(n_arms, c), {"c": 2}, (3, 2)),
        (lambda f: lambda alpha, seed: f(alpha, seed), {"alpha": 2}, (2, SEED)),
        (lambda f: lambda c=1.0, k=10, *, random_state=None: f(c, k, random_state), {"c": 2.0}, (2.0, 3, SEED)),
        (lambda f: lambda K, T: f(K, T), {}, (3, 50)),
        (lambda f: lambda n_arms, T=0.1, k=2, dim=7: f(n_arms, T, k, dim), {}, (3, 0.1, 2, 7)),
        (lambda f: lambda n_arms, seed, horizon=9: f(n_arms, seed, horizon), {}, (3, SEED, 9)),
        (lambda f: functools.partial(lambda c, nbArms, seed: f(c, nbArms, seed), c=2), {}, (2, 3, SEED)),
        (lambda f: lambda n_arms, rng: f(rng.random()), {}, (np.random.default_rng(SEED).random(),)),
        (lambda f: lambda n_arms, rng: f(random.Random(rng).random()), {}, (random.Random(SEED).random(),)),
    ],
)
def test_a_constructor_gets_what_its_parameters_are_called(make, given, expected):
    seen = []
    external_agent("mine", make(noting(seen, Last())))
    Cell(COINS, agent("mine", **given), 0, (50,), 2).build_agent(COINS.build(Streams(0, 2)), Streams(0, 2))
    assert seen[0] == expected


def test_a_parameter_that_could_not_be_set_before_leaves_the_key_alone():
    keys = []
    for make in (lambda n_arms, seed: Last(), lambda n_arms, seed, c=2.0, model=object: Last()):
        external_agent("mine", make)
        keys.append(Cell(COINS, agent("mine"), 0, (5,), 2).key)
    assert keys[0] == keys[1] != Cell(COINS, agent("mine", c=1.0), 0, (5,), 2).key


def test_a_class_of_a_library_is_registered_as_the_callers_so_that_workers_get_it():
    external_agent("mine", functools.partial(random.Random))
    assert registry.lookup("agent", "mine").origin == __name__


# --- methods


@pytest.mark.parametrize(
    "update",
    [
        lambda f: lambda self, reward, arm: f(arm, reward),
        lambda f: lambda self, r, a: f(a, r),
        lambda f: lambda self, which, paid: f(which, paid),
        lambda f: lambda self, arm, x: f(arm, x),
        lambda f: lambda self, t, chosen_arm, reward, value=None: f(chosen_arm, reward) if t == 7 else None,
        lambda f: lambda self, *, reward, action: f(action, reward),
        lambda f: lambda self, *arguments: f(*arguments),
    ],
)
def test_update_gets_what_its_parameters_are_called(update):
    seen = []
    player = external_agent("mine", variant(update=update(noting(seen))))(Problem(n_arms=3), Streams(0, 1))
    player.update(7, np.array([2]), Feedback(np.array([0.5]), np.zeros(1)))
    assert seen == [(2, 0.5)]


@pytest.mark.parametrize(
    ("make", "env", "says"),
    [
        (
            lambda n_arms, salt: Last(),
            COINS,
            "needs the parameter 'salt': pass salt=..., or rename it.* seed",
        ),
        (lambda n_arms, d: Last(), COINS, "needs a context for its parameter 'd'"),
        (variant(update=lambda self, paid, arm: None), COINS, "'paid', whose meaning is unknown"),
        (variant(update=lambda self, arm, loss: None), COINS, "takes a loss, but environments give rewards"),
        (variant(update=lambda self, arm, reward, observations: None), COINS, "needs side observations"),
        (variant(update=lambda self, arm, rewards: None), FULL, "may be the reward of the arm played or the side"),
        (lambda G: Last(), FULL, "needs the parameter 'G'.* adjacency"),
        (variant(select_arm=None), COINS, r"needs a method select_arm\(\)"),
        (variant(select_arm=None, act=Last.select_arm, choose=Last.select_arm), COINS, "has both choose and act"),
        (variant(select_arm=lambda self, X: 0), LINEAR, r"arm_features for shape \(K, d\), context for \(d, K\)"),
        (variant(select_arm=lambda self, context: 0, update=lambda self, x, y: 0), LINEAR, "may be the arm or its"),
        (Last, environment("several_arms", means=[0.2, 0.5, 0.8], n_places=2), "a parameter available"),
    ],
)
def test_a_doubt_gets_one_line(make, env, says):
    with pytest.raises(BanditsError, match=says) as caught:
        table(make, env)
    assert "\n" not in str(caught.value)


def test_side_observations_are_those_of_the_arms_that_were_revealed():
    sd = np.array([[1.0, np.inf, np.inf], [np.inf, 1.0, np.inf], [2.0, np.inf, np.inf]])  # arm 2 shows only arm 0
    seen = []
    cls = external_agent("mine", variant(update=lambda self, arm, reward, observations=None: seen.append(observations)))
    feedback = Feedback(np.zeros(1), np.zeros(1), np.array([[0.25], [0.0], [0.0]]))
    for problem in (Problem(n_arms=3, observation_sd=sd), Problem(n_arms=3)):
        cls(problem, Streams(0, 1)).update(1, np.array([2]), feedback)
    assert seen == [{0: 0.25}, None]
    with pytest.raises(BanditsError, match="arm 2 is not observed when pulled: give update a parameter observations"):
        external_agent("mine", Last)(Problem(n_arms=3, observation_sd=sd), Streams(0, 1))


class Highest(Last):
    def select_arm(self, available):
        return max(available)


def test_absent_arms_are_left_out_in_slates_and_in_requests():
    slates = environment("several_arms", means=[0.25, 0.5, 1.0], n_places=2)
    assert table(Highest, slates)["regret"].tolist() == table(Highest)["regret"].tolist() == [0.0] * 4
    external_agent("mine", lambda n_arms, seed: Highest())
    policy = Policy(agent("mine"), Problem(n_arms=3))
    assert [policy.act(absent=absent).arm for absent in ([], [2], [1, 2])] == [2, 1, 0]


# --- whole classes, in the styles of textbooks and papers


class EpsilonGreedy:
    """No seed, both global generators, and the number of arms in a second step."""

    def __init__(self, epsilon):
        self.epsilon = epsilon

    def initialize(self, n_arms):
        self.counts, self.values = [0] * n_arms, [0.0] * n_arms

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
        self.n_arms, self.means, self.sd = k, np.random.randn(k), sd

    def step(self, action, round):
        assert 0 <= action < self.n_arms
        return self.means[action] + self.sd * np.random.randn(), self.means.max() - self.means[action]


def test_global_generators_are_private_to_a_replication_and_the_callers_stay_as_they_were():
    external_agent("mine", EpsilonGreedy)
    external_environment("testbed", Testbed)
    cell = Cell(environment("testbed", k=4), agent("mine", epsilon=0.3), 3, (40,), 6)
    before = random.getstate(), np.random.get_state()[1].tolist()
    whole = SimulationJob(cell, 6).run(0, 6)
    assert (random.getstate(), np.random.get_state()[1].tolist()) == before
    assert SimulationJob(cell, 2).run(3, 3).equals(whole.slice(3, 3))
    assert len(set(whole["regret"].to_pylist())) == 6


class LinUCB:
    """One row of features for each arm."""

    def __init__(self, d, alpha=1.0):
        self.gram, self.sums, self.alpha = np.eye(d), np.zeros(d), alpha

    def choose_action(self, arm_features):
        inverse = np.linalg.inv(self.gram)
        widths = np.sqrt(np.sum(arm_features @ inverse * arm_features, axis=1))
        return np.argmax(arm_features @ inverse @ self.sums + self.alpha * widths)

    def learn(self, chosen_features, reward):
        self.gram += np.outer(chosen_features, chosen_features)
        self.sums += reward * chosen_features


@pytest.mark.parametrize("late", [{}, {"delay": 3}], ids=["at once", "late"])
def test_a_linear_agent_gets_a_row_for_each_arm(late):
    uniform = simulate(LINEAR, agent("uniform"), horizon=200, replications=4).summary()["regret"][0]
    assert table(LinUCB, LINEAR.with_parameters(**late), 200)["regret"].mean() < 0.4 * uniform


class UCBN:
    """UCB that also counts side observations."""

    def __init__(self, K, T):
        self.counts, self.sums, self.width = np.full(K, 1e-9), np.zeros(K), 2 * np.log(T)

    def act(self, t):
        return int(np.argmax(self.sums / self.counts + np.sqrt(self.width / self.counts)))

    def update(self, observations):
        for arm, value in observations.items():
            self.counts[arm] += 1
            self.sums[arm] += value


def test_with_full_information_such_an_agent_follows_the_leader():
    assert table(UCBN, FULL)["regret"].max() <= 3.0


def test_a_subclass_passes_roles_on_to_its_base_and_is_reset():
    seen = []

    class Base(Last):
        def __init__(self, n_arms, seed=None, verbose=False):
            self.given = n_arms, seed

    class Derived(Base):
        def __init__(self, c, *args, **kwargs):
            super().__init__(*args, **kwargs)
            self.c = c

        def reset(self):
            seen.append((self.c, *self.given))

    external_agent("mine", Derived)
    agent("mine", c=0.5).build(Problem(n_arms=3), Streams(0, 1))
    assert seen == [(0.5, 3, SEED)]


def test_an_optimiser_gets_bounds_point_and_value_by_name():
    seen = []

    class Corner:
        def __init__(self, lower, upper, share=0.0):
            self.point = lower + share * (upper - lower)

        def ask(self):
            return self.point

        def tell(self, y, x):
            seen.append((x.tolist(), y))

    external_optimiser("corner", Corner)
    player = agent("corner", share=0.5).build(Problem(n_arms=1, box=np.array([[0.0, 4.0]])), Streams(0, 1))
    player.update(1, player.act(1), Feedback(np.array([-3.0]), np.zeros(1)))
    assert seen == [([2.0], 3.0)]


@pytest.mark.parametrize(
    "cls",
    [
        variant(__init__=lambda self, n_arms, seed: np.zeros(n_arms) and None),
        variant(__init__=lambda self, n_arms, seed: None),
        variant(__init__=lambda self, n_arms: None, act=lambda self: 0),
        variant(__init__=lambda self, n_arms, seed: None, act=lambda self: 0),
    ],
)
def test_register_agent_names_the_line_that_a_plain_class_needs(cls):
    register_agent("mine")(cls)
    with pytest.raises(BadParameter, match=r'use external_agent\("mine", Mine\)'):
        simulate(COINS, agent("mine"), horizon=5, replications=2)
