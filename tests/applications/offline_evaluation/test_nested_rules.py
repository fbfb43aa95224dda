"""A rule reads the nested records of a log as they were written."""

from __future__ import annotations

import copy
import json
import pickle
import warnings

import numpy as np
import pandas as pd
import pytest

from bandits import environment, evaluate_policy
from bandits.errors import BadParameter

N = 60
LONG_CODE = 1_500_000_000_000_000_001


def make_event(i):
    context = {"home": {"town": ["Graz", "Linz", "Wels"][i % 3]}} | ({"age": 20 + i} if i % 7 else {})
    event = {"context": context, "action": "ab"[i % 2], "propensity": 0.5, "outcome": {"paid": i % 5 // 3, "page": 1}}
    return event | ({"user": {"level": i % 4}} if i % 3 else {})


EVENTS = [*map(make_event, range(N))]


FORMS = ["frame", "parquet", "jsonl", "json", "concatenated"]


def write_log(events, form, folder):
    path = folder / f"log.{form}"
    if form == "frame":
        return pd.DataFrame(events)
    if form == "parquet":
        pd.DataFrame(events).to_parquet(path)
    elif form == "json":
        path.write_text(json.dumps(events))
    else:
        path.write_text(("\n" if form == "jsonl" else "").join(map(json.dumps, events)))
    return path


@pytest.fixture(params=FORMS)
def log(request, tmp_path):
    return write_log(EVENTS, request.param, tmp_path)


def collect_rows(log, reward="outcome.paid"):
    rows = []
    evaluate_policy(lambda row: rows.append(row) or "a", log, reward=reward)
    return rows


def test_rule_on_records_has_the_estimate_by_hand(log):
    def choose(row):
        return "a" if "user" in row and (row.get("context", {}).get("age") or 0) > 40 else "b"

    expected = np.mean([2 * event["outcome"]["paid"] * (choose(event) == event["action"]) for event in EVENTS])

    assert evaluate_policy(choose, log, reward="outcome.paid").values["ips"].value == pytest.approx(expected)


def test_records_can_be_looked_up_but_are_no_keys(log):
    for row, event in zip(collect_rows(log), EVENTS, strict=True):
        assert row["context"].get("age") == event["context"].get("age")
        assert row["context.home"] == event["context"]["home"]
        assert row["user"] == row.get("user") == event.get("user")
        assert ("user" in row) == ("user" in event)
        assert {*row} == {"context.home.town", "context.age", "user.level", "outcome.page"}


@pytest.mark.parametrize("reward", ["outcome.paid", "Outcome_Paid"])
def test_record_lacks_the_reward(log, reward):
    row = collect_rows(log, reward)[0]

    assert row["outcome"] == {"page": 1}
    with pytest.raises(BadParameter, match="only what was known before the choice"):
        row["action"]


@pytest.mark.parametrize("form", sorted({*FORMS} - {"parquet"}))
def test_records_keep_their_values(tmp_path, form):
    sources = [{"campaign": LONG_CODE}, {}, {"campaign": None}, None] * (N // 4)
    events = [event | {"source": source} for event, source in zip(EVENTS, sources, strict=True)]

    assert [row["source"] for row in collect_rows(write_log(events, form, tmp_path))] == sources


@pytest.mark.parametrize("form", FORMS)
def test_records_keep_empty_fields_and_keys_with_dots(tmp_path, form):
    visits = [{"shop.com": i % 2, "last": "}{" if i % 4 else None} for i in range(N)]
    events = [event | {"visits": cell} for event, cell in zip(EVENTS, visits, strict=True)]

    rows = collect_rows(write_log([*events[:9], {}, *events[9:]], form, tmp_path))

    assert [row["visits"] for row in rows] == visits


@pytest.mark.parametrize("form", ["frame", "json", "jsonl"])
def test_column_of_texts_and_records_has_only_its_texts(tmp_path, form):
    events = [{"user": "guest"} | event for event in EVENTS]

    guest, member, *_ = collect_rows(write_log(events, form, tmp_path))

    assert guest["user"] == "guest"
    assert pd.isna(member["user"])
    assert member["user.level"] == 1


def test_field_that_a_rule_removes_is_gone(log):
    row = collect_rows(log)[1]

    del row["user.level"]

    assert row.get("user.level", 0) == 0


def test_null_line_is_an_empty_row(tmp_path):
    rows = collect_rows(write_log([*EVENTS[:9], None, *EVENTS[9:]], "jsonl", tmp_path))

    assert [row["context"] for row in rows] == [event["context"] for event in EVENTS]


@pytest.mark.filterwarnings("error")
def test_declared_file_with_flat_columns_gives_no_warning(tmp_path):
    pd.json_normalize(EVENTS).to_csv(tmp_path / "log.csv", index=False)

    row = collect_rows(environment("logged", data=tmp_path / "log.csv", reward="outcome.paid"))[1]

    assert row.get("user", row["user.level"]) == 1


def test_rule_that_misses_a_record_of_a_declared_frame_is_refused():
    declared = environment("logged", data=pd.DataFrame(EVENTS), reward="outcome.paid")
    with warnings.catch_warnings(action="error"):
        evaluate_policy(lambda row: "ab"[row.get("user.level", 0) > 1], declared)

    with pytest.raises(BadParameter, match="looks up the record 'user'"):
        evaluate_policy(lambda row: "ab"[row.get("user", {}).get("level", 0) > 1], declared)


@pytest.mark.parametrize("form", ["frame", "csv", "json", "jsonl"])
def test_flat_column_with_a_dot_is_no_record(tmp_path, form):
    log = pd.json_normalize(EVENTS)
    log.to_csv(tmp_path / "csv", index=False)
    log.to_json(tmp_path / "json", orient="records")
    log.to_json(tmp_path / "jsonl", orient="records", lines=True)

    row = collect_rows(log if form == "frame" else tmp_path / form)[1]

    assert "user" not in row
    assert row.get("user", row["user.level"]) == 1


def test_every_warning_of_a_rule_is_shown():
    def choose(row):
        warnings.warn(f"no tariff for level {row['user.level']}", stacklevel=1)
        return "a"

    with pytest.warns(UserWarning, match="no tariff") as caught:
        evaluate_policy(choose, pd.DataFrame(EVENTS), reward="outcome.paid")

    assert len(caught) == N


def test_word_with_a_dot_is_no_record(tmp_path):
    path = tmp_path / "log.vw"
    path.write_text("".join(f"{1 + i % 2}:{i % 3 // 2}:0.5 | {'shop.com' if i % 5 else 'news'}\n" for i in range(N)))
    seen = []

    evaluate_policy(lambda row: seen.append(("shop.com" in row, "shop" in row)) or 1, path)

    assert {*seen} == {(True, False)}


def test_record_with_a_dot_in_its_name_lacks_the_reward():
    log = pd.DataFrame(EVENTS).rename(columns={"outcome": "event.outcome"})
    log[0.5] = 1  # a dot in a name that is no text

    row = collect_rows(log, "event.outcome.paid")[0]

    assert row["event.outcome"] == {"page": 1}
    assert row.get("event.outcome.paid") is None


def test_rule_without_records_does_not_read_them(log, monkeypatch):
    monkeypatch.delattr("bandits.applications.offline_evaluation.records.read_nested_columns")

    for row in collect_rows(log):
        assert row["context.home.town"]
        assert row.get("context.absent", 7) == row.get("absent", 7) == 7
        assert 5 not in row


@pytest.mark.parametrize("form", sorted({*FORMS} - {"parquet"}))
def test_record_that_never_has_a_field_is_found(tmp_path, form):
    events = [event | {"offer": {}} if i % 2 else event for i, event in enumerate(EVENTS)]

    assert ["offer" in row for row in collect_rows(write_log(events, form, tmp_path))] == [False, True] * (N // 2)


def test_field_that_is_always_empty_keeps_its_record(tmp_path):
    row = collect_rows(write_log([event | {"offer": {"code": None}} for event in EVENTS], "jsonl", tmp_path))[0]

    assert row.get("offer") == {"code": None}


def test_record_has_the_numbers_that_python_spells_otherwise(tmp_path):
    path = write_log(
        [event | {"visit": {"gap": i + 0.5, "note": 'a "Inf"'}} for i, event in enumerate(EVENTS)], "jsonl", tmp_path
    )
    path.write_text(path.read_text().replace(" 1.5,", " Inf,").replace(" 2.5,", " -Inf,").replace(" 3.5,", " -NaN,"))
    visits = []

    evaluate_policy(lambda row: visits.append(row["visit"]) or "a", path, reward="outcome.paid", features=[])

    np.testing.assert_equal([visit["gap"] for visit in visits[:4]], [0.5, np.inf, -np.inf, np.nan])
    assert {visit["note"] for visit in visits} == {'a "Inf"'}


def test_copy_of_a_row_has_its_records(log):
    assert copy.deepcopy(collect_rows(log)[1])["user"] == {"level": 1}


def test_pickled_row_keeps_its_records(log):
    row = collect_rows(log)[0]

    assert pickle.loads(pickle.dumps(row)).get("context") == row["context"]


@pytest.mark.parametrize("is_file", [False, True])
def test_kept_rows_have_their_records_after_a_change_of_the_log(is_file, tmp_path):
    frame = pd.DataFrame([{"context": {"age": i}, "action": "AB"[i % 2], "reward": i % 3 // 2} for i in range(N)])
    frame["propensity"] = 0.5
    frame.to_json(file := tmp_path / "log.jsonl", orient="records", lines=True)
    rows = []
    evaluate_policy(lambda row: rows.append(row) or "A", file if is_file else frame)

    frame["context"] = frame["context"].to_numpy()[::-1]
    file.unlink()

    assert [row["context"]["age"] for row in rows] == list(range(N))


def test_gap_among_long_codes_is_nan_as_among_other_numbers(tmp_path):
    codes = [None if i == 3 else LONG_CODE + i % 5 for i in range(5 * N)]
    events = (
        {"shop": code, "action": "ab"[i % 2], "propensity": 0.5, "reward": i % 3 // 2} for i, code in enumerate(codes)
    )
    (tmp_path / "log.jsonl").write_text("\n".join(map(json.dumps, events)))
    seen = []

    with warnings.catch_warnings(action="error", category=RuntimeWarning):
        evaluate_policy(lambda row: seen.append(row["shop"]) or "a", tmp_path / "log.jsonl")

    assert np.isnan(seen[3])
    assert seen[4 : len(codes)] == codes[4:]
