"""JSON lines with values that Arrow does not read as they are written."""

import json

import numpy as np
import pandas as pd
import pytest

from bandits.io.tables.file_formats.json_files import read_json_table


@pytest.mark.parametrize("between", ["\n", "\r\n\r\n", " "])
@pytest.mark.parametrize("inside", [" ", "\n"])
def test_numbers_beyond_json_are_read_in_any_layout(between, inside):
    text = between.join(f'{{"x":{inside}{x}}}' for x in ["Inf", "1.5", "NaN", "-Infinity", "-NaN"])

    frame, _ = read_json_table(text.encode())

    np.testing.assert_equal(frame["x"].tolist(), [np.inf, 1.5, np.nan, -np.inf, np.nan])


def read_records(records):
    return read_json_table("\n".join(map(json.dumps, records)).encode())[0]


@pytest.mark.parametrize("number", [np.nan, np.inf, -np.inf])
@pytest.mark.parametrize("n_rows", [3, 30_000], ids=["one block", "several blocks"])
def test_number_beyond_json_changes_no_other_cell_or_column(number, n_rows):
    def read_with(x):
        ordinary = {"user": {"age": 30, "home": {"size": 1}}, "v": [1, -2.5], "note": 'a \\"NaN, -Inf]', "x": 1}
        special = {"user": {"age": x, "home": {"size": x}}, "v": [x], "note": "Infinity", "x": x}
        return read_records([*[ordinary] * n_rows, {"user": None, "v": None}, special])

    frame, finite = read_with(number), read_with(0.5)

    assert list(frame.columns) == ["user.age", "user.home", "v", "note", "x"]
    pd.testing.assert_frame_equal(frame[:-1], finite[:-1])
    last = frame.iloc[-1]
    np.testing.assert_equal([last["user.age"], last["user.home"]["size"], *last["v"], last["x"]], [number] * 4)
    assert last["note"] == "Infinity"


@pytest.mark.parametrize("broken", ['{"x": 2', "total: 3", '{"x": 2} and more'])
def test_broken_line_is_named(broken):
    with pytest.raises(ValueError, match=r"line 2, column \d+ is no JSON"):
        read_json_table(f'{{"x": 1}}\n{broken}\n{{"x": 3}}\n'.encode())
