"""Ids of 64 bits: a test has the result of short ids, or warns if the ids came as rounded floats."""

import json

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
from pyarrow import feather, parquet

from bandits import abtest
from bandits.errors import BadParameter

FIRST = 1_600_000_000_000_000_001
USERS = [row % 100 for row in range(400)]
FORMS = ["parquet", "feather", "json", "jsonl", "arrow", "nullable"]

pytestmark = pytest.mark.filterwarnings("error")


def make_table(name_user):
    """Four rows for each of 100 users, and two rows without a user."""
    return pa.table(
        {
            "user_id": [*map(name_user, USERS), None, None],
            "variant": ["AB"[user % 2] for user in [*USERS, 0, 1]],
            "converted": [int(user // 2 < (20 if user % 2 else 15)) for user in USERS] + [0, 0],
        }
    )


@pytest.fixture
def store(tmp_path):
    def store_table(table, form):
        path = tmp_path / f"test.{form}"
        frame = table.to_pandas(types_mapper={pa.int64(): pd.Int64Dtype()}.get)
        match form:
            case "arrow":
                return table
            case "nullable":
                return frame
            case "two files":
                for variant, rows in frame.groupby("variant"):
                    rows.drop(columns="variant").to_csv(tmp_path / f"{variant}.csv", index=False)
                return [tmp_path / "A.csv", tmp_path / "B.csv"]
            case "csv":
                frame.to_csv(path, index=False)
            case "parquet":
                parquet.write_table(table, path)
            case "feather":
                feather.write_feather(table, path)
            case "json":
                path.write_text(json.dumps(table.to_pylist()))
            case "jsonl":
                path.write_text("\n".join(map(json.dumps, table.to_pylist())))
        return path

    return store_table


def count_visitors(data):
    return [variant.visitors for variant in abtest(data).variants]


@pytest.mark.parametrize("form", [*FORMS, "csv", "two files"])
@pytest.mark.parametrize("name_user", [lambda k: str(FIRST + k), lambda k: FIRST + k], ids=["texts", "numbers"])
def test_long_ids_beside_gaps_stay_distinct(store, form, name_user):
    verdict = abtest(store(make_table(name_user), form))

    assert (verdict.design["unit"], verdict.winner, verdict.warnings) == ("user_id", None, ())


def test_ids_that_pandas_has_rounded_are_read_again_as_texts(store):
    file = store(make_table(lambda user: FIRST + user), "csv")

    with pytest.raises(
        BadParameter, match=r"may count as one.*read_csv\(file, dtype=\{'user_id': str\}\)\. If each row"
    ):
        abtest(pd.read_csv(file))

    assert count_visitors(pd.read_csv(file, dtype={"user_id": str})) == [51, 51]


@pytest.mark.parametrize("low", [10**18, -9 * 10**18])
def test_wide_ids_do_not_overflow(low):
    ids = np.random.default_rng(0).integers(low, 9 * 10**18, 600)
    test = pd.DataFrame({"user_id": ids, "variant": ["A", "B"] * 300, "converted": [0, 0, 1] * 200})

    assert count_visitors(test) == [300, 300]


def test_rounded_ids_of_an_unused_column_give_no_warning():
    test = pd.DataFrame({"user_id": range(600), "variant": ["A", "B"] * 300, "converted": [0, 0, 1] * 200})

    assert abtest(test.assign(campaign_id=[2e16, 2e16, 3e16, 3e16, np.nan] * 120)).warnings == abtest(test).warnings
