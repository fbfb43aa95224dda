"""Trials that optimise the initial noise of a frozen sampler: on digits, and with a pre-trained pipeline.

Nothing here imports torch until a trial is checked or runs.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.errors import BadParameter
from bandits.neural.experiment import Training
from bandits.neural.images import save_image
from bandits.neural.methods.diffusion.models.recipe_settings import SETTINGS
from bandits.neural.methods.diffusion.noise_search import rewards
from bandits.neural.pipelines.offloading import OFFLOADS
from bandits.registry import entries, find, lookup

from .photographs import FAMILIES, MAX_SIDE, check_pipeline, picture, tile_images

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.noise_search.rollouts import Rollouts
    from bandits.neural.noise import Noise
    from bandits.neural.pipelines.schedule import Schedule

__all__ = ["NoiseDigits", "NoisePipeline"]

POLICIES = ("find", "find_unclipped", "reinforce", "cross_entropy")
METHODS = (*POLICIES, "best_of_n", "none")
_CHUNK = 10  # images that a pre-trained network takes at once, so that best-of-N fits into memory


class NoiseSearch(ABC):
    """Base of trials in which a method delivers ``samples`` images within a total of ``calls`` sampler calls.

    A policy learns from ``calls - samples`` calls, and then draws the images without selection. "best_of_n" selects
    the images from all ``calls``. "none" draws the images from N(0, I), and leaves the other calls unused.
    """

    at_once: ClassVar = 1
    _takes_batches: ClassVar = True
    headline: ClassVar = ("reward", "diversity")
    larger_is_better: ClassVar = ("reward", "diversity", "best_reward")
    counts: ClassVar = ("calls",)
    _saves_images: ClassVar[bool] = False  # whether the delivered images are saved as files

    def __init__(
        self, method: str, calls: int, samples: int, steps: int, learning_rate: float | None, group_size: int | None
    ) -> None:
        self.method = checks.choice("method", method, METHODS)
        self.samples = checks.count("samples", samples, 2, "diversity is measured on pairs")
        self.calls = checks.count("calls", calls, samples + 2, f"they include the {samples} samples that are delivered")
        self.steps = checks.whole("steps", steps, 1, 1000)
        self.learning_rate = checks.within("learning_rate", learning_rate, "(0, 1]", optional=True)
        if group_size is None:
            self.group_size = None
        else:
            self.group_size = checks.count("group_size", group_size, 2)

    @property
    def control(self) -> bool:
        """Whether the method is the control: the unmodified sampler."""
        return self.method == "none"

    @abstractmethod
    def rollouts(self, batch: Batch, replication: int, noise: Noise) -> Rollouts:
        """Return the sampler and the reward of a replication."""

    def measure(self, replication: int, images: Tensor, scores: Tensor) -> dict[str, float]:
        """Return the diversity of the delivered images: the mean pairwise root-mean-square distance."""
        return {"diversity": float(_compute_distances(images, images).sum()) / (len(images) * (len(images) - 1))}

    def run(self, batch: Batch) -> None:
        """Log the metrics of the delivered images, the best reward of any call, and the calls made; keep some images.

        Replications run one by one, so not even rounding depends on the batch.
        """
        import torch

        from bandits.neural.noise import Noise

        rows = []
        grids = []
        for replication in batch.replications:
            rollouts = self.rollouts(batch, replication, Noise(batch.seed, [replication], batch.device))
            images, scores = self._deliver(rollouts)
            row = {"reward": float(scores.mean()), "best_reward": max(rollouts.rewards), "calls": len(rollouts.rewards)}
            rows.append(row | self.measure(replication, images.cpu(), scores))
            grids.append(tile_images(images))
            if self._saves_images and replication in batch.kept_replications:
                for number, image in enumerate(images):
                    save_image(image, batch.folder(replication) / f"{number}.png")

        for metric in rows[0]:
            batch.log(self.calls, metric, torch.tensor([row[metric] for row in rows], dtype=torch.float64))
        batch.keep("images", picture(torch.stack(grids)))

    def _plan_steps(self, schedule: Schedule) -> dict[str, Any]:
        """Return the arguments of `ddim_sampler` that decide the time steps."""
        return {"schedule": schedule, "steps": self.steps}

    def _deliver(self, rollouts: Rollouts) -> tuple[Tensor, Tensor]:
        """Return the method's images and rewards, in sampling order."""
        from bandits.neural.methods.diffusion.noise_search.policies import fit_policy

        if self.method == "best_of_n":
            _, images, scores = rollouts.draw(rollouts.prior, self.calls)
            best = scores.topk(self.samples).indices.sort().values
            return images[best.to(images.device)], scores[best]

        policy = rollouts.prior
        if self.method in POLICIES:
            policy = fit_policy(rollouts, self.calls - self.samples, self.method, self.learning_rate, self.group_size)
        return rollouts.draw(policy, self.samples)[1:]


@register_trial("noise_digits", source="after Chen et al. (ACM Multimedia 2024), in small", version=2)
class NoiseDigits(NoiseSearch):
    """Initial-noise optimisation for an unconditional model of 8 x 8 digits: replication r wants the digit r mod 10.

    The reward is a classifier's probability of that digit. ``diversity`` is the mean distance between two delivered
    images, and ``distance`` the distance to the nearest training image of the digit. Both weight an image by its
    reward, so that other digits hardly count, and are divided by the values for real images of the digit.

    Args:
        method: "find", "find_unclipped", "reinforce", "cross_entropy", "best_of_n", or "none".
        calls: Budget of images from the sampler, including the delivered images.
        samples: Number of images to deliver.
        steps: Steps of DDIM for an image.
        learning_rate: Learning rate of the policy, in (0, 1]; the default depends on the method.
        group_size: Images from one update of a policy to the next; the default depends on the method.
        model_seed: Seed of the diffusion model.
        training: Fraction of the recipe's training steps. Less than 1 is faster but worse.
    """

    smaller_is_better: ClassVar = ("distance",)
    pooled: ClassVar = ("model_seed",)
    task: ClassVar = ("calls", "samples", "steps", "training")

    def __init__(
        self,
        *,
        method: str = "find",
        calls: int = 600,
        samples: int = 100,
        steps: int = 10,
        learning_rate: float | None = None,
        group_size: int | None = None,
        model_seed: int = 0,
        training: float = 1.0,
    ) -> None:
        super().__init__(method, calls, samples, steps, learning_rate, group_size)
        self.model_seed = checks.count("model_seed", model_seed, 0)
        self.training = checks.within("training", training, "(0, 1]")

    def needs(self) -> Sequence[Training]:
        """List the diffusion model and the classifier."""
        steps = max(1, round(SETTINGS["pix_eps"]["steps"] * self.training))
        return [Training("pix_eps", self.model_seed, {"steps": steps}), Training("digit_classifier")]

    def rollouts(self, batch: Batch, replication: int, noise: Noise) -> Rollouts:
        """Return DDIM with the digit model, and the probability of the replication's digit."""
        from bandits.neural.methods.diffusion.models.recipes import schedule_of
        from bandits.neural.methods.diffusion.noise_search.rollouts import Rollouts, ddim_sampler

        model, classifier = (
            batch.trained(training.recipe, training.seed, **training.settings) for training in self.needs()
        )
        ddim = ddim_sampler(model, **self._plan_steps(schedule_of(SETTINGS["pix_eps"])))
        return Rollouts(
            lambda z: ddim(z).clamp(-1, 1), lambda x: classifier(x).softmax(1)[:, replication % 10], (1, 8, 8), noise
        )

    def measure(self, replication: int, images: Tensor, scores: Tensor) -> dict[str, float]:
        """Return ``diversity`` and ``distance``; held-out images of the digit would have about 1 in both."""
        from bandits.neural.methods.diffusion.models.data import load_digits

        digits = load_digits()
        real = digits.train[digits.train_labels == replication % 10]
        among_real = _compute_distances(real, real)

        pairs = scores.outer(scores).fill_diagonal_(0)
        mean_distance = (pairs * _compute_distances(images, images)).sum() / pairs.sum()
        nearest = (scores * _compute_distances(images, real).amin(1)).sum() / scores.sum()
        return {
            "diversity": float(mean_distance) / super().measure(replication, real, scores)["diversity"],
            "distance": float(nearest / among_real.fill_diagonal_(math.inf).amin(1).mean()),
        }


@register_trial("noise_pipeline", source="after Chen et al. (ACM Multimedia 2024)", version=2)
class NoisePipeline(NoiseSearch):
    """Initial-noise optimisation for a pre-trained diffusion pipeline, given by ``--model``.

    The reward is a classifier's log-probability of ``label``, or a function of yours. ``diversity`` is the mean
    root-mean-square distance between two delivered images, whose pixels lie in [-1, 1].

    Args:
        method: "find", "find_unclipped", "reinforce", "cross_entropy", "best_of_n", or "none".
        calls: Budget of images from the sampler, including the delivered images.
        samples: Number of images to deliver.
        steps: Steps of DDIM for an image.
        learning_rate: Learning rate of the policy, in (0, 1]; the default depends on the method.
        group_size: Images from one update of a policy to the next; the default depends on the method.
        model: Folder of the pipeline, or a name in the local Hugging Face cache.
        weights: Digest that the pipeline must have; filled in by ``--model``.
        reward: "classifier", or the name of a function under ``@register_reward`` in a plug-in.
        classifier: An image classifier of transformers: a folder, or a name in the local Hugging Face cache.
        label: The class that is rewarded.
        prompt: Prompt for the network.
        scale: Weight of classifier-free guidance; ignored if the prompt is empty.
        size: Side of the images in pixels; 0 is the size that the pipeline was made for.
        dtype: Data type of the pipeline's networks: float32 or bfloat16.
        offload: What waits on the CPU between its calls: "text_encoders", "none", each network ("model") or each layer
            ("sequential"). Results do not change.
    """

    gpus: ClassVar = 1.0
    task: ClassVar = ("calls", "samples", "steps", "reward", "classifier", "label", "prompt", "scale", "size")
    where: ClassVar = {"model": "weights"}
    later_parameters: ClassVar = ("offload",)
    naming_parameters: ClassVar = ("offload",)
    _saves_images: ClassVar = True

    def __init__(
        self,
        *,
        method: str = "find",
        calls: int = 600,
        samples: int = 16,
        steps: int = 10,
        learning_rate: float | None = None,
        group_size: int | None = None,
        model: str = "",
        weights: str = "",
        reward: str = "classifier",
        classifier: str = "microsoft/resnet-18",
        label: str = "airliner",
        prompt: str = "",
        scale: float = 7.5,
        size: int = 0,
        dtype: str = "float32",
        offload: str = "text_encoders",
    ) -> None:
        super().__init__(method, calls, samples, steps, learning_rate, group_size)
        self.model = checks.text("model", model)
        self.weights = checks.text("weights", weights)
        self.reward = checks.text("reward", reward)
        self.classifier = checks.text("classifier", classifier)
        self.label = checks.text("label", label)
        self.prompt = checks.text("prompt", prompt)
        self.scale: float = checks.at_least("scale", scale, 0, most=checks.HUGE)
        self.size = checks.whole("size", size, 0, MAX_SIDE)
        self.dtype = checks.choice("dtype", dtype, ("float32", "bfloat16"))
        self.offload = checks.choice("offload", offload, OFFLOADS)

        if reward != "classifier" and find("reward", str(reward)) is None:
            known = ("classifier", *(entry.name for entry in entries("reward")))
            raise BadParameter(
                f"reward must be {' or '.join(known)}, got {reward!r:.60}: a function of yours needs @register_reward "
                "and --plugin"
            )
        if not model:
            raise BadParameter("model is required: give the folder of a diffusers pipeline with --model")

    def check(self) -> None:
        """Refuse a pipeline that cannot be used or does not fit the size or prompt, and a missing class."""
        check_pipeline(self.model, self.weights, FAMILIES, self.size, self.prompt)
        if self.reward == "classifier":
            rewards.locate_class(self.classifier, self.label)

    def rollouts(self, batch: Batch, replication: int, noise: Noise) -> Rollouts:
        """Return DDIM with the pipeline, and the reward."""
        import torch

        from bandits.neural.methods.diffusion.noise_search.rollouts import Rollouts, ddim_sampler
        from bandits.neural.pipelines.pixels import PixelDiffusion

        pipeline = batch.pretrained(self.model, self.weights, family="denoiser", dtype=self.dtype, offload=self.offload)
        options = {"cond": pipeline.prompt(self.prompt), "clip": isinstance(pipeline, PixelDiffusion)}
        if self.prompt:
            options |= {"scale": self.scale, "uncond": pipeline.prompt("")}
        ddim = ddim_sampler(pipeline, **self._plan_steps(pipeline.schedule), **options)

        def sampler(z: Tensor) -> Tensor:
            return torch.cat([pipeline.decode(ddim(part)).clamp(-1, 1) for part in z.split(_CHUNK)])

        def reward(images: Tensor) -> Tensor:
            score = self._reward_function(batch)
            return torch.cat(
                [rewards.validate_rewards(score(part.clone()), len(part)) for part in images.split(_CHUNK)]
            )

        channels, _, side = pipeline.image_shape
        side = self.size or side
        shape = pipeline.encode(torch.zeros(1, channels, side, side, device=batch.device)).shape[1:]
        return Rollouts(sampler, reward, shape, noise)

    def _reward_function(self, batch: Batch) -> Callable[[Tensor], Any]:
        if self.reward != "classifier":
            return lookup("reward", self.reward).target.function
        folder, number = rewards.locate_class(self.classifier, self.label)
        network, processor = batch.model(("classifier", folder), lambda: rewards.load_classifier(folder))
        return partial(rewards.class_log_probability, network, processor, number)


def _compute_distances(a: Tensor, b: Tensor) -> Tensor:
    """Return the root-mean-square distances (n, m) between images (n, ...) and (m, ...), as float64."""
    import torch

    return torch.cdist(a.flatten(1).double(), b.flatten(1).double()) / math.sqrt(a[0].numel())
