"""The ResNet of the experiments on images: that of 18 layers, for images of 32 x 32 (He et al., 2016)."""

from __future__ import annotations

import math

from torch import Tensor, nn


class Block(nn.Module):
    """Two convolutions, added to what came in.

    Args:
        before, channels: Of what comes in, and goes out.
        stride: 2 halves the image.
    """

    def __init__(self, before: int, channels: int, stride: int) -> None:
        super().__init__()
        self.change = nn.Sequential(
            *_convolution(before, channels, stride=stride), nn.ReLU(), *_convolution(channels, channels)
        )
        same = before == channels and stride == 1
        self.short = nn.Identity() if same else nn.Sequential(*_convolution(before, channels, size=1, stride=stride))

    def forward(self, x: Tensor) -> Tensor:
        """Of images (N, before, H, W)."""
        out: Tensor = nn.functional.relu(self.change(x) + self.short(x))
        return out


class ResNet(nn.Module):
    """A ResNet-18 without the first pooling, as Block et al. (2025) have it for CIFAR-10, but for its norms.

    These are group norms (Wu and He, 2018): with batch norms, an output would depend on the other images, and
    MinNorm-OG takes the gradients of each output alone.

    Args:
        outputs: How many numbers it gives back.
        width: Channels of the first blocks; the paper has 64.
        side: Pixels on a side.
    """

    def __init__(self, outputs: int, width: int = 64, side: int = 32) -> None:
        super().__init__()
        self.side = side
        blocks = []
        before = width
        for stage in range(4):
            for stride in (1 if stage == 0 else 2, 1):
                blocks.append(Block(before, before := width * 2**stage, stride))
        self.body = nn.Sequential(*_convolution(3, width), nn.ReLU(), *blocks)
        self.last = nn.Linear(before, outputs)

    def forward(self, x: Tensor) -> Tensor:
        """Of images (N, 3 H W) in [0, 1], one colour after the other: (N, outputs)."""
        out: Tensor = self.last(self.body(2 * x.reshape(-1, 3, self.side, self.side) - 1).mean((-2, -1)))
        return out


def _convolution(before: int, channels: int, *, size: int = 3, stride: int = 1) -> tuple[nn.Module, nn.Module]:
    """A convolution with its norm."""
    layer = nn.Conv2d(before, channels, size, stride, size // 2, bias=False)
    return layer, nn.GroupNorm(math.gcd(32, channels), channels)
