"""A diffusion model of coloured digits: a network draws the digit, and a closed form its colours.

A sample is one row: latents of a grey digit, and the colours of digit and ground, six numbers. The two are independent
here, so the noise in a row is the noise in either part. What steers the row through the painted image can change the
digit as well as the colours.
"""

from __future__ import annotations

import math
from typing import Any

import torch
from torch import Tensor

from bandits.neural.pipelines.denoisers import FlowEps
from bandits.neural.pipelines.schedule import Schedule

from ..models.analytic import GMMEps
from ..models.data import STYLES, painted
from ..models.interfaces import Codec, FlowModel

COLOURS = 6
SPREAD = 0.05  # standard deviation of a colour around that of its style


class PaintedDigits:
    """An `EpsModel` of rows, and what paints them.

    Args:
        flow: Rectified flow of latents, told the digit.
        codec: Of the latents.
        shape: Shape of the latents of one digit.
        schedule: Noise schedule of the rows.
        device: Where the networks are.
    """

    def __init__(
        self, flow: FlowModel, codec: Codec, shape: tuple[int, ...], schedule: Schedule, device: torch.device
    ) -> None:
        means = torch.tensor(STYLES, device=device).flatten(1)
        spread = SPREAD**2 * torch.eye(COLOURS, device=device).expand(len(means), -1, -1)
        self._digits = FlowEps(flow.u, schedule)
        self._colours = GMMEps(means.new_full((len(means),), 1 / len(means)), means, spread, schedule)
        self._codec = codec
        self._shape = shape

    @property
    def size(self) -> int:
        """Numbers in a row."""
        return math.prod(self._shape) + COLOURS

    def eps(self, z: Tensor, t: Tensor, cond: Any = None) -> Tensor:
        """Noise in rows (B, size) at the indices t (B,), given digits (B,)."""
        latents = z[:, :-COLOURS].reshape(-1, *self._shape)
        colours = z[:, -COLOURS:]
        return torch.cat([self._digits.eps(latents, t, cond).flatten(1), self._colours.eps(colours, t)], 1)

    def paint(self, z: Tensor) -> Tensor:
        """Images (B, 3, H, W) of rows."""
        return painted(self._codec.decode(z[:, :-COLOURS].reshape(-1, *self._shape)), self.colours(z))

    def colours(self, z: Tensor) -> Tensor:
        """Colours of digit and ground in rows, (B, 2, 3)."""
        return z[:, -COLOURS:].reshape(-1, 2, 3)


class PromptedDigits(PaintedDigits):
    """Painted digits from one network that generates both parts, conditioned on digit and reference by a `Prompt`."""

    def eps(self, z: Tensor, t: Tensor, cond: Any = None) -> Tensor:
        """Noise in rows (B, size) at the indices t (B,), given prompts."""
        return self._digits.eps(z, t, cond)
