"""A policy saves all of a user's state, and of the package's only the public attributes, also within one object."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Policy, Problem, external_agent
from bandits.agents import UCB1
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.errors import PolicyFileError, UnsupportedProblem

COINS = Problem(n_arms=2, reward_range=(0.0, 1.0))


class Total:
    def __init__(self):
        self.value = 0.0

    def __call__(self, reward):
        self.value += float(reward)


class Counting(UCB1):
    def __init__(self, problem, streams):
        super().__init__(problem, streams)
        self._updates = 0
        self._wins = np.zeros((problem.n_arms, streams.size))
        self.total = Total()

    def update(self, t, action, feedback):
        super().update(t, action, feedback)
        self._updates += 1
        self._wins[action, np.arange(action.size)] += feedback.reward
        self.total(feedback.reward[0])


def teach(agent):
    policy = Policy(agent, COINS)
    policy.learn(None, arms=[0, 1, 1], rewards=[1, 1, 1])
    return policy


def test_a_subclass_saves_its_own_attributes_beside_what_its_parent_saves(knowledge_of):
    assert knowledge_of(teach(Counting)).keys() ^ knowledge_of(teach("ucb1")) == {"_updates", "_wins", "total/value"}


def test_a_file_may_have_other_scratch_of_the_package_but_must_have_the_state_of_the_user(tmp_path, knowledge_of):
    path = tmp_path / "policy.npz"
    teach(Counting).save(path)
    facts, arrays = read_policy_file(path)
    write_policy_file(path, facts, arrays | {"agent/_action": np.zeros(7), "agent/_removed/table": np.zeros(7)})
    np.testing.assert_equal(knowledge_of(Policy.load(path)), knowledge_of(teach(Counting)))

    facts["values"]["_removed_option"] = None
    write_policy_file(path, facts, arrays)
    assert Policy.load(path).t == 3

    del facts["values"]["_updates"]
    write_policy_file(path, facts, arrays)
    with pytest.raises(PolicyFileError, match="'_updates'"):
        Policy.load(path)


def test_more_arms_keep_the_private_state_of_the_user(knowledge_of):
    known = knowledge_of(teach(Counting).with_arms(3))
    assert (known["_updates"], known["total/value"], known["_wins"][:, 0].tolist()) == (3, 3.0, [1, 2, 0])


def test_more_arms_are_refused_where_the_state_would_be_lost():
    class Historian:
        def __init__(self, n_arms, seed):
            self.history = []

        def select_arm(self):
            return len(self.history) % 2

        def update(self, arm, reward):
            self.history.append(reward)

    external_agent("historian", Historian)
    with pytest.raises(UnsupportedProblem, match="history"):
        teach("historian").with_arms(3)
