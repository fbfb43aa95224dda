"""A user's nonlinear function as a measurement operator, such as the Fourier magnitudes of phase retrieval."""

from __future__ import annotations

from collections.abc import Callable
from typing import NoReturn

import torch
from torch import Tensor

from bandits.neural.errors import OperatorError
from bandits.neural.noise import Noise


class NonlinearOperator:
    """A function of images that offers only `A` and its gradient. The function is never linearised.

    Args:
        function: Maps images (B, *in_shape) to real measurements (B, *out_shape).
        in_shape: Shape of one image.
        noise: Gives the device and the dtype.
    """

    has_spectrum = False

    def __init__(self, function: Callable[[Tensor], Tensor], in_shape: tuple[int, ...], noise: Noise) -> None:
        self._function = function
        self._name = function.__name__
        self.in_shape = in_shape
        self.out_shape = tuple(self.A(torch.zeros(1, *in_shape, dtype=noise.dtype, device=noise.device)).shape[1:])

    def A(self, x: Tensor) -> Tensor:
        """Apply the function, or raise `OperatorError` if the result is no measurement or has lost its gradient."""
        needs_gradient = torch.is_grad_enabled() and x.requires_grad
        with torch.set_grad_enabled(needs_gradient):  # the function may have weights
            y = self._function(x.clone())  # the function may work in place

        if not isinstance(y, Tensor) or y.dim() < 2 or len(y) != len(x):
            returned = tuple(y.shape) if isinstance(y, Tensor) else type(y).__name__
            raise OperatorError(f"{self._name} must return a tensor (B, m, ...) for B = {len(x)}, got {returned}")
        if y.is_complex():
            raise OperatorError(f"{self._name} gives complex numbers: return torch.view_as_real(...) of them")
        if needs_gradient and not y.requires_grad:
            raise OperatorError(f"autograd cannot follow {self._name}: write it with torch, without no_grad or detach")
        return y

    def At(self, y: Tensor) -> NoReturn:
        """Raise `OperatorError`, because there is no adjoint."""
        self._refuse("adjoint")

    def pinv(self, y: Tensor) -> NoReturn:
        """Raise `OperatorError`, because there is no pseudo-inverse."""
        self._refuse("pseudo-inverse")

    def spectral(self, x: Tensor, gains: object) -> NoReturn:
        """Raise `OperatorError`, because there are no singular values."""
        self._refuse("singular values")

    def _refuse(self, missing: str) -> NoReturn:
        raise OperatorError(f"{self._name} is nonlinear, so it has no {missing}: use only operator.A and its gradient")
