"""Preprocessing of raw rows in a policy: the same as for the training table."""

from __future__ import annotations

from datetime import datetime

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from bandits import Context, Policy, Problem, agent, environment
from bandits.applications.serving.rows import Rows
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.numerics.streams import Streams

LINUCB = agent("linucb_disjoint", alpha=0.4)


def make_visits(n=200):
    rng = np.random.default_rng(0)
    age = rng.integers(18, 80, n)
    return pd.DataFrame(
        {
            "age": age,
            "same": 7,
            "member": rng.choice(["yes", "no"], n),
            "device": rng.choice(["phone", "desk", None], n),
            "when": pd.Timestamp("2025-01-01") + pd.to_timedelta(rng.integers(0, 10**6, n), unit="min"),
            "text": [[0.5, *vector] for vector in rng.normal(0, 0.05, (n, 12)).tolist()],
            "young": 1 * (age < 49),
            "old": 1 * (age >= 49),
            "action": rng.integers(0, 2, n),
            "reward": rng.integers(0, 2, n),
        }
    )


@pytest.fixture(autouse=True)
def _file_of_visits(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    make_visits().to_parquet("visits.parquet")


def make_scored_problem(table="visits.parquet", features=("age",)):
    return environment("scored", data=table, scores=["young", "old"], features=features)


def make_log_problem(name):
    features = ["device", "same", "when", "age", "text"]
    return environment(name, data="visits.parquet", propensity="equal", features=features)


def read_prepared_context(policy, context, tmp_path):
    """The features that the agent was shown, which a file keeps until the reward comes."""
    policy.act(context)
    policy.save(tmp_path / "seen.npz")
    with np.load(tmp_path / "seen.npz") as file:
        return file["waiting/notes/0"][-1].ravel()


TABLES = {
    "classification": lambda: environment(
        "classification", data=make_visits()[["age", "same", "member", "old"]], label="old"
    ),
    "no intercept": lambda: environment(
        "classification", data=make_visits()[["age", "old"]], label="old", intercept=False
    ),
    "scored": lambda: make_scored_problem(features=["text", "same", "member", "age"]),
    "named twice": lambda: make_scored_problem(features=["age", "member", "age"]),
    "categories": lambda: environment(
        "classification",
        data=make_visits(),
        label="old",
        features=["device", "text", "age", "young"],
        categories=["age"],
    ),
    "logged": lambda: make_log_problem("logged"),
    "click_model": lambda: make_log_problem("click_model"),
}


@pytest.mark.parametrize("kind", TABLES)
def test_saved_policy_prepares_rows_as_the_simulation_does(kind, tmp_path):
    declared = TABLES[kind]()
    rows = make_visits().to_dict("records")
    Policy(LINUCB, declared).with_arms(3).save(tmp_path / "policy.npz")
    policy = Policy.load(tmp_path / "policy.npz")
    env = declared.build(Streams(0, 8))
    contexts = env.observe(1)

    for row, context in zip(getattr(env, "_replay", env).row, contexts.T, strict=True):
        np.testing.assert_allclose(read_prepared_context(policy, rows[row], tmp_path), context, rtol=1e-14)
        np.testing.assert_array_equal(read_prepared_context(policy, context, tmp_path), context)  # and no warning


def test_trained_policy_serves_rows_of_every_form():
    policy = Policy(LINUCB, make_scored_problem())
    policy.play(make_scored_problem(), 300)

    assert [policy.act({"Age ": age, "other": "x"}).arm for age in (20, 30, 70)] == [0, 0, 1]
    assert policy.probabilities({"age": 70}).tolist() == [0, 1]

    table = make_visits().query("age < 40 or age > 60").head(10)
    assert [policy.act(row).arm for _, row in table.iterrows()] == table["old"].tolist()
    assert [policy.act(row).arm for row in table.itertuples()] == table["old"].tolist()


def test_series_is_raw_or_prepared_according_to_the_index(tmp_path):
    policy = Policy(LINUCB, make_scored_problem())
    age = make_visits()["age"]

    assert read_prepared_context(policy, pd.Series([0.5, 1.0]), tmp_path).tolist() == [0.5, 1]
    raw = read_prepared_context(policy, pd.Series({"age": 20, "young": 1}), tmp_path)
    assert raw == pytest.approx([(20 - age.mean()) / age.std(ddof=0), 1])

    looks_prepared = read_prepared_context(policy, pd.Series({"age": 0.5, "young": 1}), tmp_path)
    assert looks_prepared == pytest.approx([(0.5 - age.mean()) / age.std(ddof=0), 1])


@pytest.mark.parametrize(
    ("features", "array", "reason"),
    [(["age"], [20, 1], "'age' is 20"), (["age"], [0.5, 0], "constant 1"), (["text"], [0.01] * 12 + [1], "as small")],
)
def test_array_on_another_scale_is_used_unchanged_and_warns_once(features, array, reason, tmp_path):
    policy = Policy(LINUCB, make_scored_problem(features=features))

    with pytest.warns(UserWarning, match=reason):
        assert read_prepared_context(policy, array, tmp_path).tolist() == array

    policy.act(array)  # a second warning would fail the test


@pytest.mark.parametrize("data", ["digits", "breast_cancer", "covertype_like"])
def test_prepared_rows_get_no_warning(data):
    declared = environment("classification", data=data)
    policy = Policy(agent("uniform"), declared)

    for context in declared.build(Streams(0, 500)).observe(1).T:
        policy.act(context)

    assert policy.t == 500


@pytest.mark.parametrize(
    ("cells", "message"),
    [
        ({"age": np.inf}, "'age' of the context must be a finite number"),
        ({"age": "1.250"}, "'age' of the context must be a finite number"),
        ({"text": [0.1] * 12}, "a list of 13"),
        ({"when": 20250101}, "must be a datetime"),
    ],
)
def test_bad_cell_is_refused(cells, message):
    policy = Policy(LINUCB, make_log_problem("logged"))

    with pytest.raises(BadParameter, match=message):
        policy.act(make_visits().iloc[0].to_dict() | cells)
    assert policy.t == 0


def test_missing_column_fails_new_category_warns_and_time_formats_agree(tmp_path):
    policy = Policy(LINUCB, make_log_problem("logged"))
    row = make_visits().iloc[0].to_dict()

    with pytest.raises(BadParameter, match="no column 'device'"):
        policy.act({"age": 20})
    with pytest.warns(UserWarning, match="'tablet', and counts as none of"):
        assert (read_prepared_context(policy, row | {"device": "tablet"}, tmp_path)[:3] == 0).all()

    times = datetime(2026, 3, 31, 14, 30), "2026-03-31T14:30+02:00", np.datetime64("2026-03-31T14:30")
    assert len({read_prepared_context(policy, row | {"when": time}, tmp_path).tobytes() for time in times}) == 1


def test_training_keeps_one_scale(tmp_path):
    policy = Policy(LINUCB, Problem(n_arms=2, reward_range=(0, 9), context=Context(n_features=2, per_arm=False)))

    with pytest.raises(BadParameter, match="no table"):
        policy.act({"age": 20})

    policy.play(make_scored_problem(), 300)
    older = make_scored_problem(make_visits().query("age >= 55"))  # by their own mean, half of them would look young
    assert policy.play(older, 100).mean() == 1
    assert [policy.act({"age": age}).arm for age in (30, 60)] == [0, 1]


def test_categories_of_another_table_are_matched_by_name():
    def make_problem(devices):
        rows = pd.DataFrame({"device": devices * 10})
        return environment("classification", data=rows.assign(y=rows["device"] == "phone"), label="y")

    policy = Policy(LINUCB, make_problem(["desk", "phone", "watch"]))
    policy.play(make_problem(["desk", "phone", "watch"]), 60)

    assert policy.play(make_problem(["phone", "watch"]), 20).mean() == 1


def test_table_may_rename_one_class_but_not_two():
    def make_problem(classes):
        return environment("classification", data=pd.DataFrame({"x": range(30), "y": classes * 10}), label="y")

    policy = Policy(LINUCB, make_problem(["ant", "bee", "cat"]))

    with pytest.warns(UserWarning, match="'cow' of .* is played as the policy's arm 'cat'"):
        policy.play(make_problem(["ant", "bee", "cow"]), 5)
    with pytest.raises(BadParameter, match="has the arm 'cow', which the policy lacks"):
        policy.play(make_problem(["ant", "cow", "dog"]), 5)


def test_table_that_keeps_the_labels_of_a_cell_together_is_refused():
    def make_problem(genres, **options):
        rows = pd.DataFrame({"genres": genres * 10, "y": ["a", "b"] * 20})
        return environment("classification", data=rows, label="y", **options)

    policy = Policy(LINUCB, make_problem(["comedy|drama", "drama|war", "comedy", "war"]))

    with pytest.raises(BadParameter, match="'genres' is split into labels in only one"):
        policy.play(make_problem(["comedy|drama", "war", "war", "war"], categories=["genres"]), 5)


def test_table_that_hashes_other_columns_is_refused():
    def make_problem(column):
        rows = pd.DataFrame({column: ["phone", "desk"] * 10, "y": ["a", "b"] * 10})
        return environment("classification", data=rows, label="y", encoder="hashing")

    policy = Policy(agent("hashed_ucb"), make_problem("device"))
    policy.play(make_problem("device"), 5)

    with pytest.raises(BadParameter, match="hashes 'gadget' as a category, but the policy hashes 'device'"):
        policy.play(make_problem("gadget"), 5)


def test_agent_can_ask_for_raw_columns():
    env = make_log_problem("click_model").build(Streams(0, 200))
    table = make_visits()
    context = env.observe(1)
    rows = table.iloc[env.row]

    assert env.problem.raw_column("age", context).tolist() == rows["age"].tolist()
    assert env.problem.raw_column("device", context).tolist() == rows["device"].fillna("").tolist()
    np.testing.assert_allclose(env.problem.raw_column("text", context).T, np.stack(rows["text"])[:, 1:], atol=1e-12)
    for name, message in (("when", "holds times"), ("height", "use one of device, when")):
        with pytest.raises(UnsupportedProblem, match=message):
            env.problem.raw_column(name, context)


def test_only_a_log_exports_bandit_feedback():
    assert make_log_problem("logged").bandit_feedback()["reward"].tolist() == make_visits()["reward"].tolist()

    with pytest.raises(BadParameter, match="no log to export"):
        make_scored_problem().bandit_feedback()


@pytest.mark.parametrize("kind", TABLES)
def test_many_rows_are_prepared_as_each_alone(kind):
    rows = Rows(Policy(LINUCB, TABLES[kind]()).problem)
    table = make_visits(20)
    records = table.to_dict("records")
    alone = np.stack([rows.context(row)[:, 0] for row in records])
    upper_case = table.rename(columns=str.upper)
    forms = table, upper_case, pa.table(table), records, upper_case.to_dict("records"), [*table.itertuples()]

    for given in (*forms, alone, alone.tolist(), pd.DataFrame(alone)):
        np.testing.assert_array_equal(rows.contexts(given), alone)

    assert rows.contexts([]).shape == (0, alone.shape[1])


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ([{"age": 20}, {"years": 3}], r"contexts\[1\] has no column 'age'"),
        (pd.DataFrame({"years": [3], "one": [1]}), "contexts have no column 'age'"),
        (pd.DataFrame({"age": [20, np.inf]}), "must be a finite number, got"),
        ([{"age": 20}, {"age": 1e12}], "beyond 1e"),
        ([[0.5, 1], [np.nan, 1]], "holds NaN"),
        ([0.5, 1], r"must have the shape \(2,\)"),
        ({"age": 20}, "must be a data frame, a list of rows or an array"),
    ],
)
def test_one_bad_row_among_many_is_refused(given, message):
    with pytest.raises(BadParameter, match=message):
        Rows(Policy(LINUCB, make_scored_problem()).problem).contexts(given)


def test_category_codes_match_as_text_or_number(tmp_path):
    (tmp_path / "codes.csv").write_text("postcode,kind\n01067,a\n80331,b\n01067,a\n")
    policy = Policy(LINUCB, environment("classification", data="codes.csv", label="kind", categories=["postcode"]))

    for code in ("01067", " 01067", 1067, 1067.0):
        assert read_prepared_context(policy, {"postcode": code}, tmp_path).tolist() == [1, 0, 1]

    assert read_prepared_context(policy, {"postcode": 80331}, tmp_path).tolist() == [0, 1, 1]
