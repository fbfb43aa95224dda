"""Arms whose means are drawn anew in each replication."""

from __future__ import annotations

import pytest

from bandits import Streams
from bandits.environments.stochastic import bernoulli, gaussian
from bandits.environments.stochastic._means import build_means


@pytest.mark.parametrize(
    ("priors", "prior", "mean", "sd"),
    [
        (bernoulli.PRIORS, "uniform:0.01,0.05", 0.03, 0.04 / 12**0.5),
        (bernoulli.PRIORS, "beta:2,50", 2 / 52, (2 * 50 / 52**2 / 53) ** 0.5),
        (bernoulli.PRIORS, "jeffreys", 0.5, 0.125**0.5),
        (gaussian.PRIORS, "normal:5,2", 5.0, 2.0),
    ],
)
def test_drawn_means_have_the_moments_of_the_prior(priors, prior, mean, sd):
    means = build_means(Streams(3, 4000), priors, means=None, n_arms=5, best=None, gap=None, prior=prior)

    assert means.shape == (5, 4000)
    assert means.mean() == pytest.approx(mean, abs=4 * sd / 20_000**0.5)
    assert means.std() == pytest.approx(sd, rel=0.03)
