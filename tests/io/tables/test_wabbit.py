"""Logs of Vowpal Wabbit, compared with the parser of Vowpal Wabbit where installed."""

import json
import random

import pytest
from dense_logs import read_dense_log

SPACES = ("user", "account")
NAMES = ("age", "new", "x")


def read_log(*lines):
    return read_dense_log("\n".join(lines).encode())


def format_event(index, cost, context=None, **more):
    arms = [{"i": {"id": name}} for name in "AB"]
    label = {"_label_cost": cost, "_label_probability": 0.5, "_label_Action": index + 1, "_labelIndex": index}
    return json.dumps(label | more | {"a": [index + 1, 2 - index], "c": (context or {}) | {"_multi": arms}})


@pytest.fixture
def workspace():
    vw = pytest.importorskip("vowpalwabbit")
    return lambda options: vw.Workspace(f"{options} --quiet --noconstant")


def extract_vw_features(vw, example):
    """The sum of each feature's values, by the name that its column has."""
    values = {}
    for space in SPACES:
        pairs = [
            (example.feature(space[0], k), example.feature_weight(space[0], k))
            for k in range(example.num_features_in(space[0]))
        ]
        for name in NAMES:
            index = vw.hash_feature(name, vw.hash_space(space))
            values[f"{space}.{name}"] = sum(value for other, value in pairs if other == index)
    return values


def extract_vw_label(example):
    """Action, cost and probability; None if there is no cost."""
    labels = [(cost.action, cost.cost, cost.probability) for cost in example.get_label().costs if cost.probability > 0]
    return labels[0] if labels else None


def draw_features(rng):
    def draw_word():
        return rng.choice(NAMES) + rng.choice(["", ":3", ":-0.25", ":1e1", ":0"])

    return " ".join(f"|{space}{rng.choice(['', ':2'])} {draw_word()} {draw_word()} {draw_word()}" for space in SPACES)


def test_single_lines_are_read_as_by_vowpal_wabbit(workspace):
    rng = random.Random(1)
    vw = workspace("--cb 3")
    labels = ["", "1:-1:0.5 ", "2:2.5:.25 ", "3:0:1 ", "2:+2:5e-1 "]
    lines = [rng.choice(labels) + rng.choice(["", "tag", "'tag "]) + draw_features(rng) for _ in range(200)]
    expected = [
        {"action": label[0], "reward": -label[1], "propensity": label[2], **extract_vw_features(vw, example)}
        for example in map(vw.parse, lines)
        if (label := extract_vw_label(example))
    ]

    frame, remarks = read_log(*lines)

    assert frame.astype({"action": int}).to_dict("records") == expected
    assert remarks == [f"left out {200 - len(expected)} events without a label"]


def test_line_for_each_arm_is_read_as_by_vowpal_wabbit(workspace):
    rng = random.Random(2)
    vw = workspace("--cb_adf")
    blocks = []
    expected = []
    for _ in range(100):
        shown = rng.randrange(4)
        label = f"0:{rng.choice([-1, 2])}:0.25 "
        arms = [f"{label * (k == shown)}{tag}|item price:{rng.random()}" for k, tag in enumerate(rng.sample("xyz", 3))]
        blocks.append("\n".join([f"shared {draw_features(rng)}", *arms, ""]))
        shared, *examples = vw.parse(blocks[-1])
        expected += [
            {
                "action": example.get_tag(),
                "reward": -label[1],
                "propensity": label[2],
                **extract_vw_features(vw, shared),
            }
            for example in examples
            if (label := extract_vw_label(example))
        ]

    assert read_log(*blocks)[0].to_dict("records") == expected


def test_dsjson_is_read_as_by_vowpal_wabbit(workspace):
    rng = random.Random(3)
    vw = workspace("--cb_adf --dsjson")
    lines = []
    expected = []
    extras = [{"o": [{"v": 1, "ActionTaken": taken}]} for taken in (False, True)]
    extras += [{}, {"_skipLearn": True}, {"_skipLearn": False}, {"pdrop": 1}, {"DeferredAction": True}]
    for _ in range(200):
        context = {space: {name: rng.choice([3, 0.5, True, False, None]) for name in NAMES} for space in SPACES}
        lines.append(
            format_event(rng.randrange(2), rng.choice([-1, 2]), context | {"_own": {"x": 1}}, **rng.choice(extras))
        )
        examples = vw.parse(lines[-1])
        expected += [
            {"action": name, "reward": -label[1], "propensity": label[2], **extract_vw_features(vw, examples[0])}
            for name, example in zip("AB", examples[1:], strict=False)
            if (label := extract_vw_label(example))
        ]

    assert 100 < len(expected) < 200
    assert read_log(*lines)[0].to_dict("records") == expected


def test_events_that_were_dropped_count_in_the_rates():
    """Of 1,000 visitors an arm, 50 and 150 clicked. The log has all clicks, and a tenth of the rest."""
    lines = (
        [format_event(0, -1)] * 50
        + [format_event(0, 0, pdrop=0.9)] * 95
        + [format_event(1, -1)] * 150
        + [format_event(1, 0, pdrop=0.9)] * 85
    )

    frame, remarks = read_log(*lines)

    assert frame.groupby("action")["reward"].mean().tolist() == [0.05, 0.15]
    assert remarks == ["kept a sample of 200 of 380 events, as if all had the largest pdrop, 0.9"]


@pytest.mark.parametrize(
    "arm", ["{0}|a hours:{1}", "|a name={0} hours:{1}{2}", "|a name={0} hour={1}", "|a {0} p:{1}{2}"]
)
def test_arms_are_identified_despite_varying_features(arm):
    blocks = [
        "".join(f"{'0:-1:0.5 ' * (k == n % 2)}{arm.format(name, n, k)}\n" for k, name in enumerate("xy"))
        for n in range(6)
    ]

    frame, remarks = read_log(*blocks)

    assert frame["action"].tolist() == ["x", "y"] * 3
    assert remarks[0].startswith("told arms apart by ")


def test_several_categories_of_one_feature_are_all_kept():
    frame, _ = read_log("1:-1:0.5 | likes=art likes=golf", "2:0:0.5 | likes=golf")

    assert frame.iloc[:, 3:].to_dict("list") == {"likes=art": [1, 0], "likes=golf": [1, 1]}


def test_events_that_list_other_arms_are_left_out():
    frame, remarks = read_log("1:-1:0.5 2 | a", "1 2:0:0.5 | a", "3:0:0.5 1 | a")

    assert frame["action"].tolist() == ["1", "2"]
    assert "2 of 3 visitors" in remarks[0]


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (["1:0:0.5 | a", "2:1 | a"], "line 2 has the label '2:1'"),
        (["1:0:0.5 | a", "1:0:0.5 2:1:0.5 | a"], "line 2 has 2 labels"),
        (["shared | a", "0:0:0.5 | x", "| y", "shared | a", "| x", "0:0:0.5 | y"], "line 1 has 2 labels"),
        (["shared | a", "0:0:0.5 | x", "| x"], "cannot be told apart"),
        ([format_event(0, 0), format_event(0, 0)[:-9]], "line 2 is no event"),
        ([format_event(0, 0, _labelIndex=-1)], "line 1 .* index -1"),
        ([format_event(0, 0, pdrop=90)], "pdrop is 90"),
    ],
)
def test_broken_log_is_refused_with_the_cause(lines, message):
    with pytest.raises(ValueError, match=message):
        read_log(*lines)
