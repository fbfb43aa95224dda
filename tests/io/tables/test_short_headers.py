"""A header that is one cell short: the first column has R's row names, or the last column lacks its heading."""

import pytest

from bandits import Streams, environment
from bandits.io.tables.files import read_table


def write_table(folder, first_cell, header="age,dose,label", separator=","):
    """Write a table whose third column has three classes, and whose fourth column has two."""
    rows = [f"{first_cell(i)},{i / 7:.3f},{'xyz'[i % 3]},{'pq'[i % 2]}" for i in range(30)]
    path = folder / "patients.csv"
    path.write_text("\n".join([header, *rows]).replace(",", separator))
    return str(path)


@pytest.mark.parametrize(
    ("first_cell", "header", "unnamed", "classes"),
    [
        (lambda i: 20 + i % 11, "age,dose,label", "last", "xyz"),
        (lambda i: 20.5 + i, "age,dose,label", "last", "xyz"),
        (lambda i: 20 + i, "age,dose,label,", "last", "xyz"),
        (lambda i: 1 + i, "age,dose,label", "first", "pq"),
        (lambda i: f"case {i},7", "age,size,dose,label", "first", "pq"),
        (lambda i: f"{i % 4},7", "age,size,dose,label", "last", "xyz"),
    ],
)
def test_warning_names_the_column_without_a_heading(tmp_path, first_cell, header, unnamed, classes):
    with pytest.warns(UserWarning, match=f"the {unnamed} column is read without a heading"):
        table = read_table(write_table(tmp_path, first_cell, header))

    assert set(table.frame["label"]) == set(classes)


def test_usual_table_of_r_gets_no_warning(tmp_path):
    table = read_table(write_table(tmp_path, lambda i: f'"{i + 1}"', '"dose","site","label"', " "))

    assert set(table.frame["label"]) == {"p", "q"}


@pytest.mark.filterwarnings("ignore:.*without a heading")
def test_corrected_reading_has_another_key_than_the_pinned_reading(tmp_path):
    today = environment("classification", data=write_table(tmp_path, lambda i: 20 + i % 11), label="label")
    pinned = today.pin("0.12.0")

    assert [spec.build(Streams(0, 2)).problem.n_arms for spec in (today, pinned)] == [3, 2]
    assert today.identity != pinned.identity
