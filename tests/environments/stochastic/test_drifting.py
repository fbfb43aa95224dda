"""Non-stationary arms: random walks and change points."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Streams, agent, environment, simulate
from bandits.environments import Drifting, Jumping


def test_means_follow_a_bounded_random_walk_with_the_given_volatility():
    env = Drifting(Streams(3, 2000), n_arms=2, volatility=0.1)
    before = env.means.copy()
    steps = []

    for t in range(1, 101):
        env.observe(t)
        now = env.means.copy()
        assert now.min() >= 0
        assert now.max() <= 1
        inside = (before > 0.4) & (before < 0.6)  # four standard deviations away from both ends
        steps.append((now - before)[inside])
        before = now

    assert np.concatenate(steps).std() == pytest.approx(0.1, rel=0.02)
    assert before.mean() == pytest.approx(0.5, abs=0.02)


def test_large_steps_stay_between_0_and_1_too():
    """They are reflected at both ends, more than once if need be."""
    env = Drifting(Streams(3, 2000), n_arms=2, volatility=0.5)

    for t in range(1, 21):
        env.observe(t)
        assert 0 <= env.means.min() <= env.means.max() <= 1


def test_change_points_have_the_given_rate_and_range():
    env = Jumping(Streams(3, 2000), n_arms=2, every=10.0, low=0.2, high=0.4)
    before = env.means.copy()
    jumps = 0
    new = []
    for t in range(1, 101):
        env.observe(t)
        changed = (env.means != before).any(axis=0)
        jumps += changed.sum()
        new.append(env.means[:, changed].ravel())
        before = env.means.copy()

    assert jumps == pytest.approx(0.1 * 200_000, rel=0.04)  # 1 / every, times 100 rounds of 2,000 replications
    values = np.concatenate(new)
    assert (values.min(), values.mean(), values.max()) == pytest.approx((0.2, 0.3, 0.4), abs=0.002)


@pytest.mark.parametrize("name, choice", [("drifting", {"volatility": 0.0}), ("jumping", {"every": 1e12})])
def test_stationary_limit_matches_a_uniform_prior(name, choice):
    specs = [environment(name, n_arms=4, **choice), environment("bernoulli", n_arms=4, prior="uniform")]

    log = simulate(specs, agent("thompson_beta"), horizon=100, replications=10)

    regret, expected = (log.values(cell)[1] for cell in log.cells)
    np.testing.assert_array_equal(regret, expected)


@pytest.mark.parametrize(
    ("cls", "name", "value"),
    [(Drifting, "n_arms", 0), (Drifting, "volatility", 0.6), (Jumping, "n_arms", 0), (Jumping, "every", 0.5)],
)
def test_wrong_parameters_are_refused(cls, name, value):
    with pytest.raises(ValueError, match=f"{name} must .*, got {value}"):
        cls(Streams(0, 1), **{name: value})
