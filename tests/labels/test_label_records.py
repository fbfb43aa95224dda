"""Labels travel beside the parameters, and ``per_bandit`` has the axes that the environments declare."""

from __future__ import annotations

import pandas as pd
import pytest

from bandits import environment, register_environment
from bandits.environments import Gaussian
from bandits.labels.record import get_record

MEANS = pd.Series({"b": 0.7, "c": 0.4, "a": 0.9})
SD = pd.Series({"a": 0.5, "b": 2.0, "c": 1.5})


def test_direct_call_of_resolve_returns_only_parameters_and_keeps_no_labels():
    assert Gaussian.resolve({"means": MEANS, "sd": SD}) == {"means": [0.7, 0.4, 0.9], "sd": [2.0, 1.5, 0.5]}
    assert get_record() == {}


def test_labels_pass_the_resolve_of_a_subclass_unseen():
    seen = set()

    @register_environment("own_resolve")
    class OwnResolve(Gaussian):
        _parameter_axes = "the user's own attribute"

        @classmethod
        def resolve(cls, parameters):
            resolved = {**super().resolve({**parameters})}
            seen.update(parameters, resolved)
            environment("gaussian", means=SD)  # has labels of its own
            return resolved

    spec = environment("own_resolve", means=MEANS).with_parameters(sd=SD)

    assert spec.parameters["sd"] == [2.0, 1.5, 0.5]
    assert seen == {"means", "sd"}


def test_bandits_share_the_order_of_arms_but_not_of_segments():
    first = pd.DataFrame([MEANS, MEANS / 2], index=["summer", "winter"])
    of = environment("piecewise", means=first, starts=[1, 9])

    spec = environment("multi_agent", of=of, per_bandit={"means": [first, first.iloc[::-1, ::-1]]})

    assert spec.parameters["per_bandit"]["means"][1] == [[0.35, 0.2, 0.45], [0.7, 0.4, 0.9]]


@pytest.mark.parametrize("name", ["means", "sd", "sigma", "parameter", "positions", "low", "high"])
def test_vectors_of_the_bandits_are_matched_by_name(name):
    spec = environment("multi_agent", of="gaussian", per_bandit={name: [MEANS, SD]})

    assert spec.given["per_bandit"][name][1] == [2.0, 1.5, 0.5]


def test_bandits_are_matched_by_name_if_a_plugin_takes_the_name_of_a_built_in_environment():
    class Mine:
        def step(self, arm):
            return 0.0

    with pytest.warns(UserWarning, match="piecewise"):
        register_environment("piecewise")(Mine)
    spec = environment("multi_agent", of="gaussian", per_bandit={"means": [MEANS, SD]})

    assert spec.given["per_bandit"]["means"][1] == [2.0, 1.5, 0.5]


def test_per_bandit_warns_of_labels_that_it_ignores():
    of = environment("scored", data=pd.DataFrame([MEANS] * 3), scores=["b", "c", "a"])

    with pytest.warns(UserWarning, match="read by position") as notes:
        spec = environment("multi_agent", of=of, per_bandit={"costs": [MEANS, SD]})

    assert len(notes) == 1
    assert spec.parameters["per_bandit"]["costs"][1] == [0.5, 2.0, 1.5]
