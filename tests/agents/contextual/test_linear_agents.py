"""Linear agents: scale invariance, regret bounds, update formulas and invalid input."""

from __future__ import annotations

import re
from dataclasses import replace

import numpy as np
import pytest
from scipy.optimize import minimize

from bandits import Feedback, Streams, agent, environment, register_environment, simulate
from bandits.agents import inverse_gap_weights
from bandits.agents.contextual import bootstrapped_linear, logistic_thompson
from bandits.errors import BadParameter, PlayError, UnsupportedProblem
from bandits.numerics.kernels import HUGE
from bandits.simulation.cells import probing

ARM_FEATURES = environment("linear", n_arms=20, n_features=2, sd=0.1)
SHARED_CONTEXT = environment("linear", n_arms=4, n_features=3, shared=True)
LOGISTIC = environment("linear", n_arms=5, n_features=3, link="logistic", parameter_norm=4.0)


def simulate_regrets(env, spec, horizon, replications, seed=3):
    log = simulate(env, spec, horizon=horizon, replications=replications, seed=seed, checkpoints=1).to_pandas()
    return log.regret.to_numpy()


# --- units


def make_rescaled_problem(features, rewards, **options):
    """The same bandit, with features and rewards in other units."""
    arms = np.array([[0.5, 0.75], [0.25, -0.875], [-0.5, 0.5], [0.0, 0.625]])
    parameter = np.array([0.375, 0.5])
    noise = {} if options else {"sd": 0.5 * rewards}
    theta = parameter * rewards / features
    return environment("linear", features=(arms * features).tolist(), parameter=theta.tolist(), **noise, **options)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["linucb", "linucb_disjoint", "oful", "lin_ts", "squarecb", "bootstrapped_linear", "epsilon_greedy_linear",
     "d_linucb", "d_lin_ts"],
)  # fmt: skip  # a list of names
def test_regret_is_invariant_to_feature_and_reward_units(name):
    """A unit is a power of two here, so that no number is rounded differently."""
    usual = simulate_regrets(make_rescaled_problem(1, 1), agent(name), 200, 10)

    np.testing.assert_array_equal(simulate_regrets(make_rescaled_problem(1 / 16, 1), agent(name), 200, 10), usual)
    np.testing.assert_array_equal(
        256 * simulate_regrets(make_rescaled_problem(1, 1 / 256), agent(name), 200, 10), usual
    )


@pytest.mark.parametrize("name", ["logistic_thompson", "d_logistic_thompson"])
def test_logistic_regret_is_invariant_to_feature_units(name):
    usual, small = (
        simulate_regrets(make_rescaled_problem(unit, 1, link="logistic"), agent(name), 200, 10) for unit in (1, 1 / 16)
    )

    np.testing.assert_array_equal(small, usual)


# --- proved bounds


@pytest.mark.slow
@pytest.mark.parametrize("radius", ["determinant", "closed"])
def test_oful_regret_is_below_the_proved_bound(radius):
    """Abbasi-Yadkori et al. (2011), Theorem 3, with S = L = 1, which holds with probability 1 - delta."""
    horizon = 3000
    d = 2
    noise_sd = 0.1
    delta = 0.05
    ridge = 1.0
    beta = np.sqrt(ridge) + noise_sd * np.sqrt(2 * np.log(1 / delta) + d * np.log(1 + horizon / (ridge * d)))
    bound = 4 * np.sqrt(horizon * d * np.log(ridge + horizon / d)) * beta

    assert bound < 0.5 * simulate_regrets(ARM_FEATURES, agent("uniform"), horizon, 20).mean(), (
        "vacuous: uniform play would pass"
    )
    regret = simulate_regrets(ARM_FEATURES, agent("oful", delta=delta, radius=radius), horizon, 20)
    assert regret.max() < bound


def test_lin_ts_regret_is_below_the_bayesian_bound():
    """Russo and Van Roy (2016): s sqrt(2 d log(K) T), with s^2 = 2: noise of variance 1, and a posterior."""
    horizon = 1000
    n_arms = 20
    d = 2
    size = 200
    spec = environment("linear", n_arms=n_arms, n_features=d, fixed=True)
    bound = np.sqrt(2 * 2 * d * np.log(n_arms) * horizon)
    regrets = {}

    for name in ("lin_ts", "uniform"):
        env = spec.build(Streams(5, size))
        theta = Streams(5, size).network.normals(0, d)  # the prior of the theorem
        means = np.einsum("ikb,ib->kb", env.observe(1), theta)
        noise = Streams(5, size).reward
        player = agent(name).build(env.problem, Streams(5, size))
        total = np.zeros(size)
        for t in range(1, horizon + 1):
            action = player.act(t, env.observe(t))
            mean = means[action, np.arange(size)]
            total += means.max(axis=0) - mean
            player.update(t, action, Feedback(mean + noise.normal(t), np.zeros(size)))
        regrets[name] = total

    assert bound < 0.5 * regrets["uniform"].mean(), "vacuous: uniform play would pass"
    assert regrets["lin_ts"].mean() + 4 * regrets["lin_ts"].std() / np.sqrt(size) < bound


@pytest.mark.slow
def test_squarecb_regret_is_below_the_proved_bound():
    """Foster and Rakhlin (2020), Theorem 1, for losses in [0, 1]: 4 sqrt(K T Reg) + 8 sqrt(K T log(2 / delta))."""
    horizon = 20_000
    n_arms = 2
    d = 2
    delta = 0.05
    env = environment("linear", features=[[1.0, 0.0], [0.0, 1.0]], parameter=[1.0, 0.0], sd=0.0)
    regression_regret = d * np.log(1 + horizon / d) + 1
    bound = 4 * np.sqrt(n_arms * horizon * regression_regret) + 8 * np.sqrt(n_arms * horizon * np.log(2 / delta))

    assert bound < 0.75 * 0.5 * horizon, "vacuous: uniform play would pass"
    spec = agent("squarecb", scale=1.0, delta=delta, regression_regret=regression_regret)
    assert simulate_regrets(env, spec, horizon, 16).max() < bound


LEARNERS = [
    (agent("linucb"), ARM_FEATURES, 0.8, 1 / 3),
    (agent("linucb_disjoint"), SHARED_CONTEXT, 0.8, 1 / 3),
    (agent("oful"), SHARED_CONTEXT, 0.8, 1 / 3),
    (agent("lin_ts"), SHARED_CONTEXT, 0.8, 1 / 3),
    (agent("bootstrapped_linear"), ARM_FEATURES, 0.8, 1 / 3),
    (agent("bootstrapped_linear", weights="poisson"), SHARED_CONTEXT, 0.8, 1 / 3),
    (agent("logistic_thompson"), LOGISTIC, 0.8, 1 / 3),
    (agent("epsilon_greedy_linear", decay=True), ARM_FEATURES, 0.8, 1 / 2),
    (agent("epsilon_greedy_linear", decay=True), SHARED_CONTEXT, 0.8, 1 / 2),
    # A fixed epsilon explores for ever, and so does SquareCB up to its horizon.
    (agent("epsilon_greedy_linear"), ARM_FEATURES, 1.1, 1 / 5),
    (agent("squarecb"), ARM_FEATURES, 1.1, 1 / 5),
    (agent("squarecb"), SHARED_CONTEXT, 1.1, 1 / 2),
]


@pytest.mark.slow
@pytest.mark.parametrize(("spec", "env", "flattening", "share"), LEARNERS, ids=lambda x: getattr(x, "label", None))
def test_regret_flattens_and_is_below_uniform_play(spec, env, flattening, share):
    """Regret of the second half in terms of the first half's, and of all in terms of uniform play's."""
    log = simulate(env, spec, horizon=2000, replications=40, checkpoints=(1000, 2000)).to_pandas()

    half, whole = (log[log.t == t].regret.mean() for t in (1000, 2000))
    assert whole - half < flattening * half
    assert whole < share * simulate_regrets(env, agent("uniform"), 2000, 40, seed=0).mean()


def test_agent_that_ignores_the_context_does_not_learn_where_features_change():
    ucb, uniform = (simulate_regrets(ARM_FEATURES, agent(name), 2000, 40).mean() for name in ("ucb1", "uniform"))

    assert ucb == pytest.approx(uniform, rel=0.05)


# --- formulas


def test_squarecb_weighs_inverse_gaps():
    """Predicted losses (.2, .5, .3) and gamma = 10: (1 - 1/6 - 1/4, 1 / (3 + 3), 1 / (3 + 1)); uniform if it is 0."""
    prediction = -np.repeat(np.array([[0.2], [0.5], [0.3]]), 2, axis=1)
    out = np.empty((3, 2))
    gamma = np.array([10.0, 0.0])
    best = np.zeros(2, dtype=np.int64)

    inverse_gap_weights(prediction, gamma, best, prediction[0].copy(), out)

    assert out[:, 0] == pytest.approx([0.58333333, 0.16666667, 0.25], abs=5e-9)
    assert out[:, 1] == pytest.approx([1 / 3] * 3, abs=1e-15)


@pytest.mark.parametrize("gamma", [0.0, 0.3, 1e3, 1e300])
def test_squarecb_probabilities_sum_to_1_and_favour_the_best_arm(gamma):
    prediction = np.random.default_rng(0).normal(size=(7, 50))
    best = prediction.argmax(axis=0)
    out = np.empty_like(prediction)

    inverse_gap_weights(prediction, np.full(50, gamma), best, prediction.max(axis=0), out)

    assert out.sum(axis=0) == pytest.approx(np.ones(50), abs=1e-12)
    assert (out >= 0).all()
    assert (out[best, np.arange(50)] >= 1 / 7 - 1e-12).all()
    if gamma == 0:
        assert out == pytest.approx(np.full((7, 50), 1 / 7), abs=1e-12)


def test_squarecb_default_gamma_follows_horizon_and_regression_regret():
    """gamma = sqrt(K T / (Reg + log(2 / delta))) for rewards of scale 1."""
    env = environment("linear", n_arms=4, n_features=3).build(Streams(0, 2))
    problem = replace(env.problem, horizon=500)
    built = agent("squarecb", regression_regret=7.0, delta=0.1).build(problem, Streams(0, 2))

    assert built.gamma == pytest.approx(np.sqrt(4 * 500 / (7 + np.log(20))), rel=1e-12)


@pytest.mark.parametrize("prediction", [-30.0, -1.0, 0.0, 2.5, 40.0])
@pytest.mark.parametrize("square", [0.0, 1e-6, 0.5, 30.0, 1e5])
@pytest.mark.parametrize("reward", [0.0, 1.0, 0.3])
def test_logistic_mode_solves_the_stationarity_equation(prediction, square, reward):
    """The equation's slope is 1 + square p (1 - p), so the error of the step is the residual over that."""
    response, weight = logistic_thompson.find_modes(*np.array([[prediction], [square], [reward]]))
    step = (response - prediction) * weight / (1 + weight * square)  # the change along H^-1 x that Ridge will make
    p = 1 / (1 + np.exp(-(prediction + step * square)))

    assert np.abs(reward - p - step) / (1 + square * p * (1 - p)) < 1e-10


def test_logistic_thompson_moves_to_the_posterior_mode():
    """Against a general minimiser, over six rounds."""
    env = environment("linear", n_arms=2, n_features=3, link="logistic").build(Streams(4, 2))
    player = agent("logistic_thompson", ridge=0.5).build(env.problem, Streams(4, 2))
    mode = np.zeros(3)
    hessian = 0.5 * np.eye(3)

    for t in range(1, 7):
        action = player.act(t, env.observe(t))
        x = env.observe(t)[:, action[0], 0].copy()
        feedback = env.step(t, action)
        player.update(t, action, feedback)
        reward = feedback.reward[0]

        def loss(theta, x=x, reward=reward, mode=mode, hessian=hessian):
            z = theta @ x
            return 0.5 * (theta - mode) @ hessian @ (theta - mode) + np.logaddexp(0, z) - reward * z

        mode = minimize(loss, mode, method="BFGS", options={"gtol": 1e-9}).x
        p = 1 / (1 + np.exp(-mode @ x))
        hessian = hessian + p * (1 - p) * np.outer(x, x)
        assert player.models.theta[:, 0, 0] == pytest.approx(mode, abs=1e-6)

    rows, columns = np.tril_indices(3)
    assert player.models.gram[0, :, 0] == pytest.approx(hessian[rows, columns], abs=1e-6)


@pytest.mark.parametrize("thresholds", ["DOUBLE_OR_NOTHING", "POISSON"])
def test_bootstrap_weights_have_the_stated_distribution(thresholds):
    """Frequencies of 0, 1, 2, 3 over 200 000 draws, within 4.5 standard errors; mean 1."""
    n = 200_000
    weight = bootstrapped_linear.resample(Streams(2, n).agent.uniform(1), getattr(bootstrapped_linear, thresholds))
    expected = {"DOUBLE_OR_NOTHING": [0.5, 0.0, 0.5, 0.0], "POISSON": np.exp(-1) / np.array([1, 1, 2, 6])}[thresholds]

    for times, p in enumerate(expected):
        assert abs((weight == times).mean() - p) <= 4.5 * np.sqrt(p * (1 - p) / n)

    assert abs(weight.mean() - 1) < 4.5 / np.sqrt(n)


def test_simultaneous_rewards_get_independent_bootstrap_weights():
    """Each reward of a round has its own weights, and the first has those of a reward that comes alone."""
    player = agent("bootstrapped_linear").build(SHARED_CONTEXT.build(Streams(6, 50)).problem, Streams(6, 50))
    draws = Streams(6, 50).agent
    uniforms = [*np.split(draws.uniforms(4, 30), 3), draws.uniforms(5, 10)]
    player.act(4, np.ones((3, 50)))

    for t, uniform in zip((4, 4, 4, 5), uniforms, strict=True):
        before = player.models.gram[::4, 0].copy()  # of arm 0 in each regression
        player.update(t, np.zeros(50, dtype=np.int64), Feedback(np.ones(50), np.zeros(50)))
        assert np.array_equal(player.models.gram[::4, 0] - before, 2.0 * (uniform >= 0.5))


def test_bootstrap_replicate_matches_weighted_ridge_regression():
    """A slow loop with numpy.linalg, from the agent's own weights; each is drawn towards its own parameter."""
    env = SHARED_CONTEXT.build(Streams(6, 2))
    player = agent("bootstrapped_linear", replicates=3, ridge=2.0).build(env.problem, Streams(6, 2))
    start = player.models.theta[:, :, 0].T.copy()  # replicate 0's arms 0..3, replicate 1's, ...

    assert len(np.unique(start)) == start.size

    gram = np.tile(2.0 * np.eye(3), (12, 1, 1))
    moment = 2.0 * start
    for t in range(1, 31):
        context = env.observe(t)
        action = player.act(t, context)
        feedback = env.step(t, action)
        player.update(t, action, feedback)
        weight = 2.0 * (Streams(6, 2).agent.uniforms(t, 3)[:, 0] >= 0.5)
        for j in range(3):
            gram[4 * j + action[0]] += weight[j] * np.outer(context[:, 0], context[:, 0])
            moment[4 * j + action[0]] += weight[j] * feedback.reward[0] * context[:, 0]

    expected = np.linalg.solve(gram, moment[..., None])[..., 0]
    np.testing.assert_allclose(player.models.theta[:, :, 0].T, expected, atol=1e-10)


def compute_scores(player, t, x, n_arms):
    out = np.empty((n_arms, x.shape[-1]))
    player.score(t, x, out)
    return out


def test_disjoint_oful_is_oful_on_features_in_blocks():
    """One parameter per arm is one parameter of length d K, for features that are 0 outside the arm's block."""
    d = 2
    n_arms = 3
    size = 2
    shared = environment("linear", n_arms=n_arms, n_features=d, shared=True).build(Streams(8, size))
    blocks = environment("linear", n_arms=n_arms, n_features=d * n_arms).build(Streams(8, size))
    stacked = {"parameter_norm": float(np.sqrt(n_arms))}
    disjoint = agent("oful").build(shared.problem, Streams(8, size))
    whole = agent("oful", **stacked).build(blocks.problem, Streams(8, size))

    for t in range(1, 40):
        context = shared.observe(t)
        wide = np.zeros((d * n_arms, n_arms, size))
        for a in range(n_arms):
            wide[d * a : d * a + d, a] = context
        action = disjoint.act(t, context).copy()
        whole.act(t, wide)
        expected = compute_scores(disjoint, t, context[:, None], n_arms)
        assert compute_scores(whole, t, wide, n_arms) == pytest.approx(expected, rel=1e-9)
        feedback = shared.step(t, action)
        disjoint.update(t, action, feedback)
        whole.update(t, action, feedback)


def test_identical_features_tie_and_the_first_arm_or_a_random_one_is_played():
    env = environment("linear", features=[[0.6, 0.8]] * 4, parameter=[1.0, 0.0])

    for name in ("linucb", "oful", "lin_ts", "epsilon_greedy_linear"):
        for tie, arms in (("first", 1), ("random", 4)):
            parameters = {"epsilon": 0.0} if name == "epsilon_greedy_linear" else {}
            log = simulate(
                env, agent(name, tie=tie, **parameters), horizon=60, replications=5, extras=["pulls"], checkpoints=1
            ).to_pandas()
            assert (np.stack(log.pulls)[:, :arms] > 0).all()
            assert np.stack(log.pulls)[:, :arms].sum() == 5 * 60


def test_features_of_length_0_have_index_and_width_0():
    env = environment("linear", features=[[0.0, 0.0], [-1.0, 0.0]], parameter=[1.0, 0.0]).build(Streams(0, 2))
    player = agent("linucb").build(env.problem, Streams(0, 2))

    for t in range(1, 20):
        player.act(t, env.observe(t))
        assert (compute_scores(player, t, env.observe(t), 2)[0] == 0).all()
        player.update(t, np.ones(2, dtype=np.int64), Feedback(np.full(2, -1.0), np.zeros(2)))

    assert (player.act(20, env.observe(20)) == 0).all()


# --- invalid input


@pytest.mark.parametrize(
    "name", ["linucb", "oful", "lin_ts", "squarecb", "epsilon_greedy_linear", "bootstrapped_linear", "linucb_disjoint"]
)
def test_environment_without_a_context_is_rejected(name):
    env = environment("gaussian", means=[0.0, 1.0]).build(Streams(0, 2))

    with pytest.raises(UnsupportedProblem, match="needs a context"):
        agent(name).build(env.problem, Streams(0, 2))


def test_linucb_rejects_a_shared_context_and_lin_ts_fits_each_arm():
    env = SHARED_CONTEXT.build(Streams(0, 2))

    with pytest.raises(UnsupportedProblem, match="linucb_disjoint"):
        agent("linucb").build(env.problem, Streams(0, 2))
    assert agent("lin_ts").build(env.problem, Streams(0, 2)).models.theta.shape == (3, 4, 2)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("linucb", {"alpha": -1.0}, "alpha must be at least 0"),
        ("linucb", {"delta": 0.0}, "delta must lie in (0, 1)"),
        ("oful", {"delta": 1.0}, "delta must lie in (0, 1)"),
        ("oful", {"parameter_norm": -1.0}, "parameter_norm must be at least 0"),
        ("oful", {"radius": "closed", "feature_norm": -1.0}, "feature_norm must be at least 0"),
        ("oful", {"feature_norm": 5.0}, "radius='closed'"),
        ("oful", {"scale": 0.0}, "scale must be positive"),
        ("squarecb", {"scale": 1e300}, "scale must be positive and at most 1e75"),
        ("lin_ts", {"delta": 2.0}, "delta must lie in (0, 1)"),
        ("squarecb", {"gamma": -1.0}, "gamma must be at least 0"),
        ("squarecb", {"regression_regret": -1.0}, "regression_regret must be at least 0"),
        ("epsilon_greedy_linear", {"epsilon": 1.5}, "epsilon must lie in [0, 1]"),
        ("epsilon_greedy_linear", {"c": 0.0}, "c must be positive"),
        ("bootstrapped_linear", {"replicates": 0}, "replicates must be at least 1"),
        ("bootstrapped_linear", {"prior_sd": -1.0}, "prior_sd must be at least 0"),
    ],
)
def test_invalid_parameter_is_rejected(name, parameters, message):
    problem = ARM_FEATURES.build(Streams(0, 2)).problem

    with pytest.raises(BadParameter, match=re.escape(message)):
        agent(name, **parameters).build(problem, Streams(0, 2))


def test_closed_radius_requires_the_feature_norm():
    env = environment("linear", features="gaussian", n_arms=2, n_features=2).build(Streams(0, 2))

    with pytest.raises(UnsupportedProblem, match="pass feature_norm="):
        agent("oful", radius="closed").build(env.problem, Streams(0, 2))

    agent("oful", radius="closed", feature_norm=5.0).build(env.problem, Streams(0, 2))


class Broken:
    """The linear environment, whose context is changed from round 4 on."""

    change = None

    def __init__(self, streams) -> None:
        self.inner = environment("linear", n_arms=3, n_features=2).build(streams)
        self.problem = self.inner.problem
        self.step = self.inner.step
        self.bound = self.inner.bound

    def observe(self, t):
        context = self.inner.observe(t)
        return context if t < 4 else type(self).change(context)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda x: x[0], r"round 4: the environment's context must be float64 of shape \(2, 3, \d+\), got float64 of"),
        (lambda x: x.astype(np.float32), "must be float64 of shape .*, got float32 of shape"),
        (lambda x: x.tolist(), "got <class 'list'>"),
        (lambda x: x * np.nan, "round 4: the environment's context holds a number that is NaN or infinite"),
        (lambda x: x * 1e200, "an arm's score is NaN|weights must be at least 0"),
    ],
)
@pytest.mark.parametrize("name", ["linucb", "lin_ts", "squarecb"])
def test_context_that_cannot_be_read_stops_the_run(change, message, name):
    register_environment("broken")(type("Mine", (Broken,), {"change": staticmethod(change)}))

    with pytest.raises(PlayError, match=message):
        simulate(environment("broken"), agent(name), horizon=20, replications=4)


def test_nan_between_checkpoints_is_noticed_by_the_agent(monkeypatch):
    register_environment("broken")(type("Mine", (Broken,), {"change": staticmethod(lambda x: x * np.nan)}))
    monkeypatch.setattr(probing, "probe", lambda *_: None)  # which would notice it first

    with pytest.raises(PlayError, match=r"round 4: FloatingPointError.*NaN"):
        simulate(environment("broken"), agent("linucb"), horizon=20, replications=4, checkpoints=1)


@pytest.mark.parametrize("gamma", [0.0, 5.0])
def test_squarecb_gives_sleeping_arms_probability_zero(gamma):
    prediction = np.array([[-HUGE], [0.5], [0.3]])
    p = np.empty((3, 1))

    inverse_gap_weights(prediction, np.array([gamma]), np.array([1]), np.array([0.5]), p)

    assert p[0] == 0
    assert p[1] > p[2] > 0
    assert p.sum() == pytest.approx(1)
