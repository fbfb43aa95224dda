"""`failures`: clusters of a classifier's errors, and the rows to check next."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import failures
from bandits.applications.active_learning.patterns import estimate_critical_size, group_errors, link_neighbours
from bandits.errors import BadParameter
from bandits.numerics.neighbours import nearest


def find_error_components(points, wrong, neighbours):
    """Return the connected components of the errors in the mutual nearest-neighbour graph."""
    distances = ((points[:, None] - points) ** 2).sum(axis=2)
    np.fill_diagonal(distances, np.inf)
    near = [set(np.argsort(row, kind="stable")[:neighbours].tolist()) for row in distances]

    unvisited = set(np.flatnonzero(wrong).tolist())
    components = []
    while unvisited:
        group = set()
        waiting = [unvisited.pop()]
        while waiting:
            item = waiting.pop()
            group.add(item)
            linked = {other for other in unvisited if other in near[item] and item in near[other]}
            unvisited -= linked
            waiting += linked
        components.append(sorted(group))
    return sorted(components)


def test_error_groups_match_a_graph_search():
    rng = np.random.default_rng(4)
    points = rng.normal(size=(300, 2))
    wrong = (np.abs(points) > 0.4).all(axis=1) & (rng.random(300) < 0.8)

    groups = group_errors(link_neighbours(points, 7), wrong)

    assert [len(group) for group in groups] == sorted((len(group) for group in groups), reverse=True)
    assert len(groups[0]) > 20 > len(groups[-1])
    assert sorted(group.tolist() for group in groups) == find_error_components(points, wrong, 7)


def test_nearest_neighbours_match_a_worked_example():
    """Ties go to the lower index, and n points have at most n - 1 neighbours."""
    assert nearest(np.array([[0.0], [1.0], [3.0], [2.0]]), 2).tolist() == [[1, 3], [0, 3], [3, 1], [1, 2]]
    assert nearest(np.zeros((3, 2)), 9).tolist() == [[1, 2], [0, 2], [0, 1]]


def test_random_errors_rarely_form_a_significant_cluster():
    """The level is 5 %: 20 of 400 are expected, and more than 38 have a probability below 0.0001."""
    rng = np.random.default_rng(2)
    links = link_neighbours(rng.normal(size=(100, 3)), 10)
    wrong = np.arange(100) < 10
    critical_size = estimate_critical_size(links, wrong)

    false_alarms = sum(len(group_errors(links, rng.permutation(wrong))[0]) > critical_size for _ in range(400))

    assert 2 <= critical_size < 10
    assert false_alarms <= 38


@pytest.fixture
def letters():
    """Letters about two things, of which the classifier takes nearly all refunds for invoices; half are checked."""
    rng = np.random.default_rng(1)
    refund = np.arange(200) % 4 == 0
    embedding = np.where(refund, 2.0, -2.0)[:, None] + rng.normal(size=(200, 2))
    table = pd.DataFrame(embedding, columns=["x", "y"])
    table["text"] = np.where(refund, "my money back", "hello")
    table["truth"] = pd.Series(np.where(refund, "refund", "hello")).where(np.arange(200) < 100)
    table["guess"] = np.where(refund & (rng.random(200) < 0.9), "invoice", np.where(refund, "refund", "hello"))
    return table


def test_failure_cluster_is_named_and_similar_rows_are_proposed(letters):
    result = failures(letters, label="truth", guess="guess", next=10)

    wrong = (letters.guess != letters.truth)[:100]
    (kind,) = result.kinds
    assert (result.answers, result.checked, result.errors) == (200, 100, wrong.sum())
    assert wrong.sum() >= kind.errors > 0.8 * wrong.sum()
    assert (kind.mistake, kind.text) == ("invoice instead of refund", "my money back")
    assert all(wrong[row - 1] for row in kind.rows)
    assert len(set(result.next)) == 10
    assert all(row > 100 and letters.text[row - 1] == "my money back" for row in result.next)


def test_table_in_which_nothing_is_checked_gets_a_first_sample(letters):
    result = failures(letters.assign(truth=None, right=[None] * 200).drop(columns="truth"), right="right", next=25)

    assert (result.checked, result.kinds, len(set(result.next))) == (0, (), 25)
    assert "Nothing is checked" in str(result)


def test_embedding_lists_and_a_correctness_column_give_the_same_clusters(letters):
    plain = failures(letters, label="truth", guess="guess")
    right = (letters.guess == letters.truth).astype(float).where(letters.truth.notna())
    lists = pd.DataFrame({"embedding": letters[["x", "y"]].to_numpy().tolist(), "right": right, "text": letters.text})

    from_lists = failures(lists, right="right")

    assert (from_lists.errors, from_lists.next) == (plain.errors, plain.next)
    assert [kind.rows for kind in from_lists.kinds] == [kind.rows for kind in plain.kinds]


@pytest.mark.parametrize(
    ("options", "message"),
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
def test_invalid_columns_or_options_are_rejected(letters, options, message):
    with pytest.raises(BadParameter, match=message):
        failures(letters, **options)


def test_command_agrees_with_the_function(letters, bandits, tmp_path):
    letters.to_csv(tmp_path / "letters.csv", index=False)

    result = bandits("failures", "letters.csv", "--guess", "guess", "--label", "truth", "--next", 3)

    assert "invoice instead of refund" in result.out
    assert "Check next: rows " in result.out

    printed = bandits("failures", "letters.csv", "--guess", "guess", "--label", "truth", "--json").json
    assert printed["errors"] == failures(letters, label="truth", guess="guess").errors
    assert bandits("failures", "letters.csv").err.startswith("error: name the columns of letters.csv")


def test_omitted_text_columns_are_named():
    table = pd.DataFrame({"x": range(40), "camera": ["old", "new"] * 20, "right": [0, 1] * 20})

    assert "left out of the features: camera." in str(failures(table, right="right"))
    assert failures(table, right="right", features=["x"]).note is None


@pytest.mark.parametrize("dimensions", [1, 3, 12, 40])
@pytest.mark.parametrize("levels", [2, 5, 10**6])
def test_nearest_neighbours_equal_a_sort_of_all_distances(dimensions, levels):
    from scipy.spatial.distance import cdist

    points = 1000 + np.random.default_rng(0).integers(levels, size=(300, dimensions)) / 7
    squares = cdist(points, points, "sqeuclidean")
    np.fill_diagonal(squares, np.inf)

    assert nearest(points, 10).tolist() == np.argsort(squares, axis=1, kind="stable")[:, :10].tolist()
