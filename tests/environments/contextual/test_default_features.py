"""The default features of a click log."""

import numpy as np
import pandas as pd
import pytest

from bandits import environment, simulate
from bandits.errors import BadParameter
from bandits.numerics.streams import Streams


@pytest.fixture
def visits():
    rng = np.random.default_rng(0)
    table = pd.DataFrame(rng.normal(size=(400, 11))).add_prefix("x")
    table.insert(0, "region", rng.choice([*"abcdefghijkl"], 400))
    table["age"] = rng.choice([20, 30, np.nan], 400)
    table[["action", "reward"]] = rng.integers(2, size=(400, 2))
    return table.assign(basket=7 * table.reward)


@pytest.mark.parametrize("name", ["logged", "click_model"])
def test_run_names_the_columns_that_it_leaves_out(visits, name):
    spec = environment(name, data=visits, propensity="equal")

    log = simulate(spec, "uniform", horizon=5, replications=2)

    assert "Left out: basket (known only afterwards" in " ".join(str(log).split())


@pytest.mark.parametrize("features", [None, "all"])
@pytest.mark.parametrize("name", ["logged", "click_model"])
def test_log_has_the_features_of_classification(visits, name, features):
    played = environment(name, data=visits, propensity="equal", features=features).build(Streams(0, 2))
    table = visits.drop(columns=["action", "reward", "basket"]).assign(kind=["p", "q"] * 200)

    ours = played.problem.preparation()
    theirs = environment("classification", data=table, label="kind").build(Streams(0, 2)).problem.preparation()

    assert played.problem.context.n_features == 12 + 11 + 2 + 1
    assert (ours.sources, *ours.mean, *ours.sd) == (theirs.sources, *theirs.mean, *theirs.sd)


def test_ids_free_text_and_lists_of_purchases_are_left_out(visits):
    others = {
        "visit": [None, *range(1, 400)],
        "user_id": np.arange(400) * 3 // 4,
        "comment": [f"remark {k}" for k in range(400)],
        "bought_items": [["hat"] * reward for reward in visits.reward],
    }
    spec = environment("logged", data=visits.drop(columns="basket").assign(**others), propensity="equal")

    assert [reason.split()[0] for reason in spec.build(Streams(0, 2)).about()["left_out"]] == [*others]


def test_title_of_the_shown_arm_is_left_out(visits):
    action = np.arange(400) % 25
    spec = environment("logged", data=visits.assign(action=action, title=[f"t{k}" for k in action]), propensity="equal")

    assert "title (known only afterwards: it describes the arm" in spec.build(Streams(0, 2)).note


def test_arrays_are_refused_with_a_remedy():
    with pytest.raises(ValueError, match="data must be a file or a data frame, got tuple"):
        environment("logged", data=(np.ones((4, 2)), np.arange(4))).build(Streams(0, 2))


def test_column_may_be_called_all(visits):
    spec = environment("logged", data=visits.rename(columns={"x3": "all"}), propensity="equal", features=["all"])

    assert spec.build(Streams(0, 2)).about()["features"] == ["all"]


def test_few_ambiguous_numbers_are_no_categories(tmp_path):
    path = tmp_path / "visits.csv"
    rows = (f"{('1.200', '950', '40')[i % 3]};{'ab'[i % 2]};{int(i % 5 == 0)}\n" for i in range(60))
    path.write_text("spent;action;reward\n" + "".join(rows))
    spec = environment("logged", data=str(path), propensity="equal")

    with pytest.raises(BadParameter, match=r"'spent' holds 1\.200, .* --decimal"):
        spec.build(Streams(0, 2))
    assert spec.with_parameters(decimal=",").build(Streams(0, 2)).observe(1).shape[0] == 2  # with the intercept
