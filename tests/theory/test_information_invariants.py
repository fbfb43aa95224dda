"""What holds for the information program of every instance, on instances that hypothesis draws."""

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


quickly = settings(max_examples=60, deadline=None)


@pytest.mark.slow
@quickly
@given(instances(), st.floats(-100, 100), st.floats(1e-3, 1e3), st.sampled_from(["lp", "graves_lai"]))
def test_shift_scale_and_permutation(instance, shift, factor, kind):
    means, sigma, rng = instance
    value = lower_bound(means, sigma, kind).value
    assert lower_bound(means + shift, sigma, kind).value == pytest.approx(value, rel=1e-6)
    assert lower_bound(means * factor, sigma, kind).value == pytest.approx(value / factor, rel=1e-7)
    assert lower_bound(means, sigma * factor, kind).value == pytest.approx(value * factor**2, rel=1e-7)
    order = rng.permutation(means.size)
    assert lower_bound(means[order], sigma[np.ix_(order, order)], kind).value == pytest.approx(value, rel=1e-7)


@quickly
@given(instances(), st.sampled_from(["lp", "graves_lai"]))
def test_seeing_better_never_costs_more(instance, kind):
    means, sigma, rng = instance
    i, j = rng.integers(means.size, size=2)
    before = lower_bound(means, sigma, kind).value
    sigma[i, j] = min(sigma[i, j] * rng.random(), rng.exponential())
    assert lower_bound(means, sigma, kind).value <= before * (1 + 1e-7)


@quickly
@given(instances())
def test_strong_duality_and_complementary_slackness(instance):
    means, sigma, _ = instance
    check_certificate(means, sigma)


@quickly
@given(instances())
def test_the_allocation_is_of_least_cost_and_moves_with_its_arms(instance):
    """Whatever the order of the arms, it gathers the information, costs the value, and plays no best arm."""
    means, sigma, rng = instance
    order = rng.permutation(means.size)
    bound, moved = lower_bound(means, sigma), lower_bound(means[order], sigma[np.ix_(order, order)])
    back = np.empty(means.size)
    back[order] = moved.allocation
    check_feasible(means, sigma, back)
    assert (means.max() - means) @ back == pytest.approx(bound.value, rel=1e-8)
    assert back[means.argmax()] == 0.0


@quickly
@given(instances())
def test_the_exact_constant_is_the_program_s_value_or_up_to_twice_that(instance):
    """Equal wherever the best arm sees itself."""
    means, sigma, _ = instance
    program, exact = lower_bound(means, sigma).value, lower_bound(means, sigma, "graves_lai").value
    best = means.argmax()
    if np.isfinite(sigma[best, best]):
        assert exact == program
    else:
        assert program * (1 - 1e-9) <= exact <= 2 * program * (1 + 1e-9)


@quickly
@given(instances(), st.integers(2, 4))
def test_tied_best_arms_pool_what_they_see_and_ask_for_nothing(instance, copies):
    """Tied arms are one arm that sees with all their precisions at once: HiGHS solves that one's rows."""
    means, sigma, rng = instance
    best = rng.permutation(means.size)[:copies]
    means[best] = 2.0
    gap, p = means.max() - means, precisions(sigma)
    others = np.flatnonzero(gap > 0)
    rows = others[p[np.ix_(best, others)].sum(axis=0) == 0]
    bound = lower_bound(means, sigma)
    assert (bound.allocation[best] == 0).all()
    if not rows.size:
        assert bound.value == 0.0
        return
    a, need = p[np.ix_(others, rows)].T / gap[others], 2 / gap[rows] ** 2
    a, need = a / a.max(axis=1, keepdims=True), need / a.max(axis=1)
    expected = linprog(np.ones(others.size), A_ub=-a, b_ub=-need / np.median(need), method="highs").fun
    assert bound.value == pytest.approx(expected * np.median(need), rel=1e-6)


@quickly
@given(instances())
def test_side_information_never_hurts(instance):
    means, sigma, rng = instance
    blind = np.isinf(np.diag(sigma))
    sigma[blind, blind] = np.exp(rng.normal(size=blind.sum()))
    gap, sd = means.max() - means, np.diag(sigma)
    others = gap > 0
    assert lower_bound(means, sigma).value <= (2 * sd[others] ** 2 / gap[others]).sum() * (1 + 1e-9)
