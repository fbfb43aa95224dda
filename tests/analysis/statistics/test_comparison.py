"""Statistics against scipy, against definitions, and against simulated experiments whose truth is known."""

from __future__ import annotations

import math
from dataclasses import replace

import numpy as np
import pytest
from scipy import stats

from bandits.analysis.statistics.comparison import Sample, compare_samples
from bandits.analysis.statistics.correction import holm
from bandits.analysis.statistics.intervals import (
    cap_by_p_values,
    chance_of_least_mean,
    log_slopes,
    mean_interval,
    pareto_mask,
    quantile_interval,
    quantiles,
    share_best,
)
from bandits.analysis.statistics.significance import (
    gaps,
    independent_test,
    paired_test,
    replications_needed,
    t_tests,
)
from bandits.errors import BadParameter

N_EXPERIMENTS = 2000


@pytest.fixture
def rng():
    return np.random.default_rng(7)


def compute_coverage(low, high, truth):
    return float(((low < truth) & (truth < high)).mean())


def test_skewed_differences_need_more_replications():
    """By Cochran's rule, 25 times the squared skewness, which is 2 for an exponential."""
    gap = np.random.default_rng(1).exponential(size=1_000_000)

    assert paired_test(np.zeros_like(gap), gap).enough == pytest.approx(100, rel=0.05)
    assert paired_test(np.zeros(4), np.array([1.0, 2.0, 3.0, 4.0])).enough == 0


@pytest.mark.slow
@pytest.mark.parametrize("method", ["t", "normal", "bootstrap"])
@pytest.mark.parametrize("law", ["normal", "exponential"])
def test_interval_of_95_percent_covers_93_to_97_percent(rng, method, law):
    """60 replications in each of 2000 experiments; the mean is 1."""
    values = rng.normal(1.0, 2.0, (60, N_EXPERIMENTS)) if law == "normal" else rng.exponential(size=(60, N_EXPERIMENTS))

    interval = mean_interval(values, method=method)

    assert 0.93 < compute_coverage(interval.low, interval.high, 1.0) < 0.97


def test_bootstrap_interval_is_infinite_for_two_values_and_a_point_for_equal_values():
    """A resample that repeats one value has an infinite t statistic, and must count."""
    interval = mean_interval(np.array([[1.0, 3.0], [9.0, 3.0]]), method="bootstrap")

    assert (interval.low[0], interval.high[0]) == (-math.inf, math.inf)
    assert (interval.low[1], interval.high[1]) == (3, 3)

    equal = mean_interval(np.full(6, 0.1), method="bootstrap")
    assert (equal.low, equal.high) == pytest.approx((0.1, 0.1))


def test_bootstrap_rejects_a_level_beyond_the_resolution_of_the_resamples():
    with pytest.raises(BadParameter, match=r"at most 0\.999 for .* samples, got 0\.9999"):
        mean_interval(np.arange(9.0), 0.9999, method="bootstrap")


def test_different_values_of_the_same_mean_are_not_called_equal():
    values = np.arange(50) % 2
    samples = [Sample("a", "0", np.arange(50), values), Sample("b", "0", np.arange(50), 1 - values)]

    (pair,) = compare_samples("e", samples, t=1, horizon=1, column="accuracy", alpha=0.05, level=0.95)

    assert "are not separated" in pair.line


def test_studentised_bootstrap_follows_skewness_where_student_does_not(rng):
    """Means of 20 lognormals: t misses on one side far more often than on the other; bootstrap-t evens that out."""
    values = rng.lognormal(size=(20, N_EXPERIMENTS))
    truth = math.exp(0.5)
    missed = {}

    for method in ("t", "bootstrap"):
        interval = mean_interval(values, method=method)
        missed[method] = ((interval.high < truth).mean(), (interval.low > truth).mean())

    assert missed["t"][0] > 10 * missed["t"][1]
    assert sum(missed["bootstrap"]) < 0.7 * sum(missed["t"])


def test_t_and_normal_intervals_match_scipy(rng):
    values = rng.exponential(size=(25, 3))

    for method, law in (("t", stats.t(24)), ("normal", stats.norm())):
        interval = mean_interval(values, 0.9, method)
        half_width = law.ppf(0.95) * stats.sem(values)
        np.testing.assert_allclose(interval.low, values.mean(axis=0) - half_width)
        np.testing.assert_allclose(interval.high, values.mean(axis=0) + half_width)


def test_bootstrap_is_determined_by_the_seed(rng):
    values = rng.exponential(size=30)

    intervals = [mean_interval(values, method="bootstrap", seed=seed) for seed in (0, 0, 1)]

    assert intervals[0].low == intervals[1].low
    assert intervals[0].low != intervals[2].low


def test_bootstrap_t_interval_matches_the_definition(rng):
    """The same resamples, one by one, with NumPy's own mean and standard deviation."""
    values = rng.exponential(size=12)
    n = 12
    resamples = 199

    indices = np.random.default_rng(3).integers(n, size=(resamples, n))
    sample = values[indices]
    t_statistics = (sample.mean(axis=1) - values.mean()) / (sample.std(axis=1, ddof=1) / math.sqrt(n))
    low, high = np.quantile(t_statistics, [0.025, 0.975], method="weibull")
    standard_error = values.std(ddof=1) / math.sqrt(n)

    interval = mean_interval(values, method="bootstrap", seed=3, resamples=resamples)

    assert float(interval.low) == pytest.approx(values.mean() - high * standard_error)
    assert float(interval.high) == pytest.approx(values.mean() - low * standard_error)


@pytest.mark.parametrize("method", ["t", "normal", "bootstrap"])
def test_interval_is_nan_below_two_values_and_a_point_for_equal_values(method):
    assert np.isnan(mean_interval(np.array([3.0]), method=method).low)
    assert mean_interval(np.array([3.0]), method=method).mean == 3.0
    assert np.isnan(mean_interval(np.zeros((0, 2)), method=method).mean).all()

    equal = mean_interval(np.full(9, 3.0), method=method)
    assert equal.low == equal.high == 3.0


@pytest.mark.parametrize("at", [0.5, 0.9])
@pytest.mark.parametrize("n", [20, 41, 100])
def test_quantile_interval_matches_scipy(rng, at, n):
    values = rng.exponential(size=n)

    low, high = quantile_interval(values, at)

    expected = stats.quantile_test(values, q=0, p=at).confidence_interval(0.95)
    assert low == expected.low
    assert (math.isnan(expected.high) and high == math.inf) or high == expected.high


def test_interval_for_the_median_covers_at_least_95_percent(rng):
    low, high = quantile_interval(rng.exponential(size=(50, N_EXPERIMENTS)))

    assert compute_coverage(low, high, math.log(2)) > 0.94


def test_quantiles_are_taken_over_replications(rng):
    values = rng.normal(size=(1001, 4))

    np.testing.assert_allclose(quantiles(values, (0.5,))[0], np.median(values, axis=0))
    assert np.isnan(quantiles(np.zeros((0, 3)))).all()


def test_paired_test_matches_scipy(rng):
    a = rng.normal(size=40)
    b = rng.normal(0.3, 1.0, 40)

    result = paired_test(a, b, 0.9)

    expected = stats.ttest_rel(b, a)
    assert result.p == pytest.approx(expected.pvalue)
    assert (result.low, result.high) == pytest.approx(expected.confidence_interval(0.9))
    assert result.effect_size == pytest.approx((b - a).mean() / (b - a).std(ddof=1))


def test_nan_difference_is_not_significant(rng):
    values = rng.normal(size=(20, 2))
    values[3, 1] = np.nan

    mean, low, high, p = t_tests(values, 0.05)

    assert np.isnan([mean[1], low[1], high[1], p[1]]).all()
    assert p[0] == pytest.approx(stats.ttest_1samp(values[:, 0], 0.0).pvalue)

    samples = [Sample(name, "0", np.arange(20), column) for name, column in zip("ab", values.T, strict=True)]
    (pair,) = compare_samples("e", samples, t=9, horizon=9, column="cost", alpha=0.05, level=0.95)
    assert not pair.separated
    assert all(fact in pair.line for fact in ("cost at T = 9", "NaN or infinite", "20 paired"))


@pytest.mark.parametrize("value", [np.nan, np.inf, -np.inf])
def test_non_finite_value_gives_nan_statistics_without_warnings(rng, value):
    """A sample with an infinite value must not be called equal to another sample."""
    first, second = rng.normal(size=(2, 20))
    second[3] = value

    for test in (paired_test, independent_test):
        result = test(first, second)
        assert np.isnan([result.difference, result.low, result.high, result.effect_size, result.p]).all()
        assert result.replications == 20

    for second_noise in ("0", "1"):  # paired, then unpaired
        samples = [Sample("a", "0", np.arange(20), first), Sample("b", second_noise, np.arange(20), second)]
        (compared,) = compare_samples("e", samples, t=9, horizon=9, column="cost", alpha=0.05, level=0.95)
        assert all(fact in compared.line for fact in ("cannot be compared", "NaN or infinite"))

    both = np.stack([first, second], axis=1)
    assert np.isnan(share_best(both)).all()
    assert np.isnan(chance_of_least_mean(both)).all()


def test_independent_test_matches_welch_in_scipy(rng):
    a = rng.normal(size=40)
    b = rng.normal(0.3, 2.0, 70)

    result = independent_test(a, b)

    expected = stats.ttest_ind(b, a, equal_var=False)
    assert result.p == pytest.approx(expected.pvalue)
    assert (result.low, result.high) == pytest.approx(expected.confidence_interval(0.95))
    assert result.replications == 40


def test_samples_without_variance_get_exact_permutation_p_values():
    values = np.arange(6.0)

    same = paired_test(values, values)

    assert (same.difference, same.p, same.effect_size) == (0.0, 1.0, 0.0)

    shifted = paired_test(values, values + 0.1)
    assert shifted.p == 2.0**-5  # six signs agree
    assert math.isnan(paired_test(values[:1], values[:1] + 1).p)
    # 2 of the 20 ways to split six values
    assert independent_test(np.zeros(3), np.ones(3)).p == pytest.approx(0.1)

    sums = [np.array([0.1 + 0.2 + k, k + 0.2 + 0.1, 0.3 + k]) for k in (0.0, 0.2)]  # that differ by rounding alone
    assert np.ptp(sums[0]) > 0
    assert independent_test(*sums).p == pytest.approx(0.1)


def test_rounding_errors_are_not_significant():
    """The same gaps added up in another order."""
    rng = np.random.default_rng(0)
    steps = rng.choice([0.1, 0.3, 0.7], size=(40, 10_000))
    first = steps.cumsum(axis=1)[:, -1]
    second = steps[:, ::-1].cumsum(axis=1)[:, -1]

    assert (first != second).any()
    assert not gaps(first, second).any()
    assert paired_test(first, second).p == 1.0


def test_holm_matches_a_worked_example():
    """The sorted p-values times 4, 3, 2 and 1, made non-decreasing. NaN is no member of the family."""
    adjusted = holm(np.array([0.01, 0.04, np.nan, 0.03, 0.005]))

    np.testing.assert_allclose(adjusted, [0.03, 0.06, np.nan, 0.06, 0.02])
    assert holm(np.array([0.6, 0.9])).tolist() == [1.0, 1.0]
    assert holm(np.array([])).size == 0


@pytest.mark.slow
@pytest.mark.parametrize("means", [(0, 0, 0, 0), (0, 0, 0, 0.5)])
def test_compare_separates_equal_agents_in_at_most_alpha_of_experiments(rng, means):
    """Shared noise plus skewed noise of each agent. The tolerance is three standard errors of 1000 experiments."""
    false_positives = 0

    for _ in range(1000):
        values = rng.normal(size=(50, 1)) + rng.gamma(2.0, size=(50, 4)) + np.array(means)
        samples = [Sample(str(i), "s", np.arange(50), values[:, i]) for i in range(4)]
        pairs = compare_samples("e", samples, t=1, horizon=1, column="regret", alpha=0.05, level=0.95)
        false_positives += any(pair.separated and means[int(pair.agent)] == means[int(pair.other)] for pair in pairs)

    assert false_positives / 1000 <= 0.05 + 3 * math.sqrt(0.05 * 0.95 / 1000)
    assert false_positives > 0


@pytest.mark.parametrize("different", [None, "noise", "replications"])
def test_pairs_of_one_agent_are_a_subset_of_all_pairs(rng, different):
    """Pairs are tested together, or one by one if noise or replications differ."""
    values = rng.normal(size=(30, 6)) + 0.3 * np.arange(6)
    samples = [Sample(str(i), "s", np.arange(30), values[:, i]) for i in range(6)]
    if different == "noise":
        samples[4] = replace(samples[4], noise="t")
    elif different == "replications":
        samples[4] = Sample("4", "s", np.arange(20), values[:20, 4])
    options = {"t": 1, "horizon": 1, "column": "regret", "alpha": 0.05, "level": 0.95}
    all_pairs = compare_samples("e", samples, **options)

    for agent in "052":
        alone = compare_samples("e", samples, only=agent, **options)
        assert alone == [pair for pair in all_pairs if agent in (pair.agent, pair.other)]
        assert {pair.family for pair in alone} == {15}  # pairs of six agents


def compute_power(effect_size, replications, alpha):
    """Probability that a two-sided paired t test at level alpha rejects, if the effect size is the true one."""
    noncentrality = abs(effect_size) * math.sqrt(replications)
    threshold = stats.t.isf(alpha / 2, replications - 1)
    law = stats.nct(replications - 1, noncentrality)
    return float(law.sf(threshold) + law.cdf(-threshold))


@pytest.mark.parametrize(
    ("effect", "alpha", "target_power"), [(0.1, 0.05, 0.8), (0.5, 0.05 / 66, 0.9), (1.0, 0.01, 0.8)]
)
def test_replications_needed_give_the_power_of_the_noncentral_t(effect, alpha, target_power):
    needed = int(replications_needed(effect, alpha, target_power))

    assert compute_power(effect, needed, alpha) == pytest.approx(target_power, abs=0.01)


def test_power_formula_matches_simulation(rng):
    values = rng.normal(0.3, 1.0, (60, N_EXPERIMENTS))
    rejected = (stats.ttest_1samp(values, 0.0).pvalue < 0.05).mean()

    assert rejected == pytest.approx(compute_power(0.3, 60, 0.05), abs=0.03)


def test_no_effect_needs_infinitely_many_replications():
    assert replications_needed(0.0, 0.05, 0.8) == math.inf
    assert replications_needed(math.nan, 0.05, 0.8) == math.inf

    needed = int(replications_needed(math.inf, 0.05, 0.8))
    assert [paired_test(np.zeros(n), np.ones(n)).p <= 0.05 for n in (needed - 1, needed)] == [False, True]


def test_share_of_wins_differs_from_probability_of_least_mean():
    """An agent that wins nine times in ten and then loses a lot has the larger mean; ties are shared out."""
    gambler = np.where(np.arange(100) % 10 == 0, 30.0, 0.0)
    steady = np.ones(100)
    values = np.column_stack([gambler, steady, steady])

    assert share_best(values) == pytest.approx([0.9, 0.05, 0.05])

    chance = chance_of_least_mean(values)
    assert chance[0] < 0.05
    assert chance[1] == pytest.approx(chance[2]) == pytest.approx((1 - chance[0]) / 2)


@pytest.mark.parametrize("n", [2, 3, 5, 20])
def test_probability_of_least_of_two_means_matches_the_paired_t_test(n, rng):
    """With few replications a bootstrap is far too sure: of two, both favour one agent in half of all runs."""
    values = rng.normal(size=(n, 2)) + rng.normal(size=(n, 1))
    p = stats.ttest_rel(*values.T, alternative="less").pvalue

    assert chance_of_least_mean(values)[0] == pytest.approx(1 - p, abs=0.02)


def test_probability_of_best_is_capped_by_p_values():
    chances = np.array([0.01, 0.98, 0.01])

    assert cap_by_p_values(chances, np.array([1e-4, 0.0, 0.03])) == pytest.approx(chances)
    assert cap_by_p_values(chances, np.array([1e-4, 0.0, 0.06])) == pytest.approx([0.01, 0.9, 0.01])
    assert cap_by_p_values(chances, np.array([0.5, 0.0, 0.06])) == pytest.approx([0.01, 0.9, 0.01])
    assert cap_by_p_values(np.ones(1), np.zeros(1)) == 1


@pytest.mark.parametrize(("p", "expected"), [(0.04, [0.02, 0.98]), (0.08, [0.04, 0.9]), (0.3, [0.15, 0.85])])
def test_rival_of_one_leader_has_the_one_sided_p_value(p, expected):
    assert cap_by_p_values(np.array([0.01, 0.99]), np.array([p, 0.0])) == pytest.approx(expected)


def test_small_sample_keeps_its_own_tails():
    """Three values beside a known mean: the chance is that of Student's t with two degrees of freedom."""
    small = np.resize([1.0, -1.0], 100) * np.sqrt(99) + 2.5  # the standard error is 1
    chances = chance_of_least_mean(np.column_stack([small, np.zeros(100)]), sizes=np.array([3, 100]))

    assert chances[0] == pytest.approx(stats.t.sf(2.5, 2), abs=0.01)


def test_log_slopes_match_polyfit_per_replication_and_on_average(rng):
    t = np.array([10, 20, 40, 100])
    values = rng.normal(size=(5, 4)) + 3 * np.log(t)

    slopes = log_slopes(t, values)

    assert slopes == pytest.approx([np.polyfit(np.log(t), row, 1)[0] for row in values])
    assert slopes.mean() == pytest.approx(np.polyfit(np.log(t), values.mean(axis=0), 1)[0])


def test_interval_of_a_slope_covers_although_rounds_depend_on_each_other(rng):
    """Regret as 3 ln t plus a random walk: 2000 experiments of 40 replications."""
    t = np.unique(np.geomspace(100, 1000, 12).astype(int))
    walk = rng.normal(size=(N_EXPERIMENTS * 40, t.size)).cumsum(axis=1)
    slopes = log_slopes(t, 3 * np.log(t) + walk).reshape(N_EXPERIMENTS, 40)

    interval = mean_interval(slopes.T)

    assert 0.93 < compute_coverage(interval.low, interval.high, 3.0) < 0.97


def test_pareto_mask_keeps_undominated_points():
    points = np.array([[1, 5], [2, 2], [2, 3], [5, 1], [5, 1], [6, 6], [math.nan, 0]])

    assert pareto_mask(points).tolist() == [True, True, False, True, True, False, False]


@pytest.mark.parametrize("level", [0, 1, 1.5, -0.1, "x", math.nan])
def test_level_outside_the_open_unit_interval_is_rejected(level):
    with pytest.raises(BadParameter, match="strictly between 0 and 1"):
        mean_interval(np.arange(3.0), level)
