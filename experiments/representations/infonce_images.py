"""Trial: InfoNCE on images of digits, compared with k-means on their pixels."""

from __future__ import annotations

from typing import TYPE_CHECKING, ClassVar

from bandits import checks, register_trial

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch

METHODS = ("infonce", "untrained", "pixels", "pca")


@register_trial("infonce_images", source="after Parulekar et al. (2023); this project's own check on real images")
class InfoNCEImages:
    """Contrastive learning (InfoNCE) on images: logs how well the embedding's clusters agree with the digits.

    The clusters come from k-means, which is told that there are ten. If the result is no better than "pixels", the
    encoder learnt nothing that the images do not show by themselves.

    Args:
        method: "infonce"; "untrained", the same encoder before training; "pixels", the images themselves; or
            "pca", the first ``size`` principal components.
        data: "digits", 1797 images of 8 x 8 pixels, or "mnist", 5000 of 16 x 16.
        strength: Strength of the augmentations. At 1 an image is rotated by up to 0.3 radians, zoomed and sheared by up
            to 20 %, and shifted by up to a pixel. At 0 there is only noise.
        size: Dimension of the embedding.
        width: Units of the encoder's hidden layer.
        pairs: Images in a step, each augmented twice.
        beta: Inverse temperature.
        steps: Steps of Adam.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 10
    headline: ClassVar = ("agreement",)
    larger_is_better: ClassVar = ("agreement",)
    counts: ClassVar = ("augmentation",)  # the x-axis of the plots; not a measure of work here
    task: ClassVar = ("data", "size")

    def __init__(
        self,
        *,
        method: str = "infonce",
        data: str = "mnist",
        strength: float = 1.0,
        size: int = 8,
        width: int = 256,
        pairs: int = 256,
        beta: float = 5.0,
        steps: int = 1200,
    ) -> None:
        checks.choice("method", method, METHODS)
        checks.choice("data", data, ("digits", "mnist"))
        checks.at_least("strength", strength, 0, most=3)
        checks.whole("size", size, 1, 64, "the smallest images have 64 pixels")
        checks.count("width", width, 1)
        checks.whole("pairs", pairs, 2, 1797, "the smallest set has 1797 images")
        checks.positive("beta", beta, most=checks.FLOAT32_MAX)
        checks.at_least("beta", beta, 0, most=checks.HUGE)
        checks.count("steps", steps, 1)

        self.method = method
        self.data = data
        self.strength = strength
        self.size = size
        self.width = width
        self.pairs = pairs
        self.beta = beta
        self.steps = steps

    @property
    def control(self) -> bool:
        """Whether the method is a control, which learns nothing from augmentations."""
        return self.method != "infonce"

    def run(self, batch: Batch) -> None:
        """Log ``agreement``, the normalised mutual information of clusters and digits, and the last loss."""
        from bandits.neural.methods.representations.clusters import agreement_with
        from bandits.neural.methods.representations.images import images

        x, labels = images(self.data)
        x = x.to(batch.device)
        if self.method == "infonce":
            batch.log(self.steps, "augmentation", self.strength)
        batch.log(self.steps, "agreement", agreement_with(labels, self._embed(x, batch)))

    def _embed(self, x: Tensor, batch: Batch) -> Tensor:
        """Return the embeddings that are clustered, (B, N, size)."""
        import torch

        flat = x.flatten(1)
        if self.method == "pixels":
            return flat.expand(batch.size, *flat.shape)
        if self.method == "pca":
            centred = flat - flat.mean(0)
            directions = torch.linalg.eigh(centred.T @ centred)[1][:, -self.size :]
            scores: Tensor = centred @ directions
            return scores.expand(batch.size, -1, -1)
        return self._encode(x, batch)

    def _encode(self, x: Tensor, batch: Batch) -> Tensor:
        import torch
        from torch import nn

        from bandits.neural.methods.representations.images import augment_images
        from bandits.neural.methods.representations.infonce import Sphere, learn
        from bandits.neural.training.networks import Networks

        noise = batch.noise("augmentations", dtype=x.dtype)
        pixels = x[0].numel()
        encoders = Networks(
            lambda: nn.Sequential(
                nn.Flatten(), nn.Linear(pixels, self.width), nn.ReLU(), nn.Linear(self.width, self.size), Sphere()
            ),
            batch.noise("encoder", dtype=x.dtype),
        )

        def draw_augmented_pair() -> tuple[Tensor, Tensor]:
            sampled_images = x[noise.permutation(len(x))[:, : self.pairs]]
            return augment_images(sampled_images, noise, self.strength), augment_images(
                sampled_images, noise, self.strength
            )

        if self.method == "infonce":
            batch.log(self.steps, "loss", learn(encoders, draw_augmented_pair, beta=self.beta, steps=self.steps))
        with torch.no_grad():
            return encoders(x.expand(batch.size, *x.shape))
