"""Warnings of columns that are misread: each comes once, stays with a run, and ends with its remedy."""

from __future__ import annotations

import ast
import json
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, abtest, agent, clicks, environment, evaluate_policy, predict, simulate
from bandits.environments.contextual._click_logs.clicks import read_click_log
from bandits.environments.contextual._click_logs.hashed_log import read_hashed_log
from bandits.environments.contextual._tables.data import load_labelled_data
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


@pytest.fixture(autouse=True)
def _forget_tables():
    for read in (read_click_log, read_hashed_log, load_labelled_data):
        read.cache_clear()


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


MISREAD = {
    "'outcome.clicked' is a feature": declare_outcomes,
    "'Result.clicked' is a feature": lambda: declare_log(["Result"], Result=OUTCOMES),
    "'context' holds JSON objects": lambda: declare_table(context=OBJECTS),
    "'payload' holds JSON objects": lambda: declare_log(payload=OBJECTS),
    "'tenure' has empty cells": lambda: declare_table(tenure=SPANS),
    "'time' mixes UTC offsets": lambda: declare_log(time=TIMES),
    "'visit.time' mixes UTC offsets": lambda: declare_log(["visit"], visit=[{"time": time} for time in TIMES]),
    "'source.campaign' has gaps": lambda: declare_table(["source.campaign"], source=as_records(CODES)),
}
READ_RIGHTLY = {
    "listed outcome": lambda: declare_outcomes(features=["Outcome.Clicked"]),
    "listed inner record": lambda: declare_outcomes(
        LOG.assign(outcome=[{"sold": sold, "history": {"clicks": i % 4}} for i, sold in enumerate(BOUGHT)]),
        features=["outcome.history"],
    ),
    "outcome left out": lambda: declare_outcomes(features=["age"]),
    "outcome of another record": lambda: declare_outcomes(
        LOG.assign(outcome=[{"sold": sold} for sold in BOUGHT], last_visit=OUTCOMES[::-1])
    ),
    "outcome beside a flat reward, left out": lambda: declare_log(["age"], outcome=OUTCOMES),
    "outcome beside a flat reward, listed": lambda: declare_log(["outcome.clicked"], outcome=OUTCOMES),
    "clicks of a history beside a flat reward": lambda: declare_log(history=OUTCOMES[::-1]),
    "outcome of a previous visit": lambda: declare_log(lastVisit=[{"outcome": x} for x in OUTCOMES[::-1]]),
    "constant JSON": lambda: declare_table(sdk=OBJECTS[0]),
    "JSON as categories": lambda: declare_table(["context"], context=OBJECTS),
    "unused JSON": lambda: declare_log(["age"], context=OBJECTS),
    "JSON that is left out": lambda: declare_log(payload=PAYLOADS),
    "listed JSON": lambda: declare_log(["age", "context"], context=OBJECTS),
    "sets in braces": lambda: declare_table(tags=["{}", "{a}", '{"a b"}'] * (N // 3)),
    "filled durations": lambda: declare_table(tenure=SPANS.fillna(SPANS.mean())),
    "unused durations": lambda: declare_table(features=["age"], tenure=SPANS),
    "unused offsets": lambda: declare_log(["age"], time=TIMES),
    "times as one number": lambda: declare_table(time=TIMES),
    "summer time": lambda: declare_log(
        time=pd.Series([datetime(2025, 1 + i % 12, 1, tzinfo=ZoneInfo("Europe/Paris")) for i in range(N)], dtype=object)
    ),
    "long codes without gaps": lambda: declare_table(["code"], code=[code or 7 for code in CODES]),
    "infinity with gaps": lambda: declare_table(["code"], code=[None, 1.0, np.inf] * (N // 3)),
    "short codes with gaps": lambda: declare_table(["code"], code=[code and code % 1000 for code in CODES]),
}


@pytest.mark.parametrize("text", MISREAD)
def test_warning_comes_once_and_stays_with_every_run(text):
    with pytest.warns(UserWarning, match=text) as caught:
        spec = MISREAD[text]()
        logs = [simulate(spec, "linucb_disjoint", horizon=5, replications=2) for _ in range(2)]

    assert len(caught) == 1
    assert all(text in " ".join(str(log).split()) for log in logs)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("case", READ_RIGHTLY)
def test_column_that_is_unused_or_read_rightly_gives_no_warning(case):
    assert list_sources(READ_RIGHTLY[case]())


@pytest.mark.parametrize("features", [None, "all", ["outcome"]])
@pytest.mark.parametrize("encoder", [None, "hashing"])
def test_nested_outcome_gives_a_warning_unless_the_field_is_listed(encoder, features):
    with pytest.warns(UserWarning, match="'outcome.clicked' is a feature") as caught:
        list_sources(declare_outcomes(encoder=encoder, features=features))

    assert len(caught) == 1


def test_json_that_leaves_a_log_without_features_gives_a_warning():
    with pytest.warns(UserWarning, match="'payload' holds JSON objects"):
        evaluate_policy("a", LOG.drop(columns="age").assign(payload=PAYLOADS))


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("analyse", [abtest, lambda log: evaluate_policy("a", log, features=[])])
def test_json_as_the_unit_of_a_design_gives_a_warning(analyse, is_nested):
    rng = np.random.default_rng(1)
    days = rng.integers(200, size=2000)
    arms = days % 2 if is_nested else rng.integers(2, size=2000)
    contexts = [json.dumps({"days": int(number)}) for number in days]
    log = pd.DataFrame({"context": contexts, "variant": np.where(arms, "a", "b"), "propensity": 0.5})

    with pytest.warns(UserWarning, match="'context' holds JSON objects") as caught:
        analyse(log.assign(converted=(rng.random(2000) < np.where(arms == (days > 100), 0.9, 0.1)).astype(int)))

    assert len(caught) == 1


@pytest.mark.filterwarnings("error")
def test_json_that_pairs_the_rows_gives_no_warning():
    test = pd.DataFrame({"request": np.repeat(PAYLOADS[: N // 2], 2), "variant": TABLE["plan"], "converted": BOUGHT})

    assert abtest(test).design["unit"] == "request"


def test_evaluation_warns_once_and_keeps_the_warning_in_every_result():
    with pytest.warns(UserWarning, match="'outcome.clicked' is a feature") as caught:
        results = [evaluate_policy(arm, NESTED_LOG, reward="outcome.sold") for arm in "ab"]

    assert len(caught) == 1
    assert all(f"Warning: {caught[0].message}." in result.remarks for result in results)


def test_replay_and_simulator_of_a_log_share_one_warning():
    with pytest.warns(UserWarning, match="'outcome.clicked' is a feature") as caught:
        clicks(pd.concat([NESTED_LOG] * 5), reward="outcome.sold", agents=[agent("ucb1")], replications=2)

    assert len(caught) == 1


def test_dicts_that_pandas_has_written_to_csv_give_a_warning(tmp_path):
    TABLE.assign(user=[*map(json.loads, OBJECTS)]).to_csv(tmp_path / "users.csv", index=False)

    with pytest.warns(UserWarning, match="'user' holds dicts .*ast.literal_eval"):
        list_sources(environment("classification", data=tmp_path / "users.csv", label="plan"))


@pytest.mark.parametrize("parse", [json.loads, ast.literal_eval])
def test_parsed_objects_give_their_fields(parse):
    records = pd.Series([None, *OBJECTS[1:]]).dropna().map(parse)

    assert {source.column for source in list_sources(declare_table(context=records))} == {"age", "context.level"}


def test_times_as_texts_keep_the_local_hour():
    problem = declare_log(["time"], time=[*map(str, TIMES)]).build(Streams(size=2)).problem

    assert problem.preparation().mean[0] == pytest.approx(np.sin(2 * np.pi * np.arange(8, 12) / 24).mean())


def test_long_codes_as_texts_stay_distinct():
    spec = declare_table(["source.campaign"], ["source"], source=as_records(code and str(code) for code in CODES))

    assert {source.key for source in list_sources(spec)} == {str(code or "") for code in CODES}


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

    assert "Left out: basket (empty in 1 row: name it in features to impute its mean), " in remark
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
