"""scikit-learn estimators as the oracles of epsilon-greedy, bagging and SquareCB."""

from __future__ import annotations

import numpy as np
import pytest
from sklearn.base import BaseEstimator, RegressorMixin
from sklearn.ensemble import RandomForestRegressor
from sklearn.gaussian_process import GaussianProcessRegressor, kernels
from sklearn.linear_model import LogisticRegression, Ridge, RidgeCV
from sklearn.model_selection import KFold
from sklearn.pipeline import Pipeline, make_pipeline
from sklearn.preprocessing import FunctionTransformer, StandardScaler

from bandits import Context, Feedback, Policy, Problem, Streams, agent
from bandits.agents.contextual._oracles.oracle import Model
from bandits.errors import BadParameter
from bandits.simulation.study_file import read_spec

all_agents = pytest.mark.parametrize("name", ["epsilon_greedy_linear", "bootstrapped_linear", "squarecb"])
PROBLEM = Problem(n_arms=2, context=Context(n_features=2, per_arm=False))
RANDOM_TREE = "make_pipeline(ExtraTreeRegressor())"
fits: list[int] = []


class Counting(RegressorMixin, BaseEstimator):
    """An estimator of a user, which notes the number of its rows."""

    def fit(self, x, y):
        fits.append(len(x))
        return self

    def predict(self, x):
        return np.zeros(len(x))


def draw_context(t: int, lanes) -> np.ndarray:
    return np.array([np.random.default_rng([t, lane]).uniform(-1, 1, 2) for lane in lanes]).T.copy()


def play(spec, rounds: int, lanes=range(1), problem=PROBLEM, reward=None):
    """The agent, and whether it was right (T, B). Arm 1 is right where |x0| > 1/2, which is not linear."""
    player = spec.build(problem, Streams(5, len(lanes), lanes[0]))
    right = []
    for t in range(1, rounds + 1):
        x = draw_context(t, lanes)
        action = player.act(t, x)
        right.append(1.0 * (action == (abs(x[0]) > 0.5)))
        player.update(t, action, Feedback(right[-1] if reward is None else reward(x), 0 * right[-1]))
    return player, np.array(right)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "oracle", "options"),
    [
        ("epsilon_greedy_linear", "KNeighborsClassifier", {"epsilon": 0.2}),  # it fails on fewer than 5 rows
        ("bootstrapped_linear", "DecisionTreeRegressor(max_depth=3)", {"replicates": 3}),
        ("squarecb", "SVC(gamma=3, C=10)", {}),  # it has no predict_proba
    ],
)
def test_oracle_learns_a_rule_that_is_not_linear(name, oracle, options):
    _, is_right = play(agent(name, oracle=oracle, refit=0.3, **options), 240)

    assert is_right[140:].mean() > 0.8  # a linear rule reaches at most 0.75


@pytest.mark.parametrize(("per_arm", "disjoint"), [(False, True), (True, False), (True, True)])
def test_scikit_learn_ridge_matches_the_built_in_ridge(per_arm, disjoint):
    problem = Problem(n_arms=2, context=Context(n_features=2, per_arm=per_arm))
    built_in, external = (
        agent("epsilon_greedy_linear", epsilon=1.0, disjoint=disjoint, **more).build(problem, Streams(0, 2))
        for more in ({"ridge": 3.0}, {"oracle": Ridge(3.0, fit_intercept=False), "refit": 0})
    )
    random = np.random.default_rng(0)

    for t in range(1, 21):
        x = random.normal(size=(2, *[2] * per_arm, 2))
        reward = random.normal(size=2)
        seen = np.array([True, t % 3 > 0])
        for player in (built_in, external):
            player.update_some(t, player.act(t, x), Feedback(reward, 0 * reward), seen)

    assert external._scores == pytest.approx(built_in._scores)


def test_classifier_oracle_predicts_the_expected_reward():
    spec = agent("squarecb", oracle="DummyClassifier", refit=0, gamma=0)
    player, _ = play(spec, 30, reward=lambda x: np.where(x[0] > 0.5, -35.0, 5.0))

    player.act(31, np.zeros((2, 1)))

    rewards = player.oracle.reward[:30, 0]
    arms = player.oracle.model[:30, 0]
    assert player._scores[:, 0] == pytest.approx([rewards[arms == arm].mean() for arm in (0, 1)])


def train_on_log(spec, arms, rewards):
    """Return an agent of three arms that has learnt these rounds in one lane, and has scored the next round."""
    player = spec.build(Problem(n_arms=3, context=PROBLEM.context), Streams(5, 1))
    player.act(1, np.ones((2, 1)))
    for t, (arm, reward) in enumerate(zip(arms, rewards, strict=True), start=1):
        player.update(t, np.array([arm]), Feedback(np.array([reward]), np.zeros(1)))
        player.act(t + 1, np.ones((2, 1)))
    return player


@pytest.mark.parametrize(
    ("rewards", "predictions"),
    [([2.0, 2.0, 3.0, 8.0], [(2 + 2 + 8) / 3, 5.5, 8]), ([2.0] * 4, [(2 + 2 + 3) / 3, (2 + 2 + 3) / 3, 3])],
    ids=["the largest reward", "1 more while all are equal"],
)
def test_arm_with_equal_rewards_gets_one_optimistic_reward(rewards, predictions):
    player = train_on_log(agent("epsilon_greedy_linear", oracle="DummyRegressor"), [0, 0, 1, 1], rewards)

    assert player._scores[:, 0] == pytest.approx(predictions)
    np.testing.assert_allclose(player.estimate_rewards(np.ones((2, 1)))[:, 0], [2, np.mean(rewards[2:]), np.nan])


def test_default_gamma_of_squarecb_grows_with_the_root_of_the_rewards():
    player = train_on_log(
        agent("squarecb", oracle="DummyRegressor"), [0, 0, 1, 1, 2, 2], [2.0, 4.0, 3.0, 5.0, 9.0, 5.0]
    )

    gamma = 10 * np.sqrt(3 * 6) / (9 - 2)
    gaps = np.array([7 - 3, 7 - 4])
    assert player._probabilities[:2, 0] == pytest.approx(1 / (3 + gamma * gaps))


def test_bagging_fits_each_replicate_to_a_bootstrap_sample():
    rewards = np.arange(12.0) ** 2

    player = train_on_log(
        agent("bootstrapped_linear", oracle="DummyRegressor", replicates=3, refit=0), [1] * 12, rewards
    )

    stream = Streams(5, 1).agent
    is_kept = np.hstack([stream.uniforms(t, 3) >= 0.5 for t in range(1, 13)])  # double or nothing
    means = [rewards[rows].mean() for rows in is_kept]
    assert player._scores[1, 0] == pytest.approx(means[stream.integers(13, 3)[0]])
    assert player.estimate_rewards(np.ones((2, 1)))[1, 0] == pytest.approx(np.mean(means))


def test_model_is_refitted_on_a_geometric_schedule():
    fits.clear()
    one_arm = Problem(n_arms=1, context=PROBLEM.context)

    play(agent("squarecb", oracle=Counting(), refit=0.5), 30, problem=one_arm, reward=lambda x: x[0])

    assert fits == [2, 3, 5, 8, 12, 18, 27]


@pytest.mark.slow
@all_agents
def test_random_estimator_plays_the_same_in_any_batch(name):
    spec = agent(name, oracle=RANDOM_TREE, refit=1)
    together = play(spec, 25, range(2), reward=lambda x: x[1].copy())[1]

    assert np.array_equal(together[:, 1:], play(spec, 25, range(1, 2), reward=lambda x: x[1].copy())[1])


@pytest.mark.slow
@all_agents
def test_saved_policy_refits_the_same_models(name, tmp_path):
    def serve(policy: Policy, rounds: range) -> list[int]:
        choices = [policy.act(draw_context(t, [0])[:, 0]) for t in rounds]
        for t, arm in choices:
            policy.update(t, (2 * arm - 1) * draw_context(t, [0])[0, 0])
        return [arm for _, arm in choices]

    policy = Policy(agent(name, oracle=RANDOM_TREE), PROBLEM)
    for start in (1, 7, 13):
        serve(policy, range(start, start + 6))
    policy.save(tmp_path / "policy.npz")
    expected = serve(policy, range(19, 40))
    del policy  # and its fitted models

    assert serve(Policy.load(tmp_path / "policy.npz"), range(19, 40)) == expected


@pytest.mark.parametrize(
    ("oracle", "text"),
    [
        (RandomForestRegressor(20, max_depth=3, n_jobs=None), "RandomForestRegressor(max_depth=3, n_estimators=20)"),
        ("Ridge", "Ridge()"),
        ("MLPRegressor(activation=tanh, shuffle=false)", "MLPRegressor(activation='tanh', shuffle=False)"),
        (Ridge().fit([[0], [1]], [0, 1]), "Ridge()"),
        (
            make_pipeline(FunctionTransformer(np.tanh), LogisticRegression(C=np.inf, class_weight={1: 2, 0: 1})),
            "make_pipeline(FunctionTransformer(func=np.tanh), LogisticRegression(C=inf, class_weight={0: 1, 1: 2}))",
        ),
        (Pipeline([("last", Ridge())]), "Pipeline(steps=[('last', Ridge())])"),
        (RidgeCV(np.array([1.0, 2.0]), cv=KFold(3)), "RidgeCV(alphas=[1.0, 2.0], cv=KFold(n_splits=3))"),
        (
            GaussianProcessRegressor(kernels.RBF(2.0) + kernels.WhiteKernel()),
            "GaussianProcessRegressor(kernel=Sum(k1=RBF(length_scale=2.0), k2=WhiteKernel()))",
        ),
    ],
)
def test_estimator_object_and_text_give_the_same_agent(oracle, text):
    spec = agent("squarecb", oracle=oracle)

    assert spec.parameters["oracle"] == text
    assert spec.label.startswith(f"squarecb(oracle={text[:40]}")
    assert spec.identity == read_spec("agent", {"name": "squarecb", "oracle": text}).identity


@all_agents
def test_oracle_defaults_are_in_no_key(name):
    assert not agent(name).declared.keys() & {"oracle", "refit"}


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"oracle": 3}, "must be a scikit-learn regressor or classifier"),
        ({"oracle": StandardScaler()}, "must be a scikit-learn regressor or classifier"),
        ({"oracle": Ridge}, r"write Ridge\(\)"),
        ({"oracle": "Ridge("}, "must be an estimator"),
        ({"oracle": "RandomForestRegresor"}, "RandomForestRegressor"),
        ({"oracle": "Ridge(alpa=1)"}, "alpa"),
        ({"oracle": "Ridge(alpha=1 + 1)"}, "only estimators and literals"),
        ({"oracle": "pathlib.Path()"}, "no known estimator"),
        ({"oracle": "make_pipeline(Ridge(), memory='cache')"}, "may not set memory"),
        ({"oracle": make_pipeline(FunctionTransformer(lambda x: x), Ridge())}, "cannot be stored, <lambda>"),
        ({"oracle": "Ridge(alpha=-1)"}, "cannot be fitted.*'alpha'"),
        ({"oracle": "DummyClassifier", "refit": 1}, "use a regressor"),
        ({"oracle": "Ridge", "ridge": 2}, "not to an oracle"),
        ({"refit": 0.5}, "only to an oracle"),
    ],
)
def test_invalid_oracle_is_rejected_in_one_line(given, message):
    with pytest.raises(BadParameter, match=message) as refusal:
        play(agent("squarecb", gamma=0, **given), 80, reward=lambda x: x[0])
    assert "\n" not in str(refusal.value)


def test_classifier_without_probabilities_predicts_the_reward_of_its_class():
    spec = agent("epsilon_greedy_linear", oracle="RidgeClassifier")

    player = train_on_log(spec, [0, 0, 0, 0, 1, 1, 1, 1], [7.0, 7.0, 7.0, 2.0, 2.0, 2.0, 2.0, 7.0])

    assert player.estimate_rewards(np.ones((2, 1)))[:2, 0].tolist() == [7, 2]


def test_estimates_without_an_oracle_are_those_of_ridge_regression():
    player = train_on_log(agent("epsilon_greedy_linear", ridge=3.0), [0, 1, 1], [2.0, 3.0, 8.0])

    assert player.estimate_rewards(np.ones((2, 1)))[:, 0] == pytest.approx([2 * 2 / (2 + 3), 2 * 11 / (4 + 3), 0])


def test_total_reward_of_a_model_has_the_same_bits_in_every_python():
    assert Model("Ridge()", 0, np.ones((10, 2)), np.full(10, 0.1)).total == 0.9999999999999999  # sum() of 3.12 gives 1
