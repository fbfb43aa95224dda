"""What stands between an agent and its environment takes no ability away."""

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
        self._absent, self.round = problem.absent, np.zeros(streams.size, dtype=np.int64)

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


def declaring(base: type = FirstArms, **abilities):
    register_agent("mine")(type("Mine", (base,), abilities))
    return agent("mine")


@pytest.mark.parametrize("late", [{}, {"delay": 2}], ids=str)
@pytest.mark.parametrize("shuffle_arms", [False, True])
def test_an_agent_that_fills_lists_stops_with_its_answer(late, shuffle_arms):
    log = simulate(
        PAIRS.with_parameters(**late), [declaring(Answering)], horizon=50, replications=3, shuffle_arms=shuffle_arms
    )
    last = log.to_pandas().query("t == 50")
    assert last["samples"].tolist() == [5, 5, 5]
    assert shuffle_arms or last["answer"].tolist() == [1, 1, 1]
    assert "wrong" not in last, "the best list does not say which arm is best"


def test_a_policy_for_lists_gives_the_answer_of_its_agent():
    policy = Policy(declaring(Answering), PAGE)
    assert (policy.answer(), policy.leading(), policy.phases) == (None, 2, (2, 3))
    for _ in range(5):
        policy.act()
    assert policy.answer() == 1


def test_an_agent_that_learns_its_own_choices_only_is_given_no_other_list():
    with pytest.raises(BadParameter, match="arms that it chose"):
        Policy(declaring(learns_own_choices=True), PAGE).act(arm=(1, 2))


def test_an_agent_that_needs_each_value_gets_no_late_list():
    with pytest.raises(UnsupportedProblem, match="feedback is delayed"):
        simulate(PAIRS.with_parameters(delay=2), [declaring(needs_each_value=True)], horizon=20, replications=2)


def test_an_agent_that_fills_lists_gets_back_what_it_remembers():
    ages = set()

    def update(self, t, action, feedback):
        ages.update(t - self.round)

    simulate(
        PAIRS.with_parameters(delay=4), [declaring(remembers=("round",), update=update)], horizon=20, replications=2
    )
    assert ages == {4}
