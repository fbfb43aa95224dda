"""Warnings that rest on a whole play: late draws, negative gaps, early answers, and NaN after the opening."""

import warnings

import numpy as np
import pytest

from bandits import agent, environment, fixed_budget, register_agent, simulate
from bandits.errors import PlayError

MEANS = [0.3, 0.5, 0.4, 0.2]
COINS = environment("bernoulli", means=MEANS)


def read_warnings(env, player, horizon=60):
    with warnings.catch_warnings(action="ignore"):
        return " ".join(simulate(env, player, horizon=horizon, replications=4).cells[0].warnings)


class Textbook:
    def __init__(self, n_arms, *, faulty_round=0):
        self.pulls = np.zeros(n_arms)
        self.total = np.zeros(n_arms)
        self.faulty_round = faulty_round

    def select_arm(self, t):
        pulls = self.pulls * (t != self.faulty_round)
        means = self.total * (pulls > 0) / pulls
        return np.where(pulls > 0, means + np.sqrt(2 * np.log(t) / np.maximum(pulls, 1)), np.inf).argmax()

    def update(self, arm, reward):
        self.pulls[arm] += 1
        self.total[arm] += reward


@pytest.mark.parametrize(
    "env",
    [
        COINS,
        COINS.late(delay=5),
        COINS.late(batch_every=6),
        COINS.late(missing=0.5),
        COINS.late(delay=[0, 3, 6]),
        COINS.late(window=8),
        environment("multi_agent", of=COINS, n_learners=3, arrival="cyclic"),
    ],
    ids=lambda env: env.label,
)
def test_nan_of_unplayed_arms_is_not_stored(env):
    assert "NaN" not in read_warnings(env, Textbook)


@pytest.mark.parametrize("faulty_round", [5, 60])
def test_nan_after_the_opening_is_stored_although_its_line_has_warned_before(faulty_round):
    assert "a NaN was computed" in read_warnings(COINS, agent(Textbook, faulty_round=faulty_round))


class RareFault(Textbook):
    """Computes 0 / 0 in one round, and only in some replications."""

    def __init__(self, n_arms, rng):
        super().__init__(n_arms)
        self.faulty_round = 900 * (rng.random() < 0.3)


@pytest.mark.slow
def test_compiled_class_gets_the_warning_of_a_nan_in_any_round():
    register_agent("rare_fault", compiled=True)(RareFault)
    with warnings.catch_warnings(record=True, action="always") as caught:
        stored = [simulate(COINS, "rare_fault", horizon=n, replications=8).cells[0].warnings for n in (899, 901)]
    assert not stored[0] and "a NaN was computed at test_checks_of_play.py" in stored[1][0]
    assert not any("plays in Python" in str(warning.message) for warning in caught)


def test_long_random_delays_do_not_hide_a_later_nan():
    env = COINS.late(delay="exponential:20")
    assert "NaN" not in read_warnings(env, Textbook, horizon=200)
    assert "NaN" in read_warnings(env, agent(Textbook, faulty_round=190), horizon=200)


def test_fixed_seed_that_is_used_only_after_the_probe_is_refused():
    class Shock:
        n_arms = 2

        def __init__(self):
            self.rng = np.random.default_rng(1)

        def step(self, t, arm):
            return self.rng.random() if t == 290 else 0.0, 0.0

    with pytest.raises(PlayError, match="same seed"):
        read_warnings(Shock, "uniform", horizon=300)


class Realised:
    n_arms = 2

    def __init__(self, rng):
        self.rng = rng

    def step(self, arm):
        reward = float(self.rng.random() < (0.9, 0.5)[arm])
        return reward, 0.9 - reward


class Rounded(Realised):
    def step(self, arm):
        mean = (0.1, 0.05)[arm]
        return mean, 0.1 - float(np.float32(mean))


@pytest.mark.parametrize(("env", "is_missing"), [(Realised, True), (Rounded, False)])
def test_regret_of_both_signs_gives_no_share_of_optimal_plays(env, is_missing):
    log = simulate(env, "uniform", horizon=60, replications=4)
    assert set(log.to_pandas()["optimal"].isna()) == {is_missing}
    assert "regret" in str(log) and not log.cells[0].warnings


class Spending:
    def __init__(self, n_arms, *, last=1, budget=None):
        self.last = budget or last

    def select_arm(self):
        return 0

    def update(self, arm, reward):
        pass

    @fixed_budget
    def answer(self, t):
        return 0 if t >= self.last else -1


class Confident(Spending):
    def answer(self, t):
        return 0


@pytest.mark.parametrize(
    ("player", "parameters", "is_warned"),
    [
        (Spending, {}, True),
        (Spending, {"last": 30}, True),
        (Spending, {"last": 31}, False),
        (Spending, {"budget": 10}, False),
        (Confident, {}, False),
    ],
)
def test_answer_within_half_of_a_fixed_budget_is_named(player, parameters, is_warned):
    assert ("within half" in read_warnings(COINS, agent(player, **parameters))) == is_warned
