"""A damaged graph file gives a graph or one short error; Matrix Market files are read as SciPy reads them."""

from __future__ import annotations

import numpy as np
import pytest
from mutations import LONGEST_MESSAGE, mutate
from scipy import io, sparse

from bandits import Streams, environment
from bandits.errors import BadParameter
from bandits.io.graphs.graph import Nodes, from_matrix
from bandits.io.graphs.read import read_graph

ARMS = Nodes("graph", "arm", limit=100)
FILES = {
    "edge list": "source,target,weight\na,b,1\nb,c,2\nc,d,1\nd,a,3\n",
    "counted edges": "5 4\n1 2\n2 3\n3 4\n4 5\n",
    "SNAP": "# Directed graph\n# FromNodeId\tToNodeId\n0\t1\n1\t2\n2\t3\n3\t1\n",
    "KONECT": "% asym positive\n% 4 4 4\n1 2 1\n2 3 2\n3 4 1\n4 1 1\n",
    "bipartite KONECT": "% bip unweighted\n1 2\n2 3\n3 1\n3 3\n",
    "networkx": "0 1 {'weight': 2}\n1 2 {'weight': 1}\n",
    "matrix": ",a,b,c,d\na,0,1,0,1\nb,1,0,1,0\nc,0,1,0,1\nd,1,0,1,0\n",
    "Matrix Market": "%%MatrixMarket matrix coordinate real symmetric\n4 4 3\n2 1 1.0\n3 2 0.5\n4 3 2\n",
    "Matrix Market array": "%%MatrixMarket matrix array real general\n2 2\n0\n1\n2\n0\n",
    "Pajek": '*Vertices 3\n1 "a"\n2 "b"\n3 "c"\n*Arcs\n1 2 1\n*Edges\n2 3 2\n*Matrix\n0 1 0\n0 0 1\n1 0 0\n',
    "GML": "graph [\n node [ id 0 ]\n node [ id 1 ]\n edge [ source 0 target 1 weight 2 ]\n]\n",
}


@pytest.fixture
def file(tmp_path):
    return tmp_path / "graph.txt"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*left out")
@pytest.mark.parametrize("weights", ["ignore", "sigma"])
@pytest.mark.parametrize("kind", FILES)
def test_damaged_file_gives_a_graph_or_one_short_error(kind, weights, file):
    for content in mutate(FILES[kind].encode(), 60):
        file.write_bytes(content)
        try:
            spec = environment("gaussian_side_observations", graph=str(file), weights=weights)
            assert spec.build(Streams()).problem.n_arms >= 1
        except BadParameter as error:
            assert len(str(error)) < LONGEST_MESSAGE, content
            assert "\n" not in str(error), content


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("%%MatrixMarket matrix array real general\n0 2\n1\n2\n3\n1\n", r"shape \(0, 2\)"),
        ("%%MatrixMarket matrix coordinate real general\n2 2 1\n2 1 1.0\0\n", "line 3 .* expected a number as word 3"),
        ("%%MatrixMarket matrix coordinate real general\n2 2 2\n2 1 1.0\n", "1 entries, expected 2"),
        ("%%MatrixMarket matrix coordinate pattern general\n2 2 1\n3 1\n", "the node 3, expected 1..2"),
        ("% bip unweighted\n1 2\n2 3\n3 1\n3", "row 5, column 2 is empty"),
        ("4 4\n2 3\n1 3\n1 2 4\n3\n", "as in METIS's format, pass a dict of neighbours"),
    ],
)
def test_error_names_the_damage(content, message, file):
    file.write_text(content)

    with pytest.raises(ValueError, match=message):
        read_graph(file, ARMS)


@pytest.mark.parametrize("layout", [np.asarray, sparse.coo_array])
@pytest.mark.parametrize("symmetry", ["general", "symmetric"])
def test_matrix_market_files_written_by_scipy_are_read_back(layout, symmetry, tmp_path):
    matrix = np.random.default_rng(0).integers(0, 3, (6, 6)) / 2
    if symmetry == "symmetric":
        matrix = matrix + matrix.T
    io.mmwrite(tmp_path / "graph.mtx", layout(matrix), symmetry=symmetry)

    assert read_graph(tmp_path / "graph.mtx", ARMS).edges() == from_matrix(matrix, ARMS).edges()


@pytest.mark.parametrize("header", ["", "member,contact,day,month,year\n"])
@pytest.mark.parametrize(("further", "n_edges"), [("3,4,2020", 9), ("2020-04-03,12:00,call", 5)])
def test_further_columns_of_an_edge_list_are_left_out_if_weights_are_ignored(header, further, n_edges, file):
    file.write_text(header + "".join(f"{node},{node + 1},{further}\n" for node in range(n_edges)))

    assert read_graph(file, ARMS, weighted=False).edges() == [(node, node + 1, 1.0) for node in range(n_edges)]


def test_truncated_matrix_is_not_read_as_an_edge_list(file):
    file.write_text("0,2,3,1,1,1\n2,0,1,1,4,1\n3,1,0,2,1,1\n1,1,2,0,1,5\n")

    with pytest.raises(ValueError, match="expected a square adjacency matrix"):
        read_graph(file, ARMS, weighted=False)


def test_self_loops_are_added_to_a_directed_matrix():
    spec = environment("bernoulli_side_observations", graph=np.roll(np.eye(5), 1, axis=1))

    assert np.isfinite(spec.build(Streams()).problem.observation_sd.diagonal()).all()


@pytest.mark.parametrize(
    "text", ["weight,target,source\n2,b,a\n3,c,b\n", "id,weight,source,target\n7,2,a,b\n8,3,b,c\n"]
)
def test_source_and_target_columns_are_found_in_any_position(text, file):
    file.write_text(text)

    graph = read_graph(file, ARMS)

    assert graph.labels == ("a", "b", "c")
    assert graph.edges() == [(0, 1, 2.0), (1, 2, 3.0)]
