"""Long tables of ratings, and rows with several labels, in `scored`."""

from __future__ import annotations

import tracemalloc

import numpy as np
import pandas as pd
import pytest

from bandits import Policy, Streams, agent, environment, simulate
from bandits.errors import BadParameter

COLUMNS = {"user": "user", "item": "film", "rating": "stars"}
RATINGS = pd.DataFrame(
    [("bo", 10, 1, 40, 0), ("al", 2, 5, 20, 1), ("al", 10, 3, 20, 0), ("bo", 7, 4, 40, 1), ("bo", 2, None, 40, 1)],
    columns=["user", "film", "stars", "age", "new"],
)


def build(**parameters):
    return environment("scored", **parameters).build(Streams(0, 2))


def read_scores(**parameters):
    """The reward of each arm in each row, and None where it is absent."""
    world = build(replacement=False, **parameters)
    rows = {}
    for t in range(1, world.most_rounds + 1):
        world.observe(t)
        absent = np.zeros(world.problem.n_arms) if world.problem.absent is None else world.problem.absent(t)[:, 0]
        rewards = [None if is_absent else world.step(t, np.full(2, k)).reward[0] for k, is_absent in enumerate(absent)]
        rows[world.row[0]] = dict(zip(world.problem.arm_names, rewards, strict=True))
    return [rows[i] for i in sorted(rows)]


def make_group_ratings():
    """Users of two groups like the films of one genre each, and have rated two thirds of all."""
    rows = [
        (u, f, "ab"[u % 2], "xy"[f % 2], 1 + 4 * (u % 2 == f % 2)) for u in range(30) for f in range(12) if (u + f) % 3
    ]
    return pd.DataFrame(rows, columns=["user", "film", "group", "genre", "stars"]).sample(frac=1, random_state=0)


def test_each_user_is_a_row_and_unrated_items_are_absent():
    assert read_scores(data=RATINGS, **COLUMNS) == [{"2": 5, "7": None, "10": 3}, {"2": None, "7": 4, "10": 1}]

    world = build(data=RATINGS, **COLUMNS)
    assert world.problem.arm_names == ("2", "7", "10")
    assert world.uniform_regret == (1 + 1.5) / 2


def test_regret_is_measured_against_the_best_item_that_the_user_has_rated():
    log = simulate(
        environment("scored", data=RATINGS, **COLUMNS), [agent("oracle"), agent("uniform")], horizon=400, replications=4
    )

    assert log.summary().set_index("agent")["share_of_uniform"].to_dict() == pytest.approx(
        {"oracle": 0, "uniform": 1}, abs=0.1
    )


def test_best_single_arm_is_the_rated_item_with_the_best_mean_rating():
    world = environment("scored", data=RATINGS, **COLUMNS).build(Streams(0, 8))

    world.observe(1)

    assert world.gap_of(1, np.arange(3)).tolist() == [0, 1, 3]  # the mean ratings are 5, 4 and 2
    assert world.best_single_arm(1).tolist() == world.user(1).tolist()  # user 1 has not rated item 0


def test_complete_long_table_matches_the_pivot_table():
    long = RATINGS.fillna(2).query("film != 7")
    wide = long.pivot(index="user", columns="film", values="stars")

    assert read_scores(data=long, **COLUMNS) == read_scores(data=wide, scores=["2", "10"])
    assert build(data=long, **COLUMNS).problem.absent is None


def test_arm_features_are_products_of_item_and_user_features():
    world = build(data=RATINGS, **COLUMNS, features=["age"], item_features=["new"], standardise="none")
    context = world.observe(1)[..., 0]
    age = [20, 40][world.row[0]]

    assert context.T[~world.problem.absent(1)[:, 0]].tolist() == [[age * new, age, new, 1] for new in (1, 0)]
    assert world.problem.context.feature_norm == pytest.approx(np.hypot(40, 1) * np.hypot(1, 1))
    assert world.problem.context.feature_range == (0, 40)


@pytest.mark.parametrize(
    ("cells", "expected"),
    [
        ([[1.5, 2.5], [0.5, -3.5], [0.5, -3.5], [1.5, 2.5]], [[0.5, -3.5], [1.5, 2.5]]),
        ([["b", "c", "d"], ["a", "b"], ["b", "a"], ["d", "c", "b"]], [[1, 0, 0], [0, 1, 1]]),
        (["b|c|d", "a|b", "a|b", "d|c|b"], [[1, 0, 0], [0, 1, 1]]),
    ],
    ids=["vectors", "labels in any order", "labels with a separator"],
)
@pytest.mark.parametrize("in_file", [False, True])
def test_lists_are_features_if_all_rows_of_a_user_agree(cells, expected, in_file, tmp_path):
    """Both users have the label b, so b is no feature."""
    table = RATINGS.dropna().assign(taste=cells)
    table.to_parquet(tmp_path / "ratings.parquet")
    data = tmp_path / "ratings.parquet" if in_file else table

    world = environment("scored", data=data, **COLUMNS, features=["taste"], standardise="none").build(Streams(0, 8))

    assert world.observe(1)[:-1].T.tolist() == [expected[user] for user in world.user(1)]
    with pytest.raises(BadParameter, match="column 'taste' differs between the rows 1 and 4"):
        build(data=table.assign(taste=[*cells[:3], cells[1]]), **COLUMNS, features=["taste"])


def test_hashing_gives_the_item_features_that_a_sparse_agent_gets():
    columns = {"data": RATINGS, **COLUMNS, "features": ["age"], "item_features": ["new"]}
    expected = build(**columns)
    expected.show_contexts("sparse")

    hashed = build(**columns, encoder="hashing")

    assert hashed.problem.context.sparse
    np.testing.assert_array_equal(hashed.observe(1), expected.observe(1))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["linucb_auto", "hashed_ucb"])
@pytest.mark.parametrize("item_features", [[], ["genre"]])
def test_dense_and_sparse_agents_learn_tastes_from_features(name, item_features):
    films = environment("scored", data=make_group_ratings(), **COLUMNS, features=["group"], item_features=item_features)

    assert simulate(films, agent(name), horizon=400, replications=2).summary()["share_of_uniform"][0] < 0.25


def test_policy_trains_on_ratings_and_takes_a_raw_user():
    films = environment("scored", data=make_group_ratings(), **COLUMNS, features=["group"])
    policy = Policy(agent("linucb_auto"), films)
    policy.play(films, 400)

    assert [policy.act({"group": group}).arm % 2 for group in "ab"] == [0, 1]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"data": pd.concat([RATINGS, RATINGS[:1]])}, "user 'bo' has 2 ratings of item '10'"),
        ({"features": ["new"]}, "column 'new' differs between the rows 2 and 3, which have the same user"),
        ({"item_features": ["age"]}, "column 'age' differs .* same item"),
        ({"features": ["stars"]}, "'stars' is the rating"),
        ({"rating": None}, "a long table needs three columns"),
        ({"item": "user"}, "three different columns"),
        ({"scores": ["age", "new"]}, "only one of these"),
        ({"features": ["age"], "categories": ["new"]}, "'new' is not among the features"),
        ({"data": RATINGS.query("film == 10")}, "has 1 different items"),
    ],
)
def test_inconsistent_long_table_is_rejected(changes, message):
    with pytest.raises(BadParameter, match=message):
        build(**{"data": RATINGS, **COLUMNS, **changes})


LABEL_SCORES = [{"1": 1, "2": 0, "10": 1}, {"1": 0, "2": 1, "10": 0}, {"1": 0, "2": 0, "10": 0}]


@pytest.mark.parametrize(
    "cells",
    [[[1, 10], [2], []], [["1", "10"], ["2"], []], [{"1", "10"}, {"2"}, set()], ["1|10", "2", None], ["1,10", "2", ""]],
)
def test_any_label_in_a_cell_earns_1(cells):
    table = pd.DataFrame({"x": [0.5, 1.5, 3.5], "tags": cells})

    assert read_scores(data=table, labels=["tags"]) == LABEL_SCORES
    assert build(data=table, labels=["tags"]).problem.context.n_features == 2


@pytest.mark.parametrize(
    ("text", "labels"),
    [
        ("1,10 1:1 2:1\n2 1:2\n 3:1\n", []),
        ("1,10 | a b\n2 | a\n| c\n", []),
        ("x,1,2,10\n0.5,1,0,1\n1.5,0,1,0\n3.5,0,0,0\n", ["1", "2", "10"]),
        (
            "@relation r\n"
            + "".join(f"@attribute {name} {{0,1}}\n" for name in ("x", 1, 2, 10))
            + "@data\n{1 1,3 1}\n{2 1}\n{0 1}",
            ["1", "2", "10"],
        ),
    ],
)
def test_any_label_of_a_row_in_a_file_earns_1(tmp_path, text, labels):
    (tmp_path / "tags").write_text(text)

    assert read_scores(data=tmp_path / "tags", labels=labels) == LABEL_SCORES


def test_single_labels_without_features_have_no_context():
    columns = {"data": pd.DataFrame({"tags": ["b", "a", "b"]}), "labels": ["tags"]}
    world = build(**columns)

    world.show_contexts("sparse")

    assert world.problem.context is None
    assert read_scores(**columns) == [{"a": 0, "b": 1}, {"a": 1, "b": 0}, {"a": 0, "b": 1}]


@pytest.mark.parametrize(
    ("cells", "roles", "message"),
    [
        ([0, 1, 5], {"labels": ["a", "b"]}, "column 'b', row 3 is 5, expected 0 or 1"),
        ([0, 1, None], {"scores": ["a", "b"]}, "column 'b', row 3 is empty"),
        ([9, 9, 9], {"scores": ["a", "b"], "not_rated": 9}, "column 'b' has only not_rated=9"),
        ([0, 1, 1], {"labels": ["a", "b"], "not_rated": 9}, "not_rated=9 needs the columns"),
        ([0, 1, 1], {}, "scores must name two or more"),
    ],
)
def test_inconsistent_wide_table_is_rejected(cells, roles, message):
    with pytest.raises(BadParameter, match=message):
        build(data=pd.DataFrame({"a": [1, 0, 1], "b": cells}), **roles)


def test_costs_of_vowpal_wabbit_are_negative_scores_and_other_classes_are_absent(tmp_path):
    (tmp_path / "costs").write_text("1:0 2:1.5 | a\n2:0.5 3:2 | b\n")

    assert read_scores(data=tmp_path / "costs") == [{"1": 0, "2": -1.5, "3": None}, {"1": None, "2": -0.5, "3": -2}]


def test_binary_costs_of_vowpal_wabbit_are_subtracted_from_1(tmp_path):
    (tmp_path / "costs").write_text("1:0 2:1 | a\n1:1 2:1 | b\n")

    assert read_scores(data=tmp_path / "costs") == [{"1": 1, "2": 0}, {"1": 0, "2": 0}]


def test_classification_points_to_scored_where_classes_combine_labels():
    table = pd.DataFrame({"x": [0.5, 1.5, 2.5], "genres": ["war", "war|drama", "drama"]})
    world = environment("classification", data=table, label="genres").build(Streams(0, 2))

    assert "use scored with labels=['genres']" in world.note


@pytest.mark.parametrize(("rule", "stars"), [("first", 1), ("last", 2), ("mean", 3), ("sum", 9), ("max", 6)])
def test_repeated_ratings_are_aggregated_by_the_given_rule(rule, stars):
    table = pd.concat([RATINGS, *(RATINGS[:1].assign(stars=again) for again in (6, 2, 99))])

    assert read_scores(data=table, **COLUMNS, repeated=rule, not_rated=99)[1] == {"2": None, "7": 4, "10": stars}


def test_code_for_not_rated_makes_arms_of_a_wide_table_absent():
    wide = {"data": pd.DataFrame({"a": [1, 99, 99], "b": [-2, 99, 4]}), "scores": ["a", "b"]}

    assert read_scores(**wide, not_rated=99, costs=[0, 1]) == [{"a": 1, "b": -3}, {"a": None, "b": 3}]
    assert "pass not_rated=99" in build(**wide).note
    assert "No score is 98" in build(**wide, not_rated=98).note


def test_outcomes_are_the_ratings_of_the_current_user():
    world = build(data=RATINGS, **COLUMNS)

    assert world.n_users == 2
    for t in range(1, 5):
        world.observe(t)
        np.testing.assert_array_equal(world.outcomes(t)[0].T, np.array([[5, np.nan, 3], [np.nan, 4, 1]])[world.user(t)])


def test_only_rated_items_have_features():
    columns = {"data": make_group_ratings(), **COLUMNS, "features": ["group"], "item_features": ["genre"]}
    world = build(**columns)

    for t in range(1, 20):
        np.testing.assert_array_equal(world.observe(t).any(axis=0), ~world.problem.absent(t))


def test_ratings_need_less_memory_than_a_dense_matrix():
    table = pd.DataFrame({"user": np.arange(6000) // 2, "film": range(6000), "stars": 1.0})
    build(data=RATINGS, **COLUMNS)
    tracemalloc.start()
    build(data=table, **COLUMNS)
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()

    assert peak < 3000 * 6000 / 2


@pytest.mark.parametrize(("role", "column", "n"), [("features", "user", 30), ("item_features", "film", 12)])
def test_ids_are_categories(role, column, n):
    columns = {"data": make_group_ratings(), **COLUMNS, role: [column]}

    assert build(**columns).problem.context.n_features == n + 1


@pytest.mark.parametrize(
    "cells",
    [
        [[1, 0, 1], [0, 1, 0]],
        ["[1. 0. 1.]", "[0. 1. 0.]"],
        ["1 0 1", "0 1 0"],
        [[True, False, True], [False, True, False]],
    ],
)
def test_each_position_of_a_list_of_indicators_is_an_arm(cells):
    table = pd.DataFrame({"x": [0.5, 1.5], "tags": cells})

    assert read_scores(data=table, labels=["tags"]) == [{"0": 1, "1": 0, "2": 1}, {"0": 0, "1": 1, "2": 0}]


@pytest.mark.parametrize("cells", [["a b", "a", "b"], [[0.2, 0.8], [0.6, 0.4], [0.1, 0.9]]])
def test_doubtful_labels_get_a_warning(cells):
    with pytest.warns(UserWarning, match="column 'tags'"):
        build(data=pd.DataFrame({"x": [0.5, 1.5, 2.5], "tags": cells}), labels=["tags"])


GENRES = [["a"], ["a", "b c"], ["b c", "d"], ["d"], []] * 2


def make_genre_table(cells):
    return pd.DataFrame({"genres": cells, "y": [0, 1] * (len(cells) // 2), "z": 0})


@pytest.mark.parametrize("write", ["|".join, ", ".join, ";".join, str, list])
@pytest.mark.parametrize(("name", "roles"), [("classification", {"label": "y"}), ("scored", {"scores": ["y", "z"]})])
def test_each_label_in_a_cell_is_a_feature(name, roles, write, tmp_path):
    table = make_genre_table([*map(write, GENRES)])
    path = tmp_path / "films.data"
    (table.to_parquet if write is list else table.to_csv)(path, index=False)
    world = environment(name, data=path, **roles, features=["genres"]).build(Streams(0, 20))
    expected = np.array([[label in row for label in ("a", "b c", "d")] for row in GENRES])

    np.testing.assert_array_equal(world.observe(1)[:-1].T, expected[world.row])


@pytest.mark.parametrize("separator", [",", ";", "\t"])
@pytest.mark.parametrize("heading", ["z", "z, in euros"])
@pytest.mark.parametrize("write", ["|".join, ",".join])
def test_file_has_the_features_of_its_data_frame(separator, heading, write, tmp_path):
    """The shortcut that spares the parsing of a file must agree with the full parse."""
    table = make_genre_table([*map(write, GENRES)]).rename(columns={"z": heading})
    table.to_csv(tmp_path / "films.csv", sep=separator, index=False)

    sizes = [
        environment("classification", data=data, label="y", features=["genres"]).build(Streams(0, 2)).problem.context
        for data in (table, tmp_path / "films.csv")
    ]

    assert [context.n_features for context in sizes] == [3 + 1] * 2  # the labels, and the intercept


@pytest.mark.parametrize(
    "cells",
    [["Graz, AT", "Linz, AT", "Bonn, DE"], ["(0, 5]", "(5, 9]", "(0, 9]"], [f"{a},{b}" for a in "ab" for b in "xyz"]],
)
def test_commas_in_ordinary_categories_separate_no_labels(cells):
    table = environment("classification", data=make_genre_table(cells * 2), label="y")

    assert table.build(Streams(0, 2)).problem.context.n_features == len(cells) + 1


def test_categories_keep_cells_whole():
    table = environment("classification", data=make_genre_table([*map("|".join, GENRES)]), label="y")

    assert table.with_parameters(categories=["genres"]).build(Streams(0, 2)).problem.context.n_features == 5 + 1
