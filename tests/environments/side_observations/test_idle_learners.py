"""Learners that sit out rounds on a feedback graph, and matrices of ``adjacency()`` that plays change."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams, environment, simulate
from bandits.errors import BanditsError

MEANS = np.array([0.2, 0.5, 0.8])


class Coins:
    def __init__(self, rng, *, declares: bool = False):
        self.rng = rng
        self.steps = 0
        self.problem = Problem(n_arms=3, reward_range=(0.0, 1.0), allows_idle=declares)

    def outcomes(self):
        return MEANS, self.rng.random(3) < MEANS

    def step(self, arm, reward):
        self.steps += 1
        return reward, 0.8 - MEANS[arm]

    def log(self, t):
        return {"steps": self.steps}


class ArrayCoins:
    def __init__(self, streams):
        self.streams = streams
        self.steps = np.zeros(streams.size)
        self.problem = Problem(n_arms=3, reward_range=(0.0, 1.0), allows_idle=True)

    def observe(self, t):
        return None

    def outcomes(self, t):
        means = np.tile(MEANS[:, None], self.streams.size)
        return means, 1.0 * (self.streams.reward.uniforms(t, 3) < means)

    def step(self, t, action, reward=None):
        self.steps += action >= 0
        return Feedback(np.zeros(action.size) if reward is None else reward, 0.8 - MEANS[action])

    def log(self, t):
        return {"steps": self.steps}


class EveryThirdRound:
    def __init__(self, view):
        self.seen = 0

    def act(self, t):
        return -1 if t % 3 else 0

    def update(self, arm, observations):
        self.seen += len(observations)

    def log(self, t):
        return {"seen": self.seen}


def build_team(arms):
    return environment("multi_agent", of=environment("graph_feedback", of=arms, graph=[[0, 1]]), n_learners=2)


@pytest.mark.parametrize(
    ("kind", "parameters"),
    [(Coins, {}), (Coins, {"declares": True}), (ArrayCoins, {}), ("bernoulli", {"means": MEANS})],
)
def test_idle_learner_has_no_step_no_regret_and_no_observations(kind, parameters):
    arms = environment(kind, **parameters)

    rows = simulate(build_team(arms), EveryThirdRound, horizon=10, replications=3, checkpoints=1).to_pandas()

    assert rows["regret"].tolist() == pytest.approx([2 * 3 * 0.6] * 3)
    assert rows["seen"].tolist() == [3 * 2] * 3  # the mean of the learners
    assert arms.built_in or rows["steps"].tolist() == [2 * 3] * 3


def test_agent_on_arrays_gets_no_observations_for_an_idle_learner():
    team = build_team(environment(Coins)).build(Streams(1, 2))
    action = np.array([[-1, 2], [0, -1]])

    team.observe(1)

    assert team.step(1, action).revealed(team.problem, action).count.tolist() == [[0, 1], [2, 0]]


class Growing(Coins):
    def __init__(self, rng, *, rule: str):
        super().__init__(rng)
        self.rule = rule
        self.links = np.eye(3, dtype=bool)
        self.pulls = np.zeros(3)

    def outcomes(self):
        return super().outcomes()

    def step(self, t, arm, reward):
        self.pulls[arm] += 1
        if self.rule == "by round":
            self.links[arm, t % 3] = True
        elif self.pulls[arm] > 40:
            self.links[arm] = True
        return super().step(arm, reward)

    def adjacency(self):
        return self.links


@pytest.mark.parametrize("rule", ["by round", "after many plays"])
def test_matrix_that_step_changes_is_refused(rule):
    arms = environment("graph_feedback", of=environment(Growing, rule=rule))

    with pytest.raises(BanditsError, match=r"adjacency\(\) changes"):
        simulate(arms, "uniform", horizon=60, replications=2)
