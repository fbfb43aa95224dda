"""The wrappers for slates, delays and shuffled arms preserve an agent's abilities."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Policy, Problem, agent, environment, register_agent, simulate
from bandits.errors import BadParameter, UnsupportedProblem

PAIRS = environment("several_arms", means=[0.2, 0.9, 0.5], n_places=2)
PAGE = Problem(n_arms=3, n_places=2, reward_range=(0.0, 1.0))


class FirstArms:
    """Plays the first arm that is there."""

    leaves_out_arms = True

    def __init__(self, problem, streams):
        self._absent = problem.absent
        self.round = np.zeros(streams.size, dtype=np.int64)

    def act(self, t, context=None):
        self.round = np.full_like(self.round, t)
        return self._absent(t).argmin(axis=0)

    def update(self, t, action, feedback):
        pass


class Answering(FirstArms):
    phases = (2, 3)

    def answer(self):
        return np.where(self.round >= 5, 1, -1)

    def leading(self):
        return np.full_like(self.round, 2)


def register_variant(base: type = FirstArms, **abilities):
    register_agent("mine")(type("Mine", (base,), abilities))
    return agent("mine")


@pytest.mark.parametrize("delay", [{}, {"delay": 2}], ids=str)
@pytest.mark.parametrize("shuffle_arms", [False, True])
def test_slate_agent_stops_at_the_recommendation(delay, shuffle_arms):
    log = simulate(
        PAIRS.with_parameters(**delay),
        [register_variant(Answering)],
        horizon=50,
        replications=3,
        shuffle_arms=shuffle_arms,
    )

    last = log.to_pandas().query("t == 50")

    assert last["samples"].tolist() == [5, 5, 5]
    assert shuffle_arms or last["answer"].tolist() == [1, 1, 1]
    assert "wrong" not in last, "the best list does not say which arm is best"


def test_slate_policy_forwards_the_recommendation():
    policy = Policy(register_variant(Answering), PAGE)

    assert (policy.answer(), policy.leading(), policy.phases) == (None, 2, (2, 3))

    for _ in range(5):
        policy.act()
    assert policy.answer() == 1


def test_on_policy_agent_rejects_a_forced_slate():
    with pytest.raises(BadParameter, match="arms that it chose"):
        Policy(register_variant(learns_own_choices=True), PAGE).act(arm=(1, 2))


def test_agent_that_needs_each_value_rejects_delayed_slates():
    with pytest.raises(UnsupportedProblem, match="feedback is delayed"):
        simulate(PAIRS.with_parameters(delay=2), [register_variant(needs_each_value=True)], horizon=20, replications=2)


def test_slate_agent_gets_remembered_state_with_delayed_rewards():
    ages = set()

    def update(self, t, action, feedback):
        ages.update(t - self.round)

    simulate(
        PAIRS.with_parameters(delay=4),
        [register_variant(remembers=("round",), update=update)],
        horizon=20,
        replications=2,
    )

    assert ages == {4}
