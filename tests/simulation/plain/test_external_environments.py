"""Environments for one replication in plain Python, and the message for such a class that is registered as batched."""

from __future__ import annotations

import random

import cloudpickle
import numpy as np
import pytest

from bandits import (
    Context,
    Feedback,
    Problem,
    Streams,
    agent,
    environment,
    external_agent,
    external_environment,
    register_environment,
    simulate,
)
from bandits.errors import BadParameter, BanditsError, PlayError
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

MEANS = [0.25, 0.75]


class Coins:
    n_arms = 2
    reward_range = (0, 1)

    def __init__(self, seed, *, bonus=0.0):
        self.random = random.Random(seed)
        self.bonus = bonus

    def step(self, arm):
        return self.random.random() < MEANS[arm] + self.bonus, max(MEANS) - MEANS[arm]

    def best_action(self):
        return 1


def simulate_class(cls, player="uniform", register=external_environment, **parameters):
    register("mine", cls)
    return simulate(environment("mine", **parameters), agent(player), horizon=20, replications=4)


def make_variant(base=Coins, **attributes):
    return type("Mine", (base,), attributes)


def test_plain_environment_matches_a_manual_loop_with_the_same_seeds():
    seeds = Streams(0, 4).instance.integers(0, 2**32).tolist()
    expected = [sum(coins.step(1)[0] for _ in range(20)) for coins in (Coins(seed, bonus=-0.2) for seed in seeds)]

    last = simulate_class(Coins, "oracle", bonus=-0.2).to_pandas(at=20)

    assert last["reward"].tolist() == expected
    assert last["regret"].tolist() == [0.0] * 4


def test_plain_environment_is_bit_identical_in_any_batch():
    external_environment("mine", Coins)
    cell = Cell(environment("mine"), agent("ucb1"), 3, (10, 30), 9)

    whole = SimulationJob(cell, 9).run(0, 9)

    assert len(set(whole["reward"].to_pylist())) > 4
    for batch, first, n in ((1, 8, 1), (2, 3, 5)):
        assert SimulationJob(cell, batch).run(first, n).equals(whole.slice(2 * first, 2 * n))


def test_plain_environment_survives_cloudpickle():
    class Local(Coins):
        """Pickled by value, as a class of a notebook is."""

        __init__ = lambda self, seed: setattr(self, "random", random.Random(seed))
        step = lambda self, arm: (self.random.random(), 1.0 - arm)

    cls = cloudpickle.loads(cloudpickle.dumps(external_environment("mine", Local)))

    assert cls(Streams(1, 3)).step(1, np.array([0, 1, 0])).regret.tolist() == [1.0, 0.0, 1.0]


def test_environment_and_agent_seeds_are_disjoint():
    seeds = {"agent": set(), "environment": set()}

    class First:
        select_arm = lambda self: 0
        update = lambda self, arm, reward: None

    external_agent("first", lambda n_arms, seed: seeds["agent"].add(seed) or First())

    simulate_class(lambda seed: seeds["environment"].add(seed) or Coins(seed), "first")

    assert min(map(len, seeds.values())) >= 4
    assert not seeds["agent"] & seeds["environment"]


@pytest.mark.parametrize("result", [lambda arm: 1, lambda arm: (1.0, np.nan), lambda arm: Feedback(1.0, np.nan)])
def test_without_a_regret_the_log_has_rewards_alone(result):
    log = simulate_class(make_variant(step=lambda self, arm: result(arm)))

    assert "regret" not in log.to_pandas()
    assert log.summary()["reward"].tolist() == [20.0]


@pytest.mark.parametrize("per_arm", [False, True])
def test_contexts_rounds_and_side_observations_get_the_replication_as_last_axis(per_arm):
    class Mine:
        problem = Problem(n_arms=3, context=Context(n_features=2, per_arm=per_arm), observation_sd=np.ones((3, 3)))

        def __init__(self, seed):
            self.seed = seed

        def observe(self, t):
            return [[t] * 3, [self.seed] * 3] if per_arm else [t, self.seed]

        def step(self, t, arm):
            return Feedback(t, arm, observations=[t, arm, self.seed])

    env = external_environment("mine", Mine)(Streams(0, 2))

    seeds = Streams(0, 2).instance.integers(0, 2**32).tolist()
    assert env.observe(7).tolist() == ([[[7, 7]] * 3, [seeds] * 3] if per_arm else [[7, 7], seeds])
    assert env.step(7, np.array([2, 0])).observations.tolist() == [[7, 7], [2, 0], seeds]


SHARED_INSTANCE = Coins(0)


@pytest.mark.parametrize(
    ("make", "message"),
    [
        (SHARED_INSTANCE, "make must be a function.*lambda seed: Coins"),
        (
            lambda means: SHARED_INSTANCE,
            r"needs the parameter 'means': pass means=.... The engine fills the names seed",
        ),
        (lambda seed: SHARED_INSTANCE, "same object twice"),
        (make_variant(n_arms=None), "needs an attribute n_arms"),
        (make_variant(reward_range=1), r"reward_range must be \(low, high\), got 1"),
        (make_variant(step=None), r"needs a method step\(arm\)"),
        (
            make_variant(observe=lambda self, b: 0),
            "'b', whose meaning is unknown",
        ),
        (make_variant(step=lambda self, arm: None), "reward from step must be a number, got None"),
        (make_variant(step=lambda self, arm: (0, 1.0, False, False, {})), "reward from step must be a number"),
        (make_variant(step=lambda self, arm: 1 / (1 - arm)), r"ZeroDivisionError.*test_external_environments.py"),
        (make_variant(step=lambda self, arm: random.random()), "played twice.*Take rng"),
        (make_variant(observe=lambda self: [1.0]), "context, but none is declared"),
        (
            make_variant(problem=Problem(n_arms=2, context=Context(n_features=2, per_arm=False))),
            r"shape \(2,\), got None",
        ),
        (
            make_variant(problem=Problem(n_arms=2, arriving_learner=int)),
            r"arriving_learner=...\) needs an environment on arrays",
        ),
        (lambda seed: make_variant(n_arms=2 + seed)(seed), "problem differs between replications"),
    ],
)
def test_invalid_plain_environment_is_rejected_in_one_line(make, message):
    with pytest.raises(BanditsError, match=message) as caught:
        simulate_class(make)
    assert "\n" not in str(caught.value).partition("\n\nTo leave ")[0]


class Unbatched:
    def __init__(self, streams):
        self.problem = Problem(n_arms=2)
        self.streams = streams

    def observe(self, t): ...

    def step(self, t, arm):
        return Feedback(1.0, 0.0)


def register_as_batched(name, cls):
    register_environment(name)(cls)


@pytest.mark.parametrize(
    "attributes",
    [
        {},
        {"step": lambda self, t, arm: (1.0, 0.0)},
        {"step": lambda self, t, arm: MEANS[arm]},
        {"step": lambda self, t, arm: {0: 1.0, 1: 0.0}[arm]},
        {"step": lambda self, t, arm: 1.0 if arm == 0 else 0.0},
        {"step": lambda self, t, arm: float(self.streams.reward.uniform(t))},
        {"step": lambda self, arm: 1.0},
        {"observe": None},
    ],
)
def test_class_for_one_replication_is_told_to_take_rng(attributes):
    with pytest.raises((BadParameter, PlayError), match="one replication, let the constructor take rng") as caught:
        simulate_class(make_variant(Unbatched, **attributes), register=register_as_batched)
    assert "\n" not in str(caught.value)


def test_unrelated_error_has_no_hint_about_batching():
    with pytest.raises(PlayError, match="KeyError") as caught:
        simulate_class(make_variant(Unbatched, step=lambda self, t, arm: {}[t]), register=register_as_batched)
    assert "one replication" not in str(caught.value)


def test_nan_regret_requires_regret_unknown():
    mine = make_variant(Unbatched, step=lambda self, t, arm: Feedback(np.ones(arm.size), np.full(arm.size, np.nan)))

    with pytest.raises(PlayError, match="regret_unknown = True"):
        simulate_class(mine, register=register_as_batched)
    assert simulate_class(make_variant(mine, regret_unknown=True), register=register_as_batched).summary()[
        "reward"
    ].tolist() == [20.0]
