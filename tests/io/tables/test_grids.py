"""Ragged tables, files of means and edge lists in several spellings: every cell comes back."""

import csv
import io

import pandas as pd
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from bandits.errors import BadParameter
from bandits.io.graphs.graph import Nodes
from bandits.io.graphs.read import read_graph
from bandits.io.tables.files import read_table
from bandits.io.tables.labelled_numbers import read_column

pytestmark = pytest.mark.filterwarnings("ignore:.*left out line")
seeded = settings(
    max_examples=60, derandomize=True, deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
)

NAMES = ["oak", "ash", "New York", "Zoé", "$5 off", "(new)", "<b>", "#1 seller", "a,b", "B", "b", "x7", "100% wool"]
NUMBERS = st.integers(-2000, 2000).map(lambda number: number / 4)
SPELLINGS = st.fixed_dictionaries(
    {
        "separator": st.sampled_from(",;\t|"),
        "quoting": st.sampled_from([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]),
        "newline": st.sampled_from(["\n", "\r\n"]),
        "encoding": st.sampled_from(["utf-8", "utf-8-sig", "utf-16"]),
        "has_decimal_commas": st.booleans(),
        "has_title": st.booleans(),
        "has_note": st.booleans(),
        "n_empty_rows": st.integers(0, 2),
    }
)


def save(folder, rows, spelling):
    """Write rows as a spreadsheet or a program does."""
    width = len(rows[0])
    if spelling["has_decimal_commas"] and spelling["separator"] == ";":
        rows = [[str(cell).replace(".", ",") if isinstance(cell, float) else cell for cell in row] for row in rows]
    title = [["Our survey"], []] * spelling["has_title"]
    note = [[], ["Source: our own count"]] * spelling["has_note"]
    padded = [[*row, *[None] * (width - len(row))] for row in (*title, *rows, *note, *[[]] * spelling["n_empty_rows"])]

    text = io.StringIO()
    csv.writer(
        text, delimiter=spelling["separator"], quoting=spelling["quoting"], lineterminator=spelling["newline"]
    ).writerows(padded)
    (folder / "file.csv").write_bytes(text.getvalue().encode(spelling["encoding"]))
    return str(folder / "file.csv")


@pytest.mark.slow
@seeded
@given(columns=st.lists(st.lists(NUMBERS, min_size=2, max_size=12), min_size=2, max_size=5), spelling=SPELLINGS)
def test_ragged_table_keeps_every_cell(tmp_path, columns, spelling):
    samples = dict(zip(["north", "south", "east", "west", "centre"], columns, strict=False))
    frame = pd.DataFrame({name: pd.Series(column) for name, column in samples.items()})
    rows = [list(samples), *frame.astype(object).where(frame.notna(), None).to_numpy().tolist()]

    for source in (frame, save(tmp_path, rows, spelling)):
        table = read_table(source)
        assert {name: table.column(name).dropna().tolist() for name in table.columns} == samples


@pytest.mark.slow
@seeded
@given(
    means=st.dictionaries(st.sampled_from(NAMES), NUMBERS, min_size=3),
    header=st.sampled_from([[], [["arm", "mean"]], [["tree", "height"]]]),
    has_total=st.booleans(),
    spelling=SPELLINGS,
)
def test_file_of_means_keeps_every_arm(tmp_path, means, header, has_total, spelling):
    total = [["Total", sum(means.values())]] * has_total

    column = read_column(save(tmp_path, [*header, *means.items(), *total], spelling), "means")

    assert column.to_series().to_dict() == means


@pytest.mark.slow
@seeded
@given(
    nodes=st.sampled_from([NAMES, [*map(str, range(20, 33))]]).flatmap(st.permutations),
    weights=st.lists(NUMBERS.map(lambda number: abs(number) + 0.0625), min_size=5, max_size=12),
    has_header=st.booleans(),
    n_columns=st.integers(2, 4),
    spelling=SPELLINGS,
)
def test_edge_list_keeps_every_edge(tmp_path, nodes, weights, has_header, n_columns, spelling):
    edges = [(nodes[k // 2], nodes[k + 1], weight if n_columns > 2 else 1.0) for k, weight in enumerate(weights)]
    rows = [["source", "target", "weight", "kind"]] * has_header + [[*edge, "old friend"] for edge in edges]

    graph = read_graph(save(tmp_path, [row[:n_columns] for row in rows], spelling), Nodes("graph", "arm", 100))

    assert [(graph.labels[i], graph.labels[j], weight) for i, j, weight in graph.edges()] == edges


def test_name_that_begins_like_a_comment_stays_beside_a_footnote_or_bars(tmp_path):
    (tmp_path / "means.csv").write_text("oak,0.1\n#1 seller,0.5\nash,0.2\n,\nSource: our own count,\n")
    (tmp_path / "edges.csv").write_text("oak|#1 seller\noak|ash\n#1 seller|$5 off\nash|elm\n")

    assert list(read_column(str(tmp_path / "means.csv"), "means").to_series().index) == ["oak", "#1 seller", "ash"]
    assert len(list(read_graph(str(tmp_path / "edges.csv"), Nodes("graph", "arm", 100)).edges())) == 4


@pytest.mark.parametrize("write", [pd.DataFrame.to_csv, pd.DataFrame.to_excel, pd.DataFrame.to_parquet])
def test_longest_column_keeps_its_last_rows(tmp_path, write):
    frame = pd.DataFrame({"a": pd.Series([1.0] * 3), "b": pd.Series([2.0] * 3), "c": pd.Series(range(9))})
    write(frame, tmp_path / "samples.xlsx", index=False)

    assert read_table(tmp_path / "samples.xlsx").column("c").tolist() == list(range(9))


@pytest.mark.parametrize(
    "rows",
    [
        [("ann", "A", 1), ("bob", "B", 2), ("New York", None, None)],
        [("A fine film for all", "A", 1), ("Dull", "B", 2), ("Nobody has labelled this sentence yet", None, None)],
        [("Shell", "UK", 1), ("Eni", "Italy", 2), ("Total", "France", 5)],
        [("Total", None, 1), ("Eni", None, 2), ("Total", None, 3)],
    ],
)
def test_last_row_of_data_is_no_footnote(rows):
    assert len(read_table(pd.DataFrame(rows, columns=["name", "kind", "size"]))) == 3


def test_total_that_is_no_sum_is_refused():
    with pytest.raises(BadParameter, match="'Total' is not the sum"):
        read_table(pd.DataFrame({"firm": ["Shell", "Eni", "Total"], "size": [1, 2, 5]}))


@pytest.mark.parametrize("header", ["", "colour,mean\n"])
def test_names_that_all_begin_like_comments_are_kept(tmp_path, header):
    (tmp_path / "means.csv").write_text(f"{header}#ff0000,0.5\n#00ff00,0.25\n#c0c0c0,0.75\n")

    assert read_column(tmp_path / "means.csv", "means").labels == ("#ff0000", "#00ff00", "#c0c0c0")
    assert len(read_table(tmp_path / "means.csv")) == 3


@pytest.mark.parametrize(
    "content",
    [
        "#0 1\n1 2 1\n2 3 1\n",
        "#from to\na b\nb c\n",
        "a,b\n#a,c\nb,c\n",
        "0,1\na,b\nb,c\n",
        "from,to\n5,6\n6,7\nTotal,2\n",
    ],
)
def test_comment_total_and_header_of_pandas_are_no_edges(tmp_path, content):
    (tmp_path / "edges.txt").write_text(content)

    assert len(read_graph(tmp_path / "edges.txt", Nodes("graph", "arm", 100)).ends) == 2


def test_last_arm_whose_number_can_be_no_summary_is_kept(tmp_path):
    (tmp_path / "means.csv").write_text("arm,mean\nemail,0.1\nsms,0.2\nall,0.4\n")
    assert read_column(tmp_path / "means.csv", "means").labels == ("email", "sms", "all")

    (tmp_path / "means.csv").write_text("arm,mean\nemail,0.1\nsms,0.2\nall,0.12\n")
    with pytest.raises(BadParameter, match="'all' is not the sum"):
        read_column(tmp_path / "means.csv", "means")


def test_refusal_of_a_total_names_no_class(tmp_path):
    (tmp_path / "test.csv").write_text("variant,visitors\nA,100\nB,200\nTotal,250\n")

    with pytest.raises(BadParameter, match=r"test\.csv: the last row: 'Total'"):
        read_table(str(tmp_path / "test.csv"))


def test_matrix_keeps_nodes_that_are_named_like_summaries():
    names = ["min", "max", "sum", "mean"]
    star = pd.DataFrame([[0, 0, 0, 1]] * 3 + [[1, 1, 1, 0]], names, names)

    assert list(read_graph(star, Nodes("graph", "arm", limit=100)).labels) == names


def test_file_that_mixes_encodings_is_refused(tmp_path):
    rows = "Grün,5000\nBlau,5000\n"
    (tmp_path / "test.csv").write_bytes(b"variant,visitors\n" + rows.encode() + rows.encode("cp1252"))

    with pytest.raises(BadParameter, match="line 2 is in UTF-8, unlike other lines"):
        read_table(str(tmp_path / "test.csv"))
