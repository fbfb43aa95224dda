"""The Lasso bandits against scikit-learn on all rows, their layers, and their notes."""

from __future__ import annotations

import numpy as np
import pytest
from laws.verdicts import read_notes
from sklearn.linear_model import Lasso

from bandits import Feedback, Policy, Streams, agent, environment, simulate
from bandits.agents.contextual._regression.lasso import descend
from bandits.environments import Linear
from bandits.errors import AssumptionWarning, BadParameter, UnsupportedProblem
from bandits.simulation.cell import Cell

NAMES = ("sa_lasso", "dr_lasso", "thresholded_lasso")
K = 4
D = 12
LANE = 1
SPARSE = environment("linear", features="gaussian", n_arms=K, n_features=D, support=3, correlation=0.3, sd=0.4)
every_agent = pytest.mark.parametrize("name", NAMES)


def fit(rows, targets, penalty, **options):
    return Lasso(alpha=penalty, tol=1e-12, max_iter=100_000, **options).fit(np.array(rows), targets)


def play(spec, offset=0.0, absent=None):
    """Yield the agent, its number of rewards, and one lane's features (K, d), arm and reward, after each update.

    The lane loses every fifth reward, so that its number of rewards is not the round.
    """
    env = SPARSE.build(Streams(5, 3))
    player = spec.build(env.problem.replace(absent=absent), Streams(5, 3))
    for t in range(1, 61):
        x = env.observe(t) + offset
        action = player.act(t, x)
        feedback = env.step(t, action)
        player.update_some(t, action, feedback, np.array([True, t % 5 > 0, True]))
        if t % 5:
            yield player, t - t // 5, x[..., LANE].T, action[LANE], feedback.reward[LANE]


@pytest.mark.parametrize(("n", "d"), [(60, 8), (25, 70)])
def test_kernel_equals_scikit_learn_from_any_start(n, d):
    rng = np.random.default_rng(3)
    x = (rng.normal(size=(n, d)) + 0.7 * rng.normal(size=(n, 1))) * rng.uniform(0.3, 3.0, d)
    x[:, -1] = 0.0
    y = x[:, :3] @ [1.0, -0.6, 0.3] + rng.normal(size=n)
    theta = np.zeros(d)

    for penalty in (0.3, 0.08, 1.1, 100.0):
        descend(x.T @ x, x.T @ y, n * penalty, theta, True)

        expected = fit(x, y, penalty, fit_intercept=False).coef_
        assert theta == pytest.approx(expected, abs=1e-3)
        assert ((theta == 0) == (expected == 0)).all()


@pytest.mark.parametrize("offset", [0.0, 1e8])
def test_sa_lasso_is_greedy_on_the_lasso_with_an_intercept(offset):
    rows, rewards = [], []
    theta = np.zeros(D)
    for player, n, x, arm, reward in play(agent("sa_lasso", penalty=0.15, first_fit=9, tie="first"), offset):
        assert arm == (x @ theta).argmax()
        rows.append(x[arm])
        rewards.append(reward)
        if n >= 9:
            model = fit(rows, rewards, 0.15 * np.sqrt(np.log(n**4 * D**2) / n))
            theta = model.coef_
        assert player.theta[:, LANE] == pytest.approx(theta, abs=1e-4)

    assert 0 < np.count_nonzero(theta) < D
    estimates = player.estimate_rewards(np.repeat(x.T[..., None], 3, axis=2))
    assert estimates[:, LANE] == pytest.approx(model.predict(x), abs=1e-4)


def test_thresholded_lasso_refits_the_features_above_both_thresholds():
    rows, rewards = [], []
    n_dropped = 0
    for player, n, x, arm, reward in play(agent("thresholded_lasso", penalty=0.05, threshold=2.5)):
        rows.append(x[arm])
        rewards.append(reward)
        if n > 1:
            p = 0.05 * np.sqrt(2 * np.log(n) * np.log(D) / n)
            sizes = abs(fit(rows, rewards, p, fit_intercept=False).coef_)
            first = sizes > 2.5 * p
            kept = first & (sizes > 2.5 * p * np.sqrt(first.sum()))
            theta = np.linalg.lstsq(np.array(rows) * kept, rewards, rcond=None)[0]
            assert player.theta[:, LANE] == pytest.approx(theta, abs=1e-4)
            n_dropped += (first & ~kept).sum()

    assert kept.any()
    assert n_dropped > 0


def test_thresholded_lasso_plays_uniformly_while_no_feature_is_kept():
    assert {arm for *_, arm, _ in play(agent("thresholded_lasso", threshold=1e6))} == set(range(K))


@pytest.mark.parametrize("present", [[0, 1, 2, 3], [1, 2, 3]])
def test_dr_lasso_regresses_pseudo_rewards_on_the_mean_of_the_present_arms(present):
    spec = agent("dr_lasso", penalty=0.2, exploration=0.7, opening=4, clip=1.3, first_fit=8, tie="first")
    is_present = np.isin(range(K), present)
    rows, targets = [], []
    theta = np.zeros(D)
    for player, n, x, arm, reward in play(spec, absent=lambda t: ~is_present[:, None]):
        rate = np.sqrt(np.log(n * D) / n)
        epsilon = 1.0 if n <= 4 else min(1.0, 0.7 * rate)
        scores = x @ theta
        propensities = epsilon * is_present / len(present)
        propensities[present[scores[present].argmax()]] += 1.0 - epsilon
        assert getattr(player, player.drawn_from)[:, LANE] == pytest.approx(propensities)

        rows.append(x[present].mean(axis=0))
        targets.append(scores[present].mean() + (reward - scores[arm]) / (len(present) * propensities[arm]))
        if n >= 8:
            theta = fit(rows, np.clip(targets, -1.3, 1.3), 0.2 * rate).coef_
        assert player.theta[:, LANE] == pytest.approx(theta, abs=1e-3)

    assert theta.any()
    assert np.abs(targets).max() > 1.3


@every_agent
def test_undefined_reward_stops_the_agent(name):
    *_, (player, *_) = play(agent(name))
    x = np.ones((D, K, 3))
    player.update(61, player.act(61, x), Feedback(np.full(3, np.nan), np.zeros(3)))

    with pytest.raises(FloatingPointError, match="NaN"):
        player.act(62, x)


@pytest.mark.slow
@every_agent
@pytest.mark.parametrize("delay", [0, 7])
def test_simulation_equals_a_loop_over_the_methods(name, delay):
    """The simulation plays the compiled loop where it can, and restores what the agent remembers."""
    env = SPARSE.build(Streams(2, 3))
    player = agent(name).build(env.problem, Streams(2, 3))
    pending = []
    regret = np.zeros(3)
    for t in range(1, 3001):
        action = player.act(t, env.observe(t)).copy()
        feedback = env.step(t, action)
        regret += feedback.regret
        pending.append((action, feedback.reward.copy(), {key: vars(player)[key].copy() for key in player.remembers}))
        if t > delay:
            action, reward, remembered = pending.pop(0)
            vars(player).update(remembered)
            player.update(t, action, Feedback(reward, regret))

    log = simulate(SPARSE.with_parameters(delay=delay), name, horizon=3000, replications=3, seed=2)

    assert log.to_pandas(at=3000)["regret"].to_numpy() == pytest.approx(regret, rel=1e-12)


@pytest.mark.slow
@every_agent
def test_team_gains_from_sharing_its_rewards(name):
    team = environment("multi_agent", of=SPARSE, n_learners=4, n_bandits=1)

    alone, together = (
        simulate(team, player, horizon=100, replications=32).to_pandas(at=100)["regret"].mean()
        for player in (agent(name), agent("centralised", learner=name))
    )

    assert together < 0.8 * alone


@pytest.mark.slow
@every_agent
def test_policy_continues_alike_after_saving_with_a_pending_request(name, tmp_path):
    contexts = np.random.default_rng(1).normal(size=(40, D, K))
    policy = Policy(agent(name), SPARSE)
    policy.play(SPARSE, 30)
    pending, _ = policy.act(contexts[0])
    policy.save(tmp_path / "policy.npz")

    def serve(served):
        served.update(pending, reward=2.0)
        for x in contexts:
            t, arm = served.act(x)
            served.update(t, reward=x[0, arm])
            yield arm

    assert list(serve(Policy.load(tmp_path / "policy.npz"))) == list(serve(policy))


@every_agent
def test_one_context_for_all_arms_is_refused(name):
    with pytest.raises(UnsupportedProblem, match="needs features for each arm"):
        simulate(SPARSE.with_parameters(shared=True, correlation=0), name, horizon=5)


def test_dr_lasso_refuses_slates():
    env = SPARSE.build(Streams(0, 2))
    env.problem = env.problem.replace(n_places=2)

    with pytest.raises(UnsupportedProblem, match="got slates"):
        Cell(SPARSE, agent("dr_lasso"), 0, (5,), 2, ()).build_agent(env, Streams(0, 2))


@pytest.mark.parametrize(
    ("name", "parameter"),
    [
        *((name, "penalty") for name in NAMES),
        *(("dr_lasso", parameter) for parameter in ("exploration", "opening", "clip", "first_fit")),
        ("sa_lasso", "first_fit"),
        ("thresholded_lasso", "threshold"),
    ],
)
def test_negative_constant_is_refused(name, parameter):
    with pytest.raises(BadParameter, match=f"{parameter} must be"):
        simulate(SPARSE, agent(name, **{parameter: -1}), horizon=5)


@every_agent
def test_run_warns_of_features_on_the_sphere_unless_the_penalty_is_chosen(name):
    sphere = environment("linear", n_arms=K, n_features=8)

    with pytest.warns(AssumptionWarning, match=r"features of variance 1, but their variance is about 0.1[23]"):
        simulate(sphere, name, horizon=64, replications=2)
    assert read_notes(sphere, agent(name, penalty=0.01)) == []
    assert read_notes(SPARSE, name) == []


class OtherUnits(Linear):
    def observe(self, t):
        x = super().observe(t).copy()
        x[2] *= 100.0
        return x


def test_one_feature_in_other_units_is_noted():
    (note,) = read_notes(environment(OtherUnits, **SPARSE.given), "sa_lasso")

    assert "their variances range from" in note


@pytest.mark.parametrize(
    ("instance", "words"),
    [
        (SPARSE.with_parameters(fixed=True), "the features are fixed"),
        (SPARSE.with_parameters(parameter_norm=30.0), "rewards that vary by about 1"),
        (SPARSE.with_parameters(parameter_norm=0.2, sd=0.1), "rewards that vary by about 1"),
        (environment("multi_agent", of="linear(n_arms=3, n_features=9)", n_learners=2), "variance is about 0.11"),
    ],
)
def test_note_names_the_broken_assumption(instance, words):
    (note,) = read_notes(instance, "sa_lasso")

    assert words in note
