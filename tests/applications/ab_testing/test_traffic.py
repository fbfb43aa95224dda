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
    at = np.unique(stats.binom.ppf([0.01, 0.1, 0.3, 0.5, 0.7, 0.9, 0.99], n, p))
    share = (counts[:, None] <= at).mean(axis=0)
    assert np.abs(share - stats.binom.cdf(at, n, p)).max() < 4 * 0.5 / np.sqrt(20_000)


def test_the_chance_to_be_best_is_that_of_draws_from_the_posteriors():
    won, lost = np.array([31.0, 40.0, 2.0]), np.array([970.0, 1100.0, 30.0])
    draws = np.random.default_rng(0).beta(won[:, None], lost[:, None], (3, 400_000)).argmax(axis=0)
    expected = np.bincount(draws) / draws.size
    assert chance_best(won[:, None], lost[:, None])[:, 0] == pytest.approx(expected, abs=0.003)
    flat, once = chance_best(np.array([[1.0], [1.0]]), np.array([[3.0], [5.0]]))[:, 0]
    assert (flat, once) == pytest.approx((5 / 8, 3 / 8), abs=1e-4)  # minima of 3 and 5 uniforms, turned round


def test_limits_of_repeated_looks_are_those_of_the_tables():
    """O'Brien and Fleming's constants for 2, 5 and 10 looks: Jennison and Turnbull (2000), Table 2.3."""
    for looks, constant in ((1, 1.960), (2, 1.977), (5, 2.040), (10, 2.087)):
        assert group_sequential(np.arange(1, looks + 1) / looks)[-1] == pytest.approx(constant, abs=6e-4)


def power(first, second, visitors):
    """Chance that the two-sided test at 5 % tells two rates apart, by the normal approximation."""
    mean, gap = (first + second) / 2, abs(first - second)
    bar = stats.norm.isf(0.025) * math.sqrt(2 * mean * (1 - mean))
    spread = math.sqrt(first * (1 - first) + second * (1 - second))
    shift = gap * math.sqrt(visitors)
    return float(stats.norm.cdf((shift - bar) / spread) + stats.norm.cdf((-shift - bar) / spread))


@pytest.mark.slow
def test_power_is_that_of_the_closed_form():
    plan = Plan((0.03, 0.036), visitors=2000, days=14)
    (test, *_) = compare_methods(plan, 4000)
    expected = power(0.03, 0.036, 14_000)
    assert test.found == pytest.approx(expected, abs=3 * 0.5 / np.sqrt(4000))
    assert power(0.03, 0.036, visitors_needed(0.03, 0.036)) == pytest.approx(0.8, abs=1e-6)


def test_a_trial_of_148_patients_has_the_power_of_its_enumeration():
    """The trial of Villar, Bowden and Wason (2015): 148 patients, 0.3 against 0.5, 5 % on one side."""
    exact = 0.0
    for n in range(45, 104):  # patients of the first group, which are random
        a, b = np.arange(n + 1)[:, None], np.arange(149 - n)
        mean = np.clip((a + b) / 148, 1e-9, 1 - 1e-9)
        z = np.abs(a / n - b / (148 - n)) / np.sqrt(mean * (1 - mean) * (1 / n + 1 / (148 - n)))
        chance = stats.binom.pmf(a, n, 0.3) * stats.binom.pmf(b, 148 - n, 0.5)
        exact += stats.binom.pmf(n, 148, 0.5) * chance[z >= stats.norm.isf(0.05)].sum()
    (test, *_) = compare_methods(Plan((0.3, 0.5), 148, 1, alpha=0.1), 10_000)
    assert exact == pytest.approx(0.8, abs=0.01)
    assert test.found == pytest.approx(exact, abs=4 * 0.4 / 100)
    assert test.lost == pytest.approx(148 * 0.1, abs=0.1)


def test_thompson_sampling_loses_what_the_agent_loses():
    """With one visitor a day, both are the same algorithm."""
    log = simulate(environment("bernoulli", means=[0.3, 0.5]), agent("thompson_beta"), horizon=148, replications=1000)
    regret = log.summary()["regret"].iloc[0]
    lost = play(Plan((0.3, 0.5), visitors=1, days=148), thompson, 1000).lost[-1]
    assert lost.mean() == pytest.approx(regret, abs=4 * np.sqrt(2) * lost.std() / np.sqrt(1000))


def test_top_two_is_what_drawing_again_gives():
    conversions, visitors = np.array([[5], [8], [9]]), np.array([[100], [100], [100]])
    chance, leader = thompson(conversions, visitors)
    p = chance[:, 0]
    again = [sum(p[j] * p[k] / (1 - p[j]) for j in range(3) if j != k) for k in range(3)]
    share, same = top_two(conversions, visitors)
    assert share[:, 0] == pytest.approx(0.5 * p + 0.5 * np.array(again))
    assert leader == same == [2]


@pytest.mark.parametrize("conversions", [[300, 3000, 400], [3000, 400, 300], [0, 9999, 1]])
def test_top_two_gives_half_to_the_next_best_however_clear_the_leader_is(conversions):
    """Also where no other variant has any chance left."""
    share, leader = top_two(np.array(conversions)[:, None], np.full((3, 1), 10_000))
    order = np.argsort(conversions)
    assert leader == [order[2]]
    assert share[order, 0] == pytest.approx([0, 0.5, 0.5], abs=1e-3)


@pytest.mark.parametrize("split", [equal_split, thompson, top_two])
def test_without_a_conversion_the_page_stays_as_it_is(split):
    """Thompson sampling would ship the variant with fewer visitors, whose posterior mean is higher."""
    assert split(np.zeros((3, 1), dtype=int), np.array([[9], [8], [7]]))[1] == [0]


def test_tests_keep_their_error_and_a_test_that_is_read_until_significant_does_not():
    found = {one.method: one.found for one in compare_methods(Plan((0.05, 0.05), 1000, 28), 3000)}
    assert found["A/B test"] == pytest.approx(0.05, abs=0.013)
    assert found["A/B test, weekly looks"] == pytest.approx(0.05, abs=0.013)
    assert found["A/B test, nightly looks"] < 0.05
    assert found["the same, uncorrected"] > 0.2


def test_late_conversions_are_missing_at_the_end_and_seasons_leave_the_mean():
    on_time, late = (Plan((0.5, 0.5), 100, 70, late=days, weekend=0.2) for days in (0.0, 5.0))
    assert on_time.season()[:7].mean() == pytest.approx(1)
    assert on_time.season()[5] == pytest.approx(0.2 * on_time.season()[0])
    assert (play(on_time, equal_split, 50).lost == play(late, equal_split, 50).lost).all()
