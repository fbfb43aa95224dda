"""Shared code of the trials on inverse problems: operators and methods by name, and chains that share a measurement."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import torch
from torch import Tensor

from bandits.neural.errors import OperatorError
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import Schedule

from ..models.interfaces import Codec, EpsModel
from ..models.sampler import Restored
from ..restorers import OWN, OWN_OPERATORS
from .controls import codec_ceiling, zero_fill
from .ddrm import ddrm
from .degradations import box_mask, gaussian_kernel, motion_kernel, random_mask
from .dps import dps
from .gml_dps import gml_dps
from .latent_dps import latent_dps
from .mcg import mcg
from .operators import AveragePool, Blur, Inpainting, Matrix, SpectralOp
from .psld import psld
from .stsl import stsl, stsl_biased
from .tikhonov import tikhonov

LATENT = {"latent_dps": latent_dps, "gml_dps": gml_dps, "psld": psld, "stsl": stsl, "stsl_biased": stsl_biased}
PIXEL = {"dps": dps, "mcg": mcg, "ddrm": ddrm}


def build_operator(name: str, shape: tuple[int, ...], noise: Noise, repeats: int = 1, factor: int = 2) -> SpectralOp:
    """Build the named operator for images (C, H, W).

    Each image's random mask or kernel is repeated for ``repeats`` chains. ``factor`` is the super-resolution factor.
    """
    side = min(shape[1:])
    if name in OWN_OPERATORS:
        return build_matrix_operator(OWN_OPERATORS[name], shape, noise)
    if name == "random":
        return Inpainting(random_mask(noise, shape).repeat_interleave(repeats, 0), shape)
    if name == "box":
        return Inpainting(box_mask(shape, side // 2).to(noise.device), shape)
    if name == "pool":
        return AveragePool(factor, shape)

    size = side // 2 + 1 - side // 2 % 2
    if name == "gaussian_blur":
        return Blur(gaussian_kernel(size, side / 8).to(noise.device, noise.dtype), shape)
    return Blur(motion_kernel(noise, size).repeat_interleave(repeats, 0), shape)


def build_matrix_operator(function: Callable[[Tensor], Tensor], shape: tuple[int, ...], noise: Noise) -> Matrix:
    """Convert a linear function of images (B, C, H, W) to a matrix, by applying the function to every unit image.

    Raises:
        OperatorError: The function is not linear.
    """
    pixels = torch.eye(math.prod(shape), dtype=noise.dtype, device=noise.device).reshape(-1, *shape)
    matrix = function(pixels).flatten(1).mT
    x = noise.normal(*shape)[:1]
    if not torch.allclose(function(x).flatten(1), x.flatten(1) @ matrix.mT, atol=1e-3):
        raise OperatorError(f"{function.__name__} is not linear: these methods solve only linear inverse problems")
    return Matrix(matrix, shape)


def photograph_operator(name: str, shape: tuple[int, ...], noise: Noise, factor: int = 4) -> SpectralOp:
    """Build the named operator for photographs (C, H, W), with the sizes of the authors' code of PSLD.

    Blurs have kernels of 121 pixels for images of 512, and proportionally fewer for smaller images; the Gaussian has a
    standard deviation of 3 pixels, and the path of the motion turns with the intensity 0.5.
    """
    side = min(shape[1:])
    size = max(3, round(121 * side / 512) | 1)
    if name == "pool":
        return AveragePool(factor, shape)
    if name == "gaussian_blur":
        return Blur(gaussian_kernel(size, min(3.0, side / 8)).to(noise.device, noise.dtype), shape)
    if name == "motion_blur":
        return Blur(motion_kernel(noise, size, intensity=0.5), shape)
    return build_operator(name, shape, noise)


def restore(
    method: str,
    operator: SpectralOp,
    y: Tensor,
    noise: Noise,
    schedule: Schedule,
    *,
    latent: EpsModel | None = None,
    codec: Codec | None = None,
    pixel: EpsModel | None = None,
    truth: Tensor | None = None,
    **parameters: Any,
) -> Restored:
    """Apply the method of that name, with the models that it needs; ``codec_ceiling`` alone sees the truth.

    Unless ``offset`` is given, samplers that start from noise do so at the noisiest index. STSL starts from the
    measurement, and with few steps restores better without an offset, which starts about one step lower.
    """
    if method == "zero_fill":
        return zero_fill(operator, y, **parameters)
    if method == "tikhonov" and method not in OWN:
        return tikhonov(operator, y, **parameters)
    if method == "codec_ceiling":
        assert codec is not None and truth is not None
        return codec_ceiling(codec, truth)

    from_measurement = method in ("stsl", "stsl_biased") and parameters.get("start_from") != "gaussian"
    if "steps" in parameters and not from_measurement and method not in OWN:
        parameters.setdefault("offset", schedule.largest_offset(parameters["steps"]))

    if method in PIXEL or method in OWN:
        assert pixel is not None
        restored: Restored = (PIXEL | OWN)[method](pixel, operator, y, noise, schedule, **parameters)
        return restored
    assert latent is not None and codec is not None
    return LATENT[method](latent, codec, operator, y, noise, schedule, **parameters)


def posterior_mean(draw: Callable[[], Restored], samples: int) -> Restored:
    """Average restorations of one measurement, each clipped to [-1, 1], and add up their evaluations.

    The posterior mean minimises the squared error, which is half that of a sample: it gains up to 3 dB of PSNR, and
    is blurrier. The samples are drawn in turn, so that they take the memory of one.

    Args:
        draw: Returns the next sample.
        samples: Number of samples.
    """
    first = draw()
    total = first.x.clamp(-1, 1)
    forward = first.forward
    backward = first.backward
    for _ in range(samples - 1):
        sample = draw()
        total = total + sample.x.clamp(-1, 1)
        forward += sample.forward
        backward += sample.backward
    return replace(first, x=total / samples, forward=forward, backward=backward)


class Chains(Noise):
    """Random streams of replications, each divided among its chains. Replications stay independent."""

    def __init__(self, inner: Noise, chains: int) -> None:
        self._inner = inner
        self._chains = chains
        self.device = inner.device
        self.dtype = inner.dtype

    def __len__(self) -> int:
        """Return the number of chains of all replications."""
        return len(self._inner) * self._chains

    def normal(self, *shape: int) -> Tensor:
        """Draw standard normal noise, (replications x chains, *shape)."""
        return self._inner.normal(self._chains, *shape).flatten(0, 1)

    def uniform(self, *shape: int) -> Tensor:
        """Draw uniformly from [0, 1), (replications x chains, *shape)."""
        return self._inner.uniform(self._chains, *shape).flatten(0, 1)

    def permutation(self, n: int) -> Tensor:
        """Draw a permutation of 0 .. n-1 for each chain, int64 (replications x chains, n)."""
        return torch.cat([self._inner.permutation(n) for _ in range(self._chains)], 1).reshape(len(self), n)
