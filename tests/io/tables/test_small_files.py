"""Files of means, positions and edges, as people save them: each gives the same numbers, or names the cause."""

from __future__ import annotations

import re
import warnings
from pathlib import Path

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import Streams, environment
from bandits.io.graphs.graph import Nodes
from bandits.io.graphs.read import read_graph
from bandits.io.tables.labelled_numbers import read_column, read_rows
from bandits.io.tables.matrices import make_square_matrix, read_cells

MEANS = pd.Series({"oak": 0.25, "ash": 1200.0, "yew": -3.5})
PLACES = pd.DataFrame({"x": MEANS, "y": [7, 0.5, 2]})
EDGES = [("1", "2", 0.5), ("2", "3", 1200.0), ("3", "1", 12.25), ("3", "4", 3.0), ("4", "2", 1.0)]


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(content):
    """Save a text, or call a function that writes a file."""
    if callable(content):
        content("file.csv")
    else:
        Path("file.csv").write_text(content, encoding="utf-8")
    return "file.csv"


def read_noting(read, note):
    """Call a reader, and check that it gives this note, or none."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        result = read()
    notes = " ".join(str(warning.message) for warning in caught)
    assert note in notes if note else not notes
    return result


def list_edges(content, **options):
    graph = read_graph(save(content), Nodes("graph", "arm", 100), **options)
    return [(graph.labels[i], graph.labels[j], weight) for i, j, weight in graph.edges()]


NAMED_MEANS = {
    "no header": ("oak,0.25\nash,1200\nyew,-3.5\n", None),
    "Series": (MEANS.to_csv, None),
    "Series with a named index": (MEANS.rename_axis("arm").to_csv, None),
    "saved index": (MEANS.rename("mu").rename_axis("tree").reset_index().to_csv, None),
    "parquet": (MEANS.to_frame("mean").to_parquet, None),
    "one row": ("oak,ash,yew\n0.25,1200,-3.5\n", None),
    "names last": ("mean,tree\n0.25,oak\n1200,ash\n-3.5,yew\n", None),
    "further columns": ("no,arm,sd,mean,note\n1,oak,1,0.25,ok\n2,ash,2,1200,ok\n3,yew,3,-3.5,ok\n", "'sd', 'note'"),
    "decimal commas": ("arm;mean\noak;0,25\nash;1.200\nyew;-3,5\n", None),
    "thousands commas": ('arm,mean\noak,0.25\nash,"1,200"\nyew,(3.5)\n', None),
    "hint for Excel": ("sep=;\narm;mean\noak;0.25\nash;1200\nyew;-3.5\n", None),
    "quoted lines": ('"arm,mean"\n"oak,0.25"\n"ash,1200"\n"yew,-3.5"\n', None),
    "R": ('"arm" "mean"\n"oak" 0.25\n"ash" 1200\n"yew" -3.5\n', None),
    "margins": (",arm,mean,\n,oak,0.25,\n,ash,1200,\n,yew,-3.5,\n,,,\n", None),
    "title": ("Trees,\n\narm,mean\noak,0.25\nash,1200\nyew,-3.5\n", "left out line 1, 'Trees'"),
    "units": ("arm,mean\n,(kg)\noak,0.25\nash,1200\nyew,-3.5\n", "left out line 2"),
    "total": ("arm,mean\noak,0.25\nash,1200\nyew,-3.5\nTotal,1196.75\nSource: us\n", "left out line 5, 'Total'"),
    "total first": ("arm,mean\nSumme,1197\noak,0.25\nash,1200\nyew,-3.5\n", "left out line 2, 'Summe'"),
    "average": ("arm,mean\noak,0.25\nash,1200\nyew,-3.5\nAverage,398.9\n", "left out line 5, 'Average'"),
}
UNNAMED_MEANS = {
    "row": ("0.25,1200,-3.5\n", None),
    "savetxt": (lambda file: np.savetxt(file, MEANS, header="means"), None),
    "column of decimal commas": ("mean\n0,25\n1200\n-3,5\n", None),
    "quoted decimal commas": ('"0,25"\n"1.200"\n"-3,5"\n', None),
    "total": ("0.25\n1200\n-3.5\nTotal,1196.75\n", "left out line 4"),
    "blank line": ("0.25\n\n1200\n-3.5\n", "line 2 has no number"),
}


@pytest.mark.parametrize("form", NAMED_MEANS)
def test_named_means_are_read_in_every_form(form):
    content, note = NAMED_MEANS[form]

    column = read_noting(lambda: read_column(save(content), "means"), note)

    assert column.to_series().to_dict() == MEANS.to_dict()


@pytest.mark.parametrize("form", UNNAMED_MEANS)
def test_unnamed_means_are_read_in_every_form(form):
    content, note = UNNAMED_MEANS[form]

    assert read_noting(lambda: read_column(save(content), "means"), note).to_series() == MEANS.tolist()


@pytest.mark.parametrize(
    ("content", "message"),
    [
        ("arm;mean\na;1.200\nb;950\n", "row 2, column 2: '1.200' may be 1.2 or 1200"),
        ("arm;mean\na;1.200\nb;0.5\nc;0,5\n", "'1.200' may be 1.2 or 1200"),
        ("arm,mean\na,1.2 k\nb,950\n", "different units"),
        ("arm,clicks,share\na,3,0.5\nb,4,0.2\n", "columns 'clicks', 'share': which has the means?"),
        ("clicks,visitors\n3,100\n7,300\n", "columns 'clicks', 'visitors': which has the means?"),
        ("0.04,100\n0.05,300\n", "Add a header that calls one column 'means'"),
        ("1.200;2.500;1.700\n", "'1.200' may be 1.2 or 1200"),
        ("arm,mean\na,0.1\nb,0.5\nAverage,0.4\n", "'Average' is not the sum or the mean"),
        ("arm,mean\nShell,0.2\nEni,0.3\nTotal,0.9\n", "'Total' is not the sum or the mean"),
        ("arm,mean\noak,0.2\n#ash,0.3\nyew,0.9\n", "may be a comment or a row"),
        ("id,name,mean\n7,a,0.5\n3,b,0.2\n", "'id' and 'name' may both name the rows"),
        ("arm,mean\na,0.5\nb,0.2\na,0.1\n", "several rows for 'a'"),
        ("3,5\n0,7\n1,2\n", "With decimal commas, add a header"),
        ("0,5\n0,7\n1,2\n", "With decimal commas, add a header"),
        ("mean\n1,5\n2,7\n", "is '1,5' one number, or a row number and a number?"),
        ("mean\n#N/A\n0.5\n", "'#N/A' is not a number"),
        ('mean\n0.2\n""\n0.5\n', "number 2 is empty"),
        ("arm,mean\na,0,5\nb,1\nc,2\n", "row 2 has 3 cells, expected 2"),
        ("about 0.5\n0.2\n", "'about 0.5' is not a number"),
        ("mean\n", "holds no numbers"),
    ],
)
def test_doubtful_file_of_means_gets_one_line_with_the_cause(content, message):
    with pytest.raises(ValueError, match=re.escape(message)):
        read_column(save(content), "means").require_values("file.csv")


def test_first_row_0_is_a_header_if_the_number_of_arms_says_so():
    file = save("0\n0.5\n1.0\n")

    assert read_column(file, "low", 2).to_series() == [0.5, 1]
    assert read_column(file, "low", 3).to_series() == [0, 0.5, 1]
    with pytest.raises(ValueError, match="may be the header that pandas writes"):
        read_column(file, "means")
    assert read_column(save("0.0\n0.5\n1.0\n"), "means").to_series() == [0, 0.5, 1]


def test_total_stays_an_arm_if_the_graph_has_that_node():
    means = save("arm,mean\nShell,0.2\nEni,0.3\nTotal,0.5\n")

    spec = environment("gaussian_side_observations", means=means, graph=nx.path_graph(["Eni", "Total", "Shell"]))

    assert (spec.parameters["arm_names"], spec.parameters["means"]) == (["Shell", "Eni", "Total"], [0.2, 0.3, 0.5])


def test_means_in_one_row_are_matched_by_the_header():
    spec = environment("gaussian_side_observations", means=save("c,a,b\n3,1,2\n"), graph=nx.star_graph("abc"))
    unnamed = environment("gaussian_side_observations", means=save("c,a,b\n3,1,2\n"), graph="cycle")

    assert (spec.parameters["means"], spec.parameters["graph"]) == ([3, 1, 2], [[0, 1], [1, 2]])
    assert unnamed.build(Streams(0, 2)).problem.arm_names == ("c", "a", "b")


def test_numbers_with_leading_zeros_name_the_same_nodes_in_both_files():
    Path("edges.csv").write_text("from,to\n010,002\n002,007\n")

    spec = environment("gaussian_side_observations", means=save("007,1\n010,2\n002,3\n"), graph="edges.csv")

    assert (spec.parameters["means"], spec.parameters["graph"]) == ([3, 1, 2], [[0, 1], [0, 2]])


@pytest.mark.parametrize(
    "content",
    [
        PLACES.to_csv,
        PLACES.reset_index(drop=True).to_csv,
        PLACES.reset_index(names="arm").to_csv,
        lambda file: PLACES.to_csv(file, sep=";", decimal=",", header=False),
        "arm,x,y\n3,-3.5,2\n1,0.25,7\n2,1200,0.5\n",
        "x,y,node_id\n0.25,7,17\n1200,0.5,4\n-3.5,2,9\n",
        "#,x,y\n1,0.25,7\n2,1200,0.5\n3,-3.5,2\n",
        "# id x y\n1 0.25 7\n2 1200 0.5\n3 -3.5 2\n",
        '"x" "y"\n"1" 0.25 7\n"2" 1200 0.5\n"3" -3.5 2\n',
        "0,1\n0.25,7\n1200,0.5\n-3.5,2\n",
        "arm,mean,x,y\na,1,0.25,7\nb,2,1200,0.5\nc,3,-3.5,2\n",
    ],
)
@pytest.mark.filterwarnings("ignore:.*left out the column '(arm|node_id|#|id|mean)',")
def test_names_and_row_numbers_are_no_positions(content):
    assert read_rows(save(content), "positions", 3).rows == PLACES.to_numpy().tolist()


def test_column_that_counts_the_rows_without_a_heading_is_refused():
    with pytest.raises(ValueError, match="first column may number the rows"):
        read_rows(save("1,1\n2,4\n3,9\n"), "features")
    assert read_rows(save("x,square\n1,1\n2,4\n3,9\n"), "features").rows == [[1, 1], [2, 4], [3, 9]]


def test_means_of_several_bandits_lose_their_numbers_and_totals():
    with pytest.warns(UserWarning, match="left out"):
        spec = environment(
            "collaborative", means=save("bandit,a,b,Total\n2,.5,.25,.75\n1,.1,.2,.3\nTotal,.6,.45,1.05\n")
        )

    assert (spec.parameters["means"], spec.arm_labels) == ([[0.1, 0.2], [0.5, 0.25]], ("a", "b"))


def write_edges(header, line, footer=""):
    rows = [line.format(k=10 + k, i=i, j=j, w=f"{w:g}") for k, (i, j, w) in enumerate(EDGES)]
    return "\n".join([header, *rows, footer]).strip()


@pytest.mark.parametrize(
    ("content", "note"),
    [
        ("from;to;weight\n1;2;0,5\n2;3;1.200\n3;1;12,25\n3;4;3\n4;2;1\n", None),
        (write_edges("link_id,from_node,to_node,weight", "{k},{i},{j},{w}"), None),
        (write_edges("link,a,b,weight", "{k},{i},{j},{w}"), "left out the column 'link'"),
        (write_edges("index,a,b,weight", "{k},{i},{j},{w}"), "left out the column 'index'"),
        (write_edges("weight,Init node,Term node", "{w},{i},{j}"), None),
        (write_edges("source,target,weight", "{i},{j},{w}", "Total,,1216.75"), "left out line 7, 'Total'"),
        (write_edges("Roads,,\na,b,weight", "{i},{j},{w}", "\nSource: our survey"), "left out line 1, 'Roads'"),
    ],
)
def test_weighted_edges_are_read_in_every_form(content, note):
    assert read_noting(lambda: list_edges(content), note) == EDGES


@pytest.mark.parametrize(
    "content",
    [
        write_edges("", "{k},{i},{j},{w}"),
        write_edges("id,a,b", "{k},{i},{j}"),
        write_edges("year,a,b,km", "2024,{i},{j},{w}"),
        write_edges("id,code,a,b", "{k},{k}0,{i},{j}"),
        "1 1 2\n2 2 3\n3 3 1\n4 3 4\n5 4 1\n",
    ],
)
def test_ends_that_may_be_in_later_columns_get_one_question(content):
    with pytest.raises(ValueError, match=r"are the ends of the edges in the columns \w+ and \w+, or in"):
        list_edges(content, weighted=False)


@pytest.mark.parametrize("header", ["", "id,other,weight\n"])
@pytest.mark.parametrize(
    "edges",
    [
        [("1", "0", 2), ("2", "0", 1), ("3", "1", 2), ("4", "2", 3)],
        [("1", "2", 3), ("1", "3", 2), ("1", "4", 3), ("1", "5", 1)],
    ],
)
def test_tree_with_whole_weights_keeps_its_first_columns(header, edges):
    assert list_edges(header + "".join(f"{i},{j},{w}\n" for i, j, w in edges)) == edges


@pytest.mark.parametrize("ending", ["gz", "bz2", "xz", "zip", "tar"])
def test_means_may_be_a_packed_file(ending):
    MEANS.rename("mean").to_csv(f"means.csv.{ending}")
    spec = environment("gaussian_side_observations", means=f"means.csv.{ending}", graph="star")

    assert list(spec.parameters["means"]) == MEANS.tolist()


def test_single_name_above_edges_between_names_may_be_a_node_or_a_title():
    edges = "bob,cy\ncy,dee\ndee,bob\n"

    with pytest.raises(ValueError, match="'ann' may be a title or a row"):
        list_edges(f"ann\n{edges}")
    for title in ("Friends of our club\n", "Friends\n\n", "Friends\nsource,target\n"):
        assert read_noting(lambda title=title: list_edges(title + edges), "left out line 1") == list_edges(edges)


def test_points_in_nodes_and_weights_follow_the_rest_of_the_file():
    assert list_edges("from;to\n1;1.000\n1.000;2\n") == [("1", "1000", 1), ("1000", "2", 1)]
    assert list_edges("from;to;weight;label\n1;2;1.200;0,5\n")[0][2] == 1200
    assert list_edges("from;to;weight\n1;2;1.200\n2;3;0.500\n")[0][2] == 1.2
    with pytest.raises(ValueError, match=r"row 2: '1\.200' may be 1\.2 or 1200"):
        list_edges("from;to;weight\n1;2;1.200\n2;3;950\n")


def test_edge_between_names_above_numbered_nodes_is_no_line_of_units():
    assert len(list_edges("from,to\nin,out\n" + "".join(f"{k},{k + 1}\n" for k in range(9)))) == 10


@pytest.mark.parametrize(
    "content",
    [
        ",a,b,All\na,1,1200,1201\nb,0.5,2,2.5\nAll,1.5,1202,1203.5\n",
        ";a;b;Total\na;1;1.200;1.201\nb;0,5;2;2,5\n",
    ],
)
@pytest.mark.filterwarnings("ignore:.*left out line 4, .All")
def test_totals_of_a_matrix_are_no_node(content):
    assert make_square_matrix(read_cells(save(content), "sigma")) == ([[1, 1200], [0.5, 2]], ["a", "b"])
