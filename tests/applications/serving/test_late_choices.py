"""A served class gets back the attributes of a choice when its reward arrives, also after the policy was saved."""

import numpy as np
import pytest

from bandits import Policy, Problem, agent, register_agent
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.errors import BadParameter, BindingWarning

PROBLEM = Problem(n_arms=3, reward_range=(0.0, 1.0))


class Plain:
    def __init__(self, n_arms, seed):
        self.total = np.zeros(n_arms)
        self.choice = {"arm": 0, "weights": np.ones(n_arms)}

    def select_arm(self, t):
        self.choice = {"arm": t % 3, "weights": np.full(3, float(t))}
        return self.choice["arm"]

    def update(self, reward):
        self.total[self.choice["arm"]] += reward * self.choice["weights"][0]

    def estimate(self):
        return self.total


class OnArrays:
    def __init__(self, problem, streams):
        self.total = np.zeros((problem.n_arms, streams.size))
        self.weight = 1.0

    def act(self, t, context=None):
        self.weight = 1.0 * t
        return np.full(self.total.shape[1], t % 3)

    def update(self, t, action, feedback):
        self.total[action[0]] += feedback.reward * self.weight

    def estimate(self):
        return self.total


@pytest.mark.parametrize("is_saved", [False, True])
@pytest.mark.parametrize("player", [Plain, OnArrays])
def test_late_rewards_meet_their_own_choices(player, is_saved, tmp_path):
    register_agent("served")(player)
    policy = Policy(agent("served"), PROBLEM)
    for _ in range(3):
        policy.act()
    if is_saved:
        policy.save(tmp_path / "policy.npz")
        policy = Policy.load(tmp_path / "policy.npz")

    with pytest.warns(BindingWarning, match="as the rewarded choice has set") as notes:
        for t in 2, 3, 1:
            policy.update(t, reward=1.0)
    assert policy.estimates().tolist() == [3, 1, 2] and len(notes) == 1


def test_class_that_learnt_with_a_filled_synonym_goes_on_with_it(tmp_path):
    class Short(Plain):
        def __init__(self, K=10, seed=0):
            super().__init__(K, seed)

    register_agent("served")(Plain)
    Policy(agent("served"), PROBLEM).save(tmp_path / "policy.npz")
    metadata, arrays = read_policy_file(tmp_path / "policy.npz")
    write_policy_file(tmp_path / "policy.npz", metadata | {"format": 1}, arrays)

    register_agent("served")(Short)
    with pytest.raises(BadParameter, match="name it n_arms"):
        Policy(agent("served"), PROBLEM)
    for _ in range(2):  # also after it was saved again
        policy = Policy.load(tmp_path / "policy.npz")
        assert policy.estimates().size == 3
        policy.save(tmp_path / "policy.npz")


def test_ambiguous_class_is_refused_only_for_a_late_reward():
    class Clock(Plain):
        def select_arm(self, t):
            self.now = t
            return 0

        def update(self, arm, reward):
            self.total[arm] += reward * self.now

    policy = Policy(agent(Clock), PROBLEM)
    policy.act()
    policy.update(policy.act()[0], reward=1.0)
    with pytest.raises(BadParameter, match=r"Clock.now holds a round"):
        policy.update(1, reward=1.0)
    assert policy.estimates().tolist() == [2, 0, 0]
