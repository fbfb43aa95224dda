"""A value that a choice sets in certain rounds is not lost in silence when another arm is played."""

import numpy as np
import pytest

from bandits import Policy, agent, environment
from bandits.errors import UnsupportedProblem

COINS = environment("bernoulli", means=[0.2, 0.5, 0.8])


class Switches:
    def __init__(self):
        self.arm = 0

    def select_arm(self, t):
        if t == 3:
            self.arm = 1
        return self.arm

    def update(self, arm, reward):
        pass


class SwitchesByCount(Switches):
    rounds = 0

    def select_arm(self):
        return super().select_arm(self.rounds + 1)

    def update(self, arm, reward):
        self.rounds += 1


class SwitchesByPulls(Switches):
    def __init__(self):
        self.arm, self.pulls = 0, np.zeros(3)

    def select_arm(self):
        return super().select_arm(self.pulls.sum() + 1)

    def update(self, arm, reward):
        self.pulls[arm] += 1


class ReplacesNone(Switches):
    best = None

    def select_arm(self, t):
        if t == 3:
            self.best = 1
        return 0 if self.best is None else self.best


class ReplacesOnlyNone(ReplacesNone):
    def select_arm(self, t):
        if self.best is None and t in (3, 30):
            self.best = 1
        return 0 if self.best is None else self.best


class PlaysBlocks(Switches):
    def select_arm(self, t):
        if t % 3 == 0 or self.arm is None:
            self.arm = 1
        return self.arm


class ReturnsInsideBlocks(Switches):
    def select_arm(self, t):
        if t % 3 and self.arm is not None:
            return self.arm
        self.arm = 1
        return self.arm


class CachesAfterEachArm(SwitchesByPulls):
    best = None

    def select_arm(self):
        if self.pulls.sum() == 0:
            return 0
        if self.best is None:
            self.best = 1
        return self.best


class WaitsForFlag(Switches):
    has_switched = False

    def select_arm(self, t):
        if t >= 3 and not self.has_switched:
            self.arm, self.has_switched = 1, True
        return self.arm


class NotesArm(Switches):
    def select_arm(self, t):
        if t == 1:
            return 0
        self.arm = 1
        return self.arm


class Refits(Switches):
    weights = 0

    def select_arm(self, t):
        if t % 7 == 1:
            self.weights = np.ones(3)
        return int(self.weights.argmax())


def choose_after_logged_rounds(cls):
    policy = Policy(agent(cls), COINS)
    for _ in range(3):
        policy.update(policy.act(arm=2).t, 1.0)
    return policy.act().arm


@pytest.mark.parametrize(
    "cls",
    [Switches, SwitchesByCount, SwitchesByPulls, ReplacesNone, ReplacesOnlyNone, PlaysBlocks, ReturnsInsideBlocks],
)
def test_value_of_one_round_is_refused_and_kept_with_the_remedy(cls):
    with pytest.raises(UnsupportedProblem, match=r"sets (arm|best) in some rounds only.*learns_own_choices = False"):
        choose_after_logged_rounds(cls)

    assert choose_after_logged_rounds(type("Trusted", (cls,), {"learns_own_choices": False})) == 1


@pytest.mark.parametrize("cls", [WaitsForFlag, NotesArm, CachesAfterEachArm])
def test_value_that_the_next_choice_sets_again_is_accepted(cls):
    assert choose_after_logged_rounds(cls) == 1


def test_choice_that_fails_without_an_undone_value_gets_the_remedy():
    with pytest.raises(UnsupportedProblem, match=r"sets weights in some rounds only.*learns_own_choices = False"):
        Policy(agent(Refits), COINS).learn(None, [2] * 5, [1.0] * 5)
