"""Property-based tests of the lower bound's linear program."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from information_programs import check_certificate, check_feasible, random_instance
from scipy.optimize import linprog

from bandits.theory.information_lp import lower_bound, precisions


@st.composite
def instances(draw):
    rng = np.random.default_rng(draw(st.integers(0, 2**32 - 1)))
    n = draw(st.integers(2, 12))
    means, sigma = random_instance(
        rng, n, density=draw(st.floats(0, 1)), spread=draw(st.floats(0, 2)), blind=draw(st.booleans())
    )
    return means, sigma, rng


few_examples = settings(max_examples=60, deadline=None, derandomize=True)


@pytest.mark.slow
@few_examples
@given(instances(), st.floats(-100, 100), st.floats(1e-3, 1e3), st.sampled_from(["lp", "graves_lai"]))
def test_bound_is_equivariant_under_shift_scale_and_permutation(instance, shift, factor, kind):
    means, sigma, rng = instance
    value = lower_bound(means, sigma, kind).value

    assert lower_bound(means + shift, sigma, kind).value == pytest.approx(value, rel=1e-6)
    assert lower_bound(means * factor, sigma, kind).value == pytest.approx(value / factor, rel=1e-7)
    assert lower_bound(means, sigma * factor, kind).value == pytest.approx(value * factor**2, rel=1e-7)

    order = rng.permutation(means.size)
    assert lower_bound(means[order], sigma[np.ix_(order, order)], kind).value == pytest.approx(value, rel=1e-7)


@few_examples
@given(instances(), st.sampled_from(["lp", "graves_lai"]))
def test_less_noise_never_raises_the_bound(instance, kind):
    means, sigma, rng = instance
    i, j = rng.integers(means.size, size=2)
    before = lower_bound(means, sigma, kind).value
    sigma[i, j] = min(sigma[i, j] * rng.random(), rng.exponential())

    assert lower_bound(means, sigma, kind).value <= before * (1 + 1e-7)


@few_examples
@given(instances())
def test_strong_duality_and_complementary_slackness(instance):
    means, sigma, _ = instance
    check_certificate(means, sigma)


@few_examples
@given(instances())
def test_allocation_stays_optimal_under_permutation(instance):
    """In any order of the arms, the allocation is feasible, costs the bound's value, and omits the best arm."""
    means, sigma, rng = instance
    order = rng.permutation(means.size)

    bound = lower_bound(means, sigma)
    permuted = lower_bound(means[order], sigma[np.ix_(order, order)])
    allocation = np.empty(means.size)
    allocation[order] = permuted.allocation

    check_feasible(means, sigma, allocation)
    assert (means.max() - means) @ allocation == pytest.approx(bound.value, rel=1e-8)
    assert allocation[means.argmax()] == 0.0


@few_examples
@given(instances())
def test_graves_lai_constant_is_between_one_and_two_lp_values(instance):
    """Equal wherever the best arm sees itself."""
    means, sigma, _ = instance

    program = lower_bound(means, sigma).value
    exact = lower_bound(means, sigma, "graves_lai").value

    best = means.argmax()
    if np.isfinite(sigma[best, best]):
        assert exact == program
    else:
        assert program * (1 - 1e-9) <= exact <= 2 * program * (1 + 1e-9)


@few_examples
@given(instances(), st.integers(2, 4))
def test_tied_best_arms_pool_observations_and_get_no_allocation(instance, copies):
    """Only arms that no best arm observes have a constraint. HiGHS solves the program of these constraints."""
    means, sigma, rng = instance
    best = rng.permutation(means.size)[:copies]
    means[best] = 2.0
    gap = means.max() - means
    precision = precisions(sigma)
    others = np.flatnonzero(gap > 0)
    rows = others[precision[np.ix_(best, others)].sum(axis=0) == 0]

    bound = lower_bound(means, sigma)

    assert (bound.allocation[best] == 0).all()
    if not rows.size:
        assert bound.value == 0.0
        return

    matrix = precision[np.ix_(others, rows)].T / gap[others]
    need = 2 / gap[rows] ** 2
    matrix, need = matrix / matrix.max(axis=1, keepdims=True), need / matrix.max(axis=1)
    expected = linprog(np.ones(others.size), A_ub=-matrix, b_ub=-need / np.median(need), method="highs").fun
    assert bound.value == pytest.approx(expected * np.median(need), rel=1e-6)


@few_examples
@given(instances())
def test_side_information_never_hurts(instance):
    means, sigma, rng = instance
    blind = np.isinf(np.diag(sigma))
    sigma[blind, blind] = np.exp(rng.normal(size=blind.sum()))
    gap = means.max() - means
    sd = np.diag(sigma)
    others = gap > 0

    assert lower_bound(means, sigma).value <= (2 * sd[others] ** 2 / gap[others]).sum() * (1 + 1e-9)
