"""Calls of the engine's own functions from compiled classes."""

import numpy as np
import pytest
from compiled_plays import COINS, LATE, Rotation, compare_with_python, play

from bandits import checks, solve_allocation, structured_bound
from bandits.errors import PlayError
from bandits.theory.information_lp import lower_bound, precisions


class CallsLowerBound(Rotation):
    def select_arm(self, t):
        return lower_bound(np.arange(4.0), np.ones((4, 4))).allocation.argmax() if t == LATE else self.arm


class CallsCheck(Rotation):
    def select_arm(self, t):
        return checks.at_least("arm", self.arm, 0) if t == LATE else self.arm


class CallsStructuredBound(Rotation):
    def select_arm(self, t):
        return structured_bound(np.arange(2.0)).allocation.argmax() if t == LATE else self.arm


class Allocates(Rotation):
    def select_arm(self, t):
        information = precisions(np.array([[1.0, 2.0], [3.0, 1.0]]))
        return solve_allocation([t / 10, 2.0], information, need=np.array([310 - t, 9])).argmax()


@pytest.mark.parametrize(
    ("cls", "name"),
    [
        (CallsLowerBound, "lower_bound"),
        (CallsCheck, "at_least"),
        pytest.param(CallsStructuredBound, "structured_bound", marks=pytest.mark.slow),
    ],
)
def test_call_that_is_not_compiled_is_one_obstacle_at_the_users_line(cls, name):
    (note,) = compare_with_python(lambda register: (COINS, register(cls)))

    assert f"because {name} is not compiled" in note
    assert note.endswith(f"(test_engine_calls.py, line {cls.select_arm.__code__.co_firstlineno + 1}, in select_arm)")
    assert "Further" not in note


def test_solve_allocation_and_simple_helpers_are_compiled():
    assert not compare_with_python(lambda register: (COINS, register(Allocates)))


@pytest.mark.slow
def test_bad_program_of_a_compiled_class_names_the_entry_and_the_users_file():
    with pytest.raises(PlayError, match=r"need\[0\] is -1.*test_engine_calls.py"):
        play(lambda register: (COINS, register(Allocates)), True, horizon=320)
