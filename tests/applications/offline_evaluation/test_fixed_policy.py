"""Off-policy evaluation of a fixed policy: estimators, intervals, and the forms of policies and logs."""

from __future__ import annotations

import json
import runpy
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from scipy import stats

from bandits import Context, Policy, Problem, agent, environment, evaluate_policy
from bandits.applications.offline_evaluation.arms import format_arm_name
from bandits.applications.offline_evaluation.estimators import Terms, estimate, estimate_mean
from bandits.applications.offline_evaluation.reward_model import cross_fit_rewards
from bandits.errors import BadParameter

N = 2000


def make_offer_log(seed: int = 0) -> pd.DataFrame:
    """Offer B suits users over 50, and A the others. The suitable offer sells at 40 %, the other at 10 %."""
    rng = np.random.default_rng(seed)
    age = rng.integers(21, 81, N)
    code = rng.choice(["007", "010"], N)
    probability_b = np.where(code == "007", 0.7, 0.4)
    shows_b = rng.random(N) < probability_b
    reward = (rng.random(N) < np.where((age > 50) == shows_b, 0.4, 0.1)).astype(int)
    columns = {
        "action": np.where(shows_b, "B", "A"),
        "reward": reward,
        "propensity": np.where(shows_b, probability_b, 1 - probability_b),
    }
    return pd.DataFrame({"age": age, "code": code, **columns})


LOG = make_offer_log()
BY_AGE_PROBABILITIES = np.eye(2)[(LOG["age"] > 50).astype(int)]


def choose_by_age(row):
    return "B" if row["age"] > 50 else "A"


def test_estimates_match_obp_and_vw_estimators():
    """From obp 0.4.1; vw-estimators 0.2.2 has the same IPS and SNIPS."""
    i = np.arange(60)
    policy = np.array([[0.7, 0.2, 0.1], [0, 0.5, 0.5], [0.1, 0.1, 0.8], [1, 0, 0]])[i % 4]
    action = i % 3
    reward = (i * 7 % 11) / 4
    propensity = 0.2 + (i % 5) / 15
    predicted_rewards = (i[:, None] + [0, 2, 5]) % 7 / 3

    result = estimate(policy, action, reward, propensity, predicted_rewards)

    expected = {"ips": 1.515967261904762, "snips": 1.387159586056645, "dm": 0.983333333333333, "dr": 1.38015376984127}
    assert {name: value for name, (value, _, _) in result.values.items()} == pytest.approx(expected, rel=1e-12)
    for name, value in expected.items():
        assert result.differences[name].value == pytest.approx(value - result.logging.value)


@pytest.mark.parametrize(("clicks", "n"), [(1, 1000), (5, 1000), (40, 100), (3000, 50_000)])
def test_unweighted_interval_matches_clopper_pearson(clicks, n):
    result = estimate_mean(Terms(0.0, 1.0), (np.arange(n) < clicks).astype(float), None, 0.95)

    exact = stats.binomtest(clicks, n).proportion_ci()
    assert result[1:] == pytest.approx(exact, abs=0.01 * (exact.high - exact.low))


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["uniform logging", "skewed amounts", "a bandit's, no floor"])
def test_intervals_cover_the_true_value(kind):
    script = runpy.run_path(str(Path(__file__).parents[3] / "benchmarks/calibration/off_policy.py"))
    result = script["measure"](script["KINDS"][kind], 30)

    assert min(result[name] for name in ("dr", "difference", "snips", "ips", "dm")) >= 90
    assert result["normal dm"] < 30  # the model is wrong
    assert result["width"] < (1.1 if kind == "uniform logging" else 3)


def test_rule_is_compared_with_the_logging_policy():
    result = evaluate_policy(choose_by_age, LOG)

    weight = (LOG["action"] == LOG.apply(choose_by_age, axis=1)) / LOG["propensity"]
    assert result.values["ips"].value == pytest.approx((weight * LOG["reward"]).mean())
    assert result.effective_n == pytest.approx(weight.sum() ** 2 / (weight**2).sum())
    assert result.value.low < 0.4 < result.value.high
    assert result.difference.value == pytest.approx(result.value.value - LOG["reward"].mean())
    assert str(result).startswith("The policy's mean 'reward' is higher than the log's: 0.")
    assert json.loads(json.dumps(result.as_json()))["values"]["dr"]["low"] == result.value.low


def test_rule_equal_to_the_logging_policy_has_zero_difference():
    result = evaluate_policy(lambda row: {"A": 0.3, "B": 0.7} if row["code"] == "007" else {"B": 0.4, "A": 0.6}, LOG)

    assert result.differences["ips"] == pytest.approx((0, 0, 0), abs=1e-12)
    assert (result.direction, result.effective_n) == (None, pytest.approx(N))


def test_all_forms_of_a_policy_and_a_log_agree(tmp_path):
    LOG.to_csv(file := tmp_path / "offers.csv", index=False)
    feedback = {
        "action": (LOG["action"] == "B").to_numpy(dtype=int),
        "reward": LOG["reward"].to_numpy(),
        "pscore": LOG["propensity"].to_numpy(),
        "context": np.c_[LOG["age"], LOG["code"].astype(int)],
    }
    expected = evaluate_policy(choose_by_age, LOG)

    assert evaluate_policy(BY_AGE_PROBABILITIES[..., None], feedback).values["ips"] == expected.values["ips"]
    assert evaluate_policy(choose_by_age, file).values["ips"] == pytest.approx(expected.values["ips"])
    for result in (
        evaluate_policy(LOG.apply(choose_by_age, axis=1), LOG),
        evaluate_policy(BY_AGE_PROBABILITIES.argmax(axis=1), LOG, arms=["A", "B"]),
        evaluate_policy(BY_AGE_PROBABILITIES[:, ::-1], LOG, arms=["B", "A"]),
        evaluate_policy(pd.DataFrame(BY_AGE_PROBABILITIES[:, ::-1], columns=["B", "A"]), LOG),
        evaluate_policy(BY_AGE_PROBABILITIES, environment("logged", data=LOG)),
    ):
        assert [*result.value] == pytest.approx([*expected.value])


@pytest.mark.parametrize("name", ["linucb_disjoint", "lin_ts"])
def test_policy_is_evaluated_on_raw_rows_and_left_unchanged(name, tmp_path):
    past = make_offer_log(seed=1)[:400]
    policy = Policy(agent(name), environment("logged", data=past, features=["age"]))
    policy.learn(past, past["action"] == "B", past["reward"])
    policy.save(tmp_path / "before.npz")

    result = evaluate_policy(policy, LOG, arms=["A", "B"], draws=2)

    assert result.direction == "higher"
    assert 0.33 < result.value.value < 0.43
    assert "has played 400 rounds. If it learnt from rows of this log" in str(result)
    assert policy.act_many(LOG).arm.tolist() == Policy.load(tmp_path / "before.npz").act_many(LOG).arm.tolist()


def test_cross_fitting_leaks_no_reward_within_a_unit():
    from sklearn.neighbors import KNeighborsClassifier

    rng = np.random.default_rng(0)
    unit = np.arange(N) // 2
    x = np.c_[rng.random(N // 2), np.ones(N // 2)][unit]
    action = unit % 2
    reward = rng.integers(2, size=N // 2)[unit]
    model = KNeighborsClassifier(1)

    predicted = cross_fit_rewards(model, x, action, reward.astype(float), unit, 3, 0)

    # Rewards are coin flips shared by a unit's two rows. With a leak, the nearest neighbour is always right.
    assert (predicted[np.arange(N), action] == reward).mean() == pytest.approx(0.5, abs=0.06)
    assert not hasattr(model, "classes_")


def test_good_model_of_amounts_narrows_the_interval():
    sales = LOG.assign(reward=LOG["age"] * np.where(LOG["action"] == "B", 200.0, 100.0))

    result = evaluate_policy("B", sales)

    assert result.values["dm"].value == pytest.approx(200 * LOG["age"].mean(), rel=1e-3)
    assert result.value.high - result.value.low < 0.5 * (result.values["ips"].high - result.values["ips"].low)


def test_copies_of_a_user_add_no_precision():
    users = LOG[:400].assign(user_id=np.arange(400))

    once = evaluate_policy(choose_by_age, users)
    often = evaluate_policy(choose_by_age, pd.concat([users] * 5))

    assert often.values["ips"] == pytest.approx(once.values["ips"])
    assert "Rows with the same 'user_id' count as one unit." in often.remarks


def test_split_that_changed_is_not_taken_for_an_effect():
    rng = np.random.default_rng(0)
    day = np.arange(N) * 10 // N
    shows_b = rng.random(N) < np.select([day == 0, day < 5], [0.0, 0.1], 0.9)
    log = pd.DataFrame({"date": pd.Timestamp("2026-03-01") + pd.to_timedelta(day, "D"), "action": shows_b.astype(int)})
    log["reward"] = (rng.random(N) < np.where(day < 5, 0.1, 0.5)).astype(int)

    result = evaluate_policy(np.ones(N), log, propensity="shares", features=[])

    assert (result.rows, result.direction) == (1800, None)  # the first day shows only one arm


def test_arm_without_support_may_earn_anything():
    result = evaluate_policy(lambda row: "C" if row["age"] > 68 else choose_by_age(row), LOG)

    share = (LOG["age"] > 68).mean()
    assert result.unsupported == pytest.approx(share)
    assert result.value.low < 0.4 * (1 - share)
    assert result.value.high > 0.4 * (1 - share) + share
    assert "never shows 'C'" in result.remarks[0]


def test_rows_without_support_show_in_the_weights():
    always_a = np.arange(N) % 20 == 0  # these always got A: too few for the test of the propensities
    log = LOG.assign(action=LOG["action"].mask(always_a, "A"), propensity=LOG["propensity"].mask(always_a, 1.0))
    probability_b = np.where(always_a, 1.0, np.where(LOG["code"] == "007", 0.7, 0.4))

    assert evaluate_policy(np.c_[1 - probability_b, probability_b], log, arms=["A", "B"]).unsupported == pytest.approx(
        0.05
    )


def test_policy_that_knows_the_logged_arms_gets_no_conclusion():
    result = evaluate_policy(np.where(LOG["reward"], LOG["action"], "A"), LOG)

    assert result.direction is None
    assert str(result).startswith("No conclusion")


POLICY_WITHOUT_TABLE = Policy(
    agent("linucb_disjoint"), Problem(n_arms=2, reward_range=(0, 1), context=Context(n_features=2, per_arm=False))
)


@pytest.mark.parametrize(
    ("policy", "options", "message"),
    [
        (lambda row: row["reward"], {}, "the rule reads 'reward', but a row has only .* 'age' and 'code'"),
        (lambda row: None, {}, "no arm for row 1"),
        (lambda row: 0, {}, "its arms are 0, and the log's are 'A' and 'B'"),
        (BY_AGE_PROBABILITIES, {}, r"cannot tell which of the policy's 2 arms .* arms=\[...\]"),
        (BY_AGE_PROBABILITIES[1:], {"arms": ["A", "B"]}, "a row for each of the log's 2,000, got 1,999"),
        (2 * BY_AGE_PROBABILITIES, {"arms": ["A", "B"]}, "sum to 1, got .* in row 1"),
        (BY_AGE_PROBABILITIES, {"arms": ["A", "A"]}, "each once"),
        (np.linspace(0, 1, N), {}, "2,000 different answers"),
        (agent("ucb1"), {}, "ucb1 is no fixed policy"),
        (POLICY_WITHOUT_TABLE, {"arms": ["A", "B"]}, r"pass contexts= with the shape \(2000, 2\)"),
        ("A", {"propensity": "equal"}, "the table: the propensities do not fit"),
        ("A", {"model": "forest"}, "model must be an estimator"),
        ("A", {"folds": 1}, "folds must be .* at least 2, got 1"),
    ],
)
def test_bad_input_gets_one_line(policy, options, message):
    with pytest.raises(BadParameter, match=message) as refusal:
        evaluate_policy(policy, LOG, **options)
    assert "\n" not in str(refusal.value)


def approximate_ips(chosen, log=LOG):
    """Return the IPS estimate for the chosen arms, as a `pytest.approx`."""
    return pytest.approx(((log["action"] == chosen) * log["reward"] / log["propensity"]).mean())


def test_arms_option_maps_arm_numbers_in_every_form_of_policy():
    log = LOG.assign(action=1 * (LOG["action"] == "A"))
    old = 1 * (LOG["age"] > 50)

    for policy in (old, pd.get_dummies(old), lambda row: {int(row["age"] > 50): 1.0}):
        assert evaluate_policy(policy, log, arms=[1, 0]).values["ips"].value == approximate_ips(1 - old, log)

    with pytest.raises(BadParameter, match="can be matched in two ways"):
        evaluate_policy(old[::-1], log)


def test_rule_sees_codes_with_leading_zeros(tmp_path):
    LOG.assign(price=2.1).to_csv(file := tmp_path / "offers.csv", index=False, float_format="%.2f")

    result = evaluate_policy(lambda row: "B" if row["code"] == "007" and row["price"] > 2 else "A", file)

    assert result.values["ips"].value == approximate_ips(np.where(LOG["code"] == "007", "B", "A"))


def test_saved_policy_matches_arms_by_name(tmp_path):
    table = pd.DataFrame({"age": LOG["age"], "B": BY_AGE_PROBABILITIES[:, 1], "A": BY_AGE_PROBABILITIES[:, 0]})
    problem = environment("scored", data=table, scores=["B", "A"], features=["age"])
    Policy(agent("linucb_disjoint"), problem).save(tmp_path / "policy.npz")
    policy = Policy.load(tmp_path / "policy.npz")
    policy.learn(table, np.arange(N) % 2, BY_AGE_PROBABILITIES[np.arange(N), 1 - np.arange(N) % 2])
    expected = approximate_ips(np.array(["B", "A"])[policy.act_many(LOG).arm])

    for log in (LOG, environment("logged", data=LOG), LOG.assign(action=1 * (LOG["action"] == "A"))):
        assert evaluate_policy(policy, log).values["ips"].value == expected

    with pytest.raises(BadParameter, match="2 arms, 'B' and 'A', are the log's 'a' and 'b'"):
        evaluate_policy(policy, environment("logged", data=LOG.assign(action=LOG["action"].str.lower())))

    tables = (environment("scored", data=table, scores=[*order], features=["age"]) for order in ("AB", "BA"))
    np.testing.assert_array_equal(*(Policy.load(tmp_path / "policy.npz").play(other, 30) for other in tables))


def test_series_is_matched_to_the_log_by_index():
    choices = LOG.apply(choose_by_age, axis=1)
    shuffled = LOG.sample(frac=1, random_state=1)
    expected = pytest.approx(approximate_ips(choices))

    with pytest.raises(BadParameter, match="can be matched in two ways"):
        evaluate_policy(choices, shuffled)
    for policy in (choices[::-1], pd.get_dummies(choices)[::-1]):
        result = evaluate_policy(policy, shuffled)
        assert result.values["ips"].value == expected
        assert "matched to the log by index" in str(result)

    shifted = LOG.set_axis(LOG.index + 5)
    assert evaluate_policy(choices, shifted).values["ips"].value == expected  # the default index counts positions

    with pytest.raises(BadParameter, match="index of policy lacks the row 5 of the log"):
        evaluate_policy(choices.set_axis(LOG.index + 6), shifted)


def test_seed_fixes_a_random_reward_model():
    forest = pytest.importorskip("sklearn.ensemble").ExtraTreesRegressor(2, max_depth=2)

    first, second = (evaluate_policy(choose_by_age, LOG, model=forest, folds=2).value for _ in range(2))

    assert first == second


def test_numbered_arms_of_a_log_without_header_are_called_arms():
    assert format_arm_name("7", "1") == "arm 7"
    assert format_arm_name("7", "ad") == "ad 7"
    assert format_arm_name("red", "1") == "red"


def test_columns_without_names_are_refused_if_texts_and_numbers_have_other_orders():
    log = pd.DataFrame({"action": ["1", "10", "2"] * 40, "reward": [0, 1, 0] * 40, "propensity": 1 / 3})
    second = np.tile([0.0, 1.0, 0.0], (len(log), 1))

    with pytest.raises(BadParameter, match=r"order of texts or of numbers.*arms="):
        evaluate_policy(second, log)
    named = evaluate_policy(second, log, arms=["1", "10", "2"])
    numbered = evaluate_policy(second[:, [0, 2, 1]], log.astype({"action": int}))
    assert named.value.value == numbered.value.value == pytest.approx(1, abs=0.05)
