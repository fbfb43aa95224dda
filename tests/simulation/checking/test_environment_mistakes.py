"""Mistakes in a user's environment give either the right curve or a one-line error with the remedy."""

from __future__ import annotations

import re

import numpy as np
import pytest

from bandits import (
    Feedback,
    Problem,
    Streams,
    agent,
    environment,
    register_agent,
    register_environment,
    simulate,
)
from bandits.errors import PlayError, UnsupportedProblem

ARMS = environment("gaussian", means=[0.5, 0.3, 0.0, 0.4])


class World:
    """Two arms with normal rewards; subclasses break one rule each."""

    def __init__(self, streams):
        self.problem = Problem(n_arms=2)
        self.streams = streams
        self.size = streams.size

    def observe(self, t): ...

    def noise(self, t):
        return self.streams.reward.normal(t)

    def step(self, t, action):
        return Feedback(action + self.noise(t), 1.0 - action)


class OneNoiseForAll(World):
    def noise(self, t):
        return np.full(self.size, self.streams.reward.normal(t).mean())


class UnseededNoise(World):
    def noise(self, t):
        return np.random.default_rng().normal(size=self.size)


@pytest.mark.parametrize(
    ("world", "remedy"),
    [(OneNoiseForAll, "replications share state"), (UnseededNoise, "from streams.reward, not np.ran")],
)
def test_probe_attributes_environment_faults_to_the_environment(world, remedy):
    register_environment("world")(World)
    simulate(environment("world"), agent("ucb1_numpy"), horizon=50, replications=5)
    register_environment("world")(world)

    with pytest.raises(PlayError, match=f"the environment responds differently.*{re.escape(remedy)}"):
        simulate(environment("world"), agent("ucb1_numpy"), horizon=50, replications=5)


class ProductOfMatrices(World):
    """Rounds its rewards by the number of replications."""

    def noise(self, t):
        return self.streams.reward.normal(t) * (1.0 + 1e-15 * self.size)


def test_probe_tolerates_rounding_differences_in_rewards():
    register_environment("world")(ProductOfMatrices)
    simulate(environment("world"), agent("ucb1"), horizon=50, replications=20)


@pytest.mark.parametrize(
    ("feedback", "message"),
    [
        (lambda reward, regret: Feedback(list(reward), regret), r"float64 of shape \(5,\), got <class 'list'>"),
        (lambda reward, regret: (reward, regret), r"step must return Feedback\(reward=..., regret=...\), got <cl"),
        (lambda reward, regret: Feedback(7 * reward, regret), r"reward 7, but declares reward_range=\(0, 1\)"),
        (lambda reward, regret: Feedback(reward, -regret), "regret is negative"),
    ],
)
def test_invalid_feedback_is_rejected(feedback, message):
    class Mine(World):
        def __init__(self, streams):
            super().__init__(streams)
            self.problem = Problem(n_arms=2, reward_range=(0.0, 1.0))

        def step(self, t, action):
            return feedback(action.astype(float), 1.0 - action)

    register_environment("world")(Mine)

    with pytest.raises(PlayError, match=message):
        simulate(environment("world"), agent("thompson_beta"), horizon=20, replications=5)


# --- feedback that is no reward


class FirstArm:
    def __init__(self, problem, streams):
        self.arm = np.zeros(streams.size, dtype=np.int64)

    def act(self, t, context=None):
        return self.arm

    def update(self, t, action, feedback): ...


class Duel(World):
    """Says whether the arm won against another: no reward of its own."""

    def __init__(self, streams):
        super().__init__(streams)
        self.problem = Problem(n_arms=2, reward_range=(0.0, 1.0), feedback="preference")

    def noise(self, t):
        return 0.0


def test_feedback_kind_must_match_learns_from():
    register_environment("duel")(Duel)
    register_agent("sound")(FirstArm)
    register_agent("dueling")(type("Dueling", (FirstArm,), {"learns_from": ("preference",)}))

    for name in ("ucb1", "thompson_beta", "pooled_ucb", "sound"):
        with pytest.raises(UnsupportedProblem, match=r"preference.*learns_from = \('preference',\)"):
            simulate(environment("duel"), agent(name), horizon=20, replications=5)

    for name in ("uniform", "dueling"):
        simulate(environment("duel"), agent(name), horizon=20, replications=5)
    with pytest.raises(UnsupportedProblem, match=r"preference.*reward"):
        simulate(ARMS, agent("dueling"), horizon=20, replications=5)


def test_agent_streams_leave_environment_streams_usable():
    streams = Streams(1, 3)

    assert streams.for_agent().agent is streams.agent
    assert streams.reward.normal(1).shape == (3,)
