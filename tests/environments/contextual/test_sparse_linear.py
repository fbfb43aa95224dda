"""The parameters ``support`` and ``correlation`` of the environment `linear`."""

from __future__ import annotations

import numpy as np
import pytest

from bandits import Streams, environment, simulate
from bandits.environments import Linear
from bandits.errors import BadParameter

GAUSSIAN = environment("linear", features="gaussian", n_arms=3, n_features=7, parameter_norm=2.5)


def build(**parameters):
    return GAUSSIAN.with_parameters(**parameters).build(Streams(4, 20_000))


@pytest.mark.parametrize("disjoint", [False, True])
def test_sparse_theta_is_the_dense_theta_on_uniform_coordinates(disjoint):
    theta = build(support=2, disjoint=disjoint).theta

    masked = build(disjoint=disjoint).theta * (theta != 0)
    assert (np.count_nonzero(theta, axis=0) == 2).all()
    assert np.allclose(theta, 2.5 * masked / np.linalg.norm(masked, axis=0))
    assert np.allclose((theta > 0).mean(axis=2), 1 / 7, atol=0.01)


@pytest.mark.parametrize("fixed", [False, True])
def test_features_are_correlated_between_arms_only(fixed):
    x = build(correlation=0.3, fixed=fixed).observe(5)

    assert np.allclose(np.cov(x.reshape(21, -1)), np.kron(np.eye(7), 0.3 + 0.7 * np.eye(3)), atol=0.04)


def test_defaults_are_not_in_the_key():
    assert not {"support", "correlation"} & {*GAUSSIAN.with_parameters(support=None, correlation=0).parameters}


class Correlated(Linear):
    def __init__(self, streams, *, correlation: float = 0.4):
        super().__init__(streams, n_arms=2, n_features=2)


def test_subclass_keeps_its_own_parameter_of_the_same_name_in_the_key():
    assert environment(Correlated).parameters == {"correlation": 0.4}


@pytest.mark.parametrize(
    ("parameters", "words"),
    [
        ({"support": 0}, "support must be"),
        ({"support": 8}, "support must be"),
        ({"support": 2, "parameter": [1.0] * 7}, "parameter gives theta"),
        ({"correlation": -0.1}, "correlation must"),
        ({"correlation": 0.3, "features": "sphere"}, "needs Gaussian features for each arm"),
        ({"correlation": 0.3, "shared": True}, "needs Gaussian features for each arm"),
    ],
)
def test_meaningless_parameters_are_refused(parameters, words):
    with pytest.raises(BadParameter, match=words):
        simulate(GAUSSIAN.with_parameters(**parameters), "uniform", horizon=5)
