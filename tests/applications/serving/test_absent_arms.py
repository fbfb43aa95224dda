"""Sleeping arms in serving: absent arms for each request, in choices and propensities."""

from __future__ import annotations

import copy
import pickle
import re

import numpy as np
import pandas as pd
import pytest

from bandits import Context, Policy, Problem, agent
from bandits.errors import BadParameter, UnsupportedProblem

SHOP = Problem(n_arms=4, reward_range=(0.0, 1.0), context=Context(n_features=2, per_arm=False))
RNG = np.random.default_rng(0)
CONTEXTS = RNG.standard_normal((80, 2))
ABSENT = [RNG.permutation(4)[: i % 4].tolist() for i in range(80)]
MASK = np.array([[arm in arms for arm in range(4)] for arms in ABSENT])
EACH_AGENT = pytest.mark.parametrize("name", ["linucb_disjoint", "lin_ts_auto", "squarecb", "thompson_beta", "ucb1"])


def train_policy(name: str) -> Policy:
    policy = Policy(agent(name), SHOP, horizon=1000)
    policy.learn(CONTEXTS[:24], np.arange(24) % 4, np.arange(24) % 3 == 0)
    return policy


@EACH_AGENT
def test_act_many_excludes_absent_arms_as_act_does(name):
    policy = train_policy(name)

    single = [policy.act(x, absent=arms).arm for x, arms in zip(CONTEXTS, ABSENT, strict=True)]

    assert not MASK[np.arange(80), single].any()
    for absent in (ABSENT, MASK):
        assert train_policy(name).act_many(CONTEXTS, absent=absent).arm.tolist() == single


@EACH_AGENT
def test_probabilities_are_the_frequencies_of_the_choices_without_the_absent_arms(name):
    policy = train_policy(name)
    absent = [int(policy.probabilities(CONTEXTS[0], draws=50).argmax())]
    probabilities = policy.probabilities(CONTEXTS[0], absent=absent)

    arms = policy.act_many(np.tile(CONTEXTS[0], (300, 1)), absent=absent).arm

    assert probabilities[absent] == 0
    assert probabilities == pytest.approx(np.bincount(arms, minlength=4) / 300, abs=0.1)


@EACH_AGENT
@pytest.mark.parametrize("n", [4, 80])  # one by one, and in bulk
def test_absent_arms_have_zero_probability_in_each_row(name, n):
    probabilities = train_policy(name).probabilities_many(CONTEXTS[:n], absent=ABSENT[:n], draws=3)

    assert not probabilities[MASK[:n]].any()
    assert probabilities.sum(axis=1) == pytest.approx(1)


def test_absent_arms_differ_by_request_without_contexts():
    policy = Policy(agent("ucb1"), Problem(n_arms=3, reward_range=(0.0, 1.0)))

    assert policy.probabilities_many(2, absent=[[0, 1], [1, 2]]).tolist() == [[0, 0, 1], [1, 0, 0]]


def test_series_of_absent_arms_is_matched_by_index():
    absent = pd.Series([[0, 1, 2], [1, 2, 3]], index=["b", "a"])

    assert train_policy("ucb1").act_many(pd.DataFrame(CONTEXTS[:2], index=["a", "b"]), absent=absent).arm.tolist() == [
        0,
        3,
    ]


@pytest.mark.parametrize(
    ("absent", "message"),
    [
        ([[0], [1], [2]], "a list of arms for each of 2 requests, got 3"),
        ([[0], [4]], "absent[1]: absent must list some, but not all, of the arms 0 to 3, got [4]"),
        ([[0], [0, 1, 2, 3]], "absent[1]: absent must list some, but not all"),
        ([[0], 1], "absent[1]: absent must be a list of arms"),
        (MASK[1:3].astype(int), "a mask must hold booleans"),
        (MASK[1:3, :3], "absent[0]: absent must list"),
        (3, "absent must be a list of arms"),
    ],
)
def test_bad_absent_arms_refuse_the_whole_call(absent, message):
    policy = train_policy("ucb1")

    with pytest.raises(BadParameter, match=re.escape(message)):
        policy.act_many(CONTEXTS[:2], absent=absent)
    assert policy.t == 24  # the rounds of training


def test_slate_that_cannot_be_filled_refuses_the_whole_call():
    policy = Policy(agent("cucb"), Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0)))

    with pytest.raises(BadParameter, match="too few arms"):
        policy.act_many(2, absent=[[0], [0, 1]])
    assert policy.t == 0


def test_empty_position_of_a_slate_is_no_arm():
    problem = Problem(n_arms=3, n_places=2, lists=[[0], [1, 2]], reward_range=(0.0, 1.0))

    assert Policy(agent("cucb"), problem).probabilities(absent=[2]).tolist() == [1, 0, 0]


def test_agent_that_cannot_leave_out_arms_gives_no_probabilities():
    with pytest.raises(UnsupportedProblem):
        Policy("etc", Problem(n_arms=3, reward_range=(0, 1)), horizon=900).probabilities_many(2, absent=[0])


@pytest.mark.parametrize("name", ["linucb_disjoint", pytest.param("hashed_ucb", marks=pytest.mark.slow)])
@pytest.mark.parametrize("duplicate", [copy.deepcopy, lambda policy: pickle.loads(pickle.dumps(policy))])
def test_copy_of_a_policy_has_its_own_absent_arms(name, duplicate):
    policy = Policy(agent(name), SHOP)
    favourite = policy.act(CONTEXTS[0], absent=[3]).arm
    other = duplicate(policy)

    assert other.probabilities(CONTEXTS[0], absent=[favourite])[favourite] == 0
    assert other.act(CONTEXTS[0], absent=[favourite]) == policy.act(CONTEXTS[0], absent=[favourite])
