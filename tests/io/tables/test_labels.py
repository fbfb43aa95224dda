"""Labels stay as they were written, even where they look like numbers."""

import pandas as pd
import pytest

from bandits.applications.active_learning.guesses import read_guesses
from bandits.environments.dueling._votes import fit_ratings
from bandits.io.tables.files import read_table
from bandits.io.tables.table import as_text

WRITERS = {
    "csv": lambda frame, path: frame.to_csv(path, index=False),
    "tsv": lambda frame, path: frame.to_csv(path, index=False, sep="\t"),
    "xlsx": lambda frame, path: frame.to_excel(path, index=False),
    "parquet": lambda frame, path: frame.to_parquet(path),
    "json": lambda frame, path: frame.to_json(path, orient="records"),
}


@pytest.mark.parametrize("ending", WRITERS)
@pytest.mark.parametrize(
    "labels", [["2.1", "2.10", "2.9"], ["007", "7", "8"], ["1000", "1e3", "2e3"], ["0.10", "0.25", "0.50"]]
)
def test_labels_stay_texts(tmp_path, ending, labels):
    WRITERS[ending](pd.DataFrame({"arm": labels, "reward": [1, 0, 1]}), tmp_path / f"log.{ending}")

    table = read_table(tmp_path / f"log.{ending}")

    names, codes = table.choices("arm", "arm")
    assert [names[code] for code in codes] == labels
    assert table.numbers("arm").tolist() == [float(label) for label in labels]
    assert table.rows([False, True, False]).as_written("arm").tolist() == labels[1:2]


def test_numeric_arm_labels_are_sorted_by_value(tmp_path):
    """Stored runs know arms by their index."""
    (tmp_path / "log").write_text("arm,plain\n010,10\n\n,\n9,9.0\n9,9\n")

    table = read_table(tmp_path / "log")

    assert table.choices("arm", "arm")[0] == ["9", "010"]
    assert table.choices("plain", "arm")[0] == [9, 10]


def test_long_ids_stay_exact_beside_an_empty_cell(tmp_path):
    (tmp_path / "log").write_text("user,x\n9007199254740992,1\n,2\n9007199254740993,3\n")

    assert read_table(tmp_path / "log").as_written("user").dropna().tolist() == [9007199254740992, 9007199254740993]
    assert as_text(1234567.0) == "1234567"


def test_no_break_space_is_a_space():
    table = read_table(pd.DataFrame({"arm": ["Old\u00a0page", "Old page", "New"]}))

    assert (table.choices("arm", "arm")[0], table.remarks) == (["New", "Old page"], ())


@pytest.mark.parametrize(
    ("rows", "wrong"),
    [("01,1,0\n02,1,1\n02,2,2\n", [0, 1, 0]), ("2.1,2.1,0\n2.10,2.1,1\n2.9,2.9,2\n", [0, 1, 0])],
)
def test_predictions_match_labels_despite_padding_but_versions_stay_distinct(tmp_path, rows, wrong):
    (tmp_path / "log").write_text("truth,guess,x\n" + rows)

    assert read_guesses(read_table(tmp_path / "log"), "truth", "guess", None, None).wrong.tolist() == wrong


def test_versions_are_different_options_of_a_vote(tmp_path):
    (tmp_path / "votes").write_text("model_a,model_b,winner\n2.1,2.10,2.10\n2.10,2.1,2.10\n")

    (older, newer), _ = fit_ratings(str(tmp_path / "votes"), None)

    assert newer > older
