"""A rule reads the nested records of a log as they were written."""

from __future__ import annotations

import json
import warnings

import numpy as np
import pandas as pd
import pytest

from bandits import evaluate_policy
from bandits.errors import BadParameter

N = 60
LONG_CODE = 1_500_000_000_000_000_001


def make_event(i):
    context = {"home": {"town": ["Graz", "Linz", "Wels"][i % 3]}} | ({"age": 20 + i} if i % 7 else {})
    event = {"context": context, "action": "ab"[i % 2], "propensity": 0.5, "outcome": {"paid": i % 5 // 3, "page": 1}}
    return event | ({"user": {"level": i % 4}} if i % 3 else {})


EVENTS = [*map(make_event, range(N))]


@pytest.fixture(params=["frame", "parquet", "jsonl", "json"])
def log(request, tmp_path):
    path = tmp_path / f"log.{request.param}"
    if request.param == "frame":
        return pd.DataFrame(EVENTS)
    if request.param == "parquet":
        pd.DataFrame(EVENTS).to_parquet(path)
    else:
        path.write_text(json.dumps(EVENTS) if request.param == "json" else "\n".join(map(json.dumps, EVENTS)))
    return path


def collect_rows(log, reward="outcome.paid"):
    rows = []
    evaluate_policy(lambda row: rows.append(row) or "a", log, reward=reward)
    return rows


def test_rule_on_records_has_the_estimate_by_hand(log):
    def choose(row):
        return "a" if "user" in row and row.get("context", {}).get("age", 0) > 40 else "b"

    expected = np.mean([2 * event["outcome"]["paid"] * (choose(event) == event["action"]) for event in EVENTS])

    assert evaluate_policy(choose, log, reward="outcome.paid").values["ips"].value == pytest.approx(expected)


def test_records_can_be_looked_up_but_are_no_keys(log):
    for row, event in zip(collect_rows(log), EVENTS, strict=True):
        assert row["context"] == event["context"]
        assert row["context.home"] == event["context"]["home"]
        assert row["user"] == row.get("user") == event.get("user")
        assert ("user" in row) == ("user" in event)
        assert {*row} == {"context.home.town", "context.age", "user.level", "outcome.page"}


@pytest.mark.parametrize("reward", ["outcome.paid", "Outcome_Paid"])
def test_record_lacks_the_reward(reward):
    row = collect_rows(pd.DataFrame(EVENTS), reward)[0]

    assert row["outcome"] == {"page": 1}
    with pytest.raises(BadParameter, match="only what was known before the choice"):
        row["action"]


def test_records_of_a_data_frame_keep_their_values():
    sources = [{"campaign": LONG_CODE}, {}, {"campaign": None}, "direct"] * (N // 4)

    assert [row["source"] for row in collect_rows(pd.DataFrame(EVENTS).assign(source=sources))] == sources


@pytest.mark.parametrize("form", ["frame", "csv", "json", "jsonl"])
def test_flat_column_with_a_dot_is_no_record(tmp_path, form):
    log = pd.json_normalize(EVENTS)
    log.to_csv(tmp_path / "csv", index=False)
    log.to_json(tmp_path / "json", orient="records")
    log.to_json(tmp_path / "jsonl", orient="records", lines=True)

    row = collect_rows(log if form == "frame" else tmp_path / form)[1]

    assert "user" not in row
    assert row.get("user", row["user.level"]) == 1


def test_record_with_nothing_but_the_reward_is_unknown():
    log = pd.DataFrame(EVENTS).assign(outcome=[{"paid": i % 3 // 2} for i in range(N)])

    with pytest.raises(BadParameter, match="only what was known before the choice"):
        collect_rows(log)[0]["outcome"]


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
