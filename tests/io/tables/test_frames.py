"""Data frames in place of files."""

from decimal import Decimal

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from bandits import Streams, environment
from bandits.io.tables.files import read_table

COLUMNS = {"page": ["A", "B", "A"], "spent": [1.5, 2.0, 3.0]}


@pytest.fixture(autouse=True)
def cache(tmp_path, monkeypatch):
    monkeypatch.setenv("BANDITS_CACHE", str(tmp_path / "cache"))


@pytest.mark.parametrize("make", [pd.DataFrame, pl.DataFrame, pa.table])
def test_frame_is_read_like_a_file(make):
    table = read_table(make(COLUMNS))

    assert table.choices("page", "arm")[0] == ["A", "B"]
    assert table.numbers("spent").tolist() == [1.5, 2, 3]


def test_named_index_becomes_a_column():
    totals = pd.DataFrame(COLUMNS).groupby("page").sum()

    assert read_table(totals).frame.to_dict("list") == {"page": ["A", "B"], "spent": [4.5, 2.0]}


@pytest.mark.parametrize("make", [pd.DataFrame, pl.DataFrame, pa.table])
def test_environment_of_a_frame_is_rebuilt_from_the_declaration(make):
    """A resumed run, or a worker, has the declaration alone."""
    table = make({"age": [30.0, 40.0, 50.0], "kind": ["a", "b", "a"]})
    declared = environment("classification", data=table, label="kind")

    assert declared.given["data"] == f"frame-{declared.given['digest']}.arrow"
    restored = type(declared).from_json("environment", declared.as_json())
    assert restored.given == declared.given
    assert restored.build(Streams(1, 2)).problem.n_arms == 2
    assert environment("classification", data=table, label="kind").given == declared.given


def test_extension_dtypes_become_numpy_dtypes():
    """As in a text file, a missing value turns integers and booleans into floats."""
    columns = {
        "category": pd.Series(["a", None, "b"]).astype("category"),
        "number_category": pd.Series([3, 1, 3]).astype("category"),
        "nullable": pd.Series([1, None, 3], dtype="Int64"),
        "whole": pd.Series([1, 2, 3], dtype="Int64"),
        "boolean": pd.Series([True, None, False], dtype="boolean"),
        "arrow": pd.Series([1.5, None, 2.0], dtype="float64[pyarrow]"),
        "money": [Decimal("1.5"), None, Decimal("2")],
        "cells": [980, "1,250.50", None],
    }
    frame = read_table(pd.DataFrame(columns)).frame
    expected = {
        "number_category": [3, 1, 3],
        "nullable": [1, np.nan, 3],
        "whole": [1, 2, 3],
        "boolean": [1, np.nan, 0],
        "arrow": [1.5, np.nan, 2],
        "money": [1.5, np.nan, 2],
        "cells": [980, 1250.5, np.nan],
    }

    for name, values in expected.items():
        assert isinstance(frame[name].dtype, np.dtype)
        np.testing.assert_array_equal(frame[name].to_numpy(), values)

    assert frame["category"].fillna("none").tolist() == ["a", "none", "b"]


def test_column_of_embeddings_stays_numbers():
    frame = pd.DataFrame({"embedding": [[0.5, 1.0], [2.0, 3.0]], "label": ["a", "b"]})

    assert [list(cell) for cell in read_table(frame).frame["embedding"]] == [[0.5, 1.0], [2.0, 3.0]]


DOSES = pd.Series(pd.cut([12, 30, 55, 18, 60, 25] * 4, [10, 21, 49, 99]))


@pytest.mark.parametrize(
    "column",
    [DOSES, DOSES.astype(object), pd.Categorical([1, "low", "high"] * 8), pd.arrays.SparseArray([0, 4, 7] * 8)],
)
def test_column_that_arrow_cannot_hold_may_be_the_label_or_unused(column):
    frame = pd.DataFrame({"weight": np.linspace(50, 90, 24), "sex": ["f", "m"] * 12, "dose": column})

    def list_arms(label):
        spec = environment("classification", data=frame, label=label, features=["weight"])
        return set(spec.build(Streams(0, 2)).problem.arm_names)

    assert list_arms("sex") == {"f", "m"}
    assert list_arms("dose") == set(map(str, column))
