"""Image editing on MNIST with a rectified flow. The trial trains its own networks.

Nothing here imports torch until a trial runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.neural.experiment import Training
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS

from .editing_trials import Edit

if TYPE_CHECKING:
    import torch
    from torch import Tensor

    from bandits.neural.batch import Batch

__all__ = ["PAIRS", "EditMnist"]

PAIRS: Mapping[int, int] = {3: 8, 1: 7, 9: 4}  # source digit -> target digit, for the edit "digit"
_COUNTS = {  # number of source images, by part and edit
    "test": {"digit": 154, "strokes": 500, "round trip": 500},
    "validation": {"digit": 94, "strokes": 300, "round trip": 300},
}


@register_trial("edit_mnist", source="Rout et al. (ICLR 2025), in small")
class EditMnist(Edit):
    """Image editing by inversion of a class-conditional rectified flow, on MNIST digits.

    Images have 32 x 32 pixels, and latents are 4 x 8 x 8. Replication r uses image r of ``part``.

    Args:
        method: copy, nearest, sdedit, ode_inversion, ddim_inversion, bdia, null_text (only for the edit "digit", since
            the method must know what the image shows) or rf_inversion.
        edit: "digit" turns a 3 into an 8, a 1 into a 7 and a 9 into a 4. "strokes" turns a rough painting of a digit
            into the digit. "round trip" asks for the same image again.
        steps: Steps of the sampler. Inversion needs as many again.
        options: Parameters of the method, such as ``{"eta": 0.9}``. Omitted parameters keep the defaults.
        part: "test", or "validation" for choosing parameters.
        model_seed: Seed of the networks.
        training: Fraction of the recipes' training steps. Less than 1 is faster but worse.
        precision: float32 or float64. With float64 an image does not depend on the batch.
    """

    gpus: ClassVar = 0.25
    at_once: ClassVar = 64
    pooled: ClassVar = ("model_seed",)
    task: ClassVar = ("edit", "part", "training")

    def __init__(
        self,
        *,
        method: str = "rf_inversion",
        edit: str = "digit",
        steps: int = 28,
        options: Mapping[str, Any] | None = None,
        part: str = "test",
        model_seed: int = 0,
        training: float = 1.0,
        precision: str = "float32",
    ) -> None:
        super().__init__(method, steps, options)
        checks.choice("part", part, tuple(_COUNTS))
        checks.choice("edit", edit, tuple(_COUNTS[part]))
        if method == "null_text" and edit != "digit":
            raise ValueError(
                f"null_text needs the class of the source image: edit must be 'digit' with it, got {edit!r}"
            )
        if method in ("copy", "nearest") and edit == "round trip":
            raise ValueError(f"{method} does no inversion: edit must be 'digit' or 'strokes' with it, got {edit!r}")
        checks.count("model_seed", model_seed, 0)
        checks.within("training", training, "(0, 1]", "it is a fraction of the recipes' steps")
        checks.choice("precision", precision, ("float32", "float64"))

        self.edit = edit
        self.part = part
        self.model_seed = model_seed
        self.training = training
        self.precision = precision

    @property
    def headline(self) -> tuple[str, ...]:
        """The metrics that reports begin with."""
        return ("latent_error",) if self.edit == "round trip" else ("edit_score",)

    @property
    def items(self) -> int:
        """The number of images that replications use in turn."""
        return _COUNTS[self.part][self.edit]

    def needs(self) -> Sequence[Training]:
        """List the networks to train: the autoencoder, the latent flow, and the classifier that scores the edits."""
        names = ("mnist_codec", "mnist_flow", "mnist_classifier")
        codec, flow, classifier = (max(1, round(SETTINGS[name]["steps"] * self.training)) for name in names)
        return [
            Training("mnist_codec", self.model_seed, {"steps": codec}),
            Training("mnist_flow", self.model_seed, {"steps": flow, "codec_steps": codec}),
            Training("mnist_classifier", 0, {"steps": classifier}),
        ]

    def run(self, batch: Batch) -> None:
        """Log how good the edits are, and the network evaluations; keep the images before and after.

        ``similarity`` is the structural similarity with the original digit, even if the method sees only a painting of
        the digit. ``recognised`` is 1 if the classifier assigns the result to the target digit. ``edit_score`` is the
        product of both, so a failed edit scores 0. ``latent_error`` is the root mean square difference of latents after
        a round trip.
        """
        import torch

        from bandits.neural.methods.diffusion.flows.editing import METHODS, nearest, strokes
        from bandits.neural.methods.diffusion.flows.flow import Flow, even_times
        from bandits.neural.methods.diffusion.flows.null_text import ByVectors
        from bandits.neural.methods.diffusion.inverse.image_metrics import classifier_agreement, ssim

        dtype = getattr(torch, self.precision)
        codec, model, classifier = (
            batch.trained(training.recipe, training.seed, dtype=dtype, **training.settings) for training in self.needs()
        )
        truth, source_labels, target_labels = (
            part.to(batch.device) for part in self._load_examples(batch.replications)
        )
        truth = truth.to(dtype)
        source_images = strokes(truth) if self.edit == "strokes" else truth
        z = codec.encode(source_images)

        options = dict(self.options)
        empty = torch.full_like(target_labels, SETTINGS["mnist_flow"]["classes"])
        if self.method == "null_text":
            model = ByVectors(model)
            empty, condition, options["source"] = (
                model.vectors(classes) for classes in (empty, target_labels, source_labels)
            )
        else:
            condition = empty if self.edit == "round trip" else target_labels
        flow = Flow(model, even_times(self.steps), cond=condition, uncond=empty, scale=options.pop("scale", 1.0))

        if self.method == "copy":
            edited = source_images
        elif self.method == "nearest":
            edited = nearest(source_images, target_labels, *self._load_training_set(batch.device, dtype))
        else:
            with torch.no_grad():
                latents = METHODS[self.method](flow, z, batch.noise("sampling", dtype=dtype), **options)
            edited = codec.decode(latents).clamp(-1, 1)

        similarity = ssim(edited, truth)
        batch.log(self.steps, "similarity", similarity)
        if self.edit == "round trip":
            batch.log(self.steps, "latent_error", (latents - z).square().flatten(1).mean(1).sqrt())
        else:
            recognised = classifier_agreement(classifier, edited, target_labels)
            batch.log(self.steps, "recognised", recognised)
            batch.log(self.steps, "edit_score", recognised * similarity)
        batch.log(self.steps, "nfe_forward", float(flow.forward))
        batch.log(self.steps, "nfe_backward", float(flow.backward))

        batch.keep("given", source_images)
        batch.keep("edited", edited)
        if self.edit == "strokes":
            batch.keep("truth", truth)

    def _load_examples(self, replications: Sequence[int]) -> tuple[Tensor, Tensor, Tensor]:
        """Return the source image, source label and target label of each replication."""
        import torch

        from bandits.neural.methods.diffusion.models.data import load_mnist

        images = load_mnist()
        x = getattr(images, self.part)
        source_labels = getattr(images, f"{self.part}_labels")
        candidates = torch.arange(len(x), device=x.device)
        target_labels = source_labels
        if self.edit == "digit":
            candidates = torch.isin(source_labels, torch.tensor(list(PAIRS), device=x.device)).nonzero()[:, 0]
            target_labels = torch.tensor([PAIRS.get(int(label), -1) for label in source_labels], device=x.device)
        chosen = candidates[[r % self.items for r in replications]]
        return x[chosen], source_labels[chosen], target_labels[chosen]

    def _load_training_set(self, device: torch.device, dtype: torch.dtype) -> tuple[Tensor, Tensor]:
        """Return the flow's training images and labels."""
        from bandits.neural.methods.diffusion.models.data import load_mnist

        images = load_mnist()
        return images.train.to(device, dtype), images.train_labels.to(device)
