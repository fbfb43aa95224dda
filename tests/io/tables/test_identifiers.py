"""Row numbers and identifiers are no features, and pandas objects are matched to a table by index."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, environment, failures, predict
from bandits.errors import BadParameter
from bandits.io.tables.files import read_table
from bandits.io.tables.identifiers import drop_identifiers

N = 60
COUNTER = np.arange(1, N + 1)
SCATTERED = 15_600_000 + 7 * np.random.default_rng(0).permutation(N)
PLANTS = pd.DataFrame({"width": np.random.default_rng(1).normal(size=N), "kind": np.repeat([0, 1], N // 2)})


def prepend_column(name, values):
    return pd.concat([pd.Series(values, name=name), PLANTS], axis=1)


def build_classification(**parameters):
    return environment("classification", **parameters).build(Streams(0, 2))


@pytest.mark.parametrize(
    ("name", "values", "kept", "noted"),
    [
        ("rownames", COUNTER, False, True),
        ("#", COUNTER, False, True),
        ("1", COUNTER, False, True),
        ("Unnamed: 0", SCATTERED, False, True),
        ("CustomerId", SCATTERED * 1.0, False, True),
        ("userid", np.minimum(COUNTER, 50), False, True),
        ("store_id", COUNTER % 5, True, True),
        ("dose", COUNTER, True, True),
        ("atomic number", SCATTERED, True, True),
        ("paid", SCATTERED // 14, True, False),
        ("has_id", COUNTER % 2, True, False),
        ("index", COUNTER / 7, True, False),
    ],
)
def test_column_is_left_out_only_if_name_and_values_agree(name, values, kept, noted):
    features, note = drop_identifiers(read_table(prepend_column(name, values)), [name, "width"])

    assert (name in features) == kept
    assert (repr(name) in str(note)) == noted


def test_row_numbers_are_features_only_when_named():
    table = prepend_column("rownames", COUNTER)
    played = build_classification(data=table, label="kind")

    assert (played.observe(1) == build_classification(data=PLANTS, label="kind").observe(1)).all()
    assert "left out of the features: 'rownames'" in played.note

    as_feature = build_classification(data=table, label="kind", features=["rownames", "width"])
    assert as_feature.problem.context.n_features == 3
    as_category = build_classification(data=table, label="kind", categories=["rownames"])
    assert as_category.problem.context.n_features == N + 2

    with pytest.raises(BadParameter, match="no feature but the identifier 'rownames'"):
        build_classification(data=table.drop(columns="width"), label="kind")


def test_active_learning_drops_identifiers():
    table = prepend_column("id", SCATTERED)

    assert predict(table[["id", "width"]], count=9).next == predict(table[["width"]], count=9).next
    assert "'id'" in failures(table, right="kind").note
    assert environment("labels", data=table, label="kind").build(Streams(0, 2)).problem.arm_values.shape == (N, 1)


@pytest.mark.parametrize(("name", "values"), [("round", COUNTER + 100), ("Unnamed: 0", SCATTERED)])
def test_row_number_column_is_refused_as_an_arm(name, values):
    with pytest.raises(BadParameter, match=f"'{name}' may number the rows"):
        environment("reward_sequence", data=prepend_column(name, values)).build(Streams(0, 2))


def test_y_is_matched_to_x_by_index():
    x = PLANTS[["width"]][::-1]
    y = PLANTS["kind"]

    def digest(labels):
        return environment("classification", data=(x, labels)).parameters["digest"]

    assert digest(y.sample(frac=1, random_state=0)) == digest(y[::-1].to_numpy())

    with pytest.raises(BadParameter, match="in different orders"):
        digest(y)
    with pytest.raises(BadParameter, match="index of y lacks the row 0 of X"):
        digest(y.set_axis(COUNTER))
