"""The name of an outcome may raise a question, but settles one only if all its words are known."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import abtest
from bandits.errors import BadParameter

ROW = np.arange(2000)
VARIANT = np.array(["A", "B"])[ROW % 2]
HAPPENED = 1 * (np.where(VARIANT == "A", 1, 3) > ROW // 2 % 20)  # 5 % with A, 15 % with B


def judged(**columns):
    return abtest(pd.DataFrame({"variant": VARIANT, **columns}))


@pytest.mark.parametrize("name", ["not_converted", "no_purchase", "unconverted", "didNotClick", "never ordered"])
def test_a_negated_outcome_gets_a_question(name):
    with pytest.raises(BadParameter, match="Add --goal min or --goal max"):
        judged(**{name: HAPPENED})


@pytest.mark.parametrize("name", ["order_declined", "days_until_purchase", "unhappy"])
def test_an_unknown_word_gets_a_caveat(name):
    assert "more is taken to be better" in judged(**{name: HAPPENED}).design["words"]


@pytest.mark.parametrize("name", ["converted", "has_purchased", "No. of orders", "No. orders", "retention_7"])
def test_known_words_need_none(name):
    assert "more is better" in judged(**{name: HAPPENED}).design["words"]


def test_the_word_for_yes_counts_as_part_of_the_name():
    by_rows = judged(order=np.where(HAPPENED, "declined", "not declined"))
    by_totals = abtest(pd.DataFrame({"variant": ["A", "B"], "declined": [50, 150], "not declined": [950, 850]}))
    assert "taken to be" in by_rows.design["words"]
    assert "taken to be" in by_totals.design["words"]


def test_an_outcome_is_preferred_to_its_negation():
    assert judged(conversion=1 - HAPPENED, no_conversion=HAPPENED).winner == "A"


def test_an_earlier_purchase_is_not_taken_for_the_outcome():
    with pytest.raises(BadParameter, match="cannot tell which column"):
        judged(previous_purchase=ROW // 2 % 2, y=HAPPENED)


def test_empty_cells_of_an_unknown_measure_are_not_surely_zero():
    rating = np.where(HAPPENED, np.where(VARIANT == "A", 4, 2) + ROW // 40 % 2, np.nan)  # A is rated better, but seldom
    with pytest.raises(BadParameter, match="may mean 0 or unknown"):
        judged(order_rating=rating)
