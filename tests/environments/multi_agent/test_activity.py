"""Learners that play with their own probability, from their own first round on."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import Feedback, Problem, Streams, agent, environment, register_agent, simulate
from bandits.errors import BadParameter, UnsupportedProblem

RATES = [0.9, 0.3, 0.0, 1.0]
JOINS = [1, 4, 1, 12]
ARMS = environment("bernoulli", means=[0.2, 0.5, 0.8])
ALWAYS = environment("multi_agent", of=ARMS, n_learners=4)
TEAM = ALWAYS.with_parameters(activity=RATES, joins=JOINS)


class Listener:
    def __init__(self, view):
        self.asked = 0
        self.updated = 0
        self.first_heard = 0
        self.first_from_last = 0

    def act(self, t):
        self.asked += 1
        return self.asked % 3

    def update(self, arm, reward):
        self.updated += 1

    def send(self, t):
        return 1.0

    def receive(self, t, sender, message):
        if self.first_heard == 0:
            self.first_heard = t
        if sender == 3 and self.first_from_last == 0:
            self.first_from_last = t

    def log(self, t):
        return {"asked": self.asked, "updated": self.updated, "heard": self.first_heard, "last": self.first_from_last}


class Tiring:
    """Pays 1 / (number of steps), so a step without a play would show."""

    may_skip_steps = True

    def __init__(self, streams):
        self.problem = Problem(n_arms=2, reward_range=(0.0, 1.0))
        self.steps = np.zeros(streams.size)

    def observe(self, t):
        return None

    def step(self, t, action):
        self.steps += 1
        return Feedback(1 / self.steps, 0.1 * action)


def play(team, player, horizon=20):
    log = simulate(team, player, horizon=horizon, replications=3, checkpoints=1, extras=["learners", "pulls"], seed=2)
    return log.to_pandas()


def count_active_rounds(team, horizon=20):
    """Return the plays by replication and learner, in the order of a log's rows."""
    active_learners = team.build(Streams(2, 3)).problem.active_learners
    return sum(active_learners(t).astype(int) for t in range(1, horizon + 1)).T.ravel()


def test_learner_is_active_at_its_rate_once_it_has_joined():
    active_learners = TEAM.build(Streams(0, 4000)).problem.active_learners

    assert active_learners(3).mean(axis=1) == pytest.approx([0.9, 0, 0, 0], abs=0.02)
    assert active_learners(4).mean(axis=1) == pytest.approx([0.9, 0.3, 0, 0], abs=0.02)
    assert active_learners(12).mean(axis=1) == pytest.approx(RATES, abs=0.02)


@pytest.mark.parametrize("player", ["uniform", "ucb1", "centralised", "broadcast_ucb", Listener])
def test_all_agents_meet_the_same_activity_and_only_plays_have_regret(player):
    rows = play(TEAM, player)
    pulls = np.stack(rows["pulls"])

    assert pulls.sum(axis=1).tolist() == count_active_rounds(TEAM).tolist()
    assert rows["regret"].to_numpy() == pytest.approx(pulls @ [0.6, 0.3, 0.0])
    assert "optimal" not in rows


def test_inactive_learner_is_not_asked_but_receives_once_it_has_joined():
    rows = play(TEAM, Listener)

    assert rows["asked"].tolist() == rows["updated"].tolist() == count_active_rounds(TEAM).tolist()
    assert rows["heard"].tolist() == JOINS * 3
    assert rows["last"].tolist() == [12, 12, 12, 0] * 3


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_compiled_class_plays_the_same_rounds():
    register_agent("compiled_listener", compiled=True)(Listener)
    columns = ["regret", "asked", "updated", "heard"]

    assert play(TEAM, "compiled_listener")[columns].equals(play(TEAM, Listener)[columns])


@pytest.mark.parametrize("player", ["ucb1", "centralised"])
def test_environment_takes_no_step_for_an_inactive_learner(player):
    team = TEAM.with_parameters(of=environment(Tiring))
    expected = [sum(1 / step for step in range(1, n + 1)) for n in count_active_rounds(team)]

    assert play(team, player)["reward"].tolist() == pytest.approx(expected)


def test_centralised_copy_plays_as_one_agent_on_all_active_turns():
    certain = environment("bernoulli", means=[0.0, 1.0, 0.0])
    team = TEAM.with_parameters(of=certain)
    regrets = play(team, agent("centralised", learner="ucb1")).groupby("replication")["regret"].sum()

    for regret, n_plays in zip(regrets, count_active_rounds(team).reshape(3, 4).sum(axis=1), strict=True):
        assert regret == simulate(certain, "ucb1", horizon=int(n_plays), replications=2).summary()["regret"][0]


def test_defaults_keep_the_key_and_the_plain_problem():
    assert "activity" not in str(ALWAYS.identity)
    assert ALWAYS.with_parameters(activity=[1, 1, 1, 1]).build(Streams(0, 2)).problem.active_learners is None


def test_values_by_name_follow_the_learners():
    named = ALWAYS.with_parameters(learner_names=list("abcd"))
    by_name = named.with_parameters(
        activity=pd.Series(RATES, list("abcd"))[::-1], joins={"d": 12, "b": 4, "a": 1, "c": 1}
    )

    assert by_name.identity == TEAM.identity


@pytest.mark.parametrize(
    ("options", "has_bound"),
    [
        ({"activity": 0.3}, True),
        ({"activity": 0.2}, False),
        ({"joins": [1, 500, 500, 500]}, True),
        ({"joins": 500}, False),
        ({"activity": [1, 0, 1, 0], "n_bandits": 2}, False),
        ({"activity": [1, 0.1, 0.1, 0.1], "malicious": [0]}, False),
    ],
)
def test_bound_needs_a_play_a_round_on_every_bandit(options, has_bound):
    team = ALWAYS.with_parameters(**options).build(Streams(0, 2))

    assert (team.bound() is not None) == has_bound
    assert team.more_bounds() == ()


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"activity": [0.5, 0.5]}, "activity has 2 entries, expected 4"),
        ({"activity": [1, 1, 1.5, 1]}, r"activity\[2\] must"),
        ({"activity": 0}, "none plays"),
        ({"joins": 0}, "rounds count from 1"),
        ({"activity": 0.3, "arrival": "random"}, "leave out one of the two"),
        ({"activity": 0.3, "of": environment("reward_sequence", rewards=[[0, 1]] * 9)}, "best fixed arm"),
    ],
)
def test_bad_activity_is_refused(options, message):
    with pytest.raises(BadParameter, match=message):
        ALWAYS.with_parameters(**options).build(Streams(0, 2))


def test_refusal_names_agents_that_cooperate():
    with pytest.raises(UnsupportedProblem, match="some are inactive: use broadcast_thompson or centralised"):
        play(TEAM, "sharing_ucb")


@pytest.mark.parametrize(("name", "reason"), [("centralised", "separate bandits"), ("broadcast_ucb", "no network")])
def test_refusal_on_a_shared_environment_is_true(name, reason):
    with pytest.raises(UnsupportedProblem, match=reason):
        play(environment("channels", means=[0.2, 0.5, 0.8], n_players=2), name)


@pytest.mark.parametrize("joins", [1, 3])
def test_update_gets_an_extra_although_no_learner_plays_in_the_first_round(joins):
    fees = []

    class Market:
        n_arms = 2

        def step(self, arm):
            return Feedback(1.0, 0.0, extras={"fee": 0.25})

    class Trader:
        def select_arm(self):
            return 0

        def update(self, arm, reward, fee=None):
            fees.append(fee)

    team = environment("multi_agent", of=environment(Market), n_learners=2, joins=joins)
    simulate(team, Trader, horizon=5, replications=2)

    assert set(fees) == {0.25}
