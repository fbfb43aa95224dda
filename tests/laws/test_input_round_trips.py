"""Law of round trips: a graph or table from a usual writer is played as it was written, or the user is told why not.

Run this file as a script, with a number of draws, to count the outcomes for each writer.
"""

import csv
import random
import re
import sys
import tempfile
import warnings
from functools import partial
from pathlib import Path

import networkx as nx
import numpy as np
import pandas as pd
import pytest

from bandits import environment
from bandits.errors import BadParameter
from bandits.numerics.streams import Streams

NAMES = ["ann", "bob", "cy", "dee", "eve", "fay", "gus", "hal", "ida", "jo", "kim", "lou"]
WORDS = [
    ["red", "green", "blue"],
    ["New York", "Oslo", "a, b"],
    ['say "hi" now', "it's", "x;y"],
    ["f():\n\treturn", "y"],
]
HARD_SEEDS = [1095, 1506]  # a gap in a first row of whole numbers; a tab in most lines of a file with commas
THREE_EDGES_SEED = 303  # three edges with attributes have the shape of a matrix


def judge(is_equal, causes):
    """Return "equal", "told" if a refusal or warning names one of the causes, "unclear" for others, or "wrong"."""
    messages = []
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            if is_equal():
                return "equal", ""
        except BadParameter as error:
            messages.append(str(error))

    said = " ".join([*messages, *(str(warning.message) for warning in caught)])
    if causes and re.search(causes, said):
        return "told", said
    return "unclear" if said else "wrong", said


# --- graphs

# Nested tuples and Prüfer sequences encode only trees, and lxml is optional.
OMITTED = {"to_nested_tuple", "to_prufer_sequence", "write_graphml_lxml"}
GRAPH_WRITERS = [*(name for name in dir(nx) if name.startswith(("to_", "write_")) and name not in OMITTED), "lists"]
VIEWS = {
    "view of edges": lambda graph: graph.edges,
    "view of edges, as a dict": lambda graph: dict(graph.edges),
    "view of nodes": lambda graph: graph.nodes,
    "edgelist with data": lambda graph: graph.edges(data=True),
    "edgelist with weights": lambda graph: graph.edges(data="weight") if nx.is_weighted(graph) else list(graph.edges),
    "adj": lambda graph: graph.adj,
    "adjacency()": lambda graph: dict(graph.adjacency()),
    "subgraph": lambda graph: graph.subgraph(graph),
}
ORIENTS = ["dict", "list", "series", "split", "tight", "records", "index"]  # of DataFrame.to_dict
GRAPH_WRITERS += [*VIEWS, *(f"to_pandas_{form}.{orient}" for form in ("adjacency", "edgelist") for orient in ORIENTS)]
UNLABELLED = {"to_numpy_array", "to_scipy_sparse_array", "lists"}
GRAPH_CAUSES = {  # by a part of the writer's name
    "adjlist|^lists": "adjacency list",
    "view of": "pass the graph G itself",
    r"\.": "data frame|DataFrame|expected neighbours",
    "to_latex|bytes": "the content of a file",
    "write_.*6": "graph6|sparse6",
    "write_latex|network_text": "a drawing",
    "edgelist": "may be a header or an edge|may be an adjacency matrix or a list of edges",
}


def draw_graph(rng, writer):
    """Return a graph whose nodes were added in a random order, and its nodes in the order of the arms."""
    n = rng.randint(4, len(NAMES))
    is_directed = not re.search("6|undirected|to_networkx", writer) and rng.random() < 0.3
    shape = nx.gnm_random_graph(n - rng.choice([0, 0, 1]), rng.randint(2, 2 * n), rng.randrange(10**6), is_directed)
    if not is_directed and rng.random() < 0.3:
        shape = rng.choice([nx.cycle_graph(n), nx.star_graph(n - 1), nx.path_graph(n)])

    nodes = list(rng.choice([range(n), range(1, n + 1), range(10, 10 + 7 * n, 7), NAMES[:n]]))
    if writer in UNLABELLED:
        nodes = list(range(n))
    graph = nx.DiGraph() if is_directed else nx.Graph()
    graph.add_nodes_from(rng.sample(nodes, n))
    shuffled = rng.sample(nodes, n)
    graph.add_edges_from((shuffled[i], shuffled[j]) for i, j in shape.edges)
    if writer not in ("lists", "to_dict_of_lists") and rng.random() < 0.5:
        nx.set_edge_attributes(graph, {edge: rng.randint(1, 19) / 20 for edge in graph.edges}, "weight")
    return graph, nodes


def write_graph(graph, nodes, writer, path):
    if writer == "lists":
        return [list(graph[node]) for node in nodes]
    if writer in VIEWS:
        return VIEWS[writer](graph)
    if "." in writer:
        function, orient = writer.split(".")
        return getattr(nx, function)(graph).to_dict(orient)
    if writer in UNLABELLED:
        return getattr(nx, writer)(graph, nodelist=nodes)
    if writer.startswith("to_"):
        return getattr(nx, writer)(graph)
    getattr(nx, writer)(graph, str(path))
    return str(path)


def try_graph(seed, folder):
    rng = random.Random(seed)
    writer = GRAPH_WRITERS[seed % len(GRAPH_WRITERS)]
    graph, nodes = draw_graph(rng, writer)
    written = write_graph(graph, nodes, writer, folder / "written.txt")
    matrix = nx.to_numpy_array(graph, nodes)
    is_weighted = nx.is_weighted(graph)
    is_edge_list = "edgelist" in writer or (writer == "write_adjlist" and {*map(len, graph.adj.values())} == {1})
    needs_direction = graph.is_directed() and is_edge_list  # the format does not record it

    def is_feedback_graph_equal():
        options = {"directed": True} if needs_direction else {}
        options |= {"weights": "sigma"} if is_weighted else {}
        means = dict.fromkeys(nodes, 0.5)
        spec = environment("gaussian_side_observations", means=means, graph=written, self_loops=True, **options)
        levels = spec.build(Streams(0, 2)).sigma
        return np.allclose(np.where(np.isfinite(levels), levels, 0), matrix + np.eye(len(nodes)))

    def is_network_equal():
        options = {"weights": "strength"} if is_weighted else {}
        spec = environment("collaborative", means=[[0.1, 0.9]], network=written, learner_names=nodes, **options)
        return np.allclose(spec.build(Streams(0, 2)).gossip, matrix / matrix.sum(axis=1, keepdims=True).clip(1e-9))

    is_equal = is_feedback_graph_equal if needs_direction or rng.random() < 0.5 else is_network_equal
    causes = "|".join(cause for part, cause in GRAPH_CAUSES.items() if re.search(part, writer))
    return writer, *judge(is_equal, causes)


# --- tables


def draw_table(rng, has_words):
    """Return a table with the class `kind`, the scores `first` and `second`, and up to four further features."""
    n = rng.choices([12, 24, 110], [6, 3, 1])[0]  # the readers find the layout in 100 rows
    numbers = [lambda: rng.randint(0, 9), lambda: rng.randint(100, 999), lambda: round(rng.gauss(0, 3), 2)]
    classes = rng.choice([[0, 1, 2], ["cat", "dog", "fox"]]) if has_words else [0, 1, 2]
    columns = {"kind": rng.sample(classes * n, n)}
    for name in ["first", "second", *["size", "age", "tone", "mass"][: rng.randint(0, 4)]]:
        is_score = name in ("first", "second")
        draw = rng.choice(numbers)
        if has_words and not is_score and rng.random() < 0.4:
            draw = partial(rng.choice, rng.choice(WORDS))
        columns[name] = [draw() for _ in range(n)]
        if not is_score and rng.random() < 0.3:
            for row in {rng.randrange(2), *rng.sample(range(n), n // 4)}:
                columns[name][row] = None

    index = rng.choice([range(n), range(1, n + 1), rng.sample(range(5 * n), n), [f"case {k}" for k in range(n)]])
    return pd.DataFrame(columns, index)[rng.sample(list(columns), len(columns))]


def write_pandas(table, path, rng, **options):
    options |= rng.choice([{}, {"sep": "\t"}, {"sep": ";", "decimal": ","}, {"sep": "|"}])
    options |= rng.choice([{}, {"quoting": csv.QUOTE_NONNUMERIC}, {"encoding": "utf-8-sig"}, {"compression": "gzip"}])
    table.to_csv(path, **options)


def write_csv(table, path, rng):
    with path.open("w", newline="") as file:
        rows = table.astype(object).where(table.notna(), None).to_numpy().tolist()
        csv.writer(file, rng.choice(["excel", "excel-tab", "unix"])).writerows([list(table), *rows])


def write_numpy(table, path, rng, has_header):
    separator = rng.choice(" ,\t")
    options = {"header": separator.join(table), "comments": rng.choice(["# ", ""])} if has_header else {}
    np.savetxt(path, table.to_numpy(float), rng.choice(["%.18e", "%g", "%.4f"]), separator, **options)


def write_like_r(table, path, rng, separator, corner=(), decimal="."):
    """Write R's default layout: quoted texts and row names, and NA. Only `write.csv` has a cell in the corner."""

    def format_cell(cell):
        if isinstance(cell, str):
            return '"{}"'.format(cell.replace('"', '""' if corner else '\\"'))
        return "NA" if pd.isna(cell) else f"{cell:g}".replace(".", decimal)

    rows = [[*corner, *table], *([str(name), *cells] for name, *cells in table.itertuples())]
    path.write_text("".join(separator.join(map(format_cell, row)) + "\n" for row in rows), newline="")


TABLE_WRITERS = {
    "to_csv": write_pandas,
    "to_csv, no index": partial(write_pandas, index=False),
    "to_csv, no index label": partial(write_pandas, index_label=False),
    "to_csv, no header": partial(write_pandas, index=False, header=False),
    "to_json": lambda table, path, rng: table.to_json(path, orient="records", lines=rng.random() < 0.5),
    "to_parquet": lambda table, path, rng: table.to_parquet(path),
    "csv.writer": write_csv,
    "savetxt": partial(write_numpy, has_header=True),
    "savetxt, no header": partial(write_numpy, has_header=False),
    "write.table": partial(write_like_r, separator=" "),
    "write.table, tabs": partial(write_like_r, separator="\t"),
    "write.csv": partial(write_like_r, separator=",", corner=[""]),
    "write.csv2": partial(write_like_r, separator=";", corner=[""], decimal=","),
}
TABLE_CAUSES = "more cells than|header is one cell short|'Unnamed: 0'.*identifiers"


def list_rounds(name, data, **columns):
    """Return the sorted features and the rewards of all arms, in one pass over a table."""
    played = environment(name, data=data, replacement=False, **columns).build(Streams(0, 2))
    rounds = range(1, played.most_rounds + 1)
    # R's NA and an empty cell are the same category, but have different positions among the features.
    return np.array([np.append(np.sort(played.observe(t)[:, 0]), played.outcomes(t)[0][:, 0]) for t in rounds])


def try_table(seed, folder):
    rng = random.Random(seed)
    writer = list(TABLE_WRITERS)[seed % len(TABLE_WRITERS)]
    table = draw_table(rng, has_words="savetxt" not in writer)
    path = folder / "written.txt"
    TABLE_WRITERS[writer](table, path, rng)

    names = {name: str(c) if "no header" in writer else name for c, name in enumerate(table, start=1)}
    play = partial(list_rounds, "classification", label=names["kind"])
    if rng.random() < 0.5:
        scores = [names["first"], names["second"]]
        play = partial(list_rounds, "scored", scores=scores, features=[n for n in names.values() if n not in scores])
    expected = play(table.rename(columns=names).reset_index(drop=True))

    def is_equal():
        rounds = play(str(path))
        return rounds.shape == expected.shape and np.allclose(rounds, expected)

    return writer, *judge(is_equal, TABLE_CAUSES)


@pytest.mark.parametrize("try_input", [try_graph, try_table])
@pytest.mark.parametrize(
    "seeds", [[*range(56), *HARD_SEEDS, THREE_EDGES_SEED], pytest.param(range(56, 2000), marks=pytest.mark.slow)]
)
def test_input_is_played_as_written_or_the_cause_is_named(tmp_path, try_input, seeds):
    for seed in seeds:
        writer, outcome, said = try_input(seed, tmp_path)

        assert outcome in ("equal", "told"), f"seed {seed}, {writer}: {said}"


if __name__ == "__main__":
    for try_input in (try_graph, try_table):
        with tempfile.TemporaryDirectory() as folder:
            results = pd.DataFrame([try_input(seed, Path(folder)) for seed in range(int(sys.argv[1]))])
        print(pd.crosstab(results[0], results[1], rownames=["writer"], colnames=["outcome"], margins=True))
