"""Random numbers follow their distributions, and do not depend on one another.

Every statistical test has a fixed seed. A p-value above 1e-4 in some 40 tests and a deviation below 4.5 standard errors
in some 1000 are what a true generator passes with probability 0.99; samples are so large that a wrong constant fails.
"""

from __future__ import annotations

import itertools
import math

import numpy as np
import pytest
from scipy import stats

from bandits import Streams
from bandits.numerics.streams import STREAM_NUMBERS

P_VALUE = 1e-4


# --- distributions


def draw_flat_sample(sample, rounds=range(1, 101), size=2003):
    """One series over many rounds, flat."""
    return np.concatenate([np.array(sample(Streams(4, size).agent, t)).ravel() for t in rounds])


SERIES_AND_TABLES = {
    "uniform": (lambda s, t: s.uniform(t), stats.uniform()),
    "uniforms": (lambda s, t: s.uniforms(t, 3), stats.uniform()),
    "normal": (lambda s, t: s.normal(t), stats.norm()),
    "normals": (lambda s, t: s.normals(t, 3), stats.norm()),
    "exponential": (lambda s, t: s.exponential(t), stats.expon()),
    "exponentials": (lambda s, t: s.exponentials(t, 3), stats.expon()),
    **{
        f"gammas, shape {shape}": (
            lambda s, t, shape=shape: s.gammas(t, np.full((3, s.size), shape)),
            stats.gamma(shape),
        )
        for shape in (0.3, 1.0, 2.5, 40.0)
    },
    **{
        f"betas, {a} and {b}": (
            lambda s, t, a=a, b=b: s.betas(t, np.full((3, s.size), a), np.full((3, s.size), b)),
            stats.beta(a, b),
        )
        for a, b in ((0.5, 0.5), (1.0, 1.0), (2.0, 5.0), (0.4, 30.0), (200.0, 100.0))
    },
}


@pytest.mark.parametrize("name", SERIES_AND_TABLES)
def test_sample_passes_the_kolmogorov_smirnov_test(name):
    """Kolmogorov-Smirnov on about 200,000 draws: resolves a distance of 0.005 between distribution functions."""
    sample, distribution = SERIES_AND_TABLES[name]
    draws = draw_flat_sample(sample, range(1, 101 if sample(Streams(4, 2).agent, 1).ndim == 1 else 34))

    assert stats.kstest(draws, distribution.cdf).pvalue > P_VALUE


@pytest.mark.parametrize("name", SERIES_AND_TABLES)
def test_sample_mean_and_variance_match_the_distribution(name):
    sample, distribution = SERIES_AND_TABLES[name]
    draws = draw_flat_sample(sample, range(101, 201 if sample(Streams(4, 2).agent, 1).ndim == 1 else 134))
    mean, variance, kurtosis = map(float, distribution.stats("mvk"))
    n = draws.size
    mean_se = math.sqrt(variance / n)
    variance_se = variance * math.sqrt((kurtosis + 2.0) / n)

    assert abs(draws.mean() - mean) < 4.5 * mean_se
    assert abs(((draws - mean) ** 2).mean() - variance) < 4.5 * variance_se


def test_gamma_table_uses_the_shape_of_each_slot():
    """Shapes below, at and above 1 side by side and in both halves of a block, by lane: mean = variance = shape."""
    shapes = np.array([0.2, 3.0, 1.0, 0.7, 50.0])[:, None] * np.linspace(0.8, 1.2, 3)
    lanes = np.ascontiguousarray(np.repeat(shapes, 20000, axis=1))
    draws = Streams(8, lanes.shape[1]).agent.gammas(1, lanes).reshape(5, 3, 20000)
    se = np.sqrt(shapes / 20000)

    assert (abs(draws.mean(axis=2) - shapes) < 4.5 * se).all()
    se = np.sqrt((6.0 / shapes + 2.0) / 20000) * shapes  # kurtosis of a gamma: 6 / shape
    assert (abs(((draws - shapes[:, :, None]) ** 2).mean(axis=2) - shapes) < 4.5 * se).all()


@pytest.mark.slow
def test_normal_tail_has_the_right_weight_and_ends_at_8_6_sigma():
    draws = draw_flat_sample(lambda s, t: s.normal(t), range(1, 201), size=20011)

    assert abs(draws).max() < math.sqrt(2.0 * 53 * math.log(2.0))
    for level in (2.0, 3.0, 4.0):
        expected = draws.size * 2.0 * stats.norm.sf(level)
        assert abs((abs(draws) > level).sum() - expected) < 4.5 * math.sqrt(expected)


def compute_chi_square_p(values, probabilities) -> float:
    """P-value of counts against probabilities; impossible values must be absent."""
    probabilities = np.asarray(probabilities, dtype=float) / np.sum(probabilities)
    counts = np.bincount(values.ravel(), minlength=probabilities.size)
    assert counts.size == probabilities.size, "a value outside the range"
    assert (counts[probabilities == 0] == 0).all(), "a value of probability 0"
    possible = probabilities > 0
    return float(stats.chisquare(counts[possible], counts.sum() * probabilities[possible]).pvalue)


@pytest.mark.parametrize("n", [1, 2, 3, 7, 100])
def test_integers_are_uniform_on_0_to_n_minus_1(n):
    assert n == 1 or compute_chi_square_p(draw_flat_sample(lambda s, t: s.integers(t, n)), np.ones(n)) > P_VALUE
    assert (Streams(2, 1009).agent.integers(1, 1) == 0).all()


@pytest.mark.parametrize(
    "weights",
    [[0.2, 0.5, 0.3], [0.0, 3.0, 0.0, 1.0, 0.0], [1e-3, 1.0, 1e3], [5e-324, 1.0], [7.0], [1e300, 1e300, 0.0]],
    ids=str,
)
def test_categorical_follows_weights_that_need_not_sum_to_one(weights):
    column = np.array(weights)[:, None]
    values = draw_flat_sample(lambda s, t: s.categorical(t, np.repeat(column, s.size, axis=1)))
    likely = np.where(column[:, 0] < 1e-9 * column.sum(), 0.0, column[:, 0])

    assert np.count_nonzero(likely) == 1 or compute_chi_square_p(values, likely) > P_VALUE
    assert set(values) <= set(np.flatnonzero(likely))


def test_categorical_uses_per_lane_weights():
    """Every lane has one possible arm."""
    size = 400
    possible = np.arange(size) % 5
    weights = (np.arange(5)[:, None] == possible).astype(float)

    assert (Streams(0, size).agent.categorical(1, weights) == possible).all()


def test_bernoulli_uses_per_lane_probabilities():
    p = np.linspace(0.05, 0.95, 5)
    lanes = np.repeat(p, 4000)
    successes = sum(Streams(6, lanes.size).agent.bernoulli(t, lanes) for t in range(1, 11)).reshape(5, 4000).sum(axis=1)

    assert (abs(successes - 40000 * p) < 4.5 * np.sqrt(40000 * p * (1 - p))).all()


@pytest.mark.parametrize("p", [0.0, 1.0])
def test_bernoulli_of_probability_0_and_1_is_certain(p):
    for t in range(1, 50):
        draw = Streams(6, 1009).agent.bernoulli(t, p)
        assert draw.dtype == np.int64
        assert (draw == int(p)).all()


def test_all_24_permutations_of_4_are_equally_likely():
    draws = np.concatenate([Streams(9, 2003).agent.permutation(t, 4) for t in range(1, 51)], axis=1)

    assert (np.sort(draws, axis=0) == np.arange(4)[:, None]).all()
    number = {order: i for i, order in enumerate(itertools.permutations(range(4)))}
    assert compute_chi_square_p(np.array([number[tuple(column)] for column in draws.T.tolist()]), np.ones(24)) > P_VALUE


# --- independence


def are_uncorrelated(a, b) -> bool:
    """Correlation, of the values and of their squared deviations, below 4.5 standard errors (1 / sqrt(n))."""
    a = np.ravel(a)
    b = np.ravel(b)
    squares = [(x - x.mean()) ** 2 for x in (a, b)]
    return all(abs(np.corrcoef(x, y)[0, 1]) < 4.5 / math.sqrt(a.size) for x, y in ((a, b), squares))


def draw_rounds(sample, rounds=range(1, 41), seed=12, size=2003):
    return np.array([np.array(sample(Streams(seed, size), t), dtype=float) for t in rounds])


@pytest.mark.parametrize("pair", list(itertools.combinations(STREAM_NUMBERS, 2)), ids="-".join)
def test_streams_are_uncorrelated(pair):
    a, b = (draw_rounds(lambda s, t, name=name: getattr(s, name).normal(t)) for name in pair)

    assert are_uncorrelated(a, b)


@pytest.mark.parametrize("name", ["uniform", "normal", "exponential"])
@pytest.mark.parametrize("lag", [1, 2, 16])
def test_rounds_of_a_series_are_uncorrelated(name, lag):
    draws = draw_rounds(lambda s, t: getattr(s.agent, name)(t), range(1, 81))

    assert are_uncorrelated(draws[lag:], draws[:-lag])


@pytest.mark.parametrize("name", ["uniforms", "normals", "exponentials"])
def test_rounds_and_slots_of_a_table_are_uncorrelated(name):
    draws = draw_rounds(lambda s, t: getattr(s.agent, name)(t, 4))

    assert are_uncorrelated(draws[1:], draws[:-1])
    for slot, other in itertools.combinations(range(4), 2):
        assert are_uncorrelated(draws[:, slot], draws[:, other])

    assert are_uncorrelated(draws[1:, 0], draws[:-1, 1])


@pytest.mark.parametrize(
    "sample",
    [
        lambda s, t: s.agent.normal(t),
        lambda s, t: s.agent.normals(t, 2),
        lambda s, t: s.agent.gammas(t, np.full((2, s.size), 0.7)),
        lambda s, t: s.agent.integers(t, 1000),
    ],
    ids=["normal", "normals", "gammas", "integers"],
)
@pytest.mark.parametrize("lag", [1, 2, 4, 8])
def test_replications_are_uncorrelated(sample, lag):
    """Lags up to the width of the vector registers."""
    draws = draw_rounds(sample)

    assert are_uncorrelated(draws[..., lag:], draws[..., :-lag])


def test_gammas_of_adjacent_slots_are_uncorrelated():
    for shape in (0.3, 1.0, 8.0):
        draws = draw_rounds(lambda s, t, shape=shape: s.agent.gammas(t, np.full((4, s.size), shape)))
        for slot, other in itertools.combinations(range(4), 2):
            assert are_uncorrelated(draws[:, slot], draws[:, other])


KINDS = {
    "uniform": lambda s, t: s.agent.uniform(t),
    "uniforms": lambda s, t: s.agent.uniforms(t, 1)[0],
    "normal": lambda s, t: s.agent.normal(t),
    "normals": lambda s, t: s.agent.normals(t, 1)[0],
    "exponential": lambda s, t: s.agent.exponential(t),
    "exponentials": lambda s, t: s.agent.exponentials(t, 1)[0],
    "gammas": lambda s, t: s.agent.gammas(t, np.full((1, s.size), 2.0))[0],
    "gammas below 1": lambda s, t: s.agent.gammas(t, np.full((1, s.size), 0.5))[0],
    "bernoulli": lambda s, t: s.agent.bernoulli(t, 0.3),
    "integers": lambda s, t: s.agent.integers(t, 1000),
    "categorical": lambda s, t: s.agent.categorical(t, np.ones((50, s.size))),
    "permutation": lambda s, t: s.agent.permutation(t, 50)[0],
}
SAME_TRIALS = {("gammas", "gammas below 1")}  # one distribution at two shapes


@pytest.mark.slow
@pytest.mark.parametrize("pair", [p for p in itertools.combinations(KINDS, 2) if p not in SAME_TRIALS], ids="-".join)
def test_distributions_at_the_same_round_and_slot_are_uncorrelated(pair):
    """At even rounds t = 2j and at rounds j too: series number their blocks by t / 2, tables by t."""
    a, b = (draw_rounds(KINDS[name], range(40)) for name in pair)

    assert are_uncorrelated(a, b)
    assert are_uncorrelated(a[::2], b[:20])
    assert are_uncorrelated(a[:20], b[::2])


SEEDS = [(0, 1), (7, 7 + 2**32), (2**63, 2**64 - 1), (5, 5 * 2**32)]


@pytest.mark.parametrize(("seed", "other"), SEEDS)
def test_different_seeds_give_uncorrelated_numbers(seed, other):
    """Also seeds that differ in the upper 32 bits alone."""
    a, b = (draw_rounds(lambda s, t: s.agent.normal(t), seed=number) for number in (seed, other))

    assert are_uncorrelated(a, b)
