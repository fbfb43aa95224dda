"""Files of Vowpal Wabbit, LIBSVM and Weka, and tables without a header, as environments and as logs."""

from __future__ import annotations

import random
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bandits import Context, Policy, Problem, Streams, agent, environment, evaluate_policy
from bandits.applications.serving.scales import make_rescaler
from bandits.errors import BadParameter
from bandits.io.tables.files import read_log_table, read_sparse_table, read_table

NUMBERS = tuple(str(k) for k in range(1, 13))
NUMBERED = {
    "multiclass": "".join(f"{k} | a{k}\n" for k in NUMBERS),
    "arff": f"@relation r\n@attribute a real\n@attribute label {{{','.join(NUMBERS)}}}\n@data\n"
    + "".join(f"{k}.5,{k}\n" for k in NUMBERS),
}
WORDS = "@relation r\n@attribute a {0,1}\n@attribute n real\n@attribute b {no,yes}\n@attribute label {x,y}\n@data\n"
SPARSE_ARFF = WORDS + "{0 1, 3 y}\n{1 3}\n{2 yes}\n{0 1, 1 0, 2 no} % seen\n"


@pytest.fixture(autouse=True)
def _use_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write_file(text, name="./data"):
    Path(name).write_text(text)
    return name


def build(name="classification", **parameters):
    return environment(name, **parameters).build(Streams(0, 2))


def read_sparse_rows(world, n):
    """The features by index of each row, as one pass shows them to a sparse agent."""
    world.show_contexts("sparse")
    rows = {}
    for t in range(1, n + 1):
        entries = world.observe(t)[:, 0].tolist()
        rows[world.row[0]] = {index: value for _, index, value in entries if value}
    return [rows[i] for i in range(n)]


def make_hashed_policy(n_arms, per_arm=False):
    context = Context(n_features=2**32, per_arm=per_arm, sparse=True)
    return Policy(agent("hashed_ucb", bits=10), Problem(n_arms=n_arms, context=context))


@pytest.mark.parametrize("kind", NUMBERED)
def test_numbered_classes_are_sorted_numerically(kind):
    assert build(data=write_file(NUMBERED[kind]), label="label").problem.arm_names == NUMBERS


def test_evaluation_matches_numbered_actions_to_policy_arms():
    log = write_file("".join(f"{a}:{int(a != '3')}:{1 / 12} | visitor\n" for a in NUMBERS * 20))
    policy = make_hashed_policy(12)
    policy.learn_log(log)

    assert evaluate_policy(policy, log).values["ips"].value == pytest.approx(1)


def test_probability_columns_match_digit_actions_in_a_data_frame():
    log = pd.DataFrame({"action": NUMBERS * 20, "propensity": 1 / 12}).assign(reward=lambda log: log["action"] == "3")

    evaluation = evaluate_policy(np.eye(12)[[2] * len(log)], log, arms=NUMBERS)

    assert evaluation.values["ips"].value == pytest.approx(1)


@pytest.mark.parametrize(
    "text",
    [
        "196\t242\t3\t881250949\n186\t302\t3\t891717742\n22\t377\t1\t878887116\n",
        "196::242::3::881250949\n186::302::3::891717742\n22::377::1::878887116\n",
        "2,3,4,5\n1,2,9,7\n5,6,1,2\n",
    ],
)
def test_first_row_of_whole_numbers_like_the_others_is_data(text):
    table = read_table(write_file(text))

    assert (table.columns, len(table)) == (["1", "2", "3", "4"], 3)


@pytest.mark.parametrize(
    "text", ["10,20,30\n12,25,28\n8,11,40\n", "1,50,181\n4,5,3\n2,1,1\n", "2,0,1\n0.5,1.5,0.2\n2.5,-0.1,1.1\n"]
)
def test_atypical_numeric_first_row_is_a_header_with_a_note(text):
    table = read_table(write_file(text))

    assert table.columns == text.split()[0].split(",")
    assert table.remarks[0].endswith("as the names of the columns")


def test_pivot_table_index_is_not_an_arm():
    users = pd.Index([3, 4, 8, 9, 15, 16, 23, 42], name="person number")
    ratings = pd.DataFrame({"comedy": [1, 5] * 4, "drama": [2, 3] * 4}, users)

    assert build("reward_sequence", data=ratings).problem.n_arms == 2

    ratings.to_csv("pivot.csv")
    with pytest.raises(BadParameter, match="column 'person number' may number the rows"):
        build("arms", data="pivot.csv")


def test_features_without_names_are_told_apart_by_position():
    nameless = build(data=write_file("1 |e :0.9 :0.1\n2 |e :0 :0.5\n"), replacement=False)
    named = build(data=write_file("1 |e 0:0.9 1:0.1\n2 |e 1:0.5\n", "./named"), replacement=False)

    assert read_sparse_rows(nameless, 2) == read_sparse_rows(named, 2)


def test_classes_may_have_names_and_equal_weights():
    assert build(data=write_file("dog 2 | bark\ncat 2 | purr\ndog 2 | fetch\n")).problem.arm_names == ("cat", "dog")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("1 1.0 | a\n2 0.5 | b\n", "line 2 has the importance weight 0.5"),
        ("1:0 2:1 | a\n1:1 2:0 | b\n", "several labels or costs.*'scored'"),
        ("1,2 1:1 2:1\n3 1:1\n", "several labels or costs.*'scored'"),
        ("0.5 | a\n1.5 | b\n", "as for regression"),
        ("1 | a\n2 | b\n1 | c\n| d\n", "line 4 .* has no class"),
        ("kind | colour\ncat | red\ndog | blue\ncat | red\n", "label is missing"),
    ],
)
def test_non_class_labels_are_rejected_with_a_specific_reason(text, message):
    with pytest.raises(BadParameter, match=message):
        build(data=write_file(text))


def test_log_with_the_shown_arm_first_is_evaluated_by_arm_features():
    rng = random.Random(0)
    events = []
    for _ in range(400):
        topics = rng.sample(["sport", "arts", "food", "travel"], 4)
        events.append(f"shared | reader\n0:{-int(topics[0] == 'food')}:0.25 " + "".join(f"| {t}\n" for t in topics))
    log = write_file("\n".join(events))
    policy = make_hashed_policy(4, per_arm=True)

    assert evaluate_policy(policy, log).value.value == pytest.approx(0.25, abs=0.05)

    policy.learn_log(log)
    assert evaluate_policy(policy, log).values["snips"].value == 1

    with pytest.raises(BadParameter, match="positions in its pools mean nothing"):
        evaluate_policy(0, environment("logged", data=log, encoder="hashing"))


def test_sparse_arff_has_a_feature_for_each_non_zero_and_a_dense_view():
    table = read_sparse_table(write_file(SPARSE_ARFF))

    assert (table.frame.columns.tolist(), table.columns) == (["label"], ["a", "n", "b", "label"])
    assert read_sparse_rows(build(data="./data", label="label", replacement=False), 4) == [
        {0: 1},
        {1: 1},
        {2: 1},
        {0: 1},
    ]

    written_out = write_file(WORDS + "1,0,no,y\n0,3,no,x\n0,0,yes,x\n1,0,no,x\n", "./dense")
    assert (
        build(data="./data", label="label").observe(1).tolist()
        == build(data=written_out, label="label").observe(1).tolist()
    )


def test_trailing_arff_comment_is_ignored():
    text = "@relation r\n@attribute t string\n@attribute c {5%,no} % rates\n@data\n'a % b',5% % seen\nc,no % it's 1,2\n"

    assert read_table(write_file(text)).as_written("c").tolist() == ["5%", "no"]
    assert read_table("./data").column("t").tolist() == ["a % b", "c"]


def test_rare_words_of_a_log_stay_sparse_but_can_be_named_and_read_by_a_rule():
    log = write_file("".join(f"{1 + i % 2}:{-(i % 2)}:0.5 | w{i // 2}\n" for i in range(400)))

    assert read_log_table(log, None, None, None).frame.shape == (400, 3 + 50)
    assert build("logged", data=log, features=["w150"]).about()["features"] == ["w150"]

    rule = evaluate_policy(lambda row: 2 if row["w150"] or row.get("w151") else 1, log)
    assert rule.values["ips"].value == pytest.approx(2 / 200)


def test_libsvm_takes_any_index_below_2_to_the_32():
    world = build(data=write_file("1 1:1 4000000000:2\n0 1:2 2:1\n"), replacement=False)

    assert world.problem.context.n_features == 3 + 1
    assert read_sparse_rows(world, 2) == [{1: 1, 4_000_000_000: 2}, {1: 2, 2: 1}]


def test_libsvm_with_one_feature_in_each_row_needs_no_label():
    assert build(data=write_file("1 3:1\n0 5:1\n")).problem.arm_names == ("0", "1")


@pytest.mark.parametrize("rare", [[1], [1, 3], [3, 4]])
def test_feature_that_a_libsvm_test_file_lacks_is_zero(rare):
    def file(name, others):
        lines = [f"{k} {j}:1 {5 + k}:1\n" for k in range(3) for j in others]
        return environment("classification", data=write_file("".join(lines), name))

    training = file("./training", [1, 2])
    policy = Policy(agent("linucb_disjoint", alpha=0.1), training)
    policy.play(training, 200)

    assert policy.play(file("./test", rare), 20).mean() == 1


@pytest.mark.parametrize(
    ("name", "roles"), [("classification", {"label": "y"}), ("labels", {"label": "y"}), ("failures", {"right": "y"})]
)
def test_identifiers_are_no_default_features(name, roles):
    text = "id,x,y\n" + "".join(f"{i},{i * 7 % 5},{i % 2}\n" for i in range(30))
    new = environment(name, data=write_file(text), **roles)

    def features(spec):
        world = spec.build(Streams(0, 2))
        return (world.observe(1) if name == "classification" else world.problem.arm_values).tolist()

    assert features(new) != features(environment(name, data="./data", features=["id", "x"], **roles))
    assert features(new) == features(environment(name, data="./data", features=["x"], **roles))


@pytest.mark.slow
def test_rare_categories_of_a_log_stay_sparse():
    log = write_file("".join(f"{1 + i % 2}:{-(i % 2)}:0.5 | w{i // 2}=x{i % 2}\n" for i in range(400)))

    assert read_log_table(log, None, None, None).frame.shape == (400, 3 + 50)

    rule = evaluate_policy(lambda row: 2 if row["w150"] == "x1" else 1, log)
    assert rule.values["ips"].value == pytest.approx(1 / 200)


def test_evaluation_accepts_a_log_that_lacks_a_policy_feature():
    def write_log(name, words):
        return write_file("".join(f"{a}:{1 - a}:0.5 | {word}\n" for a in (1, 2) for word in words * 20), name)

    policy = Policy(agent("linucb_disjoint"), environment("logged", data=write_log("./monday", ["a", "b", "c"])))

    assert evaluate_policy(policy, write_log("./tuesday", ["a", "c"])).rows == 80


def test_user_ids_of_a_long_table_are_no_arm():
    with pytest.raises(BadParameter, match="column 'userId' may number the rows"):
        build("arms", data=pd.DataFrame({"userId": [7, 7, 3, 3, 9, 9] * 2, "a": [1, 2, 3] * 4, "b": [2, 4] * 6}))


def test_constant_test_column_is_rescaled_like_the_training_column():
    training = build(data=pd.DataFrame({"size": [1, 5], "mark": [0, 1], "y": [0, 1]}), label="y")
    test = build(data=pd.DataFrame({"size": [5, 5], "mark": [0, 1], "y": [0, 1]}), label="y")

    rescale = make_rescaler(training.problem.preparation(), test.problem, "the test table", pytest.fail)

    assert rescale(np.array([-1.0, 1.0])).tolist() == [1, -1, 1]
