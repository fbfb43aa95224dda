"""Feedback graphs and noise matrices from files and networkx graphs."""

from __future__ import annotations

import json
import math
import pickle
from pathlib import Path

import networkx
import numpy as np
import pandas as pd
import pytest

from bandits import Experiment, Streams, agent, environment
from bandits.errors import BadParameter

INF = math.inf
MEANS = [0.5, 0.2, -0.1]
SIGMA = [[1.0, 0.5, INF], [2.0, 1.0, 0.0], [INF, 0.7, 1.5]]


def make_spec(**parameters):
    return environment("gaussian_side_observations", means=MEANS, **parameters)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path


def write_matrix(file: str, rows) -> None:
    table = pd.DataFrame(rows, columns=list("abc"))
    if file.endswith(".csv"):
        table.to_csv(file, index=False, header=False)
    else:
        table.to_parquet(file)


@pytest.mark.parametrize("file", ["noise.csv", "noise.parquet", "noise.txt"])
def test_noise_file_is_equivalent_to_the_matrix(folder, file):
    rows = "1,0.5,inf\n2,1,0\n,0.7, 1.5\n\n"
    if file == "noise.parquet":
        write_matrix(file, [[1, 0.5, INF], [2, 1, 0], [None, 0.7, 1.5]])
    else:
        Path(file).write_text(rows)
    spec = make_spec(sigma=file)

    assert spec.build(Streams(0, 2)).sigma.tolist() == SIGMA
    assert spec.identity == make_spec(sigma=SIGMA).identity == make_spec(sigma=Path(file)).identity
    assert spec.label == make_spec(sigma=SIGMA).label


def test_parquet_file_may_have_text_cells_and_an_index(folder):
    table = pd.DataFrame({"x": ["1", "inf"], "y": ["", "2"]}, index=["first", "second"])
    table.to_parquet("noise.parquet")
    spec = environment("gaussian_side_observations", means=[0, 1], sigma="noise.parquet")

    assert spec.build(Streams(0, 2)).sigma.tolist() == [[1, INF], [INF, 2]]


def test_spec_ignores_later_changes_to_the_file(folder):
    """The key, the pickled copy and the JSON hold the numbers, not the file's name."""
    write_matrix("noise.csv", SIGMA)
    experiment = Experiment(
        name="trial",
        environments=[make_spec(sigma="noise.csv")],
        agents=[agent("pooled_ucb")],
        horizon=9,
        replications=2,
    )
    same = experiment.replace(environments=[make_spec(sigma=SIGMA)])
    Path("noise.csv").write_text("another,thing\n")

    assert experiment.cells()[0].key == same.cells()[0].key
    read = Experiment.from_json(json.loads(json.dumps(experiment.as_json(), allow_nan=False)))
    assert read.cells()[0].key == same.cells()[0].key
    copy = pickle.loads(pickle.dumps(experiment.environments[0]))
    assert copy.build(Streams(0, 2)).sigma.tolist() == SIGMA
    assert experiment.override("gaussian_side_observations.means", [1, 2, 3]).cells()[0].key != same.cells()[0].key


def test_missing_file_fails_only_when_parameters_are_read(folder):
    """And a file that appears before that is read then, for the key and the JSON alike."""
    spec = make_spec(sigma="noise.csv")

    assert spec.label.endswith("sigma=noise.csv)")

    with pytest.raises(BadParameter, match=r"cannot read noise\.csv"):
        _ = spec.parameters

    write_matrix("noise.csv", SIGMA)
    assert spec.parameters == make_spec(sigma=SIGMA).parameters
    assert spec.given["sigma"] == SIGMA


def test_override_may_name_a_file(folder):
    write_matrix("noise.csv", SIGMA)
    experiment = Experiment(
        name="trial",
        environments=[make_spec(sigma=np.ones((3, 3)))],
        agents=[agent("greedy")],
        horizon=9,
        replications=2,
    )
    changed = experiment.override("gaussian_side_observations.sigma", "noise.csv")

    assert changed.environments[0].parameters["sigma"] == make_spec(sigma=SIGMA).parameters["sigma"]


BAD_FILES = {
    "missing": (None, "cannot read noise.csv: No such file or directory"),
    "text": ("1,1,1\n\n1,one,1\n1,1,1\n", "noise.csv: row 3, column 2: 'one' is not a number"),
    "short header": ("a,b\n1,1,1\n1,1,1\n1,1,1\n", "Add the missing heading"),
    "not square": ("1,1,1\n1,1,1\n", "noise.csv: row 1 of 2 has 3 entries, expected a K x K matrix"),
    "ragged": ("1,1,1\n1,1\n1,1,1\n", "noise.csv: row 2 of 3 has 2 entries, expected a K x K matrix"),
    "empty": ("\n", "noise.csv holds no numbers"),
    "two arms": ("1,1\n1,1\n", "sigma has 2 rows, expected 3"),
    "nan": ("1,1,1\n1,nan,1\n1,1,1\n", r"sigma\[1\]\[1\] = nan"),
    "negative": ("1,1,1\n1,1,1\n1,-2,1\n", r"sigma\[2\]\[1\] = -2"),
    "not text": (b"\xff\xfe\x00", "cannot read noise.csv: byte 3 is no letter"),
}


@pytest.mark.parametrize("case", BAD_FILES)
def test_bad_file_is_refused_in_one_line(folder, case):
    content, message = BAD_FILES[case]
    if content is not None:
        Path("noise.csv").write_bytes(content if isinstance(content, bytes) else content.encode())

    with pytest.raises(BadParameter, match=message) as refused:
        make_spec(sigma="noise.csv").build(Streams(0, 2))
    assert "\n" not in str(refused.value)


def test_corrupt_or_non_numeric_parquet_is_rejected(folder):
    Path("noise.parquet").write_text("PAR1")

    with pytest.raises(BadParameter, match=r"cannot read noise\.parquet: ArrowInvalid"):
        _ = make_spec(sigma="noise.parquet").parameters

    pd.DataFrame({"a": pd.to_datetime(["2026-01-01"])}).to_parquet("noise.parquet")
    with pytest.raises(BadParameter, match=r"row 1, column 1: .*2026-01-01.* is not a number"):
        _ = make_spec(sigma="noise.parquet").parameters


# Graphs


def test_directed_edge_reveals_only_the_target_arm():
    env = make_graph_spec([[0, 1], [1, 2], [2, 1]], directed=True).build(Streams(0, 2))

    assert np.isfinite(env.sigma).astype(int).tolist() == [[1, 1, 0, 0], [0, 1, 1, 0], [0, 1, 1, 0], [0, 0, 0, 1]]


def make_graph_spec(graph, **parameters):
    return environment("gaussian_side_observations", means=[0.0] * 4, graph=graph, **parameters)


def test_networkx_graph_is_equivalent_to_the_edge_list():
    graph = networkx.Graph([(3, 1), (0, 1), (2, 2), (1, 3)])

    assert make_graph_spec(graph).parameters == make_graph_spec([[0, 1], [1, 3]]).parameters

    graph.add_edge(0, 3)
    assert make_graph_spec(graph).parameters["graph"] == [[0, 1], [0, 3], [1, 3]]
    assert make_graph_spec(networkx.MultiGraph([(0, 1), (1, 0), (2, 3)])).parameters["graph"] == [[0, 1], [2, 3]]

    cycle = make_graph_spec(networkx.cycle_graph(4)).build(Streams(0, 2))
    assert (cycle.sigma == make_graph_spec("cycle").build(Streams(0, 2)).sigma).all()


def test_spec_ignores_later_changes_to_the_graph():
    graph = networkx.path_graph(4)
    spec = make_graph_spec(graph)
    graph.add_edge(0, 3)

    assert spec.parameters["graph"] == [[0, 1], [1, 2], [2, 3]]
    assert "networkx" not in json.dumps(spec.as_json())


def test_directed_networkx_graph_is_directed():
    spec = make_graph_spec(networkx.DiGraph([(1, 0), (2, 3), (0, 1), (3, 1)]))

    assert spec.parameters == make_graph_spec([[0, 1], [1, 0], [2, 3], [3, 1]], directed=True).parameters
    assert spec.with_parameters(sigma=2.0).parameters["directed"] is True


def make_edgeless_graph(*names):
    graph = networkx.Graph()
    graph.add_nodes_from(names)
    return graph


@pytest.mark.parametrize(
    ("graph", "options", "message"),
    [
        (networkx.path_graph(5), {}, "the graph has 5 nodes, but there are 4 arms"),
        (make_edgeless_graph(1, "1", 2, 3), {}, "two nodes of the graph have the same name"),
        (networkx.DiGraph([(0, 1), (2, 3)]), {"directed": False}, "the graph is directed, but directed=False"),
        (networkx.path_graph(4), {"directed": True}, "the graph is undirected, but directed=True"),
        ([[0, 1, 0.5], [2, 3, 2.5]], {"weights": "sigma", "sigma": [1, 2]}, "sigma must be one number beside"),
    ],
)
def test_incompatible_graph_is_rejected(graph, options, message):
    with pytest.raises(BadParameter, match=message):
        _ = make_graph_spec(graph, **options).parameters


@pytest.mark.parametrize("directed", [False, True])
def test_symmetric_weights_without_self_loops_give_both_directions(directed):
    weights = np.array([[0, 4, 0], [4, 0, 0.25], [0, 0.25, 0]])

    world = make_spec(graph=weights, weights="precision", directed=directed, self_loops=False).build(Streams(0, 2))

    assert world.problem.feedback_graph.matrix().tolist() == [[INF, 0.5, INF], [0.5, INF, 2], [INF, 2, INF]]


def test_noise_matrix_keeps_its_order_if_the_header_only_counts(tmp_path):
    pd.DataFrame(SIGMA, columns=["V1", "V2", "V3"]).to_csv(tmp_path / "noise.csv", index=False)

    problem = make_spec(sigma=tmp_path / "noise.csv", arm_names=["c", "a", "b"]).build(Streams(0, 2)).problem

    assert problem.feedback_graph.matrix().tolist() == SIGMA
    assert problem.arm_names == ("c", "a", "b")
