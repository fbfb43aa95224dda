"""The second value of a plain ``step`` is refused if the rewards show beyond doubt that it is no regret."""

import numpy as np
import pytest

from bandits import Context, Experiment, Feedback, Problem, environment
from bandits.errors import BadParameter

MEANS = np.array([0.3, 0.9, 0.5, 0.1])
GAPS = MEANS.max() - MEANS


@pytest.fixture(autouse=True)
def without_time_limit(monkeypatch):
    monkeypatch.setattr("bandits.simulation.cells.regret_check._MAX_SECONDS", np.inf)


def make_slots(second, means=MEANS, wrap=lambda *pair: pair, **attributes):
    """Return a class of Bernoulli arms whose ``step`` also returns ``second(t, arm, paid)``."""

    class Slots:
        n_arms = len(means)

        def __init__(self, rng):
            self.rng = rng

        def step(self, t, arm):
            paid = float(self.rng.random() < means[arm])
            return wrap(paid, second(t, arm, paid))

    return type("Slots", (Slots,), attributes)


def make_kiosk(second, wrap=lambda *pair: pair):
    """Return a contextual class, all of whose arms have the mean 0, with ``second(expected, arm, paid)``."""

    class Kiosk:
        problem = Problem(n_arms=4, context=Context(n_features=3, per_arm=False))

        def __init__(self, rng):
            self.rng, self.weights = rng, rng.normal(size=(4, 3))

        def observe(self):
            self.day = self.rng.normal(size=3)
            return self.day

        def step(self, arm):
            expected = self.weights @ self.day
            paid = expected[arm] + self.rng.normal()
            return wrap(paid, second(expected, arm, paid))

    return Kiosk


class Sleeping:
    """The last arm is always absent, and its values mean nothing."""

    problem = Problem(n_arms=3, absent=lambda t: np.array([False, False, True]))

    def step(self, arm):
        return [0.0, 1.0, -100.0][arm], [1.0, 0.0, -100.0][arm]


def plan(cls, seed=0):
    study = Experiment(
        name="s", environments=[environment(cls)], agents=["uniform"], horizon=1000, replications=2, seed=seed
    )
    return study.cells()


@pytest.mark.parametrize(
    ("cls", "fault"),
    [
        (make_slots(lambda t, arm, paid: arm == 1), "larger on the arms that pay more"),
        (make_slots(lambda t, arm, paid: arm == 1, means=[0.02, 0.05, 0.02]), "larger on the arms that pay more"),
        (make_slots(lambda t, arm, paid: MEANS[arm]), "larger on the arms that pay more"),
        (make_slots(lambda t, arm, paid: paid > 0), "larger on the arms that pay more"),
        (make_slots(lambda t, arm, paid: MEANS.max()), "equal on all arms"),
        (make_slots(lambda t, arm, paid: t == 1000), "equal on all arms"),
        (make_slots(lambda t, arm, paid: MEANS[arm], problem=Problem(n_arms=4)), "larger on the arms that pay more"),
        (make_kiosk(lambda expected, arm, paid: expected.max()), "equal on all arms"),
        (make_kiosk(lambda expected, arm, paid: expected[arm]), "larger on the arms that pay more"),
    ],
    ids=[
        "flag",
        "flag of rare clicks",
        "mean",
        "success",
        "best mean",
        "done",
        "problem",
        "best sale",
        "expected sale",
    ],
)
def test_value_that_is_no_regret_is_refused_with_both_remedies(cls, fault):
    with pytest.raises(BadParameter, match=f"{fault}.*Return the regret there.*or return only the reward"):
        plan(cls)


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.parametrize(
    "cls",
    [
        make_slots(lambda t, arm, paid: GAPS[arm]),
        make_slots(lambda t, arm, paid: MEANS.max() - paid),
        make_slots(lambda t, arm, paid: arm != 1),
        make_slots(lambda t, arm, paid: 0.0, means=[0.5] * 4),
        make_slots(lambda t, arm, paid: [0.2, 1.0, 0.0, 0.4][arm]),
        make_slots(lambda t, arm, paid: [0.0, 0.3, 0.1, 0.05][arm]),
        make_slots(lambda t, arm, paid: MEANS[arm] - 0.1, wrap=Feedback),
        make_slots(lambda t, arm, paid: GAPS[arm], problem=Problem(n_arms=4)),
        make_kiosk(lambda expected, arm, paid: expected.max() - expected[arm]),
        make_kiosk(lambda expected, arm, paid: expected.max() - paid),
        make_kiosk(lambda expected, arm, paid: expected.max(), wrap=Feedback),
        Sleeping,
    ],
    ids=[
        "gap",
        "realised",
        "miss",
        "equal arms",
        "constraint",
        "costs",
        "feedback",
        "problem",
        "contexts",
        "realised on contexts",
        "feedback on contexts",
        "sleeping",
    ],
)
def test_right_environment_is_accepted(cls, seed):
    assert len(plan(type("Slots", (cls,), {}), seed)) == 1


def test_reward_in_the_second_place_is_refused():
    class Stateful:
        n_arms = 2

        def step(self, arm):
            reward = float(arm)
            return 0, reward

    with pytest.raises(BadParameter, match="the reward must come first"):
        plan(Stateful)


def test_step_without_an_arm_is_refused():
    class PlaysByItself:
        n_arms = 2

        def step(self):
            return 1.0, 0.0

    with pytest.raises(BadParameter, match=r"step\(\) takes no arm"):
        plan(PlaysByItself)
