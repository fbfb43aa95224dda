"""Classes with ``compiled=True`` that fall back to Python. The comment "here" marks the line that the note names."""

import inspect
import warnings

import numpy as np
import pytest
from compiled_plays import COINS, LATE, Drift, Rotation, compare_with_python, play

from bandits import (
    Experiment,
    Feedback,
    Problem,
    environment,
    register_agent,
)
from bandits.errors import PlayError
from bandits.simulation.compiler import numpy_c
from bandits.simulation.job import SimulationJob

slow = pytest.mark.slow
SEEN = [0]
PRICES = [0.1, 0.4, 0.3, 0.2]
TEAM = environment("multi_agent", of=COINS, n_learners=3, network="ring")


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


class StaticChoice(Rotation):
    @staticmethod
    def select_arm():
        return 1


class FloatArm(Rotation):
    def select_arm(self, t):
        return self.arm if t > 0 else 0.5


class TwoGenerators(Rotation):
    def __init__(self, n_arms, rng):
        super().__init__(n_arms)
        self.rng = rng

    def select_arm(self, t):
        return self.rng.integers(4) if t > 0 else np.random.randint(4)


class Ramp:
    problem = Problem(n_arms=4)

    def step(self, arm):
        return arm / 4, (3 - arm) / 4


class SleepingArm(Ramp):
    problem = Problem(n_arms=4, absent=lambda t: np.arange(4) == t % 4)


class FunctionInInfo(Ramp):
    problem = Problem(n_arms=4, info={"price": lambda t: t / 2})


class ListInInfo:
    problem = Problem(n_arms=4, info={"prices": PRICES})

    def step(self, arm):
        return PRICES[arm], max(PRICES) - PRICES[arm]


class LateCosts(Ramp):
    def step(self, t, arm):
        return Feedback(arm / 4, (3 - arm) / 4, costs=np.ones(1) if t > LATE else None)


class ReadsCosts(Rotation):
    def update(self, arm, reward, costs=None):
        self.arm = (arm + (costs is None)) % 4


class SendsList:
    def __init__(self, view):
        self.view = view
        self.arm = view.number

    def act(self, t):
        return self.arm

    def update(self, t, arm, reward):
        self.arm = (arm + int(reward)) % 4

    def send(self, t):
        return [self.arm]

    def receive(self, t, sender, message):
        self.arm = int(message[0])


class MarksFloat(SendsList):
    def send(self, t):
        return (self.view.as_arm(self.arm if t > 0 else 0.5),)


class MarksInConstructor(SendsList):
    def __init__(self, view):
        super().__init__(view)
        self.favourite = view.as_arm(view.number)

    def send(self, t):
        return (self.favourite,)


@slow
@pytest.mark.parametrize(
    ("world", "cls", "advice"),
    [
        (COINS, StaticChoice, "an ordinary method"),
        (COINS, FloatArm, "a result that may be float"),
        (COINS, TwoGenerators, "beside a generator of its own"),
        (LateCosts, ReadsCosts, "only in some rounds"),
        (TEAM, SendsList, "send numbers, arrays or tuples"),
        (TEAM, MarksFloat, "as_arm(int, float) is not compiled"),
        (TEAM, MarksInConstructor, "call as_arm in send"),
    ],
)
def test_agent_that_the_adapter_refuses_plays_in_python(world, cls, advice):
    (note,) = compare_with_python(lambda register: (world, register(cls)))

    assert advice in note


@slow
@pytest.mark.parametrize(
    ("cls", "advice"),
    [
        (SleepingArm, "a function in its Problem"),
        (FunctionInInfo, "a function in its Problem"),
        (ListInInfo, "that Problem.info shares"),
    ],
)
def test_environment_that_shares_state_through_the_problem_plays_in_python(cls, advice):
    (note,) = compare_with_python(lambda register: (register(cls), "uniform"))

    assert advice in note


@slow
@pytest.mark.parametrize("holder", ["list", "number"])
def test_value_that_python_changes_after_the_pilot_leaves_the_agent_in_python(holder):
    hints = [0]
    offset = 0

    class Hinting(Ramp):
        def observe(self, t):
            nonlocal offset
            if holder == "list":
                hints[0] = int(t > LATE)
            else:
                offset = int(t > LATE)

    class Follower(Rotation):
        shared = hints

        def select_arm(self):
            return self.shared[0] + offset

    (note,) = compare_with_python(lambda register: (Hinting, register(Follower)))

    assert "a value that other code changes" in note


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
