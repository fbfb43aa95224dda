"""The wheel bandit, against the rule of its authors' sampler."""

from __future__ import annotations

import numpy as np
import pytest
from scipy import stats

from bandits import Streams, environment
from bandits.errors import BadParameter


def compute_reference_means(x, y, delta):
    means = [1, 1, 1, 1, 1.2]
    if np.hypot(x, y) >= delta:
        means[{(True, True): 0, (True, False): 1, (False, True): 2, (False, False): 3}[x > 0, y > 0]] = 50
    return means


def test_contexts_are_uniform_on_the_disc():
    x, y, one = environment("wheel").build(Streams(0, 5000)).observe(7)

    assert stats.kstest(x**2 + y**2, "uniform").pvalue > 0.01
    assert stats.kstest(np.arctan2(y, x), "uniform", (-np.pi, 2 * np.pi)).pvalue > 0.01
    assert (one == 1).all()


def test_rewards_and_regret_match_the_reference_means():
    world = environment("wheel", delta=0.7, sigma=0.05, intercept=False).build(Streams(0, 2000))
    means = np.array([compute_reference_means(x, y, 0.7) for x, y in world.observe(1).T])

    assert (world.best_action(1) == means.argmax(axis=1)).all()
    for arm in range(5):
        feedback = world.step(1, np.full(2000, arm))
        np.testing.assert_allclose(feedback.regret, means.max(axis=1) - means[:, arm])
        assert stats.kstest(feedback.reward - means[:, arm], stats.norm(0, 0.05).cdf).pvalue > 0.01

    # the inner disc has probability delta^2 = 0.49
    assert world.uniform_regret == pytest.approx(0.49 * 4 * 0.2 / 5 + 0.51 * (3 * 49 + 48.8) / 5)
    assert world.gap_of(1, np.array([0, 4])) == pytest.approx([0, 1 + 0.51 * 49 / 4 - 1.2])


def test_outcomes_of_all_arms_have_the_reference_means_and_the_given_noise():
    world = environment("wheel", delta=0.7, sigma=0.05).build(Streams(0, 500))
    expected = [compute_reference_means(x, y, 0.7) for x, y, _ in world.observe(1).T]

    means, rewards = world.outcomes(1)

    np.testing.assert_array_equal(means.T, expected)
    assert np.std(rewards - means) == pytest.approx(0.05, rel=0.06)
    assert world.problem.noise_sd.tolist() == [0.05] * 5
    assert world.problem.context.feature_norm == pytest.approx(np.sqrt(2))


@pytest.mark.parametrize(("delta", "arm"), [(0.99, 0), (0.995, 4)])
def test_safe_arm_is_the_best_single_arm_only_with_a_thin_rim(delta, arm):
    """The means 1 + 49 (1 - delta^2) / 4 and 1.2 are equal at delta = 0.9918."""
    assert environment("wheel", delta=delta).build(Streams(0, 2)).best_single_arm(1).tolist() == [arm, arm]


@pytest.mark.parametrize("parameters", [{"delta": 1.5}, {"delta": -0.1}, {"sigma": 0}])
def test_bad_parameters_are_refused(parameters):
    with pytest.raises(BadParameter, match="must be"):
        environment("wheel", **parameters).build(Streams(0, 2))
