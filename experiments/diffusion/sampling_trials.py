"""Trials in which a sampler draws from a diffusion model within a budget of network evaluations.

Nothing here imports torch until a trial is checked or runs.
"""

from __future__ import annotations

import math
from abc import abstractmethod
from collections.abc import Callable, Mapping, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any, ClassVar, TypeVar

from bandits import checks, register_trial
from bandits.errors import BadParameter, in_one_line, warn_at_caller
from bandits.neural.devices import need_packages
from bandits.neural.errors import AdapterError, ShapeError
from bandits.neural.methods.diffusion.samplers import Sampler, Scheduler, load_schedulers
from bandits.neural.methods.registration import MethodTrial

from .photographs import GRID_SIDE, MAX_SIDE, ShowsPhotographs, picture, save_kept_images, tile_images

if TYPE_CHECKING:
    from torch import Tensor

    from bandits.neural.batch import Batch
    from bandits.neural.methods.diffusion.models.network import Network
    from bandits.neural.trials.model_cache import ModelCache

__all__ = ["SampleMixture", "SamplePipeline"]

T = TypeVar("T")

JUDGE = "facebook/dinov2-small"  # the default network of KID's features
_DIRECTIONS = 64  # of the sliced Wasserstein distance
_MIN_SAMPLES = 3  # of `kid_parts`


@cache
def _get_reference_cache() -> ModelCache:
    """Return the cache of fine solutions and features. In the cache of models, a large pipeline would evict them."""
    from bandits.neural.trials.model_cache import ModelCache

    return ModelCache(limit=2**28)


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

        self.scale = scale
        cost = 1 if scale in (0, 1) else 2
        self.evaluations = checks.whole("evaluations", evaluations, cost, 1000 * cost)
        self.calls = evaluations // cost
        self.samples = checks.whole("samples", samples, _MIN_SAMPLES, 100_000)
        self.fine = checks.whole("fine", fine, 5, 100_000)

    @property
    def control(self) -> bool:
        """Whether the method is a control."""
        return self.sampler.control

    @classmethod
    def load_library_methods(cls) -> Mapping[str, Sampler]:
        """Return the schedulers of diffusers."""
        need_packages("a scheduler", "torch", "diffusers")
        return load_schedulers()

    def check(self) -> None:
        """Try a scheduler's options and budget on a standard normal law, so that diffusers' errors precede the run."""
        if not isinstance(self.sampler, Scheduler) or not (self.options or self.sampler.name.endswith("Scheduler")):
            return
        import torch

        from bandits.neural.methods.diffusion.models.analytic import GaussianEps
        from bandits.neural.methods.diffusion.models.network import Network
        from bandits.neural.pipelines.schedule import linear

        model = GaussianEps(torch.zeros(1), torch.eye(1), linear())
        network = Network(model, linear(), spacing=self.spacing)
        try:
            with torch.random.fork_rng([]):
                self.sampler.function(network, torch.ones(1, 1, 1, 1), None, calls=self.calls, **self.options)
        except Exception as error:
            reason = error if isinstance(error, BadParameter) else in_one_line(error)
            raise BadParameter(
                f"{self.sampler.name} cannot run with {self.evaluations} evaluations: {reason}"
            ) from error

    @abstractmethod
    def load(self, batch: Batch) -> tuple[Callable[..., Network], Tensor]:
        """Return a function that builds the network from its keyword-only arguments, and the initial noise."""

    @abstractmethod
    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log the quality of the samples x, given the fine solution."""

    def run(self, batch: Batch) -> None:
        """Log the quality of the samples; for a sampler also its evaluations, its own metrics and ode_error."""
        from bandits.neural.methods.diffusion.models.network import solve_finely

        build_network, z = self.load(batch)
        solution = self._compute_once(batch, "solution", lambda: solve_finely(build_network(), z, self.fine))
        if self.control:
            self.log_quality(batch, solution, solution)
            return

        network = build_network(spacing=self.spacing, after_pass=self._check_budget)
        x, is_deterministic = self._sample(batch, network, z)
        self._check_budget(network.evaluated)  # the sampler may have caught the error
        self._log_own_metrics(batch, network)
        batch.log(self.evaluations, "evaluations", network.evaluated / self.samples)
        if is_deterministic:
            errors = (x - solution).flatten(1).square().mean(1).sqrt()
            batch.log(self.evaluations, "ode_error", errors.cpu().quantile(0.5))
        self.log_quality(batch, x, solution)

    def _compute_once(self, batch: Batch, name: str, compute: Callable[[], T]) -> T:
        """Return a result that all methods and budgets of a replication share."""
        task = {
            key: value for key, value in batch.parameters.items() if key not in ("method", "options", "evaluations")
        }
        key = (name, type(self), repr(task), self.scale, self.samples, self.fine, *batch.weights, *batch.torch_seeds)
        return _get_reference_cache().get(key, compute, batch.device)

    def _sample(self, batch: Batch, network: Network, z: Tensor) -> tuple[Tensor, bool]:
        """Call the sampler. Return its samples, and whether the sampler has drawn no random number."""
        import torch

        from bandits.neural.methods.diffusion.inverse.restoration import Chains
        from bandits.neural.randomness import get_generator_states

        def read_generators() -> list[Any]:
            tensors, text = get_generator_states(batch.device)
            return [text, *(tensor.numpy().tobytes() for tensor in tensors)]

        noise = batch.noise("sampling", dtype=z.dtype)
        generators = read_generators()
        x = self.sampler.function(network, z.clone(), Chains(noise, self.samples), calls=self.calls, **self.options)
        if not isinstance(x, torch.Tensor) or x.shape != z.shape:
            returned = tuple(x.shape) if isinstance(x, torch.Tensor) else type(x).__name__
            raise ShapeError(f"{self.sampler.name} must return a tensor like z, {tuple(z.shape)}, got {returned}")
        return x.detach().to(z), generators == read_generators() and noise.seeds() == batch.noise("sampling").seeds()

    def _check_budget(self, evaluated: int) -> None:
        if evaluated > self.evaluations * self.samples:
            raise BadParameter(
                f"{self.sampler.name} exceeds its budget of {self.evaluations} evaluations for each sample: call the "
                f"network at most calls={self.calls} times. A gradient through the network counts as a call"
            )

    def _log_own_metrics(self, batch: Batch, network: Network) -> None:
        by_step = {(math.ceil(count / self.samples), name): value for (count, name), value in network.metrics.items()}
        for (step, name), value in by_step.items():
            if name in (*self.smaller_is_better, *self.counts):
                raise BadParameter(f"{self.sampler.name} logs '{name}', a metric of the study: choose another name")
            batch.log(step, name, value)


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

    def load(self, batch: Batch) -> tuple[Callable[..., Network], Tensor]:
        """Return the network of the mixture, and noise in float64."""
        import torch

        from bandits.neural.methods.diffusion.models.class_mixture import ClassMixture
        from bandits.neural.methods.diffusion.models.network import Network

        self._mixture = batch.model("class_mixture", lambda: ClassMixture(batch.device))
        z = batch.noise("start", dtype=torch.float64).normal(self.samples, self._mixture.dimension)[0]
        return partial(Network, self._mixture, self._mixture.schedule, self.scale, True, False), z

    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log distance."""

        def draw_exactly(name: str) -> Tensor:
            noise = batch.noise(name, dtype=x.dtype)
            return self._compute_once(batch, name, lambda: self._mixture.draw_guided(noise, self.samples, self.scale))

        if self.sampler.name == "exact":
            x = draw_exactly("control")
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
        method: A sampler of ``bandits list samplers``, or the class of a scheduler of diffusers.
        options: Options of the sampler, such as ``spacing``.
        evaluations: Budget of network evaluations for each sample. With guidance, a call costs two.
        model: Folder of the pipeline, or a name in the local Hugging Face cache.
        weights: Digest that the pipeline must have; filled in by ``--model``.
        prompt: Prompt for the network.
        scale: Weight of classifier-free guidance; ignored if the prompt is empty.
        judge: The network of KID's features: "inception", or an image model of transformers; empty for no KID. Filled
            in with facebook/dinov2-small if that model has been downloaded.
        images: Real images for KID, of which each replication draws ``samples``; set by ``--images``.
        images_digest: Digest that the images must have; filled in when the trial is declared.
        samples: Samples of a replication, which pass the network together.
        fine: Calls of the network for the fine solution.
        size: Side of the images in pixels; 0 is the size that the pipeline was made for.
        dtype: Data type of the networks: float32 or bfloat16.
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
        from bandits.neural.pipelines.folder import find

        if given.get("weights") and "judge" not in given and find(JUDGE, "config.json"):
            given = {**given, "judge": JUDGE}
        return ShowsPhotographs.resolve(given)

    def check(self) -> None:
        """Refuse a flow, a size or prompt that does not fit the pipeline, and a missing judge."""
        from bandits.neural.methods.diffusion.models.own_images import open_images
        from bandits.neural.pipelines.pretrained import FAMILIES, examine

        family = examine(self.model).family
        if family in ("flux", "stable_diffusion_3"):
            raise AdapterError(
                f"'{self.model}' holds a {FAMILIES[family]}, a rectified flow. Flows have schedulers and time steps of "
                "their own, so these baselines would be unfair: give a diffusion model, such as google/ddpm-cifar10-32"
            )
        examine(self.model, self.weights, self.families).side_of(self.size)
        if family == "pixels" and self.prompt:
            raise AdapterError(f"'{self.model}' takes no prompt, got {self.prompt!r}")

        self.check_images()
        if self.images and (count := len(open_images(self.images))) < self.samples:
            raise BadParameter(f'KID needs as many images as samples, {self.samples}, got {count}: lower "*.samples"')
        if self.judge:
            _load_judge(self.judge)
        else:
            warn_at_caller(f"KID is not measured without a judge: run 'hf download {JUDGE}', or set \"*.judge\"")
        super().check()

    def load(self, batch: Batch) -> tuple[Callable[..., Network], Tensor]:
        """Return the pipeline's network, and noise in the shape of its latents."""
        import torch

        from bandits.neural.methods.diffusion.models.network import Network
        from bandits.neural.pipelines.stable_cascade import SIDE, StableCascade

        pipeline: Any = batch.pretrained(self.model, self.weights, family="denoiser", dtype=self.dtype)
        shape: Sequence[int]
        if isinstance(pipeline, StableCascade):  # its decoder draws noise, which all methods share
            shape = pipeline.shape(self.size or SIDE)
            self._decode = lambda z: pipeline.decode(z, self.prompt, [torch.Generator().manual_seed(batch.torch_seed)])
        else:
            channels, _, side = pipeline.image_shape
            blank = torch.zeros(1, channels, self.size or side, self.size or side, device=batch.device)
            shape = pipeline.encode(blank).shape[1:]
            self._decode = pipeline.decode

        conditions = (pipeline.prompt(self.prompt), pipeline.prompt(""))
        z = batch.noise("start").normal(self.samples, *shape)[0]
        return partial(Network, pipeline, pipeline.schedule, self.scale, *conditions), z

    def log_quality(self, batch: Batch, x: Tensor, solution: Tensor) -> None:
        """Log kid, and keep a grid of images."""
        import torch

        from bandits.neural.methods.diffusion.models.own_images import load_photographs, open_images
        from bandits.neural.picture_metrics import kid_parts, to_rgb_bytes

        def decode(latents: Tensor) -> Tensor:
            return torch.cat([self._decode(one).cpu() for one in latents.split(1)])  # decoders need much memory

        def extract_features(images: Tensor) -> Any:
            return _load_judge(self.judge)(to_rgb_bytes(images.numpy()))

        def load_reference() -> Tensor:
            if not self.images:
                return decode(solution)
            chosen = batch.noise("reference").permutation(len(open_images(self.images)))[0, : self.samples]
            return load_photographs(chosen.tolist(), images.shape[-1], self.images, images.shape[1])

        images = decode(x if self.judge else x[: GRID_SIDE**2])
        if self.judge:
            reference = self._compute_once(batch, "features", lambda: extract_features(load_reference()))
            kid = kid_parts(extract_features(images), reference).mean() if images.isfinite().all() else math.nan
            batch.log(self.evaluations, "kid", kid)

        grid = tile_images(images.nan_to_num())[None]
        batch.keep("samples", picture(grid))
        save_kept_images(batch, samples=grid)


@cache
def _load_judge(judge: str) -> Callable[[Any], Any]:
    from bandits.neural.picture_metrics import load_feature_extractor

    return load_feature_extractor(judge)
