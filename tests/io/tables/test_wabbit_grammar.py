"""The grammar of Vowpal Wabbit's text format, against its own parser."""

from __future__ import annotations

from collections import Counter
from functools import cache

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bandits.io.tables.named_features import RowBuilder, name_wabbit_features
from bandits.io.tables.wabbit import parse_block, parse_features, read_wabbit
from bandits.io.tables.wabbit_labels import is_labelled, read_labelled_lines

vowpalwabbit = pytest.importorskip("vowpalwabbit")

examples = settings(max_examples=40, deadline=None, derandomize=True, database=None)
BITS = 2**18  # of its hashes, by default

gaps = st.sampled_from([" ", "  ", "\t"])
numbers = st.sampled_from(["0", "3", "-0.25", "+2", ".5", "5.", "1e1", "25E-2"])
names = st.sampled_from(["a", "b", "0", "1", "007", "Zoë", "no\u00a0break", "it's", "a^b", "#", "town=Graz", "n=2.5"])
features = names | st.builds("{}:{}".format, names | st.just(""), numbers)
tags = st.sampled_from([" ", " tag", " 'tag", " 'tag "])  # it drops a label before a tab, and we do not
classes = st.sampled_from(["1", "2", "03", "10", "12"])


@st.composite
def namespaces(draw):
    name = draw(st.sampled_from(["", "user", "unit", "e", "e:2", "user:-0.5"]))
    return "|" + name + "".join(draw(gaps) + word for word in draw(st.lists(features, max_size=5))) + draw(gaps)


contexts = st.lists(namespaces(), min_size=1, max_size=3).map("".join)


@cache
def workspace(options):
    return vowpalwabbit.Workspace(f"{options} --quiet --noconstant")


def teardown_module():
    workspace.cache_clear()


def theirs(vw, example):
    """The sum of the values at each index."""
    one = vw.parse("| 1")  # whose index is the distance between weights
    stride = (one[0] if isinstance(one, list) else one).feature(" ", 0)
    values = Counter()
    for space in (chr(example.namespace(i)) for i in range(example.num_namespaces())):
        for k in range(example.num_features_in(space)):
            values[example.feature(space, k) // stride % BITS] += example.feature_weight(space, k)
    return {index: value for index, value in values.items() if value}


def ours(vw, features):
    """The same for our features, whose names it hashes."""
    values = Counter()
    for feature in features:
        ((name, value),) = name_wabbit_features([feature._replace(namespace="")])
        values[vw.hash_feature(name, vw.hash_space(feature.namespace)) % BITS] += value
    return {index: value for index, value in values.items() if value}


def shown_by(example):
    return [(c.action, c.cost, c.probability) for c in example.get_label().costs if c.probability > 0]


@examples
@given(contexts)
def test_features_have_its_indices_and_values(context):
    vw = workspace("--oaa 12")
    assert ours(vw, parse_features(context[1:])) == theirs(vw, vw.parse(f"1 {context}"))


@examples
@given(classes, st.sampled_from(["", " 1.0", " 2.5"]), tags, contexts)
def test_a_multiclass_line_has_its_class_and_its_features(label, weight, tag, context):
    line = label + weight + tag + context
    assert is_labelled(line.encode())
    rows, labels = read_labelled_lines(line.encode())
    assert labels == [str(workspace("--oaa 12").parse(line).get_label().label)]
    builder = RowBuilder()
    builder.add(name_wabbit_features(parse_features(context[1:])))
    assert rows.entries.tolist() == builder.rows().entries.tolist()


@examples
@given(st.sampled_from(["cat", "dog"]), tags)
def test_a_named_class_is_the_one_that_it_numbers(label, tag):
    line = f"{label}{tag}| a b"
    number = workspace("--oaa 2 --named_labels cat,dog").parse(line).get_label().label
    assert read_labelled_lines(line.encode()).labels == [["cat", "dog"][number - 1]]


@examples
@given(st.lists(classes, min_size=2, unique=True), tags)
def test_several_labels_are_its_labels(labels, tag):
    line = ",".join(labels) + tag + "| a"
    expected = workspace("--multilabel_oaa 13").parse(line).get_label().labels
    assert read_labelled_lines(line.encode()).labels == [[*map(str, expected)]]


@examples
@given(st.dictionaries(classes, numbers, min_size=1), tags)
def test_costs_are_its_costs(costs, tag):
    line = " ".join(f"{label}:{cost}" for label, cost in costs.items()) + tag + "| a"
    expected = workspace("--csoaa 12").parse(line).get_label().costs
    assert read_labelled_lines(line.encode()).labels == [{str(c.label): c.cost for c in expected}]


outcomes = st.builds("{}:{}".format, numbers, st.sampled_from(["0.5", ".25", "1", "1.0", "5e-1", "+0.125"]))


@examples
@given(st.lists(classes, min_size=1, unique=True), st.data(), outcomes, tags, contexts)
def test_a_logged_line_has_its_action_cost_and_probability(listed, data, outcome, tag, context):
    listed[data.draw(st.integers(0, len(listed) - 1))] += f":{outcome}"
    line = " ".join(listed) + tag + context
    vw = workspace("--cb 12")
    example = vw.parse(line)
    (event,) = read_wabbit([line])
    assert [(int(event.shown), event.outcome, event.propensity)] == shown_by(example)
    assert [int(arm.tag) for arm in event.arms] in ([], [c.action for c in example.get_label().costs])
    assert ours(vw, event.context) == theirs(vw, example)


@examples
@given(contexts, st.lists(contexts, min_size=2, max_size=4), st.data(), outcomes)
def test_an_event_with_a_line_for_each_arm_has_its_pool(shared, arms, data, outcome):
    shown = data.draw(st.integers(0, len(arms) - 1))
    lines = [f"shared {shared}", *(f"0:{outcome} " * (k == shown) + arm for k, arm in enumerate(arms))]
    vw = workspace("--cb_adf")
    their_shared, *their_arms = (vw.parse([line])[0] for line in lines)
    context, pool, labels = parse_block([*enumerate(lines)])
    assert ours(vw, context) == theirs(vw, their_shared)
    assert [ours(vw, arm.features) for arm in pool] == [theirs(vw, arm) for arm in their_arms]
    assert labels == [(shown, *shown_by(their_arms[shown])[0][1:])]
