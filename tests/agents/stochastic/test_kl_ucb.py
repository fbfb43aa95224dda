"""The KL-UCB index against bisection, and the joint search for the largest against one index per arm."""

import importlib
import math

import numpy as np
import pytest

from bandits import Feedback, Problem, Streams
from bandits.agents import GLRKLUCB, KLUCB, BayesUCB, KLUCBPlus, KLUCBPlusPlus
from bandits.agents.stochastic import _leader
from bandits.agents.stochastic.bayes_ucb import compute_level

module = importlib.import_module(KLUCB.__module__)


def kl(p, q):
    first = p * math.log(p / q) if p > 0 else 0.0
    second = (1 - p) * math.log((1 - p) / (1 - q)) if p < 1 else 0.0
    return first + second


def bisect_kl_upper_bound(p, bound):
    low = p
    high = 1.0
    for _ in range(60):
        q = (low + high) / 2
        low, high = (q, high) if q < 1 and kl(p, q) <= bound else (low, q)
    return low


def test_index_equals_bisection_on_a_wide_grid():
    for mean in (0.0, 1e-6, 1e-3, 0.01, 0.3, 0.5, 0.9, 0.999, 1 - 1e-9, 1.0):
        for pulls in (1.0, 2.0, 7.0, 100.0, 1e4, 1e6, 1e9):
            for budget in (0.01, 0.5, 1.0, 3.0, 10.0, 30.0):
                expected = bisect_kl_upper_bound(mean, budget / pulls)
                slope = max(expected - mean, 1e-300) / (expected * (1 - expected) + 1e-15)
                rounding = 4e-16 / slope  # of kl in the bisection itself
                result = module.kl_ucb_index(mean, pulls, budget)
                assert abs(result - expected) < 1e-12 + rounding, (mean, pulls, budget)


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
    n_arms = 7
    size = 400
    rng = np.random.default_rng(0)
    policy = cls(Problem(n_arms=n_arms, reward_range=(0.0, 1.0), horizon=5000), Streams(0, size))
    for arm in range(n_arms):
        p = rng.choice([0.0, 0.02, 0.5, 0.9, 1.0], size)
        pulls = rng.choice([1, 2, 30, 5000], size)
        policy.pulls[arm] = pulls - 1.0
        policy.reward_sum[arm] = np.round(p * (pulls - 1.0))
        policy.update(1, np.full(size, arm), Feedback((rng.random(size) < p).astype(float), np.zeros(size)))

    for t in (5001, 5002, 200_000):
        action = policy.act(t).copy()
        index = np.empty((n_arms, size))
        policy.index(t, index)
        assert np.take_along_axis(index, action[None], 0)[0] == pytest.approx(index.max(axis=0), abs=2e-12)


def test_arms_with_the_same_record_share_one_index(monkeypatch):
    """Else a round among 500 arms without a success would compute 500, each after a look at all arms."""
    policy = KLUCB(Problem(n_arms=500, reward_range=(0.0, 1.0)), Streams(0, 3))
    for t in range(1, 501):
        policy.update(t, policy.act(t), Feedback(np.zeros(3), np.zeros(3)))
    computed = []
    looks = []
    top_two = _leader.find_top_two
    monkeypatch.setattr(_leader, "find_top_two", lambda bound: looks.append(bound) or top_two(bound))
    for compiler in ("lean_kernel", "inline"):
        monkeypatch.setattr(_leader, compiler, lambda function: function)
    act, _ = _leader.build_lazy_kernels(
        module.Lead,
        lambda t, parameter: 6.0,
        lambda *lead: False,
        None,
        lambda *record: 0.5,
        lambda *record: (0.5, 0.0, 0.0, np.nan, 0.0),
        lambda *record: computed.append(record) or (0.9, 0.9, 0.1),
        None,
        None,
    )
    monkeypatch.setattr(module, "_act", act)

    assert (policy.act(501).tolist(), len(computed)) == ([0, 0, 0], 1), "and replications share it, too"
    assert len(looks) <= 3 * 4


@pytest.mark.slow
@pytest.mark.parametrize("means", [[0.6, 0.55, 0.5, 0.3], [0.999, 0.99, 0.9], [0.02, 0.01, 0.0]])
@pytest.mark.parametrize(
    ("cls", "as_kernels"), [(KLUCB, True), (BayesUCB, True), (KLUCBPlus, False), (KLUCBPlusPlus, False)]
)
def test_cached_bounds_dominate_the_indices(cls, as_kernels, means):
    """A bound that is a little too low changes a choice only once in a long while."""
    size = 20
    rounds = 1500
    rng = np.random.default_rng(1)
    problem = Problem(n_arms=len(means), reward_range=(0.0, 1.0), horizon=rounds)
    plain = cls(problem, Streams(0, size))
    twin = cls(problem, Streams(0, size))
    kernels = twin.round_kernels(rounds)
    index = np.empty((len(means), size))

    for t in range(1, rounds + 1):
        action = plain.act(t)
        reward = (rng.random(size) < np.take(means, action)).astype(float)
        if as_kernels:
            kernels.act(t, kernels.action)
            assert (kernels.action == action).all()

        plain.index(t, index)
        level = compute_level(t, 0.0) if cls is BayesUCB else plain.base(t)
        for _, anchor, slope in (plain.known, twin.known):
            assert (index <= anchor + slope * level).all(), t
        if as_kernels:
            kernels.learn(t, action, reward, None)
        plain.update(t, action, Feedback(reward, np.zeros(size)))


def test_deviance_series_is_a_close_lower_bound():
    for x in (0.0, 0.1, 1.0, 5.0, 8.0, 12.0, 20.0, 1000.0):
        deviance = 10.0 - x + (x * math.log(x / 10.0) if x else 0.0)
        assert deviance * (0.999 if 5.0 <= x <= 20.0 else 0.5) < module.deviance_below(x, 10.0) < deviance


@pytest.mark.parametrize("cls", [KLUCB, BayesUCB, GLRKLUCB])
def test_index_search_terminates_on_a_nan_reward(cls):
    """The engine reports such a reward at the next checkpoint."""
    policy = cls(Problem(n_arms=3, reward_range=(0.0, 1.0), horizon=100), Streams(0, 2))

    for t in range(1, 12):
        action = policy.act(t)
        policy.update(t, action, Feedback(np.array([np.nan if t == 5 else 0.0, 1.0]), np.zeros(2)))

    assert set(action) <= {0, 1, 2}


def test_one_arm_or_replication_needs_no_other_kernel():
    def compiled_after(n_arms, size):
        policy = KLUCB(Problem(n_arms=n_arms, reward_range=(0.0, 1.0)), Streams(0, size))
        policy.update(1, policy.act(1), Feedback(np.zeros(size), np.zeros(size)))
        return [len(kernel.machine_code.signatures) for kernel in (module._act, module._learn)]

    assert compiled_after(3, 2) == compiled_after(1, 2) == compiled_after(3, 1)
