"""The KL-UCB index against bisection, and the joint search for the largest against one index per arm."""

import importlib
import math
from types import SimpleNamespace

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams
from bandits.agents import KLUCB, KLUCBPlusPlus
from bandits.agents.stochastic._leader import Known, scratch_for, search_with

module = importlib.import_module(KLUCB.__module__)


def kl(p, q):
    first = p * math.log(p / q) if p > 0 else 0.0
    second = (1 - p) * math.log((1 - p) / (1 - q)) if p < 1 else 0.0
    return first + second


def bisected(p, bound):
    low, high = p, 1.0
    for _ in range(60):
        q = (low + high) / 2
        low, high = (q, high) if q < 1 and kl(p, q) <= bound else (low, q)
    return low


def test_index_equals_bisection_on_a_wide_grid():
    for mean in (0.0, 1e-6, 1e-3, 0.01, 0.3, 0.5, 0.9, 0.999, 1 - 1e-9, 1.0):
        for pulls in (1.0, 2.0, 7.0, 100.0, 1e4, 1e6, 1e9):
            for budget in (0.01, 0.5, 1.0, 3.0, 10.0, 30.0):
                expected = bisected(mean, budget / pulls)
                slope = max(expected - mean, 1e-300) / (expected * (1 - expected) + 1e-15)
                rounding = 4e-16 / slope  # of kl in the bisection itself
                found = module.kl_ucb_index(mean, pulls, budget)
                assert abs(found - expected) < 1e-12 + rounding, (mean, pulls, budget)


@pytest.mark.parametrize(("mean", "pulls", "budget"), [(0.0, 5.0, 2.0), (0.0, 1e6, 10.0), (0.0, 1.0, 20.0)])
def test_index_of_an_arm_without_success_has_a_closed_form(mean, pulls, budget):
    assert module.kl_ucb_index(mean, pulls, budget) == pytest.approx(-math.expm1(-budget / pulls), abs=1e-14)


@pytest.mark.parametrize(("mean", "pulls", "budget"), [(0.0, 96.0, 2.7e-17), (1 - 3.8e-11, 2.9e11, 3.6e-9)])
def test_index_lies_between_the_mean_and_1(mean, pulls, budget):
    assert mean <= module.kl_ucb_index(mean, pulls, budget) <= 1.0


@pytest.mark.parametrize("mean", [0.0, 0.25, 1.0])
def test_index_without_budget_is_the_mean(mean):
    assert module.kl_ucb_index(mean, 10.0, 0.0) == pytest.approx(mean, abs=1e-14)


@pytest.mark.parametrize("cls", [KLUCB, KLUCBPlusPlus])
def test_largest_index_is_the_largest_of_the_indices(cls):
    """The joint search over arms against one root per arm, from random records, with ties and extremes."""
    n_arms, size = 7, 400
    rng = np.random.default_rng(0)
    policy = cls(Problem(n_arms=n_arms, reward_range=(0.0, 1.0), horizon=5000), Streams(0, size))
    for arm in range(n_arms):
        p, pulls = rng.choice([0.0, 0.02, 0.5, 0.9, 1.0], size), rng.choice([1, 2, 30, 5000], size)
        policy.pulls[arm] = pulls - 1.0
        policy.reward_sum[arm] = np.round(p * (pulls - 1.0))
        policy.update(1, np.full(size, arm), Feedback((rng.random(size) < p).astype(float), np.zeros(size)))
    for t in (5001, 5002, 200_000):
        action, index = policy.act(t).copy(), np.empty((n_arms, size))
        policy.index(t, index)
        assert np.take_along_axis(index, action[None], 0)[0] == pytest.approx(index.max(axis=0), abs=2e-12)


def test_arms_with_the_same_record_share_one_index():
    """Else a round among 500 arms without a success would compute 500, each after a look at all arms."""
    policy = KLUCB(Problem(n_arms=500, reward_range=(0.0, 1.0)), Streams(0, 1))
    for t in range(1, 501):
        policy.update(t, policy.act(t), Feedback(np.zeros(1), np.zeros(1)))
    computed, scratch = [], scratch_for(500, 1)

    def index_of(*record):
        computed.append(record)
        return 0.9, 0.9, 0.1

    search = search_with(lambda *record: (0.5, 0.0, 0.0, np.nan), index_of, None).py_func
    known, lead, action = Known(*policy.known), SimpleNamespace(limit=np.zeros(1)), np.full(1, 7)
    search(policy.reward_sum, policy.pulls, None, known, lead, 6.0, 0.0, 7.0, scratch, 1, action)
    assert (action[0], len(computed)) == (0, 1)
