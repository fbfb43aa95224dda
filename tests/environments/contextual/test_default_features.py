"""The limit on the default features of a click log."""

import numpy as np
import pandas as pd
import pytest

from bandits import environment, simulate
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

    with pytest.warns(UserWarning, match="leaves out region and x10. Pass features='all'"):
        log = simulate(spec, "uniform", horizon=5, replications=2)

    assert all(words in " ".join(str(log).split()) for words in ("region and x10", "age (empty", "basket (known"))
    assert spec.build(Streams(0, 2)).problem.context.n_features == 10 + 1


@pytest.mark.parametrize("name", ["logged", "click_model"])
def test_all_takes_every_column_that_is_known_before_the_choice(visits, name):
    played = environment(name, data=visits, propensity="equal", features="all").build(Streams(0, 2))

    assert played.problem.context.n_features == 12 + 11 + 2 + 1
    assert not played.remarks(None)


def test_column_may_be_called_all(visits):
    spec = environment("logged", data=visits.rename(columns={"x3": "all"}), propensity="equal", features=["all"])

    assert spec.build(Streams(0, 2)).about()["features"] == ["all"]
