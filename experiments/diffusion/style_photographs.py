"""Stylised text-to-image generation with a pre-trained Stable Cascade: the set-up of RB-Modulation's authors.

Steps, weights and optimiser are the values that a public demo [1] passes to the authors' code [2].

References:
    [1] github.com/camenduru/RB-Modulation-hf, ``app.py``.
    [2] github.com/google/RB-Modulation, ``gdf_rbm.py`` and ``utils.py``.

Nothing here imports torch until a trial is checked or runs.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial

from .photographs import MAX_SIDE, ShowsPhotographs, picture, save_kept_images
from .reference_images import METHODS, ReferenceMnist
from .style_images import check_options

if TYPE_CHECKING:
    from bandits.neural.batch import Batch
    from bandits.neural.pipelines.schedule import Schedule

__all__ = ["StylePhotographs"]


@register_trial("style_photographs", source="Rout et al. (ICLR 2025)", version=2)
class StylePhotographs(ShowsPhotographs):
    """Text-to-image generation in the style of a reference, with a pre-trained Stable Cascade (``--model``).

    Replication r uses image r of ``--images`` as the reference, or of ten photographs that come with scikit-learn and
    scikit-image. ``style_similarity`` is the cosine between the style features of both images. The control optimises
    the same features, so the metric says little about the control: look at the images.

    The features come from CSD if the checkpoint lies in the folder of the pipeline as ``csd.pth``, as in the
    authors' code. Otherwise the pipeline's own image encoder computes the features. Where the authors' code encodes a
    preview of the reference, this trial encodes the reference itself.

    Args:
        method: none (no reference); concat (Stable Cascade with an image as part of its prompt); afa (attention feature
            aggregation); control (no attention to the reference); concat+control; or afa+control (RB-Modulation).
        prompt: What to draw.
        steps: Steps of the prior.
        options: Parameters of the control, such as ``{"rate": 0.1}``. Omitted parameters keep the defaults.
        model: Folder of the pipeline, or a name in the local Hugging Face cache.
        weights: Digest that the pipeline must have; filled in by ``--model``. The digest, not the folder, identifies a
            cell.
        images: Your own references: a folder of files, a tensor, or a Hugging Face data set; set by ``--images``. Each
            is cropped to the central square.
        images_digest: Digest that the images must have; filled in when the trial is declared.
        size: Side of the images in pixels; 0 is the size that the pipeline was made for.
        guidance: Weight of classifier-free guidance in the prior.
        decoder_steps: Steps of the decoder.
        dtype: Data type of the large networks: bfloat16, float32 or float64. Latents and images are float32.
    """

    gpus: ClassVar = 1.0
    at_once: ClassVar = 1
    _takes_batches: ClassVar = True
    pilot: ClassVar = {"steps": 2}
    families: ClassVar = ("stable_cascade",)
    headline: ClassVar = ("style_similarity",)
    counts: ClassVar = ("nfe_forward",)
    task: ClassVar = ("prompt", "size", "guidance")

    def __init__(
        self,
        *,
        method: str = "afa+control",
        prompt: str = "a cat",
        steps: int = 20,
        options: Mapping[str, Any] | None = None,
        model: str = "",
        weights: str = "",
        images: str = "",
        images_digest: str = "",
        size: int = 0,
        guidance: float = 4.0,
        decoder_steps: int = 10,
        dtype: str = "bfloat16",
    ) -> None:
        checks.choice("method", method, tuple(METHODS))
        checks.whole("steps", steps, 1, 1000)
        checks.whole("decoder_steps", decoder_steps, 1, 1000)
        checks.whole("size", size, 0, MAX_SIDE)
        checks.at_least("guidance", guidance, 0, most=checks.HUGE)
        checks.choice("dtype", dtype, ("bfloat16", "float32", "float64"))
        for name, value in (("model", model), ("weights", weights), ("prompt", prompt)):
            checks.text(name, value)
        self.options = check_options(method, options, ReferenceMnist.takes[method])
        if not model:
            raise ValueError("model is required: give the folder of a Stable Cascade pipeline with --model")

        self.method = method
        self.prompt = prompt
        self.steps = steps
        self.model = model
        self.weights = weights
        self._show(images, images_digest)
        self.size = size
        self.guidance = guidance
        self.decoder_steps = decoder_steps
        self.dtype = dtype

    def check(self) -> None:
        """Check that the pipeline exists, is usable, has the declared digest and supports the image size."""
        from bandits.neural.pipelines.pretrained import examine

        examine(self.model, self.weights, self.families).side_of(self.size)
        self.check_images()

    def _fit_batch(self, gpu_bytes: float) -> int:
        from bandits.neural.pipelines.batch_sizes import count_pipeline_images

        return count_pipeline_images(gpu_bytes, self.model, self.size)

    def run(self, batch: Batch) -> None:
        """Log the similarity of styles and the network evaluations; keep the reference and the drawing."""
        import torch

        from bandits.neural.methods.diffusion.models.sampler import Diffusion
        from bandits.neural.methods.diffusion.styles.aggregation import install
        from bandits.neural.methods.diffusion.styles.steered import features_cost, generate_in_style
        from bandits.neural.pipelines.pretrained import examine

        attention, steering = METHODS[self.method]
        side = examine(self.model).side_of(self.size)
        pipeline = batch.pretrained(self.model, self.weights, family="stable_cascade", dtype=self.dtype)
        install(pipeline.prior, pipeline.prior.config.clip_seq, active=attention == "aggregated")
        reference = self._load_images(batch, side)

        noise = batch.noise("sampling")
        diffusion = Diffusion(
            pipeline,
            noise=noise,
            **self._plan_steps(pipeline.schedule),
            cond=pipeline.prompt(self.prompt, None if attention == "hidden" else reference),
            uncond=pipeline.prompt(""),
            scale=self.guidance,
            rescaled=0.7,
        )

        cost = features_cost(pipeline.style, reference)
        start = noise.normal(*pipeline.shape(side))
        if steering == "none":
            options = self.options
        else:
            options = {"anchor": 1 / start[0].numel(), **self.options}
        z = generate_in_style(steering, diffusion, start, lambda z: cost(pipeline.preview(z)), **options)
        generators = [torch.Generator().manual_seed(seed) for seed in batch.torch_seeds]
        generated = pipeline.decode(z, self.prompt, generators, steps=self.decoder_steps)

        with torch.no_grad():
            batch.log(self.steps, "style_similarity", 1 - cost(generated))
        batch.log(self.steps, "nfe_forward", float(diffusion.forward))
        batch.keep("reference", picture(reference))
        batch.keep("drawn", picture(generated))
        save_kept_images(batch, reference=reference, drawn=generated)

    def _plan_steps(self, schedule: Schedule) -> dict[str, Any]:
        """Return the arguments of `Diffusion` that decide the time steps."""
        from bandits.neural.pipelines.schedule import respace

        return {"schedule": respace(schedule, "trailing"), "steps": self.steps}
