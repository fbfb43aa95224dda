"""Trials in which a sampler draws from a diffusion model within a budget of network evaluations.

Nothing here imports torch until a trial is checked or runs.
"""

from __future__ import annotations

import math
import warnings
from abc import abstractmethod
from collections.abc import Callable, Mapping
from copy import copy
from functools import cache
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

from bandits import checks, register_trial
from bandits.errors import BadParameter, in_one_line, warn_at_caller
from bandits.neural.errors import AdapterError, ShapeError
from bandits.neural.methods.diffusion.samplers import Sampler, Scheduler, check_scheduler_options, load_schedulers
from bandits.neural.methods.registration import MethodTrial
from bandits.neural.picture_metrics import MIN_IMAGES, kid_parts, load_feature_extractor, to_rgb_bytes
from bandits.neural.pipelines.folder import find
from bandits.neural.pipelines.pretrained import FAMILIES, examine

from .photographs import GRID_SIDE, MAX_SIDE, ShowsPhotographs, check_pipeline, picture, save_kept_images, tile_images

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.models.network import Network

__all__ = ["SampleMixture", "SamplePipeline"]

T = TypeVar("T")

_JUDGE = "facebook/dinov2-small"  # the default network of KID's features
_DIRECTIONS = 64  # of the sliced Wasserstein distance
_load_judge = cache(load_feature_extractor)


class Sampling(MethodTrial):
    """Base of trials in which a sampler draws ``samples`` samples, within ``evaluations`` of the network for each.

    All samplers of a replication start from the same noise. ``ode_error`` is the root-mean-square distance to a fine
    solution of the ODE from that noise: the median over samples, because a few samples land in another mode. A sampler
    that draws random numbers has no ``ode_error``.
    """

    method_kind: ClassVar = "sampler"
    filled_options: ClassVar = ("calls",)
    smaller_is_better: ClassVar = ("distance", "kid", "ode_error")
    counts: ClassVar = ("evaluations",)
    libraries: ClassVar = ("diffusers",)
    at_once: ClassVar = 1  # samples may interact, and diffusers draws from one generator

    def __init__(
        self, method: str, options: Mapping[str, Any] | None, evaluations: int, scale: float, samples: int, fine: int
    ) -> None:
        self.sampler: Sampler = self.require_method(method)
        self.options = self.sampler.check_options(options, self.filled_options)
        self.spacing = "trailing"
        if "spacing" in self.options and "spacing" not in self.sampler.options:
            self.spacing = checks.choice(f"spacing of {method}", self.options.pop("spacing"), self.sampler.spacings)
        if self.options and isinstance(self.sampler, Scheduler):
            check_scheduler_options(self.sampler.class_name, self.options)

        self.scale = scale
        cost = 1 if scale in (0, 1) else 2
        self.evaluations = checks.whole("evaluations", evaluations, cost, 1000 * cost)
        self.calls = evaluations // cost
        self.samples = checks.whole("samples", samples, MIN_IMAGES, 100_000)
        self.fine = checks.whole("fine", fine, 5, 100_000)

    @property
    def control(self) -> bool:
        """Whether the method is a control."""
        return self.sampler.control

    @classmethod
    def load_library_methods(cls) -> Mapping[str, Sampler]:
        """Return the schedulers of diffusers."""
        return load_schedulers()

    def check(self) -> None:
        """Try a scheduler's options and budget on a standard normal law, so that diffusers' errors precede the run."""
        is_plain_baseline = not self.options and not self.sampler.name.endswith("Scheduler")
        if not isinstance(self.sampler, Scheduler) or is_plain_baseline:
            return
        import torch

        from bandits.neural.methods.diffusion.models.analytic import GaussianEps
        from bandits.neural.methods.diffusion.models.network import Network
        from bandits.neural.pipelines.schedule import linear

        network = Network(GaussianEps(torch.zeros(1), torch.eye(1), linear()), linear())
        network.spacing = self.spacing
        try:
            with torch.random.fork_rng([]), warnings.catch_warnings(action="ignore"):  # the run gives the warnings
                self.sampler.function(network, torch.ones(1, 1, 1, 1), None, calls=self.calls, **self.options)
        except Exception as error:
            reason = error if isinstance(error, BadParameter) else in_one_line(error)
            message = f"{self.sampler.name} cannot run with these options and {self.evaluations} evaluations: {reason}"
            raise BadParameter(message) from error

    @abstractmethod
    def load(self, batch: Batch) -> tuple[Any, tuple[Any, Any], Tensor]:
        """Return the model with its ``schedule``, the condition and the empty condition, and the initial noise."""

    @abstractmethod
    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log the quality of the samples x, given the fine solution."""

    def run(self, batch: Batch) -> None:
        """Sample, and log the quality of the samples."""
        from bandits.neural.methods.diffusion.models.network import Network, solve_finely

        model, conditions, z = self.load(batch)
        network = Network(model, model.schedule, self.scale, *conditions)
        solution = self._compute_once(batch, "solution", lambda: solve_finely(copy(network), z, self.fine))
        x = solution if self.control else self._sample(batch, network, z, solution)
        self.log_quality(batch, x, solution)

    def _compute_once(self, batch: Batch, name: str, compute: Callable[[], T]) -> T:
        """Return a result that all methods and budgets of a replication share."""
        from bandits.neural.methods.diffusion.models.network import REFERENCES

        task = batch.parameters | dict.fromkeys(("method", "options", "evaluations"))
        key = (name, type(self), repr(task), self.scale, self.samples, self.fine, *batch.weights, *batch.torch_seeds)
        return REFERENCES.get(key, compute, batch.device)

    def _sample(self, batch: Batch, network: Network, z: Tensor, solution: Tensor) -> Tensor:
        """Return the sampler's samples. Log its own metrics, its evaluations and ode_error."""
        from bandits.neural.methods.diffusion.inverse.restoration import Chains
        from bandits.neural.randomness import get_generator_states

        def read_generators() -> list[Any]:
            tensors, text = get_generator_states(batch.device)
            return [text, *(tensor.numpy().tobytes() for tensor in tensors)]

        def check_budget() -> None:
            if network.evaluated > self.evaluations * self.samples:
                raise BadParameter(
                    f"{self.sampler.name} exceeds its budget of {self.evaluations} evaluations for each sample: call "
                    f"the network at most calls={self.calls} times. A gradient through the network counts as a call"
                )

        network.spacing = self.spacing
        network.after_pass = check_budget
        noise = batch.noise("sampling", dtype=z.dtype)
        generators = read_generators()
        x: Tensor = self.sampler.function(network, z, Chains(noise, self.samples), calls=self.calls, **self.options)
        check_budget()  # the sampler may have caught the error
        if not isinstance(x, type(z)) or x.shape != solution.shape:
            returned = tuple(x.shape) if isinstance(x, type(z)) else type(x).__name__
            raise ShapeError(f"{self.sampler.name} must return a tensor like z, {tuple(z.shape)}, got {returned}")
        x = x.detach().to(solution)

        by_step = {(math.ceil(count / self.samples), name): value for (count, name), value in network.metrics.items()}
        for (step, name), value in by_step.items():
            if name in (*self.smaller_is_better, *self.counts):
                raise BadParameter(f"{self.sampler.name} logs '{name}', a metric of the study: choose another name")
            batch.log(step, name, value)
        batch.log(self.evaluations, "evaluations", network.evaluated / self.samples)
        if generators == read_generators() and noise.seeds() == batch.noise("sampling").seeds():  # nothing was drawn
            errors = (x - solution).flatten(1).square().mean(1).sqrt()
            batch.log(self.evaluations, "ode_error", errors.cpu().quantile(0.5))
        return x


@register_trial("sample_mixture", source="derived: the score and the law are known in closed form")
class SampleMixture(Sampling):
    """Sampling of four Gaussians in 8 dimensions, with their exact score. The class c is two of the Gaussians.

    ``distance`` is the sliced Wasserstein-1 distance to exact samples of ``p(x) p(c | x)^scale``, the law that guidance
    aims at. Its bias is the distance of the control "exact". Guidance misses that law even with fine steps, as the
    control "converged" shows.

    Args:
        method: A sampler of ``bandits list samplers``, or the class of a scheduler of diffusers.
        options: Options of the sampler, such as ``spacing``.
        evaluations: Budget of network evaluations for each sample. With guidance, a call costs two.
        scale: Weight of classifier-free guidance: 0 is unconditional, and 1 conditional.
        samples: Samples of a replication.
        fine: Calls of the network for the fine solution.
    """

    task: ClassVar = ("evaluations", "scale", "samples", "fine")
    headline: ClassVar = ("distance", "ode_error")

    def __init__(
        self,
        *,
        method: str = "ddim",
        options: Mapping[str, Any] | None = None,
        evaluations: int = 10,
        scale: float = 0.0,
        samples: int = 1024,
        fine: int = 161,
    ) -> None:
        super().__init__(method, options, evaluations, checks.at_least("scale", scale, 0, most=100), samples, fine)

    def load(self, batch: Batch) -> tuple[Any, tuple[Any, Any], Tensor]:
        """Return the mixture, its conditions, and noise in float64."""
        import torch

        from bandits.neural.methods.diffusion.inverse.cosine_mixture import LATENTS, ClassMixture

        self._mixture = batch.model("class_mixture", lambda: ClassMixture(batch.device))
        z = batch.noise("start", dtype=torch.float64).normal(self.samples, LATENTS)[0]
        return self._mixture, (True, False), z

    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log distance."""

        def draw_exactly(name: str) -> Tensor:
            noise = batch.noise(name, dtype=x.dtype)
            return self._compute_once(batch, name, lambda: self._mixture.draw_guided(noise, self.samples, self.scale))

        x = draw_exactly("control") if self.sampler.name == "exact" else x
        directions = batch.noise("directions", dtype=x.dtype).normal(x.shape[1], _DIRECTIONS)[0]
        directions = directions / directions.norm(dim=0)
        ours, exact = ((samples @ directions).sort(0).values for samples in (x, draw_exactly("reference")))
        batch.log(self.evaluations, "distance", (ours - exact).abs().mean())


@register_trial("sample_pipeline", source="derived")
class SamplePipeline(ShowsPhotographs, Sampling):
    """Sampling with a pre-trained pipeline, given by ``--model``. Up to nine samples are saved as a PNG file.

    ``kid`` is the unbiased kernel inception distance to ``--images``, or else to the fine solutions. A sample is never
    compared with the solution from its own noise.

    Args:
        method, options, evaluations, samples, fine: As in ``sample_mixture``. All samples pass the network together.
        model, weights, images_digest, prompt, scale, size, dtype: As in ``restore_photographs``, without float64.
        judge: The network of KID's features: "inception", or an image model of transformers; empty for no KID. Filled
            in with facebook/dinov2-small if that model has been downloaded.
        images: Real images for KID, of which each replication draws ``samples``; set by ``--images``.
    """

    gpus: ClassVar = 1.0
    task: ClassVar = ("evaluations", "prompt", "scale", "judge", "samples", "fine", "size")
    headline: ClassVar = ("kid", "ode_error")
    families: ClassVar = ("stable_diffusion", "stable_diffusion_xl", "stable_cascade", "pixels")
    items: ClassVar = None  # type: ignore[assignment]  # each replication draws its own images

    def __init__(
        self,
        *,
        method: str = "ddim",
        options: Mapping[str, Any] | None = None,
        evaluations: int = 10,
        model: str = "",
        weights: str = "",
        prompt: str = "",
        scale: float = 7.5,
        judge: str = "",
        images: str = "",
        images_digest: str = "",
        samples: int = 16,
        fine: int = 161,
        size: int = 0,
        dtype: str = "float32",
    ) -> None:
        checks.at_least("scale", scale, 0, most=100)
        super().__init__(method, options, evaluations, scale if prompt else 0.0, samples, fine)
        self.model = checks.text("model", model)
        self.weights = checks.text("weights", weights)
        self.prompt = checks.text("prompt", prompt)
        self.judge = checks.text("judge", judge)
        self.size = checks.whole("size", size, 0, MAX_SIDE)
        self.dtype = checks.choice("dtype", dtype, ("float32", "bfloat16"))
        self._show(images, images_digest)
        if not model:
            raise BadParameter("model is required: give the folder of a diffusers pipeline with --model")
        if method == "exact":
            raise BadParameter("a pipeline has no exact samples: its control is the method converged")

    @staticmethod
    def resolve(given: Mapping[str, Any]) -> dict[str, Any]:
        """Fill in the digest of the images and the default judge when a trial is declared."""
        if given.get("weights") and "judge" not in given and find(_JUDGE, "config.json"):
            given = {**given, "judge": _JUDGE}
        return ShowsPhotographs.resolve(given)

    def check(self) -> None:
        """Refuse a flow, a size or prompt that does not fit the pipeline, and a missing judge."""
        if (family := examine(self.model).family) in ("flux", "stable_diffusion_3"):
            raise AdapterError(
                f"'{self.model}' holds a {FAMILIES[family]}, a rectified flow. Flows have schedulers and time steps of "
                "their own, so these baselines would be unfair: give a diffusion model, such as google/ddpm-cifar10-32"
            )
        check_pipeline(self.model, self.weights, self.families, self.size, self.prompt)

        self.check_images()
        if self.images and (count := super().items) < self.samples:
            raise BadParameter(f'KID needs as many images as samples, {self.samples}, got {count}: lower "*.samples"')
        if self.judge:
            _load_judge(self.judge)
        else:
            warn_at_caller(f"KID is not measured without a judge: run 'hf download {_JUDGE}', or set \"*.judge\"")
        super().check()

    def load(self, batch: Batch) -> tuple[Any, tuple[Any, Any], Tensor]:
        """Return the pipeline, its encoded prompts, and noise in the shape of its latents."""
        import torch

        from bandits.neural.pipelines.stable_cascade import SIDE, StableCascade

        pipeline: Any = batch.pretrained(self.model, self.weights, family="denoiser", dtype=self.dtype)
        self._decode: Callable[[Tensor], Tensor]
        if isinstance(pipeline, StableCascade):  # its decoder draws noise, which all methods share
            shape = pipeline.shape(self.size or SIDE)
            self._decode = lambda z: pipeline.decode(z, self.prompt, [torch.Generator().manual_seed(batch.torch_seed)])
        else:
            channels, _, side = pipeline.image_shape
            blank = torch.zeros(1, channels, self.size or side, self.size or side, device=batch.device)
            shape = pipeline.encode(blank).shape[1:]
            self._decode = pipeline.decode

        z = batch.noise("start").normal(self.samples, *shape)[0]
        return pipeline, (pipeline.prompt(self.prompt), pipeline.prompt("")), z

    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log kid, and keep a grid of images."""
        import torch

        from bandits.neural.methods.diffusion.models.own_images import load_photographs

        def decode(latents: Tensor) -> Tensor:
            return torch.cat([self._decode(one).cpu() for one in latents.split(1)])  # decoders need much memory

        def load_reference() -> Tensor:
            if not self.images:
                return decode(solution)
            chosen = batch.noise("reference").permutation(super(SamplePipeline, self).items)[0, : self.samples]
            return load_photographs(chosen.tolist(), images.shape[-1], self.images, images.shape[1])

        images = decode(x if self.judge else x[: GRID_SIDE**2])
        if self.judge:
            extract = _load_judge(self.judge)
            reference = self._compute_once(batch, "features", lambda: extract(to_rgb_bytes(load_reference())))
            kid = kid_parts(extract(to_rgb_bytes(images)), reference).mean() if images.isfinite().all() else math.nan
            batch.log(self.evaluations, "kid", kid)

        grid = tile_images(images.nan_to_num())[None]
        batch.keep("samples", picture(grid))
        save_kept_images(batch, samples=grid)
