"""A user's operator without a matrix, against its matrix."""

import pytest
import torch
from torch.nn.functional import avg_pool2d

from bandits.neural.errors import OperatorError
from bandits.neural.methods.diffusion.inverse.autograd_operator import AutogradOperator
from bandits.neural.methods.diffusion.inverse.restoration import build_matrix_operator, photograph_operator
from bandits.neural.methods.diffusion.restorers import register_operator
from bandits.neural.noise import Noise

SHAPE = (2, 4, 6)


def weighted_stripes(images):
    return images.mul_(torch.arange(images.shape[-1]) % 3)


def pooled(images):
    return avg_pool2d(images, 2)


def smeared(images):
    return images[..., 1:] + 0.4 * images[..., :-1]


@pytest.mark.parametrize("function", [weighted_stripes, pooled, smeared])
def test_maps_and_their_gradients_match_the_matrix(function):
    noise = Noise(3, [0, 1], dtype=torch.float64)
    operator = AutogradOperator(function, SHAPE, noise)
    matrix = build_matrix_operator(lambda x: function(x.clone()), SHAPE, noise)
    x = noise.normal(*SHAPE)
    y = noise.normal(*operator.out_shape).requires_grad_()

    def evaluate(A):
        gradients = [torch.autograd.grad(back(y), y, x)[0] for back in (A.At, A.pinv)]
        return [A.A(x), A.At(y), A.pinv(y), A.spectral(x, lambda s: 1 / (0.3 + s)), *gradients]

    torch.testing.assert_close(evaluate(operator), evaluate(matrix), atol=1e-3, rtol=0)
    assert operator.has_spectrum == (function is not smeared)
    assert not operator.has_spectrum or operator.rank == matrix.rank


def test_large_images_need_no_matrix():
    register_operator(smeared)
    noise = Noise(3, [0])
    x = noise.normal(3, 256, 256)

    operator = photograph_operator("smeared", (3, 256, 256), noise)

    torch.testing.assert_close(operator.A(operator.pinv(operator.A(x))), operator.A(x), atol=1e-3, rtol=0)
    with pytest.raises(OperatorError, match="singular values of smeared"):
        operator.spectral(x, torch.sign)


@pytest.mark.parametrize(
    ("function", "message"),
    [(lambda x: x + 0.1, "not linear"), (lambda x: torch.from_numpy(x.numpy()), "autograd cannot follow")],
)
def test_unsuitable_function_is_refused(function, message):
    register_operator(function)
    with pytest.raises(OperatorError, match=message):
        photograph_operator(function.__name__, (3, 128, 128), Noise(0, [0]))
