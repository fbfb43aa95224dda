"""Tab-separated files whose quotation marks belong to their texts."""

import csv

import pandas as pd
import pytest

from bandits.io.tables.files import read_table

FILLER = [(f"Sentence {k}, of many.", "b", k % 2) for k in range(150)]


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
@pytest.mark.parametrize(
    "rows",
    [
        [('" The plot is tight.', "b", 1), *FILLER[:5], ('They call it art."', "b", 0)],
        [*FILLER, ('"Never closed', "b", 1), *FILLER],
        [('"Yes," she said.', '"No"', 1), *FILLER[:5]],
        [('"First sentence', 'second sentence"', 1), *FILLER[:5]],
        [("a", '"swallows more than the longest cell of CSV', 1), *FILLER * 40],
    ],
)
def test_unquoted_file_keeps_its_rows_and_marks(tmp_path, rows, encoding):
    lines = ["\t".join(map(str, row)) + "\r\n" for row in [("first", "second", "label"), *rows]]
    (tmp_path / "a.tsv").write_bytes("".join(lines).encode(encoding))

    table = read_table(tmp_path / "a.tsv")

    assert list(table.frame.itertuples(index=False, name=None)) == rows
    assert "read its quotation marks as part of the texts" in table.remarks


@pytest.mark.parametrize("quoting", [csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
@pytest.mark.parametrize("text", ['"Yes," she said.', "two\nlines", "a\ttab", "a line\n\nand\ttwo\ttabs"])
@pytest.mark.parametrize("columns", [["text", "label"], ["label", "text"]])
def test_properly_quoted_file_keeps_its_result(tmp_path, quoting, text, columns):
    frame = pd.DataFrame({"text": ["plain", text, "words", "more"], "label": [1, 0, 1, 1]})[columns]
    frame.to_csv(tmp_path / "a.tsv", sep="\t", index=False, quoting=quoting)

    table = read_table(tmp_path / "a.tsv")

    assert table.frame.to_dict("list") == frame.to_dict("list")
    assert not table.remarks
