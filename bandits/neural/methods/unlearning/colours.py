"""Coloured versions of grey images, such as MNIST digits, and networks that learn from them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import torch
from torch import Tensor, nn
from torch.optim import AdamW

from bandits.neural.noise import Noise
from bandits.neural.training.networks import Networks, descend

from ..representations.images import images
from .request import Readout, Samples

PALETTE = (  # red, green and blue of ten colours, one for each digit
    *((1.0, 0.0, 0.0), (0.0, 1.0, 0.0), (0.0, 0.0, 1.0), (1.0, 1.0, 0.0), (1.0, 0.0, 1.0)),
    *((0.0, 1.0, 1.0), (1.0, 0.4, 0.0), (0.4, 0.0, 1.0), (0.0, 0.4, 1.0), (0.4, 1.0, 0.0)),
)
GREY = len(PALETTE)


@dataclass(frozen=True)
class DrawnDigits:
    """Images for each replication, (B, N, pixels) in [0, 1], and the digits, or other classes, that they show, (B, N).

    Attributes:
        x, digit: To learn from.
        test, test_digit: To judge by.
        classes: How many there are.
    """

    x: Tensor
    digit: Tensor
    test: Tensor
    test_digit: Tensor
    classes: int = 10


def draw_digits(noise: Noise, learnt: int, tested: int) -> DrawnDigits:
    """Split MNIST at random for each replication."""
    pixels, labels = images("mnist")
    return divide(pixels.flatten(1), torch.from_numpy(labels), noise, learnt, tested)


def divide(pixels: Tensor, label: Tensor, noise: Noise, learnt: int, tested: int, classes: int = 10) -> DrawnDigits:
    """Draw for each replication which images (N, pixels) are learnt, and which of the others test what was."""
    x = pixels.to(noise.device, noise.dtype)
    label = label.to(noise.device)
    order = noise.permutation(len(x))
    first = order[:, :learnt]
    rest = order[:, learnt : learnt + tested]
    return DrawnDigits(x[first], label[first], x[rest], label[rest], classes)


def coloured(x: Tensor, colour: Tensor | int) -> Tensor:
    """Images (..., pixels) in colours of `PALETTE`, or grey, as three channels side by side: (..., 3 pixels)."""
    palette = torch.tensor([*PALETTE, (1.0, 1.0, 1.0)], dtype=x.dtype, device=x.device)
    return (palette[colour][..., None] * x[..., None, :]).flatten(-2)


def some(samples: Samples, noise: Noise, count: int) -> Samples:
    """Random samples of each replication; one may come twice."""
    x, y = samples
    which = (noise.uniform(count) * x.shape[1]).long()
    rows = torch.arange(len(x), device=x.device)[:, None]
    return x[rows, which], y[rows, which]


def perceptron(inputs: int, width: int, outputs: int) -> nn.Module:
    """Two hidden layers."""
    return nn.Sequential(
        nn.Linear(inputs, width), nn.ReLU(), nn.Linear(width, width), nn.ReLU(), nn.Linear(width, outputs)
    )


def fit(nets: Networks, parts: Sequence[Samples], readout: Readout, noise: Noise, *, steps: int) -> None:
    """Minimise the sum of the mean losses on each part, by AdamW on 128 samples of each."""

    def loss() -> Tensor:
        drawn = [some(part, noise, 128) for part in parts]
        return torch.stack([nets.each(lambda net, x, y: readout.loss(net(x), y), *samples) for samples in drawn]).sum(0)

    descend(loss, AdamW(nets.parameters(), lr=1e-3, fused=True), steps)
