"""Plays of plain classes with and without ``compiled=True``, for the tests of the class compiler."""

import itertools
import warnings

from pandas.testing import assert_frame_equal

from bandits import (
    agent,
    environment,
    register_agent,
    register_environment,
    simulate,
)

LATE = 260  # a round after the check run
COINS = environment("bernoulli", means=[0.2, 0.55, 0.4, 0.5])
_name_numbers = itertools.count()


def play(declare, compiled, **options):
    """Play the environment and agent that ``declare(register)`` returns, and return the numbers of the log.

    ``register(cls, **parameters)`` registers a plain class with the option ``compiled``, and returns its specification.
    """

    def register(cls, **parameters):
        name = f"own_{next(_name_numbers)}"
        is_environment = hasattr(cls, "step") or hasattr(cls, "outcomes")
        (register_environment if is_environment else register_agent)(name, compiled=compiled)(cls)
        return (environment if is_environment else agent)(name, **parameters)

    return tabulate(simulate(*declare(register), **{"horizon": 300, "replications": 3, "checkpoints": 7} | options))


def tabulate(log):
    return log.to_pandas().select_dtypes(["number", "bool"])


def compare_with_python(declare, **options):
    """Assert that the option changes no number, and return the notes about classes in Python."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        assert_frame_equal(play(declare, True, **options), play(declare, False, **options), check_exact=True)
    return [str(warning.message) for warning in caught if "plays in Python" in str(warning.message)]


class Rotation:
    """Stays with an arm while it pays."""

    def __init__(self, n_arms, *, stride=1):
        self.n_arms = n_arms
        self.stride = stride
        self.arm = 0

    def select_arm(self):
        return self.arm

    def update(self, arm, reward):
        if reward < 0.5:
            self.arm = (arm + self.stride) % self.n_arms


class Drift:
    """Bernoulli arms whose rates are reversed after the check run."""

    n_arms = 4
    reward_range = (0, 1)

    def __init__(self, rng):
        self.rng = rng
        self.rates = rng.random(4)

    def outcomes(self, t):
        if t == LATE:
            self.rates = self.rates[::-1]
        return self.rates, self.rng.random(4) < self.rates

    def log(self):
        return {"first_rate": self.rates[0]}
