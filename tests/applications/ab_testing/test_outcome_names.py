"""The direction of an outcome, inferred from the column name: certain only if every word is known."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import abtest
from bandits.errors import BadParameter

ROW = np.arange(2000)
VARIANT = np.array(["A", "B"])[ROW % 2]
HAPPENED = 1 * (np.where(VARIANT == "A", 1, 3) > ROW // 2 % 20)  # 5 % with A, 15 % with B


def run_abtest(**columns):
    return abtest(pd.DataFrame({"variant": VARIANT, **columns}))


@pytest.mark.parametrize("name", ["not_converted", "no_purchase", "unconverted", "didNotClick", "never ordered"])
def test_negated_outcome_needs_an_explicit_goal(name):
    with pytest.raises(BadParameter, match="Add --goal min or --goal max"):
        run_abtest(**{name: HAPPENED})


@pytest.mark.parametrize("name", ["order_declined", "days_until_purchase", "unhappy", "minutes"])
def test_unknown_word_needs_an_explicit_goal(name):
    table = pd.DataFrame({"variant": VARIANT, name: HAPPENED})

    with pytest.raises(BadParameter, match="Add --goal min or --goal max"):
        abtest(table)
    assert (abtest(table, goal="min").winner, abtest(table, goal="max").winner) == ("A", "B")


@pytest.mark.parametrize("name", ["converted", "has_purchased", "No. of orders", "No. orders", "retention_7"])
def test_known_words_need_no_goal(name):
    assert "more is better" in run_abtest(**{name: HAPPENED}).design["words"]


def test_word_for_yes_counts_as_part_of_the_name():
    with pytest.raises(BadParameter, match="--goal"):
        run_abtest(order=np.where(HAPPENED, "declined", "not declined"))
    with pytest.raises(BadParameter, match="--goal"):
        abtest(pd.DataFrame({"variant": ["A", "B"], "declined": [50, 150], "not declined": [950, 850]}))


def test_outcome_is_preferred_to_the_negated_column():
    assert run_abtest(conversion=1 - HAPPENED, no_conversion=HAPPENED).winner == "A"


def test_earlier_purchase_is_not_taken_for_the_outcome():
    with pytest.raises(BadParameter, match="cannot tell which column"):
        run_abtest(previous_purchase=ROW // 2 % 2, y=HAPPENED)


def test_empty_cells_of_an_unknown_measure_are_ambiguous():
    rating = np.where(HAPPENED, np.where(VARIANT == "A", 4, 2) + ROW // 40 % 2, np.nan)  # A is rated better, but seldom

    with pytest.raises(BadParameter, match="may mean 0 or unknown"):
        run_abtest(order_rating=rating)


@pytest.mark.parametrize(
    ("text", "outcome"),
    [
        ("A,B\n" + "0,1\n1,1\n0,0\n" * 20, "the numbers in the variants' columns"),
        ("variant,0,1\nA,960,40\nB,930,70\n", "'1'"),
        (",A,B\nyes,40,70\nno,960,930\n", "'yes'"),
        ("variant,value\n" + "A,1.5\nB,2.5\nA,2\nB,4\n" * 20, "'value'"),
    ],
    ids=["wide", "crosstab", "transposed", "long"],
)
def test_question_for_the_goal_names_what_the_table_has(tmp_path, text, outcome):
    (tmp_path / "test.csv").write_text(text)

    with pytest.raises(BadParameter, match=f"less or more of {outcome} is better"):
        abtest(tmp_path / "test.csv")
