"""Estimates from a click log against their formulas: arm values, fitted click rates, replay and targeting rules."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy.optimize import minimize
from scipy.special import expit, ndtr

from bandits import Streams, environment
from bandits.environments.contextual._click_logs.clicks import ClickLog
from bandits.environments.contextual._click_logs.rates import fit_rates, predict_held_out_rates
from bandits.environments.contextual._click_logs.values import estimate_arm_values, find_periods

N = 600


def draw_visits():
    """Older visitors mostly saw page 1, and prefer page 1."""
    random = np.random.default_rng(0)
    age = random.choice([20, 30, 70], N)
    probability_of_page_1 = np.where(age == 70, 0.7, 0.4)
    page = 1 * (random.random(N) < probability_of_page_1)
    p = np.where(page, probability_of_page_1, 1 - probability_of_page_1)
    won = 1.0 * (random.random(N) < np.where(page == (age == 70), 0.8, 0.1))
    return pd.DataFrame({"age": age, "page": page, "won": won, "p": p, "noise": random.integers(2, size=N)})


VISITS = draw_visits()
AGE, ARM, CLICK, PROPENSITY = (VISITS[name].to_numpy() for name in ("age", "page", "won", "p"))
FEATURES = np.c_[(AGE - AGE.mean()) / AGE.std(), np.ones(N)]
LOG = ClickLog("visits", FEATURES, ARM, CLICK, PROPENSITY, ("0", "1"))


def build(name, size=2, features=("age",)):
    spec = environment(name, data=VISITS, action="page", reward="won", propensity="p", features=features)
    return spec.build(Streams(1, size))


# --- values of the arms


def compute_snips(reward, propensity):
    """Return the estimate, the sandwich variance and Kish's effective sample size."""
    weight = 1 / propensity / np.sum(1 / propensity)
    mean = weight @ reward
    return mean, np.sum((weight * (reward - mean)) ** 2), 1 / np.sum(weight**2)


def test_effective_size_of_a_click_rate_gives_a_binomial_the_sandwich_variance():
    values = estimate_arm_values(ARM, CLICK, PROPENSITY, None, clicks=True)

    for arm, value in enumerate(values):
        rows = np.flatnonzero(np.equal(ARM, arm))
        mean, variance, _ = compute_snips(CLICK[rows], PROPENSITY[rows])
        size = round(mean * (1 - mean) / variance)
        assert value == {"visitors": len(rows), "mean": pytest.approx(mean), "counts_as": size, "sd": None}


@pytest.mark.parametrize(("smallest_propensity", "is_floored"), [(0.07, False), (0.05, True)])
def test_variance_is_floored_where_propensities_differ_more_than_tenfold(smallest_propensity, is_floored):
    """Arm 0 has propensities of up to 0.6, and far less noisy rewards than arm 1."""
    reward = CLICK * np.where(ARM, 9.0, 2.0)
    rows = np.flatnonzero(ARM == 0)
    propensity = PROPENSITY.copy()
    propensity[rows[0]] = smallest_propensity

    value, _ = estimate_arm_values(ARM, reward, propensity, None, clicks=False)

    mean, variance, kish = compute_snips(reward[rows], propensity[rows])
    if is_floored:
        variance = reward.var() / kish
    size = round(kish)
    assert value["mean"] == pytest.approx(mean)
    assert value["counts_as"] == size
    assert value["sd"] == pytest.approx(np.sqrt(size * variance * size / (size - 1)))  # with Bessel's correction


def draw_adaptive_log():
    """Return arms, rewards, propensities and periods. Rewards rise, while the worse arm 0 is starved and dropped."""
    random = np.random.default_rng(0)
    period = np.repeat([0, 1, 2], [500, 300, 200])
    probability_of_arm_0 = np.array([0.6, 0.05, 0.0])[period]
    arm = 1 * (random.random(1000) >= probability_of_arm_0)
    propensity = np.where(arm, 1 - probability_of_arm_0, probability_of_arm_0)
    return arm, random.normal(arm + 0.3 * period, 2.0 - arm), propensity, period


def test_adaptive_log_is_cut_into_the_cube_root_of_n_periods():
    arm, reward, propensity, _ = draw_adaptive_log()

    np.testing.assert_array_equal(find_periods(arm, reward, propensity, []), np.arange(1000) // 100)


def test_effective_sizes_of_a_dropped_arm_follow_from_weighted_least_squares():
    arm, reward, propensity, period = draw_adaptive_log()

    dropped, best = estimate_arm_values(arm, reward, propensity, period, clicks=False)

    share = np.bincount(2 * period + arm)[2 * period + arm] / np.bincount(period)[period]
    weight = np.sqrt(share) / propensity
    design = np.c_[np.eye(2)[arm], np.eye(3)[period]]
    solver = np.linalg.pinv(np.sqrt(weight)[:, None] * design) * np.sqrt(weight)  # from rewards to effects and levels
    c = solver[:2] + [0.5, 0.3, 0.2] @ solver[2:]  # from rewards to the arms' values
    assert [dropped["mean"], best["mean"]] == pytest.approx(c @ reward)

    kish = 1 / np.sum(c**2, axis=1)
    sandwich = np.sum((c[0] * (reward - design @ solver @ reward)) ** 2)
    shift = np.average(reward, weights=weight * (arm == 0)) - c[0] @ reward
    assert dropped["counts_as"] == round(round(kish[0]) / (1 + shift**2 / sandwich / 4))

    stopping_factor = 2 - 0.8  # the arm was shown in the periods of 80 % of the rows
    contrast_variance = stopping_factor * np.sum((c[0] - c[1]) ** 2)
    assert best["compared_as"] == round(kish[1])
    assert dropped["compared_as"] == pytest.approx(1 / (contrast_variance - 1 / kish[1]), abs=1)


# --- fitted click rates


def fit_logistic(rows, centre, penalty):
    """Minimise the penalised log loss, with inverse propensity weights of mean 1."""
    weight = 1 / PROPENSITY[rows] / np.mean(1 / PROPENSITY[rows])

    def compute_loss(theta):
        z = FEATURES[rows] @ theta
        return weight @ (np.logaddexp(0, z) - CLICK[rows] * z) + penalty / 2 * np.sum((theta - centre) ** 2)

    return minimize(compute_loss, centre).x


def fit_arms(rows):
    shared = fit_logistic(rows, np.zeros(2), 1e-3)
    return np.array([fit_logistic(rows[ARM[rows] == arm], shared, 4.0) for arm in (0, 1)])


def test_click_rates_are_weighted_logistic_regressions_shrunk_to_a_shared_model():
    assert fit_rates(LOG) == pytest.approx(fit_arms(np.arange(N)), abs=1e-5)


def test_held_out_rates_come_from_the_other_half_of_each_arm():
    by_arm = ARM.argsort(kind="stable")
    held_out = by_arm[::2]

    theta = fit_arms(by_arm[1::2])

    expected = expit(np.sum(FEATURES * theta[ARM], axis=1))
    assert predict_held_out_rates(LOG)[held_out] == pytest.approx(expected[held_out], abs=1e-5)


def test_click_model_draws_clicks_at_the_fitted_rates():
    env = build("click_model", 4000)

    context = env.observe(1)
    feedback = env.step(1, np.ones(4000, np.int64))

    rates = expit(fit_arms(np.arange(N)) @ context)
    np.testing.assert_allclose(context.T, FEATURES[env.row], atol=1e-8)
    np.testing.assert_allclose(feedback.regret, rates.max(axis=0) - rates[1], atol=1e-5)
    np.testing.assert_array_equal(env.best_action(1), rates.argmax(axis=0))
    assert feedback.reward.mean() == pytest.approx(rates[1].mean(), abs=0.03)
    assert env.outcomes(1)[1].mean(axis=1) == pytest.approx(rates.mean(axis=1), abs=0.03)


# --- replay


def test_replay_repeats_a_rare_row_of_tiny_propensity():
    """At c = 0.2, the first row counts 2.5 times: 1.5 repeats are below 1 % of the 300 accepted rows."""
    propensity = np.repeat([0.08, 0.2, 0.8], [1, 199, 400])
    log = ClickLog("rare", None, ARM, CLICK, propensity, ("0", "1"))

    rows, acceptance = log.copies

    assert np.bincount(rows, acceptance) == pytest.approx(0.2 / propensity)
    assert acceptance.max() == 1
    assert log.rounds == pytest.approx(N * 0.2 - 2 * np.sqrt(N * 0.2 * 0.8))


def test_replay_logs_the_share_of_the_log_the_fitted_rates_and_the_halves():
    env = build("logged")
    rows = []

    for t in range(1, 61):
        env.observe(t)
        env.step(t, np.full(2, t % 2))
        rows.append(env._replay.row[0])

    columns = env.log(60)
    assert len(set(rows)) == 60
    assert ARM[rows].tolist() == [1, 0] * 30
    assert columns["log_share"][0] == pytest.approx(np.sum(1 / PROPENSITY[rows]) / N)
    assert columns["fitted"][0] == pytest.approx(predict_held_out_rates(LOG)[rows].sum())
    # Half-samples scatter around the total reward by the total's standard error.
    assert columns["halves"][:, 0].mean() == pytest.approx(CLICK[rows].sum(), abs=2)
    assert columns["halves"][:, 0].std() == pytest.approx(np.sqrt(60) * CLICK[rows].std(), rel=0.3)


# --- summary and targeting rule


def test_summary_has_the_mean_reward_and_the_standard_error():
    about = LOG.about()

    assert about["mean"] == pytest.approx(CLICK.mean())
    assert about["mean_error"] == pytest.approx(np.sqrt(CLICK.mean() * (1 - CLICK.mean()) / N))


def test_targeting_rule_is_valued_by_cross_fitted_ips_with_a_baseline():
    """Both halves learn the true rule, and that page 0 is the best single arm."""
    rule = build("logged", features=["age", "noise"]).about()["rule"]

    half = np.random.default_rng(0).permutation(N) % 2
    half_means = np.bincount(half, CLICK / PROPENSITY) / np.bincount(half, 1 / PROPENSITY)
    baseline = half_means[1 - half]
    weighted_excess = (CLICK - baseline) / PROPENSITY
    value = baseline + weighted_excess * np.equal(ARM, AGE == 70)
    gain = value - (baseline + weighted_excess * (ARM == 0))
    p = 2 * ndtr(-gain.mean() / gain.std() * np.sqrt(N))  # Bonferroni's correction for two features

    assert rule["show"] == [["0", "20 or 30"], ["1", "70"]]
    assert rule["mean"] == pytest.approx(value.mean())
    assert rule["error"] == pytest.approx(value.std() / np.sqrt(N))
    assert rule["p"] == pytest.approx(p, rel=1e-6, abs=0)
