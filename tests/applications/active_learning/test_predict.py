"""`predict`: rows chosen by leverage sampling, and polynomial predictions for the other rows."""

from __future__ import annotations

import json

import numpy as np
import pandas as pd
import pytest

from bandits import predict
from bandits.errors import BadParameter
from bandits.numerics.leverage import chances, leverages, polynomials


@pytest.fixture
def alloys():
    """400 mixtures; their strength is nearly a polynomial of degree 3."""
    share, heat = (grid.ravel() for grid in np.meshgrid(np.linspace(0, 50, 20), np.linspace(600, 900, 20)))
    x = share / 50
    y = (heat - 600) / 300
    strength = 20 + 5 * x - 8 * x * y**2 + 3 * x**3 + 0.05 * np.sin(40 * x + 30 * y)
    return pd.DataFrame({"name": "alloy", "share": share, "heat": heat}), strength


def test_proposed_rows_suffice_to_predict_the_rest(alloys):
    table, strength = alloys

    first = predict(table, count=20, degree=3)

    assert (first.known, first.terms, len(first.next), first.predicted) == (0, 10, 20, None)
    partly_measured = table.assign(
        strength=pd.Series(strength).where(table.index.isin([row - 1 for row in first.next[:8]]))
    )
    assert predict(partly_measured, label="strength", count=20, degree=3).next == first.next[8:]
    table["strength"] = pd.Series(strength).where(table.index.isin([row - 1 for row in first.next]))
    prediction = predict(table, label="strength", count=20, degree=3)
    rmse = np.sqrt(((prediction.predicted - strength) ** 2).mean())
    assert rmse < 0.1 < 1 < strength.std()
    assert prediction.error == pytest.approx(rmse, rel=0.6)
    assert prediction.next == ()


def test_degree_is_the_highest_with_labels_to_spare(alloys):
    """One and a half labels for each of 3, 6, 10, 15 terms: 4.5, 9, 15, 22.5."""
    assert [predict(alloys[0], count=n).degree for n in (5, 9, 14, 15, 23)] == [1, 2, 2, 3, 4]


def test_reported_error_is_the_weighted_leave_one_out_error(alloys):
    table, strength = alloys
    rows = np.array(predict(table, count=20, degree=3).next) - 1
    table["strength"] = pd.Series(strength).where(table.index.isin(rows))

    prediction = predict(table, label="strength", count=20, degree=3)

    terms = polynomials(table[["share", "heat"]].to_numpy(), 3)
    weight = 1 / chances(leverages(terms), 20)
    residuals = []
    for row in rows:
        others = rows[rows != row]
        root_weight = np.sqrt(weight[others])
        fit = np.linalg.lstsq(terms[others] * root_weight[:, None], strength[others] * root_weight, rcond=None)[0]
        residuals.append(strength[row] - terms[row] @ fit)

    assert prediction.error == pytest.approx(np.sqrt(np.average(np.square(residuals), weights=weight[rows])), rel=1e-6)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"count": 3}, "count is 3.* count of 5,"),
        ({"count": 20, "degree": 9}, "count is 20.* count of 83,"),
        ({"label": "weight"}, "has no column 'weight'"),
        ({"features": ["name"]}, "column 'name' is not made of numbers"),
    ],
)
def test_invalid_count_or_column_is_rejected(alloys, options, message):
    with pytest.raises(BadParameter, match=message):
        predict(alloys[0], **options)


def test_misspelt_or_infinite_label_of_a_partly_measured_table_is_rejected(alloys):
    table = alloys[0].assign(strength=[None] * 398 + [1.0, np.inf])

    with pytest.raises(BadParameter, match="no column 'strenght'"):
        predict(table, label="strenght")
    with pytest.raises(BadParameter, match="'strength', row 400 is inf"):
        predict(table, label="strength")


def test_column_without_labels_may_be_named_in_any_letter_case(alloys):
    assert predict(alloys[0].assign(strength=None), label="Strength").next == predict(alloys[0]).next


def test_command_writes_the_table_with_predictions(alloys, bandits, tmp_path):
    table, strength = alloys
    table.to_csv(tmp_path / "alloys.csv", index=False)
    proposed = bandits("predict", "alloys.csv", "--count", 12, "--json").json["next"]
    table["strength"] = pd.Series(strength).where(table.index.isin([row - 1 for row in proposed]))
    table.to_csv(tmp_path / "alloys.csv", index=False)

    result = bandits("predict", "alloys.csv", "--count", 12, "--label", "strength", "--out", "all.csv")

    assert "degree 2 (6 terms)" in result.out
    written = pd.read_csv(tmp_path / "all.csv")
    np.testing.assert_allclose(written.predicted, strength, atol=3)


CELLS = {
    "sample": ["0007", "0008", "0009", "0010", "0011", "0012"],
    "version": ["1.10", "1.1", "2", "2.0", "3", "4"],
    "long": ["1600000000000000001", "", "1600000000000000002", "3", "4", "5"],
    "note": ["two\nlines", " padded", "=1+1", "-", "", "Köln"],
    "unused": [""] * 6,
    "predicted": ["mine"] * 6,
    "x": ["0", "1", "2", "3", "4", "5"],
    "y": ["0", "2", "", "6", "8", "10"],
}
OPTIONS = ("--label", "y", "--features", "x", "--count", 5, "--degree", 1)


@pytest.mark.parametrize("ending", ["csv", "tsv", "parquet", "json", "jsonl", "csv.gz"])
def test_written_table_has_the_named_format_and_the_cells_as_typed(bandits, tmp_path, ending):
    pd.DataFrame(CELLS).to_csv(tmp_path / "in.csv", index=False)
    out = tmp_path / f"out.{ending}"

    assert bandits("predict", "in.csv", *OPTIONS, "--out", out).code == 0

    if ending == "parquet":
        written = pd.read_parquet(out, dtype_backend="pyarrow")
    elif "json" in ending:
        values = [*map(json.loads, out.read_text(encoding="utf-8").splitlines())]
        written = pd.DataFrame(values[0] if ending == "json" else values, dtype=object)
    else:
        written = pd.read_csv(out, sep="\t" if ending == "tsv" else ",", dtype=str, keep_default_na=False)
    texts = {name: ["" if pd.isna(cell) else str(cell) for cell in column] for name, column in written.items()}
    assert [*map(float, texts.popitem()[1])] == pytest.approx([0, 2, 4, 6, 8, 10])
    assert texts == CELLS


def test_semicolons_and_decimal_commas_stay(bandits, tmp_path):
    (tmp_path / "in.csv").write_text("x;y\n0,5;1\n1,5;3\n2,5;\n3,5;7\n4,5;9\n")

    bandits("predict", "in.csv", *OPTIONS, "--out", "out.csv")

    assert pd.read_csv(tmp_path / "out.csv", sep=";", decimal=",")["predicted"].tolist() == pytest.approx(
        [1, 3, 5, 7, 9]
    )


def test_workbook_is_not_overwritten_and_its_texts_become_no_formulas(bandits, tmp_path):
    table = pd.DataFrame({"x": range(6), "y": [0, 2, None, 6, 8, 10], "note": "@SUM(A1)", "phone": "+49 30 1"})
    table.to_excel(tmp_path / "in.xlsx", index=False)
    content = (tmp_path / "in.xlsx").read_bytes()

    assert "let --out end in .csv" in bandits("predict", "in.xlsx", *OPTIONS, "--out", "in.xlsx").err
    bandits("predict", "in.xlsx", *OPTIONS, "--out", "all.csv")

    assert (tmp_path / "in.xlsx").read_bytes() == content
    assert (tmp_path / "all.csv").read_text().splitlines()[2].startswith("1,2,'@SUM(A1),+49 30 1,")


@pytest.fixture
def metals():
    """200 settings; the strength is known in a quarter of them, chosen at random."""
    rows = [(heat, minutes, metal) for heat in range(10) for minutes in range(10) for metal in ("steel", "brass")]
    table = pd.DataFrame(rows, columns=["heat", "minutes", "metal"])
    truth = table.heat**3 / 100 + table.minutes * (table.metal == "steel")
    return table.assign(strength=truth.where(np.random.default_rng(0).permutation(200) < 50)), truth


def test_text_column_is_categorical_if_named_and_else_reported(metals):
    table, truth = metals

    assert "left out of the features: metal." in str(predict(table, label="strength"))

    result = predict(table, label="strength", features=["heat", "minutes", "metal"])
    assert result.note is None
    assert result.predicted == pytest.approx(truth.to_numpy(), abs=1e-8)


def test_word_among_numbers_is_no_category(metals):
    table = metals[0].astype({"heat": str})
    table.loc[4, "heat"] = "1O"

    with pytest.raises(BadParameter, match="row 5"):
        predict(table, label="strength", features=["heat", "minutes"])


@pytest.mark.parametrize(("count", "n_proposed"), [(60, 10), (50, 0), (40, 0)])
def test_labels_of_unproposed_rows_count_towards_the_budget(metals, count, n_proposed):
    table = metals[0]

    rows = [row - 1 for row in predict(table, label="strength", count=count).next]

    assert table.strength[rows].isna().sum() == len(rows) == n_proposed


def test_degree_follows_the_rows_if_the_count_exceeds_them():
    result = predict(pd.DataFrame({"x": range(9), "y": np.arange(9.0) ** 2}), label="y", count=10**9)

    assert result.degree == 5
    np.testing.assert_allclose(result.predicted, np.arange(9) ** 2, atol=1e-9)
