"""A noise level ``sd`` without ``rewards`` means Gaussian rewards."""

import pytest

from bandits import environment, simulate

DECLARATIONS = {
    "piecewise": {"means": [[0.9, 0.1], [0.1, 0.9]], "starts": [1, 9]},
    "collaborative": {"means": [0.2, 0.6], "n_learners": 2},
}


@pytest.mark.parametrize("name", DECLARATIONS)
@pytest.mark.parametrize("noise", [{"sd": 0.1}, {"sigma": 0.1}, {"sd": 1.0}])
def test_noise_level_alone_plays_gaussian_rewards(name, noise):
    coins = environment(name, **DECLARATIONS[name])
    declared = [coins.with_parameters(**noise), coins.with_parameters(rewards="gaussian", **noise), coins]

    inferred, gaussian, bernoulli = (simulate(spec, "uniform", horizon=9, replications=2) for spec in declared)

    assert inferred.to_pandas()["reward"].equals(gaussian.to_pandas()["reward"])
    assert inferred.cells[0].key == gaussian.cells[0].key != bernoulli.cells[0].key
