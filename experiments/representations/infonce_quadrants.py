"""Trial: InfoNCE on points in four quadrants, with augmentations of any size and encoders of any complexity."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter

if TYPE_CHECKING:
    from torch import Tensor, nn

    from bandits.neural.batch import Batch

_CLUSTERS = 4


@register_trial("infonce_quadrants", source="after Parulekar et al. (2023); the encoders are this project's own")
class InfoNCEQuadrants:
    """Contrastive learning (InfoNCE) on four square clusters: logs whether each gets its own code of two signs.

    A point x in (0.2, 1) x (0.2, 1), or in one of the other quadrants, is augmented to x + radius (-1, 1)^2. The four
    squares are easy to find: k-means on the points finds all four. The question is whether the loss does, too.

    Args:
        method: "infonce"; or "untrained", the same encoder before training.
        radius: Size of the augmentations.
        frequency: Frequency of the random Fourier features in the encoder's first layer. A higher frequency tells
            closer points apart. At 0 the encoder reads the coordinates instead.
        widths: Widths of the encoder's hidden layers. Without any, at frequency 0, the encoder is linear.
        points: Samples in each quadrant.
        beta: Inverse temperature.
        steps: Steps of Adam.
    """

    at_once: ClassVar = 10
    headline: ClassVar = ("homogeneity",)
    larger_is_better: ClassVar = ("homogeneity",)
    counts: ClassVar = ("augmentation",)  # the x-axis of the plots; not a measure of work here
    task: ClassVar = ("frequency", "widths", "points")

    def __init__(
        self,
        *,
        method: str = "infonce",
        radius: float = 0.2,
        frequency: float = 0.0,
        widths: Sequence[int] = (),
        points: int = 16,
        beta: float = 4.0,
        steps: int = 400,
    ) -> None:
        checks.choice("method", method, ("infonce", "untrained"))
        checks.at_least("radius", radius, 0, most=checks.HUGE)
        checks.at_least("frequency", frequency, 0, most=checks.HUGE)
        if isinstance(widths, str) or not isinstance(widths, Sequence):
            raise BadParameter(f"widths must list the hidden layers, got {widths!r:.60}")
        for width in widths:
            checks.count("widths", width, 1)
        checks.count("points", points, 1, "a cluster without points cannot be kept")
        checks.positive("beta", beta, most=checks.FLOAT32_MAX)
        checks.at_least("beta", beta, 0, most=checks.HUGE)
        checks.count("steps", steps, 1)

        self.method = method
        self.radius = radius
        self.frequency = frequency
        self.widths = tuple(widths)
        self.points = points
        self.beta = beta
        self.steps = steps

    @property
    def control(self) -> bool:
        """Whether the method is the control: the untrained encoder."""
        return self.method == "untrained"

    def run(self, batch: Batch) -> None:
        """Log the loss, and three metrics of the points' codes, which are the signs of the encoder's two outputs.

        ``homogeneity`` is the share of points that have their cluster's most frequent code, ``codes`` the number of
        codes in use, and ``cut`` the share of points whose augmentations get different codes.
        """
        import torch

        from bandits.neural.methods.representations.clusters import encode_signs, homogeneity
        from bandits.neural.methods.representations.infonce import learn
        from bandits.neural.training.networks import Networks

        noise = batch.noise("augmentations", dtype=torch.float64)
        x = self._draw_points(batch)
        encoders = Networks(self._build_encoder, batch.noise("encoder", dtype=torch.float64))

        def augment() -> Tensor:
            return x + self.radius * (2 * noise.uniform(*x.shape[1:]) - 1)

        if not self.control:
            batch.log(self.steps, "augmentation", self.radius)
            loss = learn(encoders, lambda: (augment(), augment()), beta=self.beta, steps=self.steps, lr=0.01)
            batch.log(self.steps, "loss", loss)

        with torch.no_grad():
            code = encode_signs(encoders(x))
            augmented_codes = torch.stack([encode_signs(encoders(augment())) for _ in range(8)])
        batch.log(self.steps, "homogeneity", homogeneity(code, _CLUSTERS))
        batch.log(self.steps, "codes", torch.nn.functional.one_hot(code, 4).amax(1).sum(1))
        batch.log(self.steps, "cut", (augmented_codes != augmented_codes[0]).any(0).double().mean(1))

    def _draw_points(self, batch: Batch) -> Tensor:
        """Draw the points, quadrant by quadrant, (B, 4 points, 2)."""
        import torch

        noise = batch.noise("points", dtype=torch.float64)
        signs = torch.tensor([[1, 1], [1, -1], [-1, 1], [-1, -1]], device=batch.device)
        offsets = 0.2 + 0.8 * noise.uniform(_CLUSTERS, self.points, 2)
        return (signs[:, None] * offsets).reshape(batch.size, -1, 2)

    def _build_encoder(self) -> nn.Module:
        from itertools import pairwise

        from torch import nn

        from bandits.neural.methods.representations.infonce import Cube, Waves

        first = [Waves(2, self.frequency)] if self.frequency else []
        sizes = [256 if first else 2, *self.widths]
        hidden = [layer for a, b in pairwise(sizes) for layer in (nn.Linear(a, b), nn.ReLU())]
        return nn.Sequential(*first, *hidden, nn.Linear(sizes[-1], 2), Cube())
