"""Draws of a Gaussian under linear constraints, against laws known in closed form."""

from __future__ import annotations

import math

import numpy as np
import pytest
import torch
from neural_models import F64, mixture_eps, tensor

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.constrained import constraints as sets
from bandits.neural.methods.diffusion.constrained.gaussian_conditional import gaussian_conditional
from bandits.neural.methods.diffusion.constrained.projection import Constraints
from bandits.neural.methods.diffusion.constrained.truncated_gaussian import bounce
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import linear

SIZE = 600
SCHEDULE = linear(10)


def draw_conditional(covariance, constraints, size=SIZE, mean=None, trajectories=10):
    centre = torch.zeros(len(covariance), dtype=F64) if mean is None else mean
    model = GaussianEps(centre, covariance, SCHEDULE)
    noise = Noise(2, range(size), dtype=F64)
    return gaussian_conditional(model, constraints, noise, SCHEDULE, trajectories=trajectories).x


def test_equality_constraint_gives_the_gaussian_conditional():
    """Correlation 0.8 and z_1 = 1.5: mean 1.2, variance 0.36."""
    x = draw_conditional(tensor([[1, 0.8], [0.8, 1]]), Constraints((2,), [sets.equality((2,), [[1.0, 0]], [1.5])]))

    assert (x[:, 0] - 1.5).abs().max() < 1e-12
    assert abs(x[:, 1].mean() - 1.2) < 4 * 0.6 / math.sqrt(SIZE)
    assert abs(x[:, 1].var() - 0.36) < 4 * 0.36 * math.sqrt(2 / SIZE)


@pytest.mark.parametrize("low", [-0.5, 1.0, 3.0])
def test_half_line_gives_the_truncated_normal(low):
    """The mean is the inverse Mills ratio ``phi(low) / (1 - Phi(low))``, which also gives the variance."""
    half_line = Constraints((1,), [sets.half_spaces((1,), [[-1.0]], [-low])])

    x = draw_conditional(tensor([[1.0]]), half_line, trajectories=100)[:, 0]

    inverse_mills = math.exp(-(low**2) / 2) / math.sqrt(2 * math.pi) / (0.5 * math.erfc(low / math.sqrt(2)))
    variance = 1 + low * inverse_mills - inverse_mills**2
    assert x.min() >= low - 1e-12
    assert abs(x.mean() - inverse_mills) < 4 * math.sqrt(variance / SIZE)
    assert abs(x.var() - variance) < 6 * variance * math.sqrt(2 / SIZE)  # heavier tails than a normal's


def test_box_gives_the_moments_of_a_rejection_sampler():
    covariance = tensor([[1, 0.5, 0.2], [0.5, 1, -0.3], [0.2, -0.3, 1]])
    constraints = Constraints((3,), [sets.box((3,), -0.3, 2.0)])

    x = draw_conditional(covariance, constraints, mean=tensor([-0.5, 0.1, 0.0])).numpy()

    generator = np.random.default_rng(1)
    proposals = generator.multivariate_normal([-0.5, 0.1, 0.0], covariance.numpy(), size=200_000)
    accepted = proposals[((proposals > -0.3) & (proposals < 2.0)).all(1)]

    assert len(accepted) > 10_000
    tolerance = 4 * np.sqrt(accepted.var(0) * (1 / SIZE + 1 / len(accepted)))
    assert (np.abs(x.mean(0) - accepted.mean(0)) < tolerance).all()
    np.testing.assert_allclose(np.cov(x.T), np.cov(accepted.T), atol=0.03)


def test_equalities_and_inequalities_hold_in_any_batch():
    shape = (4, 4)
    means = Noise(4, range(6), dtype=F64).normal(1)[:, 0] / 5
    constraints = Constraints(shape, [sets.ohlc(shape), sets.mean(shape, means, 3), sets.value_at(shape, 0, 0.0, 3)])
    covariance = tensor(0.9 ** np.abs(np.subtract.outer(range(16), range(16))))
    model = GaussianEps(torch.zeros(16, dtype=F64), covariance, SCHEDULE)

    x = gaussian_conditional(model, constraints, Noise(2, range(6), dtype=F64), SCHEDULE).x

    assert constraints.largest_violation(x).max() < 1e-10

    subset = gaussian_conditional(model, constraints.take([1, 4]), Noise(2, [1, 4], dtype=F64), SCHEDULE).x
    torch.testing.assert_close(subset, x[[1, 4]])


def test_non_gaussian_prior_and_nonlinear_constraints_are_rejected():
    noise = Noise(0, [0])
    no_constraints = Constraints((2,), [])

    with pytest.raises(BadParameter, match="Gaussian prior"):
        gaussian_conditional(mixture_eps(), no_constraints, noise, SCHEDULE)

    ball = Constraints((1,), [sets.ball(torch.zeros(1), 1.0, (1,))])
    with pytest.raises(BadParameter, match="linear constraints"):
        draw_conditional(tensor([[1.0]]), ball, 1)


def test_hamiltonian_trajectory_fails_on_an_empty_interior():
    walls = np.array([[1.0, 0], [-1.0, 0]])
    z = np.zeros(2)

    with pytest.raises(ArithmeticError, match="no room"):
        bounce(walls, np.zeros(2), z, np.ones((1, 2)))
