"""The characteristic time of best-arm identification, against values from bisection or an optimiser."""

from __future__ import annotations

import math

import numpy as np
import pytest

from bandits.theory.best_arm import characteristic_time, fewest_samples


@pytest.mark.parametrize(
    ("means", "time", "weights"),
    [
        ((1.0, 0.5), 32.0, (0.5, 0.5)),
        ((0.5, 0.7, 0.9, 0.3), 220.16095732, (0.06483242, 0.45152324, 0.45693528, 0.02670906)),
        ((1.0, 0.8, 0.8), 100 * (1 + math.sqrt(2)) ** 2 / 2, (0.41421356, 0.29289322, 0.29289322)),
        ((1.0, 0.9, 0.5, 0.5, 0.5), 824.48971786, None),
    ],
)
def test_gaussian_characteristic_time_matches_known_values(means, time, weights):
    computed, shares = characteristic_time(np.array(means), sd=1.0)

    assert computed == pytest.approx(time, rel=1e-9)
    if weights is not None:
        assert shares == pytest.approx(weights, abs=1e-8)
    assert characteristic_time(np.array(means), sd=3.0)[0] == pytest.approx(9 * time, rel=1e-9)


@pytest.mark.parametrize(
    ("means", "time", "first_weight"), [((0.6, 0.4), 49.66349616, 0.5), ((0.9, 0.5), 9.77505744, 0.53768703)]
)
def test_bernoulli_characteristic_time_matches_known_values(means, time, first_weight):
    computed, shares = characteristic_time(np.array(means))

    assert computed == pytest.approx(time, rel=1e-8)
    assert shares[0] == pytest.approx(first_weight, abs=1e-7)


def test_bernoulli_allocation_is_locally_optimal():
    """Checked at the optimum's neighbours, with the definition itself."""
    means = np.array([0.3, 0.21, 0.2, 0.19, 0.18])

    time, weights = characteristic_time(means)

    def compute_rate(weights):
        pooled_mean = (weights[0] * means[0] + weights[1:] * means[1:]) / (weights[0] + weights[1:])
        kl = lambda p, q: p * np.log(p / q) + (1 - p) * np.log((1 - p) / (1 - q))
        return (weights[0] * kl(means[0], pooled_mean) + weights[1:] * kl(means[1:], pooled_mean)).min()

    assert weights.sum() == pytest.approx(1)
    assert 1 / compute_rate(weights) == pytest.approx(time, rel=1e-9)

    rng = np.random.default_rng(1)
    for size in (1e-1, 1e-3):
        others = weights * np.exp(size * rng.normal(size=(200, 5)))
        assert max(compute_rate(other / other.sum()) for other in others) <= 1 / time * (1 + 1e-9)


def test_tied_best_arms_have_infinite_characteristic_time():
    time, weights = characteristic_time(np.array([0.5, 0.5, 0.2]))

    assert time == math.inf
    assert weights.tolist() == [0.5, 0.5, 0]


def test_sample_complexity_is_characteristic_time_times_kl_of_delta():
    # kl(0.1, 0.9) = 0.8 log 9
    assert fewest_samples(np.array([1.0, 0.5]), 0.1, sd=1.0) == pytest.approx(32 * 0.8 * math.log(9))


def test_error_probability_above_one_half_needs_no_samples():
    assert fewest_samples(np.array([1.0, 0.5]), 0.7, sd=1.0) == 0


def test_deterministic_bernoulli_arms_are_sampled_equally():
    time, weights = characteristic_time(np.array([0.0, 1.0]))

    assert time == pytest.approx(1 / math.log(2))  # the nearest alternative has both means at 1/2
    assert weights == pytest.approx([0.5, 0.5])
