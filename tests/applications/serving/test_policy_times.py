"""A policy converts times and durations to the unit of its table."""

from __future__ import annotations

import copy
import pickle
from datetime import date, datetime, timedelta, timezone
from datetime import time as clock

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

from bandits import Policy, environment, evaluate_policy
from bandits.applications.serving.file import read_policy_file, write_policy_file
from bandits.errors import BadParameter

N = 60
DAYS = pd.Series(pd.date_range("2024-01-01", periods=N, freq="3D", unit="s"))
SPANS = DAYS - DAYS[0]
PLANS = ["early"] * (N // 2) + ["late"] * (N // 2)
APRIL_FIRST = 1_711_929_600  # 2024-04-01 in Unix time
PER_SECOND = {"s": 1, "ms": 10**3, "us": 10**6, "ns": 10**9}


def declare(column, **options):
    return environment("classification", data=pd.DataFrame({"joined": column, "plan": PLANS}), label="plan", **options)


def train(column, name="linucb_disjoint", **options):
    policy = Policy(name, declare(column, **options))
    policy.play(declare(column, **options), 40)
    return policy


def estimate(policy, cell):
    return policy.estimates({"joined": cell}).tolist()


@pytest.mark.parametrize("unit", PER_SECOND)
def test_loaded_policy_takes_every_form_of_a_time(tmp_path, unit):
    train(DAYS.dt.as_unit(unit)).save(tmp_path / "policy.npz")
    policy = Policy.load(tmp_path / "policy.npz")
    texts = "2024-04-01", " 2024-04-01 00:00", "2024-04-01T02:00+02:00"
    times = date(2024, 4, 1), datetime(2024, 4, 1), np.datetime64("2024-04-01"), pd.Timestamp("2024-04-01", tz="UTC")

    expected = estimate(policy, APRIL_FIRST * PER_SECOND[unit])

    assert [estimate(policy, cell) for cell in (*texts, *times)] == [expected] * 7
    assert estimate(policy, "2024-04-02") != expected


@pytest.mark.parametrize("dtype", ["timedelta64[s]", "timedelta64[ns]"])
def test_policy_takes_durations(dtype):
    policy = train(SPANS.astype(dtype))

    expected = estimate(policy, 7 * 86_400 * PER_SECOND[np.datetime_data(dtype)[0]])

    assert estimate(policy, timedelta(weeks=1)) == estimate(policy, np.timedelta64(7, "D")) == expected


@pytest.mark.parametrize("name", ["linucb_disjoint", "hashed_ucb"])
def test_batches_take_times_in_another_unit(name):
    numbers = pd.DataFrame({"joined": DAYS.dt.as_unit("ms").astype("int64")})
    results = []
    for rows in (numbers, pa.table({"joined": DAYS.dt.date}), [{"joined": str(day)} for day in DAYS]):
        policy = Policy(name, declare(DAYS.dt.as_unit("ms")))
        policy.learn(rows, PLANS, np.ones(N))
        results.append((policy.estimates_many(rows).tolist(), policy.act_many(rows).arm.tolist()))

    assert results[0] == results[1] == results[2]


@pytest.mark.parametrize("name", ["linucb_disjoint", "hashed_ucb"])
@pytest.mark.parametrize(("own", "other"), [(DAYS.astype(str), DAYS.dt.date), (SPANS, SPANS.dt.as_unit("ns"))])
def test_play_converts_another_table_to_the_unit_of_the_policy(name, own, other):
    policies = train(own, name), train(own, name)

    assert policies[0].play(declare(other), 40).tolist() == policies[1].play(declare(own), 40).tolist()
    np.testing.assert_allclose(*(estimate(policy, other[7]) for policy in policies))


@pytest.mark.filterwarnings("ignore:.*has empty cells")
def test_play_keeps_the_number_of_an_empty_time():
    days = DAYS.where(DAYS.index % 5 > 0)
    policies = train(days.dt.as_unit("us")), train(days.dt.as_unit("us"))

    policies[0].play(declare(days), 40)
    policies[1].play(declare(days.dt.as_unit("us")), 40)

    np.testing.assert_allclose(*(estimate(policy, DAYS[7]) for policy in policies), atol=1e-3)


@pytest.mark.parametrize("form", ["csv", "frame"])
def test_evaluation_converts_the_times_of_a_log(tmp_path, form):
    hours = DAYS[0] + SPANS / 72
    policy = train(hours.dt.as_unit("ms"))
    local = [hour.tz_localize("UTC").astimezone(timezone(timedelta(hours=9))).to_pydatetime() for hour in hours]
    log = pd.DataFrame({"joined": pd.Series(local, dtype=object), "action": ["early", "late"] * (N // 2)})
    log = log.assign(propensity=0.5, reward=1 * (log["action"] == PLANS))
    log.to_csv(tmp_path / "log.csv", index=False)
    arms = policy.probabilities_many([{"joined": hour} for hour in hours])
    expected = 2 * np.mean(arms[np.arange(N), np.arange(N) % 2] * log["reward"])

    result = evaluate_policy(policy, log if form == "frame" else tmp_path / "log.csv", features=[])

    assert result.values["ips"].value == pytest.approx(expected)


def test_users_and_items_of_ratings_keep_their_units(tmp_path):
    rows = [(user, item, DAYS[user], SPANS[item], (user + item) % 5) for user in range(6) for item in range(3)]
    frame = pd.DataFrame(rows, columns=["user", "item", "joined", "age", "stars"])
    frame = frame.astype({"joined": "datetime64[ms]", "age": "timedelta64[s]"})
    roles = {"user": "user", "item": "item", "rating": "stars", "features": ["joined"], "item_features": ["age"]}
    ratings = environment("scored", data=frame, **roles)
    policy = Policy("linucb", ratings)
    policy.play(ratings, 20)
    policy.save(tmp_path / "policy.npz")

    estimates = Policy.load(tmp_path / "policy.npz").estimates(({"joined": "2024-04-01"}, frame[["age"]][:3]))

    np.testing.assert_allclose(estimates, policy.estimates({"joined": 1000 * APRIL_FIRST}))


def test_empty_time_counts_as_the_mean():
    policy = train(DAYS)

    with pytest.warns(UserWarning, match="table's mean"):
        assert estimate(policy, pd.NaT) == estimate(policy, "") == estimate(policy, DAYS.mean())


@pytest.mark.parametrize(
    ("column", "cell", "expected"),
    [
        (DAYS, "1/4/2024", "a datetime"),
        (DAYS, "2024-02-30", "a datetime"),
        (DAYS, timedelta(1), "a datetime"),
        (SPANS, "2024-04-01", "a timedelta"),
    ],
)
def test_cell_of_another_kind_is_refused(column, cell, expected):
    with pytest.raises(BadParameter, match=f"column 'joined' of the context must be {expected}"):
        Policy("linucb_disjoint", declare(column)).act({"joined": cell})


def test_policy_without_a_recorded_unit_takes_only_numbers(tmp_path):
    path = tmp_path / "policy.npz"
    policy = train(DAYS)
    policy.save(path)
    metadata, arrays = read_policy_file(path)
    del metadata["problem"]["preparation"]["time_units"]
    write_policy_file(path, metadata, arrays)

    older = Policy.load(path)

    assert estimate(older, APRIL_FIRST) == estimate(policy, "2024-04-01")
    with pytest.raises(BadParameter, match="train it again"):
        older.act({"joined": "2024-04-01"})


def test_preparation_that_was_pickled_without_units_loads():
    preparation = train(DAYS).problem.preparation()
    older = copy.copy(preparation)
    del vars(older)["time_units"]

    assert pickle.loads(pickle.dumps(older)).time_units == {}


@pytest.mark.parametrize("form", ["%H:%M", "%I:%M:%S %p", None])
def test_clock_times_are_durations_since_midnight(form):
    spans = pd.Series(pd.timedelta_range("8h", periods=N, freq="11min"))
    times = DAYS[0] + spans
    policy = train(times.dt.time if form is None else times.dt.strftime(form))

    expected = estimate(train(spans), timedelta(hours=13, minutes=8))
    for cell in "13:08", "1:08 pm", clock(13, 8):
        assert estimate(policy, cell) == pytest.approx(expected)
    with pytest.raises(BadParameter, match="a clock time"):
        estimate(policy, "2024-04-01 13:08")
