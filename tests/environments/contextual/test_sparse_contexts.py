"""Sparse contexts of tables, matrices, files and logs."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest
from scipy import sparse

from bandits import Streams, agent, environment
from bandits.environments.contextual._tables.arrays import convert_arrays
from bandits.errors import BadParameter, UnsupportedProblem
from bandits.io.tables.hashing import hash_feature_name, list_distinct_words
from bandits.simulation.cell import Cell
from bandits.simulation.job import SimulationJob

HASHED = agent("hashed_ucb")


@pytest.fixture(autouse=True)
def _use_temporary_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def build(spec, player=HASHED):
    """The environment as it is once the agent has been built."""
    cell = Cell(spec, player, 0, (1,), 2)
    env = cell.build_environment(Streams(0, 2))
    cell.build_agent(env, Streams(0, 2))
    return env


def read_sparse_rows(spec, n):
    """The features by index of each of a table's n rows, as one pass shows them."""
    env = build(spec)
    rows = {}
    for t in range(1, n + 1):
        entries = env.observe(t)[:, 0]
        rows[env.row[0]] = {index: value for _, index, value in entries.tolist() if value}
    return [rows[i] for i in range(n)]


def hash_features(*names):
    return dict.fromkeys(map(hash_feature_name, names), 1.0)


def test_hash_and_the_words_never_change():
    assert hash_feature_name("town=Graz") == 1976444084
    assert [*list_distinct_words("Win £100, win NOW! 你好")] == ["win", "£", "100", ",", "now", "!", "你", "好"]


def test_hashing_keeps_zeros_and_makes_a_feature_of_each_word():
    frame = pd.DataFrame(
        {
            "note": ["Call me", "me too", "call call now", ""],
            "town": ["Graz", "Linz", "Graz", "Graz"],
            "user_id": [7, 8, 9, 7],
            "age": [20, 40, 20, 40],
            "gain": [0, 0, 300, 0],
            "y": [0, 1, 0, 1],
        }
    )
    spec = environment("classification", data=frame, label="y", encoder="hashing", replacement=False)

    assert read_sparse_rows(spec, 4) == [
        {0: -1.0} | hash_features("note=call", "note=me", "town=Graz", "user_id=7"),
        {0: 1.0} | hash_features("note=me", "note=too", "town=Linz", "user_id=8"),
        {0: -1.0, 1: 1.0} | hash_features("note=call", "note=now", "town=Graz", "user_id=9"),
        {0: 1.0} | hash_features("town=Graz", "user_id=7"),
    ]
    assert build(spec).note == "Sparse features; hashed: town and user_id; hashed word by word: note."
    assert not build(spec, agent("linucb_auto")).problem.context.sparse


@pytest.mark.parametrize(
    ("column", "standardise", "expected"),
    [
        pytest.param([1, 0, -7, 0], "all", [0.2, 0, -1.4, 0], id="half zeros: root mean square of the non-zeros"),
        pytest.param([1, 1, 0, 1], "all", [1, 1, 0, 1], id="indicator: unchanged"),
        pytest.param([8, 0, 14, 6], "all", [0.2, -1.4, 1.4, -0.2], id="few zeros: standardised"),
        pytest.param([8, 0, 14, 6], "none", [8, 0, 14, 6], id="none"),
    ],
)
def test_sparse_column_is_centred_only_if_most_values_are_not_zero(column, standardise, expected):
    frame = pd.DataFrame({"x": column, "y": [0, 1, 0, 1]})
    spec = environment("classification", data=frame, label="y", standardise=standardise, replacement=False)

    assert [row.get(0, 0) for row in read_sparse_rows(spec, 4)] == pytest.approx(expected)


def test_small_matrix_is_dense_for_a_linear_agent_and_sparse_for_a_sparse_one():
    x = np.array([[0, 0.5, 0], [0.25, 0, 0], [0, 0, 0], [0, 0, 1]])
    spec = environment("classification", data=(sparse.csr_array(x), [0, 1, 0, 1]), replacement=False)

    assert spec.identity == environment("classification", data=(x, [0, 1, 0, 1]), replacement=False).identity
    assert read_sparse_rows(spec, 4) == [{1: 0.5}, {0: 0.25}, {}, {2: 1.0}]

    env = build(spec)
    env.show_contexts("dense")  # as when an experiment is planned
    assert (env.observe(1) == build(spec, agent("linucb_auto")).observe(1)).all()


def test_wide_matrix_of_few_cells_becomes_a_table():
    x = sparse.coo_array(([1.0, 2.0], ([0, 1], [5, 5000])), shape=(2, 5001))

    assert convert_arrays({"data": (x, [0, 1])})["data"].shape == (2, 5002)  # with the label


def test_wide_matrix_gives_dense_agents_only_non_zero_columns():
    x = sparse.coo_array(([1.0, 2.0, 3.0], ([0, 1, 1], [5, 999_999, 999_999])), shape=(2, 10**6))
    spec = environment("classification", data=(x, ["a", "b"]), replacement=False)

    assert read_sparse_rows(spec, 2) == [{5: 1.0}, {999_999: 5.0}]
    assert build(spec, agent("uniform")).problem.arm_names == ("a", "b")

    dense = build(spec, agent("linucb_auto"))
    narrow = environment("classification", data=([[1, 0], [0, 5]], ["a", "b"]), replacement=False)
    assert dense.observe(1).tolist() == build(narrow, agent("linucb_auto")).observe(1).tolist()
    assert [source.column for source in dense.problem.preparation().sources] == ["x5", "x999999"]

    with pytest.raises(BadParameter, match="y is empty in row 2"):
        build(environment("classification", data=(x, ["a", None])))

    x.data[0] = np.nan
    with pytest.raises(BadParameter, match="row 1 has the value nan, expected finite"):
        build(environment("classification", data=(x, ["a", "b"])))


def test_oversized_sparse_matrix_rejects_dense_agents():
    spec = environment("classification", data=(sparse.eye_array(20_000), np.arange(20_000) % 2))

    with pytest.raises(UnsupportedProblem, match=r"dense contexts.*hashed_ucb"):
        build(spec, agent("linucb_auto"))


def test_hashing_note_lists_integer_columns_read_as_quantities():
    rows = np.arange(40)
    frame = pd.DataFrame({"age": 20 + rows % 9, "DEPT_CODE": 1 + rows % 5, "weight": rows / 7, "y": rows % 2})
    spec = environment("classification", data=frame, label="y", encoder="hashing")

    assert "Whole numbers taken as quantities: DEPT_CODE and age." in build(spec).note
    assert "quantities: age." in build(spec.with_parameters(categories=["DEPT_CODE"])).note


def test_dicts_vowpal_wabbit_and_libsvm_give_sparse_features(tmp_path):
    (tmp_path / "a.vw").write_text("1 |user town=Graz age:0.5\n2 'tag| free free\n")
    (tmp_path / "a.svm").write_text("1 3:0.5 999999:1\n-1 2:1 3:2\n")
    dicts = [{"user": {"town": "Graz", "age": 0.5}, "gap": None}, {"free": 2}]
    expected = [
        hash_features("user^town=Graz") | {hash_feature_name("user^age"): 0.5},
        {hash_feature_name("free"): 2.0},
    ]

    assert read_sparse_rows(environment("classification", data="a.vw", replacement=False), 2) == expected
    assert (
        read_sparse_rows(environment("classification", data=(dicts, [1, 2]), encoder="hashing", replacement=False), 2)
        == expected
    )

    libsvm = environment("classification", data="a.svm", replacement=False)
    assert read_sparse_rows(libsvm, 2) == [{3: 0.5, 999_999: 1.0}, {2: 1.0, 3: 2.0}]
    assert build(libsvm, agent("linucb_auto")).problem.context.n_features == 4


def test_table_with_bars_is_no_file_of_vowpal_wabbit(tmp_path):
    (tmp_path / "bars.csv").write_text("1 | 2.5 | 3\n0 | 1.5 | 4\n1 | 2.0 | 1\n")

    assert build(environment("classification", data="bars.csv", label="1")).problem.preparation is not None


def simulate_mean_reward(spec, player, rounds):
    return np.mean(SimulationJob(Cell(spec, player, 0, (rounds,), 4)).run(0, 4)["reward"].to_numpy()) / rounds


def test_hashed_ucb_learns_from_text_in_scores_and_logs():
    rng = np.random.default_rng(0)
    topic = rng.integers(0, 2, 600)
    shown = rng.integers(0, 2, 600)
    text = [f"ticket {i} on {('bills', 'login')[k]}" for i, k in enumerate(topic)]
    frame = pd.DataFrame({"text": text, "a": 1 - topic, "b": topic})
    scored = environment("scored", data=frame, scores=["a", "b"], features=["text"], encoder="hashing")

    assert simulate_mean_reward(scored, HASHED, 200) > 0.9
    log = pd.DataFrame({"text": text, "action": shown, "reward": 1 * (shown == topic), "propensity": 0.5})
    assert simulate_mean_reward(environment("logged", data=log, encoder="hashing"), HASHED, 200) > 0.9


@pytest.mark.slow
def test_replay_supports_an_arm_pool_per_event(tmp_path):
    """Every article is new. One of 2 or 4 has the reader's topic, so uniform play earns (1/2 + 1/4) / 2."""
    rng = np.random.default_rng(0)
    events = []
    for i in range(2400):
        topics = rng.permutation(4)[: rng.choice([2, 4])]
        liked = rng.choice(topics)
        shown = rng.integers(len(topics))
        labels = [f"0:{-int(k == liked)}:{1 / len(topics)}" * int(a == shown) for a, k in enumerate(topics)]
        arms = [f"{label} |a id{i}_{k} topic={k}" for label, k in zip(labels, topics, strict=True)]
        events.append("\n".join([f"shared |u likes={liked}", *arms]))
    (tmp_path / "log.vw").write_text("\n\n".join(events))
    log = environment("logged", data="log.vw", encoder="hashing")

    assert build(log).problem.n_arms == 4
    assert simulate_mean_reward(log, agent("uniform"), 500) == pytest.approx(0.375, abs=0.05)
    assert simulate_mean_reward(log, HASHED, 500) > 0.85


def test_constant_column_is_centred_to_0():
    table = pd.DataFrame({"x": [0.5, 1.5, 3.5, 2.5], "y": list("abab")})
    plain = environment("classification", data=table, label="y", replacement=False)
    with_constant = environment("classification", data=table.assign(c=7.5), label="y", replacement=False)

    assert read_sparse_rows(with_constant, 4) == read_sparse_rows(plain, 4)


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("logged", {"data": "news_like"}, "encoder='hashing' needs a file"),
        ("logged", {"data": "log.vw", "features": ["a"]}, "takes all features of the events"),
        ("classification", {"data": "rows.vw", "features": ["a"]}, "name columns of a file: leave them out"),
    ],
)
def test_option_that_the_data_cannot_have_is_rejected(name, parameters, message, tmp_path):
    (tmp_path / "log.vw").write_text("1:0:0.5 | a\n2:-1:0.5 | b\n")
    (tmp_path / "rows.vw").write_text("1 | a\n2 | b\n")

    with pytest.raises(BadParameter, match=message):
        build(environment(name, encoder="hashing", **parameters))
