"""Logs of Vowpal Wabbit, Yahoo R6 and Open Bandit Pipeline, read as tables."""

from __future__ import annotations

import io
import json

import numpy as np
import pytest
from dense_logs import read_dense_log

from bandits.io.tables.file_formats.logs import tabulate_feedback


def read_log(text: str):
    result = read_dense_log(text.encode())
    assert result is not None
    frame, remarks = result
    return frame.to_dict("list"), remarks


def test_wabbit_single_line_format_is_read():
    """The wiki's example: action:cost:probability | features."""
    columns, remarks = read_log("1:2:0.4 | a c\n3:0.5:0.2 | b age:30\n2:1:0.3 |user city=paris b\n")

    assert columns == {
        "action": ["1", "3", "2"],
        "reward": [-2, -0.5, -1],
        "propensity": [0.4, 0.2, 0.3],
        "a": [1, 0, 0],
        "c": [1, 0, 0],
        "b": [0, 1, 0],
        "user.b": [0, 0, 1],
        "age": [0, 30, 0],
        "city": ["", "", "paris"],
    }
    assert not remarks


def test_wabbit_multiline_format_is_read():
    visitor = "shared |User user={}\n{}|Action article=sports\n{}|Action article=music\n\n"
    text = (
        visitor.format("Tom", "0:-1:0.8 ", "") + visitor.format("Anna", "", "0:0:0.3 ") + visitor.format("Eve", "", "")
    )

    columns, remarks = read_log(text + visitor.replace("music", "food").format("Tom", "0:0:0.5 ", ""))

    assert columns == {
        "action": ["sports", "music"],
        "reward": [1, 0],
        "propensity": [0.8, 0.3],
        "user": ["Tom", "Anna"],
    }
    assert remarks[0] == "left out 1 event without a label"
    assert ["2 of 3 visitors" in remark for remark in remarks[1:]] == [True]


def test_dsjson_drops_skipped_and_unlabelled_events():
    def format_event(index: int, cost: float, **more):
        arms = [{"_tag": name, "i": {"constant": 1, "id": name}} for name in ("latte", "mocha")]
        shown = {"_label_cost": cost, "_label_probability": 0.25, "_label_Action": index + 1, "_labelIndex": index}
        return json.dumps(shown | {"c": {"From": [{"weather": "sunny", "age": 30}], "_multi": arms}} | more)

    lines = [
        format_event(0, -1.0, o=[{"v": 1, "ActionTaken": False}]),
        format_event(1, -0.0),
        format_event(1, 0, _skipLearn=True),
    ]

    columns, remarks = read_log("\n".join([*lines, '{"RewardValue": 1}']))

    assert [remark[:16] for remark in remarks] == ["left out 1 event"] * 2
    assert columns == {
        "action": ["latte", "mocha"],
        "reward": [1, 0],
        "propensity": [0.25, 0.25],
        "weather": ["sunny", "sunny"],
        "age": [30, 30],
    }


@pytest.mark.parametrize(
    ("user", "pool", "features"),
    [
        ("2:0.25 6:0.75 1:1.000000", "|{} 2:0.3 1:1.000000", {"feature 2": [0.25, 0.25], "feature 6": [0.75, 0.75]}),
        ("1 9", "|{}", {"feature 9": [1, 1]}),
    ],
    ids=["R6A", "R6B"],
)
def test_yahoo_logs_have_uniform_propensities(user, pool, features):
    arms = " ".join(pool.format(arm) for arm in ("7", "8", "9", "5"))
    broken = f"12 2:0.29 0 |user {user} {arms}\n"

    columns, _ = read_log(f"10 8 0 |user {user} {arms}\n11 5 1 |user {user} {arms}\n{broken}")

    assert columns == {"action": ["8", "5"], "reward": [0, 1], "propensity": [0.25, 0.25], **features}


def test_obp_arrays_are_read_without_unpickling():
    file = io.BytesIO()
    context = np.array([[0.5, 1.0], [1.5, 2.0]])
    np.savez(file, action=[1, 0], reward=[0, 1], pscore=[0.5, 0.25], context=context, position=np.array(None))

    result = read_dense_log(file.getvalue())

    assert result[0].to_dict("list") == {
        "action": [1, 0],
        "reward": [0, 1],
        "propensity": [0.5, 0.25],
        "context 0": [0.5, 1.5],
        "context 1": [1.0, 2.0],
    }


def test_binary_cost_of_zero_counts_as_a_click():
    columns, remarks = read_log("1:0:0.5 | a\n2:1:0.5 | a\n")

    assert columns["reward"] == [1, 0]
    assert ["0 counts as a click" in remark for remark in remarks] == [True]


@pytest.mark.parametrize(
    "text",
    [
        "page,click\na,1\n",
        "page|click\na|1\n",
        '{"page": "a", "click": 1}\n',
        "time:page:click\n1:a:0\n",
        "a:b:c|d\n1:2:3|4\n",
        "10:20:30|a|1\n10:20:31|b|0\n",
    ],
)
def test_tables_are_not_taken_for_logs_of_other_programs(text):
    assert read_dense_log(text.encode()) is None


def test_positions_of_obp_are_a_column():
    feedback = {"action": [1, 0], "reward": [0, 1], "pscore": [0.5, 0.5], "position": [0, 2], "context": [3.0, 4.0]}

    assert tabulate_feedback(feedback)[["position", "context 0"]].to_numpy().tolist() == [[0, 3], [2, 4]]

    with pytest.raises(ValueError, match=r"position has the shape \(3,\)"):
        tabulate_feedback(feedback | {"position": [0, 1, 2]})
