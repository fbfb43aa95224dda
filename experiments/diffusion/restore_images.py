"""Inverse problems on images of digits. The trials train their own networks.

Nothing here imports torch until a trial runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.neural.experiment import Training
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS

from .restoration_trials import Restore

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

__all__ = ["RestoreDigits", "RestoreMnist"]


@dataclass(frozen=True)
class Images:
    """A data set, and the recipes of the networks for that data set.

    Attributes:
        data: The data set's name in `bandits.neural.methods.diffusion.models.data`.
        codec, latent, pixel, judge: Recipes: an autoencoder, noise predictors on latents and on pixels, and a
            classifier.
        counts: Numbers of validation and test images.
        factor: Pixels on a side of the blocks of super-resolution.
    """

    data: str
    codec: str
    latent: str
    pixel: str
    judge: str
    counts: Mapping[str, int]
    factor: int


class RestoreImages(Restore):
    """Restore images of a data set; replication r takes image r of ``part``.

    Args:
        method: Name of the method.
        operator: Measurement operator, which degrades the images.
        sigma_y: Standard deviation of the noise of the measurement.
        steps: Steps of the sampler.
        options: More parameters of the method, such as ``{"omega": 0.5}``.
        part: "test", or "validation" to choose parameters by.
        model_seed: Seed of the networks.
        training: Share of the recipes' training steps; less than 1 makes poor networks fast.
        samples: Number of samples whose mean is the restoration.
        noise: The measurement's noise: "gaussian", or "poisson", whose standard deviation is ``sigma_y`` at mid-grey.
    """

    images: ClassVar[Images]
    precision: str = "float64"
    later_parameters: ClassVar = ("samples", "noise")
    pooled: ClassVar = ("model_seed",)
    _task_parameters: ClassVar = ("operator", "sigma_y", "part", "training")

    def __init__(
        self,
        method: str,
        operator: str,
        sigma_y: float,
        steps: int,
        options: Mapping[str, Any] | None,
        part: str,
        model_seed: int,
        training: float,
        samples: int = 1,
        noise: str = "gaussian",
    ) -> None:
        super().__init__(method, operator, sigma_y, steps, options, samples, noise)
        if part not in tuple(self.images.counts):
            raise ValueError(f"part must be 'test' or 'validation', got {part!r}")
        checks.count("model_seed", model_seed, 0)
        checks.within("training", training, "(0, 1]", "it is a fraction of the recipes' steps")
        self.part = part
        self.model_seed = model_seed
        self.training = training

    @property
    def items(self) -> int:
        """The number of images in ``part``. Replication r uses image r, with its own mask and initial noise."""
        return self.images.counts[self.part]

    def needs(self) -> Sequence[Training]:
        """List the method's codec and noise predictor, and the classifier that scores the results."""
        return list(self._plan_networks().values())

    def _plan_networks(self) -> dict[str, Training]:
        """Return the networks to train, by role."""
        images = self.images
        judge = {"judge": Training(self.images.judge)}
        if self.restorer.needs == "measurement":
            return judge
        if self.restorer.needs == "pixels":
            return {"pixel": self._plan_training(images.pixel)} | judge
        networks = {"codec": self._plan_training(images.codec)}
        if self.restorer.needs == "latents":
            codec_steps = networks["codec"].settings["steps"]
            networks["latent"] = self._plan_training(images.latent, codec_steps=codec_steps)
        return networks | judge

    def _plan_training(self, recipe: str, **more: int) -> Training:
        steps = max(1, round(SETTINGS[recipe]["steps"] * self.training))
        return Training(recipe, self.model_seed, {"steps": steps, **more})

    def run(self, batch: Batch) -> None:
        """Log psnr, ssim, errors, the classifier's agreement and evaluations; keep truth, measured and restored.

        ``classifier_agreement`` is 1 where the classifier labels the restored image correctly. For the
        true image the control "codec_ceiling" logs the same, as ``truth_agreement``.
        """
        import torch

        from bandits.neural.methods.diffusion.inverse.controls import has_measured_image, measured_image
        from bandits.neural.methods.diffusion.inverse.image_metrics import classifier_agreement
        from bandits.neural.methods.diffusion.inverse.operators import measure
        from bandits.neural.methods.diffusion.inverse.restoration import build_operator, posterior_mean
        from bandits.neural.methods.diffusion.models.data import load_images
        from bandits.neural.methods.diffusion.models.recipes import schedule_of

        dtype = getattr(torch, self.precision)
        images = load_images(self.images.data)
        chosen = [r % self.items for r in batch.replications]
        truth = getattr(images, self.part)[chosen].to(batch.device, dtype)
        operator_noise = batch.noise("operator", dtype=dtype)
        operator = build_operator(self.operator, tuple(truth.shape[1:]), operator_noise, factor=self.images.factor)
        y = measure(operator, truth, self.sigma_y, batch.noise("measurement", dtype=dtype), kind=self._noise_kind)

        models: dict[str, Any] = {
            role: batch.trained(training.recipe, training.seed, dtype=dtype, **training.settings)
            for role, training in self._plan_networks().items()
        }
        judge = models.pop("judge")
        noise = batch.noise("sampling", dtype=dtype)
        recipe = self.images.pixel if self.restorer.needs == "pixels" else self.images.latent
        schedule = schedule_of(SETTINGS[recipe])
        draw = partial(self._restore, operator, y, noise, schedule, truth=truth, **models)
        restored = posterior_mean(draw, self.samples)

        self._log(batch, restored, restored.x, operator, truth)
        labels = getattr(images, f"{self.part}_labels")[chosen]
        batch.log(self.steps, "classifier_agreement", classifier_agreement(judge, restored.x, labels))
        if self.method == "codec_ceiling":
            batch.log(self.steps, "truth_agreement", classifier_agreement(judge, truth, labels))
        if has_measured_image(operator):
            batch.keep("measured", measured_image(operator, y))


@register_trial("restore_digits", source="Rout et al. (NeurIPS 2023; CVPR 2024), in small", version=3)
class RestoreDigits(RestoreImages):
    """Inverse problems on scikit-learn's 8 x 8 digits, with perceptrons: fast, for tests and first tries.

    Replication r uses image r of ``part``.

    Args:
        method: Name of the method.
        operator: Measurement operator, which degrades the images.
        sigma_y: Standard deviation of the measurement noise.
        steps: Steps of the sampler.
        options: More parameters of the method, such as ``{"omega": 0.5}``.
        part: "test", or "validation" for choosing parameters.
        model_seed: Seed of the networks.
        training: Fraction of the recipes' training steps. Less than 1 is faster but worse.
        samples: Number of samples to average. PSNR favours the mean, which is blurrier than a single sample.
        noise: The measurement's noise: "gaussian", or "poisson", whose standard deviation is ``sigma_y`` at mid-grey.
    """

    images: ClassVar = Images(
        "digits", "ae16", "lat_eps", "pix_eps", "digit_classifier", {"test": 200, "validation": 97}, factor=2
    )
    at_once: ClassVar = 600  # small networks: twice as fast as 64 on a CPU, and no burden for a GPU

    def __init__(
        self,
        *,
        method: str = "psld",
        operator: str = "random",
        sigma_y: float = 0.05,
        steps: int = 200,
        options: Mapping[str, Any] | None = None,
        part: str = "test",
        model_seed: int = 0,
        training: float = 1.0,
        samples: int = 1,
        noise: str = "gaussian",
    ) -> None:
        super().__init__(method, operator, sigma_y, steps, options, part, model_seed, training, samples, noise)


@register_trial("restore_mnist", source="Rout et al. (NeurIPS 2023; CVPR 2024), in small", version=3)
class RestoreMnist(RestoreImages):
    """Inverse problems on MNIST, 32 x 32 pixels, with convolutional networks and latents of 4 x 8 x 8.

    Replication r uses image r of ``part``.

    Args:
        method: Name of the method.
        operator: Measurement operator, which degrades the images; "pool" is fourfold super-resolution.
        sigma_y: Standard deviation of the measurement noise.
        steps: Steps of the sampler.
        options: More parameters of the method, such as ``{"omega": 0.5}``.
        part: "test", or "validation" for choosing parameters.
        model_seed: Seed of the networks.
        training: Fraction of the recipes' training steps. Less than 1 is faster but worse.
        precision: float32 or float64. With float64 an image does not depend on the batch, but takes three times as long
            on a CPU.
        samples: Number of samples to average. PSNR favours the mean, which is blurrier than a single sample.
        noise: The measurement's noise: "gaussian", or "poisson", whose standard deviation is ``sigma_y`` at mid-grey.
    """

    images: ClassVar = Images(
        "mnist",
        "mnist_codec",
        "mnist_latent",
        "mnist_pixel",
        "mnist_classifier",
        {"test": 500, "validation": 300},
        factor=4,
    )
    at_once: ClassVar = 32  # larger batches overflow a CPU's cache, and are slower

    def __init__(
        self,
        *,
        method: str = "psld",
        operator: str = "pool",
        sigma_y: float = 0.05,
        steps: int = 100,
        options: Mapping[str, Any] | None = None,
        part: str = "test",
        model_seed: int = 0,
        training: float = 1.0,
        precision: str = "float32",
        samples: int = 1,
        noise: str = "gaussian",
    ) -> None:
        super().__init__(method, operator, sigma_y, steps, options, part, model_seed, training, samples, noise)
        checks.choice("precision", precision, ("float32", "float64"))
        self.precision = precision
