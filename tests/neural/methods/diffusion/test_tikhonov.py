"""Tikhonov regularisation against a direct solution; the zero-fill control; quadratic spacing of steps."""

from __future__ import annotations

import numpy as np
import pytest
import torch
from neural_models import noise
from scipy.sparse.csgraph import laplacian

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.controls import zero_fill
from bandits.neural.methods.diffusion.inverse.restoration import photograph_operator
from bandits.neural.methods.diffusion.inverse.tikhonov import tikhonov
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.pipelines.schedule import linear

SHAPE = (3, 8, 8)


@pytest.mark.parametrize(("name", "order"), [("random", 2), ("box", 1), ("pool", 1), ("motion_blur", 2)])
def test_tikhonov_solves_the_normal_equations(name, order):
    operator = photograph_operator(name, SHAPE, noise(0))
    y = operator.A(noise(1).normal(*SHAPE))

    A = operator.A(torch.eye(192, dtype=y.dtype).reshape(-1, *SHAPE)).flatten(1).T.numpy()
    path_laplacian = laplacian(np.eye(8, k=1) + np.eye(8, k=-1))
    grid_laplacian = np.kron(path_laplacian, np.eye(8)) + np.kron(np.eye(8), path_laplacian)
    to_grey = np.full((3, 3), 1 / 3)
    penalty = np.kron(to_grey + 5 * (np.eye(3) - to_grey), np.linalg.matrix_power(grid_laplacian, order))
    expected = np.linalg.solve(A.T @ A + 0.02 * penalty, A.T @ y.flatten().numpy())

    assert np.allclose(tikhonov(operator, y, weight=0.02, order=order, chroma=5.0).x.flatten(), expected, atol=1e-3)


def test_tikhonov_does_not_depend_on_the_batch_even_with_a_blank_image():
    operator = photograph_operator("box", SHAPE, noise(0))
    y = operator.A(noise(0, 1, 2).normal(*SHAPE))
    y[2] = 0

    batched = tikhonov(operator, y).x

    assert torch.equal(batched[1:2], tikhonov(operator, y[1:2]).x)
    assert not batched[2].any()


def test_blurred_measurement_is_not_blurred_again():
    operator = photograph_operator("gaussian_blur", SHAPE, noise(0))
    y = operator.A(noise(0).normal(*SHAPE))

    assert torch.equal(zero_fill(operator, y, as_measured=True).x, y)
    assert zero_fill(operator, y).x.std() < y.std()


def test_quadratic_steps_start_at_pure_noise_and_never_repeat_an_index():
    schedule = linear()

    steps = Diffusion(None, schedule, noise(0), steps=4, spacing="quadratic").times
    assert steps == [(999, 561), (561, 249), (249, 62), (62, -1)]  # 999 x 16, 9, 4, 1 sixteenths

    for count in (1, 50, 999, 1000):
        steps = schedule.quadratic_steps(count)
        assert (len(steps), steps[0][0]) == (count, 999)
        assert all(t > earlier for t, earlier in steps)

    with pytest.raises(BadParameter, match=r"spacing.*even, quadratic"):
        Diffusion(None, schedule, noise(0), steps=4, spacing="cubic")
