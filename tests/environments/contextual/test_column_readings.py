"""Columns keep their information as features: records, gaps, local hours, long ids and spellings."""

from __future__ import annotations

import json
from datetime import datetime, timedelta, timezone

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

from bandits import Policy, Streams, abtest, agent, environment, evaluate_policy, predict
from bandits.applications.serving.rows import Rows
from bandits.errors import BadParameter

N = 240
RNG = np.random.default_rng(0)
AGES = RNG.integers(20, 24, N)
BOUGHT = RNG.integers(0, 2, N)
LOG = pd.DataFrame({"age": AGES, "action": RNG.choice(["a", "b"], N), "propensity": 0.5, "reward": BOUGHT})
TABLE = pd.DataFrame({"age": AGES, "plan": ["a", "b"] * (N // 2)})

OUTCOMES = [{"sold": int(sold), "clicked": int(sold or i % 3 == 0)} for i, sold in enumerate(BOUGHT)]
NESTED_LOG = LOG.drop(columns="reward").assign(outcome=OUTCOMES)
OBJECTS = [json.dumps({"level": i % 3}) for i in range(N)]
PAYLOADS = [f'{{"id" : {i}}}' for i in range(N)]
SPANS = pd.Series(pd.to_timedelta(range(N), unit="D")).shift(1)
CODES = [1_500_000_000_000_000_001 + i % 4 if i % 5 else None for i in range(N)]
TIMES = [datetime(2025, 5, 1 + i % 9, 8 + i % 4, tzinfo=timezone(timedelta(hours=i % 3))) for i in range(N)]


def declare_table(categories=(), features=(), **columns):
    data = TABLE.assign(**columns)
    return environment("classification", data=data, label="plan", categories=categories, features=features)


def declare_log(features=None, **columns):
    return environment("logged", data=LOG.assign(**columns), features=features)


def declare_outcomes(data=NESTED_LOG, **options):
    return environment("logged", data=data, reward="outcome.sold", **options)


def as_records(codes):
    return [{} if code is None else {"campaign": code} for code in codes]


def list_sources(spec):
    return spec.build(Streams(size=2)).problem.preparation().sources


def list_columns(spec):
    preparation = spec.build(Streams(size=2)).problem.preparation()
    return {source.column for source in preparation.sources} | preparation.hashed.keys()


def observe(spec):
    return spec.build(Streams(size=60)).observe(1)


@pytest.mark.parametrize("features", [None, "all", ["age", "outcome"]])
@pytest.mark.parametrize("encoder", [None, "hashing"])
def test_fields_of_an_outcome_are_no_features(encoder, features):
    outcomes = [{**outcome, "seconds": i % 7} for i, outcome in enumerate(OUTCOMES)]

    assert list_columns(declare_outcomes(NESTED_LOG.assign(outcome=outcomes), encoder=encoder, features=features)) == {
        "age"
    }
    assert list_columns(declare_log(Result=[*map(json.dumps, OUTCOMES)])) == {"age"}


def test_listed_outcomes_and_earlier_outcomes_are_features():
    earlier = OUTCOMES[::-1]

    assert list_columns(declare_outcomes(features=["Outcome.Clicked"])) == {"outcome.clicked"}
    assert "history.clicked" in list_columns(declare_log(history=earlier))
    assert "last.outcome.clicked" in list_columns(declare_log(last=[{"outcome": x} for x in earlier]))


@pytest.mark.parametrize("write", [json.dumps, repr])
@pytest.mark.parametrize("declare", [declare_table, declare_log])
def test_records_as_texts_give_the_features_of_the_records(declare, write):
    records = [None, *({"level": i % 3, "home": {"town": "pq"[i % 2], "is_new": i % 5 == 0}} for i in range(1, N))]
    texts = [record and write(record) for record in records]
    spec = declare(context=texts)
    rows = Rows(spec.build(Streams(size=2)).problem)

    np.testing.assert_array_equal(observe(spec), observe(declare(context=records)))
    assert list_columns(declare(features=["context.level"], context=texts)) == {"context.level"}
    expected = rows.contexts([{"age": 20, "context": records[1]}])
    for requests in ([{"age": 20, "context": texts[1]}], pd.DataFrame({"age": [20], "context": [texts[1]]})):
        np.testing.assert_array_equal(rows.contexts(requests), expected)


def test_json_in_another_role_stays_text():
    arms = [json.dumps({"colour": action}) for action in LOG["action"]]

    assert list_columns(declare_table(["context"], context=OBJECTS)) == {"age", "context"}
    assert list_columns(declare_table(tags=["{}", "{a}", '{"a b"}'] * (N // 3))) == {"age", "tags"}
    assert declare_log(action=arms).build(Streams(size=2)).problem.arm_names == tuple(sorted(set(arms)))


@pytest.mark.parametrize("analyse", [abtest, lambda log: evaluate_policy("a", log, features=[])])
def test_json_contexts_are_no_units_of_a_design(analyse):
    rng = np.random.default_rng(1)
    days = rng.integers(200, size=2000)
    arms = rng.integers(2, size=2000)
    log = pd.DataFrame({"variant": np.where(arms, "a", "b"), "propensity": 0.5})
    log["converted"] = (rng.random(2000) < np.where(arms == (days > 100), 0.9, 0.1)).astype(int)

    result = analyse(log.assign(context=[json.dumps({"days": int(number)}) for number in days]))

    assert str(result) == str(analyse(log.assign(**{"context.days": days})))


def test_empty_duration_is_a_missing_number():
    np.testing.assert_allclose(
        observe(declare_table(tenure=SPANS)), observe(declare_table(tenure=SPANS.dt.days)), atol=1e-9
    )


@pytest.mark.parametrize("write", [str, lambda time: time])
def test_times_keep_the_local_hour_beside_gaps_and_other_offsets(write):
    times = pd.Series([None, *map(write, TIMES[1:])], dtype=object)
    world = declare_log(["time"], time=times).build(Streams(size=2))
    waves = np.array([0, *(np.sin(2 * np.pi * time.hour / 24) for time in TIMES[1:])])

    contexts = world.bandit_feedback()["context"]

    np.testing.assert_allclose(contexts[:, 0], (waves - waves.mean()) / waves.std())
    np.testing.assert_allclose(Rows(world.problem).contexts(times.to_frame("time")), contexts)


@pytest.mark.parametrize("form", ["csv", "json", "jsonl", "parquet", "arrow", "records"])
def test_long_codes_beside_gaps_stay_distinct(tmp_path, form):
    table = pa.table({"source.campaign": CODES, "plan": TABLE["plan"]})
    data = tmp_path / f"table.{form}"
    if form == "parquet":
        pq.write_table(table, data)
    elif form == "csv":
        table.to_pandas(integer_object_nulls=True).to_csv(data, index=False)
    elif "json" in form:
        data.write_text("\n".join(map(json.dumps, [table.to_pylist()] if form == "json" else table.to_pylist())))
    else:
        data = table if form == "arrow" else TABLE[["plan"]].assign(source=as_records(CODES))

    spec = environment("classification", data=data, label="plan", categories=["source.campaign"])

    assert {source.key for source in list_sources(spec)} == {str(code or "") for code in CODES}


@pytest.mark.parametrize("spelling", ["NORTH", "north.", "\uff4eorth"])
@pytest.mark.parametrize("declare", [declare_table, declare_log])
def test_spellings_of_a_word_are_one_category(declare, spelling):
    regions = ["north", "south", "a", "A"] * (N // 4)
    spec = declare(region=[spelling, *regions[1:]])
    rows = Rows(spec.build(Streams(size=2)).problem)

    np.testing.assert_array_equal(observe(spec), observe(declare(region=regions)))
    assert {source.key for source in list_sources(spec)} == {0, *regions}
    np.testing.assert_array_equal(*(rows.context({"age": 20, "region": word}) for word in (spelling, "north")))


def test_spellings_of_a_word_are_one_class():
    spec = declare_table(plan=["BASIC", *(["family", "basic"] * N)[: N - 1]])

    assert spec.build(Streams(size=2)).problem.arm_names == ("basic", "family")


@pytest.mark.parametrize("declare", [declare_table, declare_log])
def test_frequent_codes_that_differ_in_case_are_different_categories(declare):
    spec = declare(genotype=["AA", "Aa", "aa"] * (N // 3))

    assert {source.key for source in list_sources(spec)} == {0, "AA", "Aa", "aa"}


def test_frequent_classes_that_differ_in_case_are_refused():
    with pytest.raises(BadParameter, match="'II' and 'ii', which may be one class or two"):
        list_sources(declare_table(plan=["II", "ii", "V"] * (N // 3)))


def test_arms_that_differ_in_case_are_different_arms():
    log = pd.DataFrame({"action": ["BUY NOW", "Buy now", "Order"] * 20, "reward": [0, 1] * 30})
    spec = environment("logged", data=log, propensity="shares")

    assert spec.build(Streams(size=2)).problem.arm_names == ("BUY NOW", "Buy now", "Order")


def test_policy_plays_other_tables_by_the_names_of_their_columns():
    table = TABLE.assign(income=np.arange(N) % 7 / 2, region=["north", "south", "west"] * (N // 3))
    respelt = table.iloc[:, ::-1].assign(region=table["region"].str.upper()).rename(columns={"age": "Age"})

    def train(other):
        policy = Policy(agent("linucb_disjoint"), environment("classification", data=table, label="plan"))
        policy.play(environment("classification", data=table, label="plan"), 5)
        return policy.play(environment("classification", data=other, label="plan"), 60).tolist()

    assert train(respelt) == train(table)
    with pytest.raises(BadParameter, match="lacks the policy's feature 'income'"):
        train(table.rename(columns={"income": "size"}))


def test_shuffled_features_beside_unshuffled_labels_are_refused():
    data = TABLE[["age"]].sample(frac=1, random_state=0), TABLE["plan"]

    with pytest.raises(BadParameter, match=r"y and X have the index .* in different orders"):
        list_sources(environment("classification", data=data))


@pytest.mark.parametrize("name", ["reward_sequence", "arms"])
def test_dates_and_remarks_beside_rewards_are_no_arms(tmp_path, name):
    rewards = pd.DataFrame(RNG.random((30, 2)).round(3), columns=["north", "south"])
    saved = rewards.assign(remark=["rain", *[None] * 29]).set_axis(pd.date_range("2026-01-01", periods=30))
    saved.to_csv(tmp_path / "saved.csv")

    assert environment(name, data=tmp_path / "saved.csv").build(Streams(size=2)).problem.arm_names == ("north", "south")
    with pytest.raises(BadParameter, match="If each row names its arm"):
        environment(name, data=rewards.assign(variant=["a", "b"] * 15)).build(Streams(size=2))


@pytest.mark.parametrize("has_id", [False, True])
def test_predict_names_the_argument_that_uses_dates(tmp_path, has_id):
    table = pd.DataFrame({"day": pd.date_range("2025-01-01", periods=60), "level": np.arange(60.0) ** 2})
    table.to_csv(tmp_path / "levels.csv", index=has_id, index_label="id")

    with pytest.raises(BadParameter, match=r"--features day \(in Python features=\['day'\]\)"):
        predict(tmp_path / "levels.csv", label="level")

    result = predict(tmp_path / "levels.csv", label="level", features=["day"], degree=2)
    np.testing.assert_allclose(result.predicted, table["level"], atol=1e-6)


def test_evaluation_names_the_columns_that_it_leaves_out():
    log = LOG.assign(basket=[np.nan, *range(1, N)], **{f"constant {i}": 1 for i in range(5)})

    remark = evaluate_policy("a", log).remarks[-1]

    assert "Left out: basket (another number in every row, as an id has), " in remark
    assert remark.endswith("and constant 4 (always the same).")
    assert evaluate_policy("a", log, features=["age", "basket"]).remarks[-1].endswith("model: age and basket.")


def test_note_says_what_a_guessed_propensity_is():
    remarks = evaluate_policy("a", LOG.rename(columns={"propensity": "pscore"})).remarks

    assert "the table: 'pscore' is the probability of the arm shown." in remarks


def test_frame_that_repeats_a_name_is_refused_with_a_remedy():
    frame = pd.concat([LOG[["age"]], LOG], axis=1)

    with pytest.raises(BadParameter, match=r"several columns called 'age'.*frame.loc\[:, ~frame.columns.duplicated"):
        evaluate_policy("a", frame)

    assert evaluate_policy("a", frame.loc[:, ~frame.columns.duplicated()]) == evaluate_policy("a", LOG)


def test_scored_asks_for_a_frame_in_place_of_arrays():
    x, y = AGES[:, None], np.eye(2)[BOUGHT]

    with pytest.raises(BadParameter, match="put X and Y into one data frame"):
        list_sources(environment("scored", data=(x, y)))

    frame = pd.DataFrame(np.hstack([x, y]), columns=["age", "no", "yes"])
    spec = environment("scored", data=frame, features=["age"], scores=["no", "yes"])
    assert spec.build(Streams(size=2)).problem.arm_names == ("no", "yes")
