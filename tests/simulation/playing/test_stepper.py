"""The stepper plays one replication with the numbers of the full run, and calls the agent for nothing else."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import agent, environment, simulate, step_through
from bandits.errors import BadParameter, UnsupportedProblem

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


class RoundRobin:
    def __init__(self, problem, streams):
        self.size = streams.size
        print("built")

    def act(self, t, context=None):
        print("round", t)
        return np.full(self.size, [0, 1, 2][t - 1])

    def update(self, t, action, feedback):
        self.last = action

    def log(self, t):
        return {"last": self.last}


class Plain:
    def __init__(self, n_arms, seed):
        self.rewards = []

    def select_arm(self):
        return 1

    def update(self, arm, reward):
        self.rewards.append(reward)


@pytest.mark.parametrize(
    ("arms", "player", "options"),
    [
        (COINS, "thompson_beta", {"shuffle_arms": True}),
        (COINS.late(delay=3), "moss", {}),
        (environment("gaussian", prior="normal", n_arms=12), "softmax", {}),
        (environment("linear", n_arms=3, n_features=2), "linucb", {}),
        (environment("several_arms", means=[0.2, 0.5, 0.8], n_places=2), "ucb1", {}),
        (environment("collaborative", n_learners=2, means=[[0.25, 0.75]]), "ucb1", {}),
    ],
    ids=lambda value: getattr(value, "name", None),
)
def test_stepped_replication_is_bit_identical_to_the_full_run(arms, player, options):
    rows = simulate(arms, player, horizon=30, replications=6, seed=4, checkpoints=30, **options).to_pandas()
    rounds = list(step_through(arms, player, horizon=30, replication=3, seed=4, **options))

    for name in ("reward", "regret"):
        totals = np.cumsum([np.sum(getattr(now, name)) for now in rounds])
        assert totals.tolist() == rows.loc[rows["replication"] == 3, name].tolist()


def test_stepper_builds_the_agent_once_and_plays_lazily(capsys):
    rounds = step_through(COINS, RoundRobin, horizon=3)

    assert next(rounds).action == 0
    assert next(rounds).log == {"last": 1.0}
    assert capsys.readouterr().out == "built\nround 1\nround 2\n"


def test_agent_exception_propagates_unwrapped():
    with pytest.raises(IndexError) as raised:
        list(step_through(COINS, RoundRobin, horizon=4))
    assert raised.traceback[-1].name == "act"


def test_stepper_exposes_the_plain_agent_object():
    rounds = list(step_through(COINS, Plain, horizon=9, replication=2))

    assert rounds[-1].agent.rewards == [now.reward for now in rounds]


def test_independent_learners_show_an_object_each():
    rounds = list(step_through(environment("collaborative", n_learners=2, means=[[0.5, 0.5]]), Plain, horizon=9))

    assert [one.rewards for one in rounds[-1].agent] == np.transpose([now.reward for now in rounds]).tolist()


def test_side_observations_are_a_dict_of_the_revealed_arms():
    star = environment("gaussian_side_observations", means=[0.1, 0.2, 0.3], graph="star")

    assert [sorted(now.observations) for now in step_through(star, RoundRobin, horizon=2)] == [[0, 1, 2], [0, 1]]


def test_rounds_end_with_the_recommendation():
    player = agent("successive_elimination", delta=0.1)
    rows = simulate(COINS, player, horizon=50_000, replications=2, checkpoints=1).to_pandas()

    assert [len(list(step_through(COINS, player, horizon=50_000, replication=r))) for r in (0, 1)] == [*rows["samples"]]


def test_mistakes_are_refused_before_the_first_round():
    with pytest.raises(BadParameter, match="replication must be a whole number from 0"):
        step_through(COINS, "ucb1", horizon=5, replication=-1)
    with pytest.raises(UnsupportedProblem):
        step_through(COINS, "linucb", horizon=5)
