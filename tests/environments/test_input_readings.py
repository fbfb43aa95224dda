"""Files and frames of means, features and edges, whose headings decide how they are read."""

import warnings
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, environment

RATES = pd.Series({"mail": 0.1, "banner": 0.2, "video": 0.3, "search": 0.9})
SIDE = "gaussian_side_observations"


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(text):
    Path("file.csv").write_text(text, encoding="utf-8")
    return "file.csv"


def declare(name, **parameters):
    """Return an environment, and the warnings of its declaration and of a copy."""
    with warnings.catch_warnings(record=True, action="always") as caught:
        spec = environment(name, **parameters).named("instance")
    return spec, [str(warning.message) for warning in caught]


def read(spec, parameter):
    spec.build(Streams(0, 2))
    return spec.parameters[parameter]


@pytest.mark.parametrize(
    "text",
    [
        "price,rate\n0.99,1.2\n1.99,2.5\n2.99,1.7\n",
        "position,ctr\n1,1.2\n2,2.5\n3,1.7\n",
        "rate,visitors\n1.2,100\n2.5,300\n1.7,200\n",
    ],
)
def test_heading_of_a_rate_finds_the_means(text):
    spec, _ = declare(SIDE, means=save(text), graph="cycle")

    assert read(spec, "means") == [1.2, 2.5, 1.7]


@pytest.mark.parametrize(
    "size", [{"graph": [[0, 1], [1, 2]]}, {"graph": "cycle", "n_arms": 3}, {"sigma": np.ones((3, 3))}]
)
@pytest.mark.parametrize("text", ["0\n0\n0.5\n0.7\n", "0\n0.5\n0.7\n"])
def test_known_size_tells_the_header_of_pandas_from_a_mean(text, size):
    assert read(environment(SIDE, means=save(text), **size), "means") == [0, 0.5, 0.7]


def test_column_called_index_is_an_end_if_the_third_column_has_fractions():
    edges = save("index,neighbour,distance\n0,1,2.5\n1,3,3.5\n2,1,1.5\n3,0,2.5\n")
    spec = environment(SIDE, means=list(RATES), graph=edges, weights="ignore")

    assert read(spec, "graph") == [[0, 1], [0, 3], [1, 2], [1, 3]]


@pytest.mark.parametrize(("heading", "values"), [("items", [8, 2, 4]), ("nodes", [0.1, 0.8, 0.2]), ("ARM", [1, 0, 1])])
def test_quantity_with_the_heading_of_names_stays_a_feature(heading, values):
    features = pd.DataFrame({heading: values, "memory": [0.3, 0.1, 0.2]})
    spec, (note,) = declare("linear", features=features)

    assert f"'{heading}' is read as data" in note
    assert read(spec, "features") == features.to_numpy().tolist()


@pytest.mark.parametrize("load", [str, pd.read_csv])
@pytest.mark.parametrize(
    ("text", "left_out"),
    [
        ("arm,mean,sd\na,0.5,1\nb,0.3,2\nc,0.9,3\n", "'sd'"),
        ("sd,n,mean\n1,7,0.5\n2,7,0.3\n3,7,0.9\n", "'sd', 'n'"),
        ("arm,rate,std\n2,0.3,2\n1,0.5,1\n3,0.9,3\n", "'std'"),
        ("rate\n0.5\n0.3\n0.9\n", None),
    ],
)
def test_column_of_means_is_one_bandit(text, left_out, load):
    spec, notes = declare("collaborative", means=load(save(text)), n_learners=3, rewards="gaussian")

    assert read(spec, "means") == [[0.5, 0.3, 0.9]]
    assert [left_out in note for note in notes] == [True] * bool(left_out)


@pytest.mark.parametrize("load", [str, pd.read_csv])
def test_rows_that_are_called_arms_are_the_arms(load):
    spec = environment("collaborative", means=load(save("arm,north,south\na,.1,.2\nb,.3,.4\nc,.6,.5\n")))

    assert read(spec, "means") == [[0.1, 0.3, 0.6], [0.2, 0.4, 0.5]]


@pytest.mark.parametrize("load", [str, pd.read_csv])
def test_arms_that_are_named_like_means_stay_arms(load):
    spec = environment("collaborative", means=load(save("mean reversion,momentum,carry\n.1,.2,.7\n.3,.4,.1\n")))

    assert read(spec, "means") == [[0.1, 0.2, 0.7], [0.3, 0.4, 0.1]]


@pytest.mark.filterwarnings("always::UserWarning")
def test_bound_names_only_the_columns_that_no_option_reads(bandits):
    file = save("arm,mean,sd,cost\na,0.5,1,7\nb,0.3,2,8\nc,0.9,3,9\n")

    answer = bandits("bound", "--means", file, "--sigma", file)

    assert answer.code == 0
    assert answer.err.count("left out") == 1
    assert "the column 'cost'," in answer.err
