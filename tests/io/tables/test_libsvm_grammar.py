"""The grammar of LIBSVM files, against scikit-learn's reader."""

from __future__ import annotations

import io

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bandits.io.tables.file_formats.libsvm import is_libsvm, read_libsvm

datasets = pytest.importorskip("sklearn.datasets")

examples = settings(max_examples=60, deadline=None, derandomize=True, database=None)
numbers = st.sampled_from(["0", "+1", "-1", ".5", "5.", "1e3", "2.5E-2"]) | st.floats(-1e9, 1e9).map(repr)
indices = st.integers(0, 20) | st.integers(0, 2**31 - 2)
gaps = st.sampled_from([" ", "  ", "\t"])


@st.composite
def libsvm_files(draw, labels):
    query = draw(st.sampled_from([[], ["qid:3"]]))
    lines = ["# a comment", "1 1:1 2:1"]
    for label in draw(st.lists(labels, max_size=5)):
        features = sorted(draw(st.dictionaries(indices, numbers, min_size=not label, max_size=5)).items())
        words = [label, *query * bool(label), *(f"{index}:{value}" for index, value in features)]
        lines.append(draw(gaps).join(words) + draw(st.sampled_from(["", " ", " # 1:2", "#x", "\n"])))
    return draw(st.sampled_from(["\n", "\r\n"])).join(lines).encode()


def assert_same_features(rows, matrix):
    matrix.eliminate_zeros()
    assert (len(rows), rows.n_features) == matrix.shape
    assert rows.starts.tolist() == matrix.indptr.tolist()
    assert rows.entries["index"].tolist() == matrix.indices.tolist()
    assert rows.entries["value"].tolist() == matrix.data.tolist()


@examples
@given(libsvm_files(numbers))
def test_rows_with_one_label_are_read_as_by_scikit_learn(content):
    matrix, labels = datasets.load_svmlight_file(io.BytesIO(content), zero_based=True)

    assert is_libsvm(content)

    read = read_libsvm(content)
    assert read.labels.tolist() == labels.tolist()
    assert_same_features(read.rows, matrix)


@examples
@given(libsvm_files(st.lists(st.integers(0, 12), unique=True, max_size=3).map(lambda row: ",".join(map(str, row)))))
def test_rows_with_any_number_of_labels_are_read_as_by_scikit_learn(content):
    matrix, labels = datasets.load_svmlight_file(io.BytesIO(content), zero_based=True, multilabel=True)

    assert is_libsvm(content)

    read = read_libsvm(content)
    rows = read.labels if isinstance(read.labels, list) else [[label] for label in read.labels]
    assert [tuple(sorted(row)) for row in rows] == labels
    assert_same_features(read.rows, matrix)


@pytest.mark.parametrize("line", ["1 3:1 2:1", "1 2:1 2:1", "1 -2:1", "1 2:", "1 2", "x 2:1", f"1 {2**32}:1"])
def test_line_that_scikit_learn_refuses_is_refused(line):
    with pytest.raises((ValueError, OverflowError)):
        datasets.load_svmlight_file(io.BytesIO(line.encode()), zero_based=True)
    with pytest.raises(ValueError, match="line 1 of this LIBSVM file"):
        read_libsvm(line.encode())
