"""Beta and normal quantiles against SciPy."""

import importlib
import math

import numpy as np
import pytest
from scipy import special, stats

quantiles = importlib.import_module("bandits.agents.stochastic._quantiles")


def test_normal_quantile_equals_scipy():
    for level in [0.05, 0.3, math.log(2), *np.linspace(0.8, 60.0, 150)]:
        expected = -special.ndtri_exp(-level)
        assert quantiles.normal_upper_quantile(float(level)) == pytest.approx(expected, abs=3e-15, rel=3e-15)


def test_stirling_formula_plus_remainder_equals_log_gamma():
    for x in [*np.linspace(1.0, 40.0, 200), *10.0 ** np.arange(2, 10)]:
        formula = (x - 0.5) * math.log(x) - x + 0.5 * math.log(2.0 * math.pi)
        rest = quantiles.stirling_rest(float(x))
        assert formula + rest == pytest.approx(special.gammaln(x), rel=1e-14, abs=1e-14)


def list_beta_shapes():
    for pulls in (1, 2, 3, 10, 37, 100, 1000, 10_000, 1_000_000):
        for share in (0, 0.001, 0.01, 0.1, 0.37, 0.5, 0.9, 0.999, 1):
            yield 1.0 + pulls * share, 1.0 + pulls * (1 - share)


def test_beta_tail_equals_scipy_as_precisely_as_asked():
    for a, b in list_beta_shapes():
        for x in (0.3, 0.5, 0.9):
            if x > a / (a + b) and (tail := float(special.betaincc(a, b, x))) > 1e-250:
                for precision in (1e-15, 1e-7):
                    log_tail, hazard = quantiles.beta_tail(x, a, b, precision)
                    assert log_tail == pytest.approx(math.log(tail), rel=1e-12, abs=10 * precision + 1e-14 * (a + b))
                    density = math.exp((a - 1) * math.log(x) + (b - 1) * math.log(1 - x) - special.betaln(a, b))
                    assert hazard == pytest.approx(density / tail, rel=10 * precision + 1e-9)


def test_far_beta_tail_is_within_the_reported_error():
    for a, b in list_beta_shapes():
        least = quantiles.far_from_mean(a, b)
        for x in (least, *np.maximum(least, special.betainccinv(a, b, [0.05, 1e-2, 1e-4, 1e-9]))):
            log_tail, hazard, error = quantiles.far_beta_tail(x, a, b)
            tail = special.betaincc(a, b, x)
            assert abs(log_tail - math.log(tail)) < error < (0.1 if tail > 1e-3 else 1e-4), (a, b, x)
            assert log_tail + math.log(hazard) == pytest.approx(stats.beta.logpdf(x, a, b), abs=1e-6), (a, b, x)


@pytest.mark.parametrize("t", [2, 3, 10, 100, 10_000, 10**9])
def test_beta_quantile_equals_scipy(t):
    level = math.log(t)
    normal = quantiles.normal_upper_quantile(level)

    for a, b in list_beta_shapes():
        result, _, _ = quantiles.beta_upper_quantile(a, b, level, normal)
        assert result == pytest.approx(float(special.betainccinv(a, b, 1 / t)), abs=1e-11), (a, b)


def test_tangent_bounds_the_quantiles_of_higher_levels():
    for a, b in list_beta_shapes():
        _, anchor, slope = quantiles.beta_upper_quantile(a, b, 2.0, quantiles.normal_upper_quantile(2.0))
        for level in (2.0, 2.1, 3.0, 10.0):
            later, _, _ = quantiles.beta_upper_quantile(a, b, level, quantiles.normal_upper_quantile(level))
            assert later <= anchor + slope * level + 1e-13
