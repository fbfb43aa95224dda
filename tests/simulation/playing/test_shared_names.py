"""Parameters of a user's environment that have the name of a delay parameter, or of the run's horizon."""

import warnings

import pytest

from bandits import environment, simulate
from bandits.errors import BadParameter


class Pair:
    n_arms = 2
    reward_range = (0, 1)

    def step(self, arm):
        return float(arm), 1.0 - arm


class WithoutStar(Pair):
    def __init__(self, window=1, delay=0, batch_every=1, missing=0.0):
        self.values = {"window": window, "delay": delay, "batch_every": batch_every, "missing": missing}

    def log(self):
        return self.values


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
def test_parameter_with_the_name_of_a_delay_reaches_its_class(name, value):
    env = environment(WithoutStar, **{name: value})
    assert env.arrivals is None
    assert set(simulate(env, "ucb1", horizon=20, replications=2).to_pandas()[name]) == {value}


def test_horizon_that_nobody_has_set_is_refused():
    with pytest.raises(BadParameter, match="horizon=1000 by default, but the run has 20 rounds"):
        list_warnings(environment("multi_agent", of=environment(OwnHorizon), n_learners=2))


@pytest.mark.parametrize(
    ("cls", "given"),
    [
        (WithoutStar, {}),
        (WithStar, {"window": 3}),
        (WithStar, {"delay": 3}),
        (Required, {"delay": 3}),
        (OwnHorizon, {"horizon": 20}),
        (OwnHorizon, {"horizon": 1000}),
        (OwnHorizon, {"horizon": None}),
        (Told, {}),
        (Limited, {}),
    ],
)
def test_parameter_that_reaches_its_class_gets_no_warning(cls, given):
    assert not list_warnings(environment(cls, **given))
