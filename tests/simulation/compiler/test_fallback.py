"""Classes with ``compiled=True`` that fall back to Python. The comment "here" marks the line that the note names."""

import inspect
import warnings

import numpy as np
import pytest
from compiled_plays import COINS, LATE, Drift, Rotation, compare_with_python, play

from bandits import (
    Experiment,
    register_agent,
)
from bandits.errors import PlayError
from bandits.simulation.compiler import numpy_c
from bandits.simulation.job import SimulationJob

slow = pytest.mark.slow
SEEN = [0]


class Unlisted(Rotation):
    def select_arm(self):
        return int(np.median([self.arm, 1, 3]))  # here


class Imports(Rotation):
    def select_arm(self):
        import operator  # here

        return operator.index(self.arm)


class Overflows(Rotation):
    def select_arm(self, t):
        return 3 ** max(0, 2 * (t - LATE)) % 7 % 4  # here


class DividesByZero(Rotation):
    def select_arm(self, t):
        with np.errstate(divide="ignore"):
            return int(np.float64(1.0) / (t - LATE) > 5)  # here


class SinglePrecision(Rotation):
    weights = np.ones(4, dtype=np.float32)

    def select_arm(self):
        return self.weights.argmax()  # here


class TwoTypes(Rotation):
    def select_arm(self, t):
        bonus = np.ones(4) if t > 3 else 0.0  # here
        return (np.arange(4) + bonus).argmax()


class AddsFlags(Rotation):
    def select_arm(self, t):
        flag = np.float64(t) > 3 if t > LATE else 0  # here
        return int(flag + flag)


class ChangesGlobal(Rotation):
    def select_arm(self, t):
        if t > LATE:
            SEEN.append(t)
        return self.arm


class Truncates(Rotation):
    """The array holds whole numbers in Python, as long as the start is an int."""

    def select_arm(self, t):
        values = np.full(4, 0 if t < 50 else 0.1)
        values[2] = 0.5
        return values.argmax()


@pytest.mark.parametrize(
    ("cls", "advice"),
    [
        (Imports, "import at the top of the file"),
        pytest.param(Unlisted, "median is not compiled", marks=slow),
        pytest.param(Overflows, "2**53", marks=slow),
        pytest.param(DividesByZero, "a division by zero", marks=slow),
        pytest.param(SinglePrecision, "use float64", marks=slow),
        pytest.param(AddsFlags, "convert it with int()", marks=slow),
        pytest.param(TwoTypes, "give it one type", marks=slow),
        pytest.param(ChangesGlobal, "changing the global SEEN", marks=slow),
        pytest.param(Truncates, "differs from Python's", marks=slow),
    ],
)
def test_other_code_plays_in_python_with_one_note(cls, advice):
    lines, first = inspect.getsourcelines(cls)
    marked = [first + i for i, line in enumerate(lines) if line.endswith("# here\n")]

    (note,) = compare_with_python(lambda register: (COINS, register(cls)))

    assert advice in note
    assert "\n" not in note
    assert all(f"test_fallback.py, line {line}," in note for line in marked)


@slow
def test_stop_of_the_agent_leaves_the_environment_compiled():
    assert len(compare_with_python(lambda register: (register(Drift), register(Overflows)))) == 1


def test_failed_self_test_of_numpy_leaves_the_class_in_python(monkeypatch):
    numpy_c.check_interface.cache_clear()
    monkeypatch.setattr(numpy_c, "_test_sum", lambda: False)

    (note,) = compare_with_python(lambda register: (COINS, register(Rotation)), horizon=20)

    assert "self-test" in note


class ReadsPastTheEnd(Rotation):
    def select_arm(self, t):
        return [0, 1][t // 145]


class ForgetsAVariable(Rotation):
    def select_arm(self, t):
        if t < 290:
            arm = 1
        return arm


class Raises(Rotation):
    def select_arm(self, t):
        if t == 290:
            raise ValueError(f"round {t} is too late")
        return 1


@slow
@pytest.mark.parametrize("cls", [ReadsPastTheEnd, ForgetsAVariable, Raises])
def test_late_error_is_the_error_of_python(cls):
    messages = []
    for compiled in (True, False):
        with pytest.raises(PlayError, match=r"round 290.*test_fallback") as raised:
            play(lambda register: (COINS, register(cls)), compiled)
        messages.append(str(raised.value))

    assert messages[0] == messages[1]


def test_job_of_verify_plays_in_python():
    register_agent("verified", compiled=True)(Imports)  # any attempt to compile this class warns
    cells, _ = Experiment(name="verified", environments=[COINS], agents=["verified"], horizon=5, replications=2).plan()

    with warnings.catch_warnings(record=True, action="always") as caught:
        SimulationJob(cells[0]).without_fast_paths().rows(0, 2)

    assert caught == []
