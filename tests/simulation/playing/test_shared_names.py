"""Parameters of a user's environment that have the name of a delay parameter, or of the run's horizon."""

import warnings

import pytest

from bandits import environment, simulate


class Pair:
    n_arms = 2
    reward_range = (0, 1)

    def step(self, arm):
        return float(arm), 1.0 - arm


class WithoutStar(Pair):
    def __init__(self, window=1, delay=0, batch_every=1, missing=0.0):
        pass


class WithStar(Pair):
    def __init__(self, *, window=1):
        pass


class Required(Pair):
    def __init__(self, rng, delay):
        pass


class OwnHorizon(Pair):
    def __init__(self, horizon=1000):
        pass


class Told(OwnHorizon):
    def begin(self, horizon):
        pass


class Limited(OwnHorizon):
    most_rounds = 1000


def list_warnings(env):
    with warnings.catch_warnings(action="ignore"):
        return simulate(env, "ucb1", horizon=20, replications=2).cells[0].warnings


@pytest.mark.parametrize(("name", "value"), [("window", 3), ("delay", 2), ("batch_every", 2), ("missing", 0.1)])
def test_parameter_that_the_engine_takes_is_named(name, value):
    (line,) = list_warnings(environment(WithoutStar, **{name: value}))
    assert f"put a * before '{name}'" in line


def test_parameter_is_named_inside_a_layer():
    inner = environment(WithoutStar, delay=2)
    assert any("* before 'delay'" in line for line in list_warnings(environment("multi_agent", of=inner, n_learners=2)))


@pytest.mark.parametrize(("given", "shown"), [({}, 1000), ({"horizon": 10}, 10)])
def test_horizon_other_than_that_of_the_run_is_named(given, shown):
    (line,) = list_warnings(environment(OwnHorizon, **given))
    assert f"horizon={shown}, but the run has 20 rounds" in line


@pytest.mark.parametrize(
    ("cls", "given"),
    [
        (WithoutStar, {}),
        (WithStar, {"window": 3}),
        (WithStar, {"delay": 3}),
        (Required, {"delay": 3}),
        (OwnHorizon, {"horizon": 20}),
        (OwnHorizon, {"horizon": None}),
        (Told, {}),
        (Limited, {}),
    ],
)
def test_parameter_that_reaches_its_class_gets_no_warning(cls, given):
    assert not list_warnings(environment(cls, **given))
