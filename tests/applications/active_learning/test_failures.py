"""Which kind of input goes wrong, and what to check next: tables that people bring."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import failures
from bandits.applications.active_learning.patterns import estimate_critical_size, group_errors, link_neighbours
from bandits.errors import BadParameter
from bandits.numerics.neighbours import nearest


def linked_by_hand(points, wrong, neighbours):
    """Groups of errors, found by walking from one to the next."""
    away = ((points[:, None] - points) ** 2).sum(axis=2)
    np.fill_diagonal(away, np.inf)
    near = [set(np.argsort(row, kind="stable")[:neighbours].tolist()) for row in away]
    left, result = set(np.flatnonzero(wrong).tolist()), []
    while left:
        group, waiting = set(), [left.pop()]
        while waiting:
            item = waiting.pop()
            group.add(item)
            nexts = {other for other in left if other in near[item] and item in near[other]}
            left -= nexts
            waiting += nexts
        result.append(sorted(group))
    return sorted(result)


def test_errors_that_lie_together_are_the_groups_of_a_slow_search():
    draw = np.random.default_rng(4)
    points = draw.normal(size=(300, 2))
    wrong = (np.abs(points) > 0.4).all(axis=1) & (draw.random(300) < 0.8)
    result = group_errors(link_neighbours(points, 7), wrong)
    assert [len(group) for group in result] == sorted((len(group) for group in result), reverse=True)
    assert len(result[0]) > 20 > len(result[-1])
    assert sorted(group.tolist() for group in result) == linked_by_hand(points, wrong, 7)


def test_the_nearest_of_points_on_a_line_are_counted_by_hand():
    """Of equally close points the lower number comes first; there are no more than the others."""
    assert nearest(np.array([[0.0], [1.0], [3.0], [2.0]]), 2).tolist() == [[1, 3], [0, 3], [3, 1], [1, 2]]
    assert nearest(np.zeros((3, 2)), 9).tolist() == [[1, 2], [0, 2], [0, 1]]


def test_errors_that_lie_anywhere_are_rarely_taken_for_a_kind():
    """At most 1 in 20: of 400 cases 20, and 38 with a chance below 0.0001."""
    draw = np.random.default_rng(2)
    links, wrong = link_neighbours(draw.normal(size=(100, 3)), 10), np.arange(100) < 10
    least = estimate_critical_size(links, wrong)
    result = sum(len(group_errors(links, draw.permutation(wrong))[0]) > least for _ in range(400))
    assert 2 <= least < 10
    assert result <= 38


@pytest.fixture
def letters():
    """Letters about two things, of which the classifier takes nearly all refunds for invoices; half are checked."""
    draw = np.random.default_rng(1)
    refund = np.arange(200) % 4 == 0
    embedding = np.where(refund, 2.0, -2.0)[:, None] + draw.normal(size=(200, 2))
    table = pd.DataFrame(embedding, columns=["x", "y"])
    table["text"] = np.where(refund, "my money back", "hello")
    table["truth"] = pd.Series(np.where(refund, "refund", "hello")).where(np.arange(200) < 100)
    table["guess"] = np.where(refund & (draw.random(200) < 0.9), "invoice", np.where(refund, "refund", "hello"))
    return table


def test_it_names_the_kind_that_goes_wrong_and_looks_for_more_of_it(letters):
    result = failures(letters, label="truth", guess="guess", next=10)
    wrong = (letters.guess != letters.truth)[:100]
    (kind,) = result.kinds
    assert (result.answers, result.checked, result.errors) == (200, 100, wrong.sum())
    assert wrong.sum() >= kind.errors > 0.8 * wrong.sum()
    assert (kind.mistake, kind.text) == ("invoice instead of refund", "my money back")
    assert all(wrong[row - 1] for row in kind.rows)
    assert len(set(result.next)) == 10
    assert all(row > 100 and letters.text[row - 1] == "my money back" for row in result.next)


def test_a_table_in_which_nothing_is_checked_gets_a_first_sample(letters):
    result = failures(letters.assign(truth=None, right=[None] * 200).drop(columns="truth"), right="right", next=25)
    assert (result.checked, result.kinds, len(set(result.next))) == (0, (), 25)
    assert "Nothing is checked" in str(result)


def test_embeddings_can_be_lists_and_answers_right_or_not(letters):
    plain = failures(letters, label="truth", guess="guess")
    right = (letters.guess == letters.truth).astype(float).where(letters.truth.notna())
    lists = pd.DataFrame({"embedding": letters[["x", "y"]].to_numpy().tolist(), "right": right, "text": letters.text})
    same = failures(lists, right="right")
    assert (same.errors, same.next) == (plain.errors, plain.next)
    assert [kind.rows for kind in same.kinds] == [kind.rows for kind in plain.kinds]


@pytest.mark.parametrize(
    ("options", "fact"),
    [
        ({}, r"\(label and guess\).*\(right\)"),
        ({"label": "truth", "guess": "gess"}, "has no column 'gess'"),
        ({"label": "truth", "guess": "x"}, "no prediction in 'x' equals its label in 'truth'"),
        ({"label": "truth", "guess": "guess", "features": []}, "no column of numbers"),
        ({"label": "truth", "guess": "guess", "features": ["text"]}, "column 'text' is not made of numbers"),
        ({"right": "x"}, "'x' must hold 1 .* 0"),
        ({"label": "truth", "guess": "guess", "next": -1}, "next must be at least 0"),
    ],
)
def test_a_table_without_sense_is_refused(letters, options, fact):
    with pytest.raises(BadParameter, match=fact):
        failures(letters, **options)


def test_the_command_says_the_same(letters, bandits, tmp_path):
    letters.to_csv(tmp_path / "letters.csv", index=False)
    reply = bandits("failures", "letters.csv", "--guess", "guess", "--label", "truth", "--next", 3)
    assert "invoice instead of refund" in reply.out
    assert "Check next: rows " in reply.out
    printed = bandits("failures", "letters.csv", "--guess", "guess", "--label", "truth", "--json").json
    assert printed["errors"] == failures(letters, label="truth", guess="guess").errors
    assert bandits("failures", "letters.csv").err.startswith("error: name the columns of letters.csv")


def test_columns_of_words_that_are_left_out_are_named():
    table = pd.DataFrame({"x": range(40), "camera": ["old", "new"] * 20, "right": [0, 1] * 20})
    assert "left out of the features: camera." in str(failures(table, right="right"))
    assert failures(table, right="right", features=["x"]).note is None
