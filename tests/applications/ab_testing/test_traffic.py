"""A/B tests beside bandits, against closed forms, enumeration and the engine's own agents."""

from __future__ import annotations

import math

import numpy as np
import pytest
from scipy import stats

from bandits import agent, environment, simulate
from bandits.applications.ab_testing.methods import compare_methods
from bandits.applications.ab_testing.traffic import Plan, equal_split, play, thompson, top_two
from bandits.applications.ab_testing.z_test import group_sequential, visitors_needed
from bandits.numerics.binomials import binomials, chance_best
from bandits.numerics.streams import Streams


@pytest.mark.parametrize(("n", "p"), [(1, 0.3), (12, 0.5), (2000, 0.03), (90_000, 0.4), (1000, 1e-4), (5, 0.99)])
def test_counts_follow_the_binomial_law(n, p):
    counts = binomials(Streams(3, 20_000).reward.uniforms(1, 1), n, p)[0]

    quantiles = np.unique(stats.binom.ppf([0.01, 0.1, 0.3, 0.5, 0.7, 0.9, 0.99], n, p))
    empirical_cdf = (counts[:, None] <= quantiles).mean(axis=0)
    standard_error = 0.5 / np.sqrt(20_000)  # at most
    assert np.abs(empirical_cdf - stats.binom.cdf(quantiles, n, p)).max() < 4 * standard_error


def test_probability_of_best_matches_posterior_draws():
    successes = np.array([31.0, 40.0, 2.0])
    failures = np.array([970.0, 1100.0, 30.0])
    draws = np.random.default_rng(0).beta(successes[:, None], failures[:, None], (3, 400_000)).argmax(axis=0)
    expected = np.bincount(draws) / draws.size

    assert chance_best(successes[:, None], failures[:, None])[:, 0] == pytest.approx(expected, abs=0.003)

    first, second = chance_best(np.array([[1.0], [1.0]]), np.array([[3.0], [5.0]]))[:, 0]
    assert (first, second) == pytest.approx((5 / 8, 3 / 8), abs=1e-4)  # Beta(1, n) is the minimum of n uniforms


def test_group_sequential_boundaries_match_published_tables():
    """O'Brien and Fleming's constants for 2, 5 and 10 looks: Jennison and Turnbull (2000), Table 2.3."""
    for looks, constant in ((1, 1.960), (2, 1.977), (5, 2.040), (10, 2.087)):
        assert group_sequential(np.arange(1, looks + 1) / looks)[-1] == pytest.approx(constant, abs=6e-4)


def compute_power(first, second, visitors):
    """Return the power of the two-sided test of two rates at 5 %, by the normal approximation."""
    mean = (first + second) / 2
    gap = abs(first - second)
    threshold = stats.norm.isf(0.025) * math.sqrt(2 * mean * (1 - mean))
    sd = math.sqrt(first * (1 - first) + second * (1 - second))
    shift = gap * math.sqrt(visitors)
    return float(stats.norm.cdf((shift - threshold) / sd) + stats.norm.cdf((-shift - threshold) / sd))


@pytest.mark.slow
def test_simulated_power_matches_the_closed_form():
    plan = Plan((0.03, 0.036), visitors=2000, days=14)

    (test, *_) = compare_methods(plan, 4000)

    expected = compute_power(0.03, 0.036, 14_000)  # visitors of each variant
    assert test.found == pytest.approx(expected, abs=3 * 0.5 / np.sqrt(4000))
    assert compute_power(0.03, 0.036, visitors_needed(0.03, 0.036)) == pytest.approx(0.8, abs=1e-6)


def test_power_of_a_148_patient_trial_matches_enumeration():
    """The trial of Villar, Bowden and Wason (2015): 148 patients, 0.3 against 0.5, 5 % on one side."""
    exact = 0.0
    for n_a in range(45, 104):  # the size of the first group is random
        n_b = 148 - n_a
        successes_a = np.arange(n_a + 1)[:, None]
        successes_b = np.arange(n_b + 1)
        pooled_rate = np.clip((successes_a + successes_b) / 148, 1e-9, 1 - 1e-9)
        standard_error = np.sqrt(pooled_rate * (1 - pooled_rate) * (1 / n_a + 1 / n_b))
        z = np.abs(successes_a / n_a - successes_b / n_b) / standard_error
        probability = stats.binom.pmf(successes_a, n_a, 0.3) * stats.binom.pmf(successes_b, n_b, 0.5)
        exact += stats.binom.pmf(n_a, 148, 0.5) * probability[z >= stats.norm.isf(0.05)].sum()

    (test, *_) = compare_methods(Plan((0.3, 0.5), 148, 1, alpha=0.1), 10_000)

    assert exact == pytest.approx(0.8, abs=0.01)
    assert test.found == pytest.approx(exact, abs=4 * 0.4 / 100)  # four standard errors
    assert test.lost == pytest.approx(148 * 0.1, abs=0.1)  # half of the patients lose 0.2


@pytest.mark.slow
def test_thompson_split_has_the_regret_of_thompson_beta():
    """With one visitor a day, both are the same algorithm."""
    log = simulate(environment("bernoulli", means=[0.3, 0.5]), agent("thompson_beta"), horizon=148, replications=1000)
    regret = log.summary()["regret"].iloc[0]

    lost = play(Plan((0.3, 0.5), visitors=1, days=148), thompson, 1000).lost[-1]

    assert lost.mean() == pytest.approx(regret, abs=4 * np.sqrt(2) * lost.std() / np.sqrt(1000))


def test_top_two_shares_match_resampling_of_the_challenger():
    conversions = np.array([[5], [8], [9]])
    visitors = np.array([[100], [100], [100]])
    chance, leader = thompson(conversions, visitors)
    p = chance[:, 0]
    challenger = [sum(p[j] * p[k] / (1 - p[j]) for j in range(3) if j != k) for k in range(3)]

    share, top_two_leader = top_two(conversions, visitors)

    assert share[:, 0] == pytest.approx(0.5 * p + 0.5 * np.array(challenger))
    assert leader == top_two_leader == [2]


@pytest.mark.parametrize("conversions", [[300, 3000, 400], [3000, 400, 300], [0, 9999, 1]])
def test_top_two_gives_half_to_the_next_best_however_clear_the_leader_is(conversions):
    """Also where no other variant has any chance left."""
    share, leader = top_two(np.array(conversions)[:, None], np.full((3, 1), 10_000))

    order = np.argsort(conversions)
    assert leader == [order[2]]
    assert share[order, 0] == pytest.approx([0, 0.5, 0.5], abs=1e-3)


@pytest.mark.parametrize("split", [equal_split, thompson, top_two])
def test_control_is_shipped_without_any_conversion(split):
    """Thompson sampling would ship the variant with fewer visitors, whose posterior mean is higher."""
    assert split(np.zeros((3, 1), dtype=int), np.array([[9], [8], [7]]))[1] == [0]


@pytest.mark.slow
def test_false_positive_rate_is_nominal_except_with_uncorrected_peeking():
    false_positives = {result.method: result.found for result in compare_methods(Plan((0.05, 0.05), 1000, 28), 3000)}

    assert false_positives["A/B test"] == pytest.approx(0.05, abs=0.013)
    assert false_positives["A/B test, weekly looks"] == pytest.approx(0.05, abs=0.013)
    assert false_positives["A/B test, nightly looks"] < 0.05
    assert false_positives["the same, uncorrected"] > 0.2


def test_weekly_season_scales_the_weekend_and_averages_one():
    season = Plan((0.5, 0.5), 100, 70, weekend=0.2).season()

    assert season[:7].mean() == pytest.approx(1)
    assert season[5] == pytest.approx(0.2 * season[0])


def test_delays_keep_the_loss_of_an_equal_split():
    plans = [Plan((0.3, 0.5), 100, 70, late=days, weekend=0.2) for days in (0.0, 5.0)]

    on_time, late = (play(plan, equal_split, 50).lost for plan in plans)

    assert (on_time > 0).all()
    np.testing.assert_array_equal(late, on_time)


def compute_delay_cdf(mean_delay, days):
    """Return P(delay <= d) for d = 0, ..., days - 1, where the delay is geometric on 0, 1, 2, ..."""
    return stats.nbinom.cdf(np.arange(days), 1, 1 / (1 + mean_delay))


@pytest.mark.parametrize("mean_delay", [0.0, 0.4, 3.0])
def test_conversions_reach_the_split_after_a_geometric_delay(mean_delay):
    plan = Plan((0.1, 0.3), visitors=1000, days=10, late=mean_delay, weekend=0.4)
    replications = 400
    mean_conversions = []

    def record_conversions(conversions, visitors):
        mean_conversions.append(conversions.mean(axis=1))
        return equal_split(conversions, visitors)

    play(plan, record_conversions, replications)

    # By night t, a conversion of day s has arrived with the probability P(delay <= t - s).
    days_arrived = np.convolve(plan.season(), compute_delay_cdf(mean_delay, plan.days))[: plan.days]
    expected = plan.visitors / 2 * np.outer(days_arrived, plan.rates)
    standard_error = np.sqrt(expected / replications)  # at most: a count's variance is below the mean
    nightly = np.array(mean_conversions[1:])  # the first call precedes day 1
    np.testing.assert_array_less(np.abs(nightly - expected), 4 * standard_error)


@pytest.mark.parametrize("mean_delay", [0.0, 0.4, 3.0])
def test_share_of_known_conversions_averages_the_delay_cdf(mean_delay):
    plan = Plan((0.1, 0.3), visitors=1000, days=10, late=mean_delay)

    assert plan.share_known(6) == pytest.approx(compute_delay_cdf(mean_delay, 6).mean())
