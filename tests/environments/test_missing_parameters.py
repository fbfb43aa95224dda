"""A built-in environment that lacks a parameter names an example, which works as it is printed."""

from __future__ import annotations

import pytest
from environment_examples import every_environment

from bandits import environment
from bandits.errors import BadParameter
from bandits.numerics.streams import Streams
from bandits.simulation.study_file import read_spec


def read_refusal(spec):
    try:
        spec.build(Streams(0, 2))
    except BadParameter as error:
        return str(error)
    return ""


@every_environment
def test_environment_without_parameters_plays_or_gives_an_example_that_plays(entry):
    refusal = read_refusal(environment(entry.name))
    example = refusal.partition(". For example: ")[2] if refusal else entry.name

    assert "None" not in refusal
    assert example.startswith(entry.name)
    assert read_refusal(read_spec("environment", example)) == ""


@pytest.mark.parametrize(
    ("name", "given", "missing"),
    [("linear", {"n_arms": 3}, "n_features"), ("bernoulli", {"prior": "uniform"}, "n_arms")],
)
def test_example_has_the_parameter_that_is_missing(name, given, missing):
    with pytest.raises(BadParameter, match=rf"{missing} must .* no value. For example: {name}\(.*{missing}="):
        environment(name, **given).build(Streams(0, 2))
