"""ARFF, LIBSVM and NumPy files, and byte strings."""

from __future__ import annotations

import gzip
import io

import numpy as np
import pandas as pd
import pytest
from scipy.io import arff

from bandits import Streams, environment
from bandits.errors import BadParameter
from bandits.io.tables.files import read_table

HEADER = """% Parts, measured
@RELATION parts
@attribute 'outer width' REAL
@attribute grade {1, 2, 3}
@attribute class {good,'not good'}

@DATA
"""
DENSE = HEADER + "0,1,'not good'\n% a comment\n1.5,3,good\n?,2,good\n0.1,1,good\n"


@pytest.fixture
def save_file(tmp_path):
    def save(content):
        file = tmp_path / "table"
        file.write_bytes(content if isinstance(content, bytes) else content.encode())
        return str(file)

    return save


def build_environment(name, **parameters):
    return environment(name, **parameters).build(Streams(0, 2))


def test_arff_reader_matches_scipy(save_file):
    expected = read_table(pd.DataFrame(arff.loadarff(io.StringIO(DENSE))[0])).frame  # its words are bytes

    assert expected["class"].tolist() == ["not good", "good", "good", "good"]

    for content in (DENSE, DENSE.replace("\n", "\r\n"), gzip.compress(DENSE.encode())):
        pd.testing.assert_frame_equal(read_table(save_file(content)).frame, expected)


def test_sparse_arff_row_omits_zeros_and_first_categories(save_file):
    sparse = HEADER + "{2 'not good'}\n{0 1.5, 1 3}\n{0 ?,1 2}\n{0 0.1}\n"
    pd.testing.assert_frame_equal(read_table(save_file(sparse)).frame, read_table(save_file(DENSE)).frame)


def test_nominal_numbers_are_categories(save_file):
    file = save_file(DENSE.replace("?", "2"))

    assert build_environment("classification", data=file, label="class").note == "5 features; one-hot: grade."

    with pytest.raises(BadParameter, match=r"label is missing.*such as label='class'"):
        build_environment("classification", data=file)


def test_word_among_few_numbers_gets_the_remedy_for_categories():
    table = pd.DataFrame({"children": ["1", "2", "3", "more"], "class": list("abab")})

    remedies = r"correct the cell, or leave the column out\. If it holds categories, name it in categories"
    with pytest.raises(BadParameter, match=f"row 4 is 'more': {remedies}"):
        build_environment("classification", data=table, label="class")


def test_arff_strings_have_either_quote(save_file):
    rows = ["plain,1", r"'it\'s, \"so\"', 2", '"Zoë\'s" ,3']
    content = "@relation r\n@attribute text string\n@attribute n integer\n@data\n" + "\n".join(rows)

    assert read_table(save_file(content)).frame["text"].tolist() == ["plain", 'it\'s, "so"', "Zoë's"]


def test_libsvm_has_a_label_and_a_column_for_each_index(save_file):
    file = save_file("# by hand\n+1 1:0.5 7:-2 \n-1 2:1e-3 # second\n-1\n")

    frame = read_table(file).frame

    assert frame.to_dict("list") == {"label": [1, -1, -1], "x1": [0.5, 0, 0], "x2": [0, 0.001, 0], "x7": [-2, 0, 0]}

    with pytest.raises(BadParameter, match="line 1 of this LIBSVM file is '1 3:1 2:1'"):
        read_table(save_file("1 3:1 2:1\n"))
    with pytest.raises(BadParameter, match="several labels"):
        read_table(save_file("1,2 1:1 2:1\n"))


def test_libsvm_plays_without_a_suffix_or_a_label(save_file, tmp_path, monkeypatch):
    save_file("+1 1:0.5 7:-2\n-1 2:1\n")
    monkeypatch.chdir(tmp_path)

    assert build_environment("classification", data="table").problem.arm_names == ("-1", "1")


def test_times_of_day_are_not_libsvm(save_file):
    assert "label" not in read_table(save_file("1 12:30\n2 14:45\n3 15:10\n")).frame


def encode_npy(array):
    np.save(file := io.BytesIO(), array)
    return file.getvalue()


def test_saved_matrix_of_rewards_is_played(save_file):
    rewards = np.array([[0.1, 0.9], [0.7, 0.2], [0.3, 0.4]])
    np.savez_compressed(archive := io.BytesIO(), rewards)

    for content in (encode_npy(rewards), archive.getvalue()):
        played = build_environment("reward_sequence", data=save_file(content))
        assert [played.step(t, np.arange(2)).reward.tolist() for t in (1, 2, 3)] == rewards.tolist()

    with pytest.raises(BadParameter, match="pass an array as rewards="):
        build_environment("reward_sequence", data=rewards)


def test_structured_array_keeps_field_names(save_file):
    records = np.array([(1.5, b"red"), (2.5, b"blue")], dtype=[("size", float), ("colour", "S4")])

    assert read_table(save_file(encode_npy(records))).frame.to_dict("list") == {
        "size": [1.5, 2.5],
        "colour": ["red", "blue"],
    }


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (HEADER + "1,1\n", "ARFF row 1 has 2 cells, expected one for each of the 3"),
        (HEADER + "1,1,good\n1,1,good,{5}\n", "ARFF row 2 has 4 cells"),
        (HEADER + "{3 1}\n", "index 3, expected 0 to 2"),
        (HEADER, "no rows"),
        (HEADER.replace("@DATA", ""), "lacks the lines @attribute or @data"),
        (HEADER.replace("REAL", "relational"), "relational attribute"),
        (encode_npy(np.zeros((2, 2, 2))), r"shape \(2, 2, 2\), expected rows and columns"),
        (encode_npy(np.array([[None]])), "holds objects"),
    ],
    ids=range(8),
)
def test_broken_file_is_refused_with_the_cause(save_file, content, message):
    with pytest.raises(BadParameter, match=message):
        read_table(save_file(content))


def test_byte_strings_are_categories_and_classes():
    words = np.array([b"red", b"blue"] * 4)

    for data in ({"data": pd.DataFrame({"x0": list(words), "y": list(words)}), "label": "y"}, {"data": (words, words)}):
        played = build_environment("classification", **data)
        assert played.problem.arm_names == ("blue", "red")
        assert "one-hot: x0" in played.note
