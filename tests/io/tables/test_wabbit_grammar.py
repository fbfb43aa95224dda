"""The grammar of Vowpal Wabbit's text format, compared with the parser of Vowpal Wabbit (VW)."""

from __future__ import annotations

from collections import Counter
from functools import cache

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bandits.io.tables.file_formats.named_features import RowBuilder, name_wabbit_features
from bandits.io.tables.file_formats.wabbit import parse_block, parse_features, read_wabbit
from bandits.io.tables.file_formats.wabbit_labels import is_labelled, read_labelled_lines

vowpalwabbit = pytest.importorskip("vowpalwabbit")

examples = settings(max_examples=40, deadline=None, derandomize=True, database=None)
HASH_SIZE = 2**18  # the default of VW

gaps = st.sampled_from([" ", "  ", "\t"])
numbers = st.sampled_from(["0", "3", "-0.25", "+2", ".5", "5.", "1e1", "25E-2"])
names = st.sampled_from(["a", "b", "0", "1", "007", "Zoë", "no\u00a0break", "it's", "a^b", "#", "town=Graz", "n=2.5"])
features = names | st.builds("{}:{}".format, names | st.just(""), numbers)
tags = st.sampled_from([" ", " tag", " 'tag", " 'tag "])  # VW drops a label before a tab, and we do not
classes = st.sampled_from(["1", "2", "03", "10", "12"])


@st.composite
def namespaces(draw):
    name = draw(st.sampled_from(["", "user", "unit", "e", "e:2", "user:-0.5"]))
    return "|" + name + "".join(draw(gaps) + word for word in draw(st.lists(features, max_size=5))) + draw(gaps)


contexts = st.lists(namespaces(), min_size=1, max_size=3).map("".join)


@cache
def get_workspace(options):
    return vowpalwabbit.Workspace(f"{options} --quiet --noconstant")


def teardown_module():
    get_workspace.cache_clear()


def extract_vw_features(vw, example):
    """The sum of the values at each index."""
    one = vw.parse("| 1")  # whose index is the distance between weights
    stride = (one[0] if isinstance(one, list) else one).feature(" ", 0)
    values = Counter()
    for space in (chr(example.namespace(i)) for i in range(example.num_namespaces())):
        for k in range(example.num_features_in(space)):
            values[example.feature(space, k) // stride % HASH_SIZE] += example.feature_weight(space, k)
    return {index: value for index, value in values.items() if value}


def hash_our_features(vw, features):
    """The sum of the values at each index, after VW has hashed the names of our features."""
    values = Counter()
    for feature in features:
        ((name, value),) = name_wabbit_features([feature._replace(namespace="")])
        values[vw.hash_feature(name, vw.hash_space(feature.namespace)) % HASH_SIZE] += value
    return {index: value for index, value in values.items() if value}


def extract_vw_labels(example):
    return [(c.action, c.cost, c.probability) for c in example.get_label().costs if c.probability > 0]


@examples
@given(contexts)
def test_feature_indices_and_values_match_vw(context):
    vw = get_workspace("--oaa 12")

    assert hash_our_features(vw, parse_features(context[1:])) == extract_vw_features(vw, vw.parse(f"1 {context}"))


@examples
@given(classes, st.sampled_from(["", " 1.0", " 2.5"]), tags, contexts)
def test_multiclass_line_matches_vw(label, weight, tag, context):
    line = label + weight + tag + context

    assert is_labelled(line.encode())

    rows, labels = read_labelled_lines(line.encode())
    assert labels == [str(get_workspace("--oaa 12").parse(line).get_label().label)]
    builder = RowBuilder()
    builder.add(name_wabbit_features(parse_features(context[1:])))
    assert rows.entries.tolist() == builder.rows().entries.tolist()


@examples
@given(st.sampled_from(["cat", "dog"]), tags)
def test_named_class_matches_vw(label, tag):
    line = f"{label}{tag}| a b"
    number = get_workspace("--oaa 2 --named_labels cat,dog").parse(line).get_label().label

    assert read_labelled_lines(line.encode()).labels == [["cat", "dog"][number - 1]]


@examples
@given(st.lists(classes, min_size=2, unique=True), tags)
def test_multilabel_line_matches_vw(labels, tag):
    line = ",".join(labels) + tag + "| a"
    expected = get_workspace("--multilabel_oaa 13").parse(line).get_label().labels

    assert read_labelled_lines(line.encode()).labels == [[*map(str, expected)]]


@examples
@given(st.dictionaries(classes, numbers, min_size=1), tags)
def test_cost_sensitive_line_matches_vw(costs, tag):
    line = " ".join(f"{label}:{cost}" for label, cost in costs.items()) + tag + "| a"
    expected = get_workspace("--csoaa 12").parse(line).get_label().costs

    assert read_labelled_lines(line.encode()).labels == [{str(c.label): c.cost for c in expected}]


outcomes = st.builds("{}:{}".format, numbers, st.sampled_from(["0.5", ".25", "1", "1.0", "5e-1", "+0.125"]))


@examples
@given(st.lists(classes, min_size=1, unique=True), st.data(), outcomes, tags, contexts)
def test_logged_action_cost_and_probability_match_vw(listed, data, outcome, tag, context):
    listed[data.draw(st.integers(0, len(listed) - 1))] += f":{outcome}"
    line = " ".join(listed) + tag + context
    vw = get_workspace("--cb 12")
    example = vw.parse(line)

    (event,) = read_wabbit([line])

    assert [(int(event.shown), event.outcome, event.propensity)] == extract_vw_labels(example)
    assert [int(arm.tag) for arm in event.arms] in ([], [c.action for c in example.get_label().costs])
    assert hash_our_features(vw, event.context) == extract_vw_features(vw, example)


@examples
@given(contexts, st.lists(contexts, min_size=2, max_size=4), st.data(), outcomes)
def test_multiline_event_matches_vw(shared, arms, data, outcome):
    shown = data.draw(st.integers(0, len(arms) - 1))
    lines = [f"shared {shared}", *(f"0:{outcome} " * (k == shown) + arm for k, arm in enumerate(arms))]
    vw = get_workspace("--cb_adf")
    vw_shared, *vw_arms = (vw.parse([line])[0] for line in lines)

    context, pool, labels = parse_block([*enumerate(lines)])

    assert hash_our_features(vw, context) == extract_vw_features(vw, vw_shared)
    assert [hash_our_features(vw, arm.features) for arm in pool] == [extract_vw_features(vw, arm) for arm in vw_arms]
    assert labels == [(shown, *extract_vw_labels(vw_arms[shown])[0][1:])]
