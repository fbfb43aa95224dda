"""The engine calls no object of a plain class after its replication has ended with an answer."""

import warnings

import numpy as np
import pytest

from bandits import Policy, Problem, agent, environment, register_agent, simulate
from bandits.errors import AdviceWarning

MEANS = [0.2, 0.9, 0.4]


class Tolerant:
    """Answers after a random number of rewards, and can be played on."""

    def __init__(self, n_arms, rng):
        self.n_arms = n_arms
        self.left = int(rng.integers(2, 12))
        self.has_answered = False

    def check(self):
        pass

    def select_arm(self, t, available):
        self.check()
        return available[t % len(available)]

    def update(self, arm, reward):
        self.check()
        self.left -= 1

    def answer(self):
        self.check()
        self.has_answered = self.left <= 0
        return 1 if self.has_answered else -1


class Strict(Tolerant):
    def check(self):
        if self.has_answered:
            raise ValueError("called after the answer")


class StrictWithHooks(Strict):
    def log(self, t):
        self.check()
        return {"left": self.left}

    def propensities(self):
        self.check()
        return np.ones(self.n_arms) / self.n_arms

    def played(self, arm):
        self.check()


class Sleeping:
    """In each round, another arm is absent."""

    def __init__(self):
        self.problem = Problem(n_arms=3, reward_range=(0, 1), absent=lambda t: np.arange(3) == t % 3)

    def step(self, arm):
        return 1.0, 0.0

    def gap_of(self, arm):
        return 0.0


def play(env, player, replications=6, **options):
    return simulate(env, player, horizon=40, replications=replications, **options).to_pandas()


@pytest.mark.parametrize(
    ("env", "options"),
    [
        (environment("bernoulli", means=MEANS), {}),
        (environment("bernoulli", means=MEANS, delay=[0, 5]), {"shuffle_arms": True}),
        (environment("several_arms", means=MEANS, n_places=2), {}),
        (Sleeping, {}),
        (environment("collaborative", n_learners=2, means=[MEANS]), {}),
    ],
    ids=["plain", "delayed and shuffled", "slates", "sleeping arms", "copies"],
)
def test_agent_is_not_called_after_its_answer(env, options):
    rows = play(env, Strict, **options)
    assert rows["samples"][rows["t"] == 40].nunique() > 1
    alone = play(env, Tolerant, replications=1, **options)
    columns = ["reward", "regret", "samples"]
    assert rows[columns][: len(alone)].equals(alone[columns])


def test_optional_methods_are_not_called_after_an_answer():
    rows = play(environment("bernoulli", means=MEANS), StrictWithHooks, extras=["trace"])
    assert (rows["left"].isna() == (rows["answer"] >= 0)).all()
    assert (rows["propensity"].dropna() == 1 / 3).all()


def test_copies_that_may_collide_play_on_until_all_have_answered():
    class Colliding:
        n_arms = 3
        n_learners = 2

        def step(self, arms):
            return [float(arms[0] == arms[1])] * 2, 0.0

        def gap_of(self, arm):
            return 0.0

    rows = play(Colliding, Tolerant).query("t == 40")
    assert (rows["reward"] == rows["samples"]).all()  # both copies have chosen alike in every round that counts


class Team:
    """Learners that answer in one random round of their replication, and send in every round."""

    def __init__(self, view):
        self.last = int(view.rng.integers(2, 12)) if view.number == 0 else 1
        self.number = view.number
        self.calls = 0

    def check(self, t):
        if self.number == 0 and t > self.last:  # pytest rewrites an assert, which then does not compile
            raise ValueError("called after the end of the replication")

    def act(self, t):
        self.check(t)
        self.calls += 1
        return 0

    def update(self, t, arm, reward):
        self.check(t)
        self.calls += 1

    def send(self, t):
        self.check(t)
        return t

    def receive(self, t, sender, message):
        self.check(t)
        self.calls += 1

    def answer(self, t):
        self.check(t)
        return 1 if t >= self.last else -1


def test_learners_play_on_for_their_team_but_not_for_other_replications():
    env = environment("collaborative", n_learners=2, means=[MEANS], message_delay=2)
    rows = play(env, Team).query("t == 40")
    assert rows["rounds"].nunique() > 1
    assert (rows["samples"] == 2 * rows["rounds"]).all()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("player", "env"),
    [
        (Strict, environment("bernoulli", means=MEANS)),
        (Team, environment("collaborative", n_learners=2, means=[MEANS], message_delay=2)),
    ],
)
def test_compiled_objects_stop_like_those_in_python(player, env):
    expected = play(env, player)
    register_agent("compiled_stopping", compiled=True)(player)
    with warnings.catch_warnings(action="error", category=AdviceWarning):  # such as "plays in Python"
        rows = play(env, "compiled_stopping")
    assert rows[["reward", "samples"]].equals(expected[["reward", "samples"]])


def test_policy_serves_on_after_an_answer():
    policy = Policy(agent(Tolerant), Problem(n_arms=3, reward_range=(0, 1)))
    for _ in range(15):
        policy.update(policy.act().t, 1.0)
        policy.answer()
    assert [policy.act().arm for _ in range(3)] == [1, 2, 0]
