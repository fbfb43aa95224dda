"""An environment on arrays may call its streams `rng`, as a plain class calls its generator."""

import pytest

from bandits import Feedback, Problem, register_environment
from bandits.registry import lookup


class Uniform:
    problem = Problem(n_arms=2)

    def __init__(self, streams):
        self.noise = streams

    def observe(self, t):
        return None

    def step(self, t, action):
        return Feedback(reward=self.noise.reward.uniform(t), regret=1.0 - action)


class PassesStreamsToParent(Uniform):
    def __init__(self, rng):
        super().__init__(rng)


class StoresStreams(Uniform):
    def __init__(self, rng):
        self.noise = rng


class HasOnlyListedNames:
    """A plain class may have the same signatures, so only the code tells the forms apart."""

    problem = Problem(n_arms=2)

    def __init__(self, rng):
        self.rng = rng

    def observe(self, t):
        return None

    def step(self, t, arm):
        return Feedback(reward=self.rng.reward.uniform(t), regret=1.0 - arm)


@pytest.mark.parametrize("cls", [PassesStreamsToParent, StoresStreams, HasOnlyListedNames])
def test_class_on_arrays_gets_no_plain_adapter(cls):
    register_environment("renamed_streams")(cls)

    assert lookup("environment", "renamed_streams").target is cls
