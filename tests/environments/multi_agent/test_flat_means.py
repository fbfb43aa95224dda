"""A flat list of means is the one bandit of `collaborative`."""

from __future__ import annotations

import numpy as np
import pandas as pd
import pytest

from bandits import Streams, environment
from bandits.environments import Collaborative


@pytest.mark.parametrize("form", [list, tuple, np.array, pd.Series])
def test_flat_means_are_one_bandit_like_a_file_with_one_column(form, tmp_path):
    (tmp_path / "means.csv").write_text("0.9\n0.6\n0.5\n")

    flat = environment("collaborative", means=form([0.9, 0.6, 0.5]), n_learners=3)

    assert flat.build(Streams(0, 2)).means.tolist() == [[0.9, 0.6, 0.5]]
    assert flat.identity == environment("collaborative", means=str(tmp_path / "means.csv"), n_learners=3).identity


@pytest.mark.parametrize("form", [dict, pd.Series])
def test_flat_means_by_name_name_the_arms(form):
    team = environment("collaborative", means=form({"b": 0.9, "a": 0.6}), n_learners=3).build(Streams(0, 2))

    assert team.means.tolist() == [[0.9, 0.6]]
    assert list(team.problem.arm_names) == ["b", "a"]


def test_constructor_of_a_subclass_gets_its_flat_means_as_given():
    class MirroredTeam(Collaborative):
        def __init__(self, streams, *, means):
            super().__init__(streams, means=[means, means[::-1]], n_learners=2)

    assert environment(MirroredTeam, means=[0.9, 0.6]).build(Streams(0, 2)).means.tolist() == [[0.9, 0.6], [0.6, 0.9]]


def test_resolve_of_a_subclass_gets_its_flat_means_as_given():
    class MirroredByResolve(Collaborative):
        @classmethod
        def resolve(cls, parameters):
            resolved = super().resolve(parameters)
            means = resolved["means"]
            return resolved | {"means": [means, means[::-1]]} if isinstance(means[0], float) else resolved

    team = environment(MirroredByResolve, means=[0.9, 0.6], n_learners=2).build(Streams(0, 2))

    assert team.means.tolist() == [[0.9, 0.6], [0.6, 0.9]]


def test_label_shows_the_means_of_one_bandit():
    team = environment("collaborative", means=[1.0] + [0.8] * 16, n_learners=3)
    team.build(Streams(0, 1))

    assert "means=[[1, 0.8, ..., 0.8]]" in team.label
