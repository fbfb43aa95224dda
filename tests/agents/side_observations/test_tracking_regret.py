"""The regret of the LP agents, against reference simulations and the lower bound."""

from __future__ import annotations

import math
from functools import cache

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import Streams, agent, environment, simulate
from bandits.experiments import WORKED_INSTANCES as INSTANCES
from bandits.theory.information_lp import lower_bound

pytestmark = pytest.mark.slow

# Mean regret and standard error of reference simulations of the instance E12, at T = 1e4
E12_REGRETS = {"lp_tracking": (975, 30), "pooled_thompson": (934, 27), "pooled_ucb": (1288, 19)}
HORIZONS = {("E5", "lp_tracking"): 100_000} | {("E12", name): 30_000 for name in E12_REGRETS}
REPLICATIONS = {"E10": 200, "E12": 40}


@cache
def simulate_cached(instance: str, name: str) -> pd.DataFrame:
    """Return an agent's log with pulls, which several tests share.

    The default is 80 replications of 10,000 rounds.
    """
    horizon = HORIZONS.get((instance, name), 10_000)
    return simulate(
        INSTANCES[instance],
        agent(name),
        horizon=horizon,
        replications=REPLICATIONS.get(instance, 80),
        checkpoints=sorted({100, 1000, 10_000, horizon}),
        extras=["pulls"],
    ).to_pandas()


def get_regrets_at(log: pd.DataFrame, t: int) -> np.ndarray:
    return log[log.t == t]["regret"].to_numpy()


def compute_mean_and_error(values: np.ndarray) -> tuple[float, float]:
    return float(values.mean()), float(stats.sem(values))


@pytest.mark.parametrize("instance", ["E5", "E10", "E12"])
def test_lp_thompson_is_within_10_percent_of_lp_tracking_and_pooled_thompson(instance):
    """At T = 1e3 and 1e4, with two standard errors to spare; all instances up to 1e5 are an experiment."""
    for t in (1000, 10_000):
        regrets, *baselines = (
            get_regrets_at(simulate_cached(instance, name), t)
            for name in ("lp_thompson", "lp_tracking", "pooled_thompson")
        )
        mean, error = compute_mean_and_error(regrets - 1.1 * min(baselines, key=np.mean))
        assert mean < 2 * error


# --- reference simulations: mean and standard error at T = 1e5
# A run of 1e5 rounds takes seconds, so each rule is played that long where it has most to do.

REFERENCE = {"E2": (6.99, 0.53), "E5": (203.1, 2.9)}  # of lp_tracking
FINAL_REGRETS = {  # no other test plays these
    ("lp_tracking", "E10"): (102.5, 1.8),
    ("lp_tracking(c=3)", "E3"): (113.6, 1.7),
    ("ossb", "E3"): (91.9, 3.4),
    ("ossb", "E10"): (278, 22),
    ("wgs", "E10"): (659, 6),
}
# Of lp_tracking at T = 1e4, 1e3 and 1e2; the table gives no errors, so the sample's own stand in for them.
EARLY_REGRETS = {
    "E1": (189.8, 133.0, 26.5),
    "E4": (191.3, 126.5, 20.8),
    "E5": (181.3, 135.2, 33.4),
    "E9": (110.4, 105.4, 36.3),
    "E10": (94.9, 83.0, 19.7),
}


@pytest.mark.parametrize("instance", REFERENCE)
def test_lp_tracking_has_the_reference_regret(instance):
    """Under full feedback (E2) the regret no longer grows after round 1000, so that a shorter run will do."""
    reference, reference_error = REFERENCE[instance]
    log = simulate_cached(instance, "lp_tracking")
    mean, error = compute_mean_and_error(get_regrets_at(log, log.t.max()))

    assert abs(mean - reference) < 4 * math.hypot(error, reference_error)


@pytest.mark.parametrize("instance", EARLY_REGRETS)
def test_lp_tracking_has_the_reference_regret_at_early_rounds(instance):
    for t, reference in zip((10_000, 1000, 100), EARLY_REGRETS[instance], strict=True):
        mean, error = compute_mean_and_error(get_regrets_at(simulate_cached(instance, "lp_tracking"), t))
        assert abs(mean - reference) < 4 * math.hypot(error, error), f"round {t}"


@pytest.mark.parametrize(("rule", "instance"), FINAL_REGRETS)
def test_every_rule_has_the_reference_regret(rule, instance):
    reference, reference_error = FINAL_REGRETS[rule, instance]

    log = simulate(INSTANCES[instance], rule, horizon=100_000, replications=30, checkpoints=1).to_pandas()

    mean, error = compute_mean_and_error(log["regret"].to_numpy())
    assert abs(mean - reference) < 4 * math.hypot(error, reference_error)


def test_lp_tracking_grows_like_the_bound():
    """Ratio in [0.9, 1.6] at T = 1e5, and over the last decade at most 1.3 times the bound's growth."""
    log = simulate_cached("E5", "lp_tracking")
    bound = INSTANCES["E5"].build(Streams(0, 2)).bound().constants[0]
    late = get_regrets_at(log, 100_000)

    assert 0.9 <= late.mean() / (bound * math.log(100_000)) <= 1.6
    growth, error = compute_mean_and_error(late - get_regrets_at(log, 10_000))
    assert growth <= 1.3 * bound * math.log(10) + 4 * error


def test_lp_tracking_pulls_match_the_optimal_allocation():
    """Within 25 % and the error of the mean where more than 50 plays are due at T = 1e5."""
    log = simulate_cached("E5", "lp_tracking")
    env = INSTANCES["E5"].build(Streams(0, 2))
    expected = lower_bound(env.means, env.sigma).allocation * math.log(100_000)
    pulls = np.stack(log[log.t == 100_000]["pulls"])
    checked = expected > 50

    assert checked.sum() >= 2
    assert (abs(pulls.mean(axis=0) - expected) <= 0.25 * expected + 2 * stats.sem(pulls))[checked].all()


def test_faint_edges_do_not_stall_lp_thompson():
    """The worse arm shows the better one through 30 times the noise; that one must be tried all the same."""
    faint = environment("gaussian_side_observations", means=[0.0, 0.5], sigma=[[1.0, 30.0], [30.0, 1.0]])

    regret = simulate(faint, agent("lp_thompson"), horizon=3000, replications=200, checkpoints=1).to_pandas()["regret"]

    assert regret.mean() < 40


def test_lp_tracking_regret_stops_growing_under_full_feedback():
    log = simulate_cached("E2", "lp_tracking")

    assert (get_regrets_at(log, 10_000) == get_regrets_at(log, 1000)).all()


def test_best_arm_without_a_self_loop_costs_the_graves_lai_constant():
    """E7b: C ln T is 122.8 at T = 1e4 and the linear program's value half of that, which no agent attains."""
    log = simulate(INSTANCES["E7b"], agent("lp_tracking"), horizon=10_000, replications=50, checkpoints=[1000, 10_000])

    for t, reference, reference_error in ((1000, 93.1, 3.3), (10_000, 122.7, 3.8)):
        mean, error = compute_mean_and_error(get_regrets_at(log.to_pandas(), t))
        assert abs(mean - reference) < 4 * math.hypot(error, reference_error)

    env = INSTANCES["E7b"].build(Streams(0, 2))
    assert mean - 4 * error > 1.5 * lower_bound(env.means, env.sigma).value * math.log(10_000)


def test_lp_tracking_beats_pooled_agents_with_a_revealing_arm():
    """E12, the headline: level with Thompson sampling at T = 1e4, and far below it soon after."""
    late = {}
    growth = {}

    for name, (mean, reference_error) in E12_REGRETS.items():
        early, late[name] = (get_regrets_at(simulate_cached("E12", name), t) for t in (10_000, 30_000))
        growth[name] = (late[name] - early).mean()
        assert abs(early.mean() - mean) < 4 * math.hypot(stats.sem(early), reference_error)

    for better, worse in (("lp_tracking", "pooled_thompson"), ("pooled_thompson", "pooled_ucb")):
        gain, error = compute_mean_and_error(late[worse] - late[better])  # paired: they see the same noise
        assert gain > 3 * error

    assert growth["lp_tracking"] < 0.2 * growth["pooled_thompson"]


def test_faint_edges_do_not_stall_lp_tracking():
    """Version 2 took the edges for free information, and kept a wrong leader in about one run of fifteen."""
    faint = environment("gaussian_side_observations", means=[1.0, 0.5, 0.5], sigma=np.where(np.eye(3), 1.0, 1000.0))

    regret = simulate(faint, agent("lp_tracking"), horizon=3000, replications=128, checkpoints=1).to_pandas().regret

    assert regret.max() < 400
