"""Exports follow the file's ending, also where cells have different columns."""

from __future__ import annotations

import json
from functools import partial

import numpy as np
import pandas as pd
import pytest
from small_study import SERIAL

from bandits import Experiment, environment, load, run
from bandits.cli import export
from bandits.cli.export import _format_dat

READERS = {
    "json": pd.read_json,
    "jsonl": partial(pd.read_json, lines=True),
    "tsv": pd.read_table,
    "dat": partial(pd.read_csv, sep=r"\s+"),
    "csv.gz": pd.read_csv,
    "json.xz": pd.read_json,
    "parquet": pd.read_parquet,
    "txt": pd.read_csv,
}


@pytest.mark.parametrize("ending", READERS)
def test_pandas_reads_what_the_ending_says(bandits, study, ending):
    assert bandits("export", study, "--out", f"table.{ending}").code == 0

    table = READERS[ending](f"table.{ending}")

    np.testing.assert_allclose(table["regret"], load(study).summary()["regret"], rtol=1e-12)
    assert table["n_arms"].tolist() == [cell.n_arms for cell in load(study).cells]


def test_ending_of_another_format_is_refused(bandits, study):
    assert "cannot write .pdf files" in bandits("export", study, "--out", "table.pdf").err


def test_curves_have_plain_names_and_the_chosen_band(bandits, study):
    log = load(study)
    cell = log.cells[0]
    options = ("--environment", cell.environment, "--label", f"{cell.agent}=A, 5 % #1", "--band", "sd")

    assert bandits("export", study, "--table", "curves", *options, "--out", "curves.csv").code == 0

    table = pd.read_csv("curves.csv")
    regret = log.values(cell)[1]
    np.testing.assert_array_equal(table["t"], cell.checkpoints)
    np.testing.assert_allclose(table["A_5_1_high"], regret.mean(axis=0) + regret.std(axis=0, ddof=1))


@pytest.mark.slow
def test_cells_with_different_columns_share_one_table(bandits, tmp_path):
    problems = [environment("bernoulli", means=[0.9, 0.3]), environment("channels", n_players=2, means=[0.9, 0.8, 0.3])]
    study = Experiment(
        name="mixed", environments=problems, agents=["uniform"], horizon=4, replications=1, extras=["trace", "pulls"]
    )
    log = run(study, tmp_path / "run", settings=SERIAL)

    for table in ("log", "parameters"):
        for ending in ("csv", "json", "parquet", "md", "tex"):
            assert bandits("export", "run", "--table", table, "--out", f"{table}.{ending}").code == 0

    assert pd.read_parquet("log.parquet")["action"].map(len).tolist() == [1] * 4 + [2] * 4
    assert pd.read_csv("log.csv")["action"].map(json.loads).tolist() == pd.read_json("log.json")["action"].tolist()
    with pytest.warns(UserWarning, match="lacks the column action"):
        rows = log.dataset().to_table()
    assert sorted(map(len, rows["pulls"].to_pylist())) == [2] * 4 + [3] * 4
    assert set(rows["cell"].to_pylist()) == {cell.key for cell in log.cells}


def test_different_labels_stay_different_in_a_dat_file():
    labels = ["top 5", "top %5", "top_5", "top_5_2", "top #5", "top 5", "a, b"]
    table = pd.DataFrame({"agent": labels, "a b": range(7), "a&b": [np.nan, *range(6)]})

    head, *rows = (line.split() for line in _format_dat(table).splitlines())

    assert head == ["agent", "a_b", "a_b_2"]
    assert [row[0] for row in rows] == ["top_5_5", "top_5_4", "top_5", "top_5_2", "top_5_3", "top_5_5", "a,b"]
    assert rows[0][1:] == ["0", "nan"]


@pytest.mark.parametrize("format_", ["csv", "tsv", "jsonl"])
def test_log_lines_have_the_bytes_of_the_encoder_of_whole_tables(format_):
    rng = np.random.default_rng(0)
    n = 600
    edges = [0.0, -0.0, 1.0, -3.0, 1e-4, 9.99e-5, 1e10, 9999999999.5, 1e15, 1e16, 1e22, 5e-324, np.inf, -np.inf, np.nan]
    texts = ["a,b", 'say "x"', "=1+1", "tab\there", "two\nlines", "", "ü", "-1.5"]
    table = pd.DataFrame(
        {
            "any size": rng.normal(size=n) * 10.0 ** rng.integers(-12, 20, n),
            "edges": rng.choice(edges, n),
            "single": rng.choice([0.1, 0.0, -0.0, np.nan], n).astype(np.float32),
            "whole": rng.integers(-(2**62), 2**62, n),
            "masked": pd.array(rng.choice([1, 2, None], n), dtype="Int32"),
            "flag": rng.random(n) < 0.5,
            "=text": rng.choice(texts, n),
            "label": pd.Categorical(rng.choice([*texts, None], n)),
            "mixed": pd.Series([1, 1.0, True, None, "x", -0.0] * (n // 6), dtype=object),
            "pulls": [np.arange(i % 3) for i in range(n)],
        }
    )
    pieces = [(table[:400], 0), (table[398:], 2), (table[:2], 2)]

    assert "".join(export._encode_lines(pieces, format_)) == export._encode_data(table, format_, "")
