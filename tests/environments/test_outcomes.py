"""The optional method ``outcomes`` describes the same rounds as ``step``."""

import numpy as np
import pytest
from environment_examples import EXAMPLES, build

from bandits import Streams, environment
from bandits.environments.stochastic.gaussian import Gaussian
from bandits.protocol import Traits, method
from bandits.simulation.outcomes import find_outcomes, play_outcomes

MUSHROOMS = environment("classification", data="breast_cancer", rewards=[[0, 5], [0, [5, -35]]])
WITH_OUTCOMES = [spec for spec in (*EXAMPLES, MUSHROOMS) if method(spec.entries[0].target, "outcomes")]


@pytest.mark.parametrize("spec", WITH_OUTCOMES, ids=lambda spec: spec.label)
def test_outcomes_have_the_means_and_the_noise_of_step(spec):
    size = 40
    env = build(spec, size)
    outcomes = find_outcomes(env, spec.label, size)
    noise = []

    for t, action in enumerate(np.random.default_rng(0).integers(env.problem.n_arms, size=(25, size)), 1):
        env.observe(t)
        means, rewards = outcomes(t)
        expected = play_outcomes(means, rewards, action)
        played = env.step(t, action)
        assert not Traits.of(env).regret_is_gap or np.allclose(played.regret, expected.regret)
        noise.append([expected.reward, played.reward] - means[action, np.arange(size)])

    of_outcomes, of_step = np.concatenate(noise, axis=1)
    assert abs(of_outcomes.mean()) <= 4 * of_step.std() / np.sqrt(of_step.size)
    assert of_outcomes.std() == pytest.approx(of_step.std(), rel=0.2)


def test_subclass_overriding_step_cannot_inherit_outcomes():
    class Mirrored(Gaussian):
        def step(self, t, action):
            return super().step(t, 1 - action)

    with pytest.raises(ValueError, match="overrides step, but inherits outcomes"):
        find_outcomes(Mirrored(Streams(), means=[0, 1]), "mirrored", 1)
