"""Text-guided editing of photographs with a pre-trained Flux or Stable Diffusion 3 pipeline.

Nothing here imports torch until a trial is checked or runs.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, ClassVar

from bandits import checks, register_trial
from bandits.analysis.results.trials.verdict_rules import DeclaresVerdictRules, VerdictRules
from bandits.neural.pipelines.offloading import OFFLOADS

from .editing_trials import TAKES, Edit
from .photographs import MAX_SIDE, ShowsPhotographs, picture, save_kept_images

if TYPE_CHECKING:
    from bandits.neural.batch import Batch

__all__ = ["EditPhotographs"]


@register_trial("edit_photographs", source="Rout et al. (ICLR 2025)", version=2)
class EditPhotographs(ShowsPhotographs, Edit, DeclaresVerdictRules):
    """Text-guided image editing with a pre-trained Flux or Stable Diffusion 3 pipeline, given by ``--model``.

    Replication r uses image r of ten that come with scikit-learn and scikit-image, or of ``--images``. ``similarity``
    measures how much of the image is kept. No metric tells whether the result fits the prompt: look at the images.

    Args:
        method: copy, sdedit, ode_inversion, ddim_inversion, bdia or rf_inversion.
        prompt: What the result should show.
        steps: Steps of the sampler. Inversion needs as many again.
        options: Parameters of the method, such as ``{"eta": 0.9}``. Omitted parameters keep the defaults.
        model: Folder of the pipeline, or a name in the local Hugging Face cache.
        weights: Digest that the pipeline must have; filled in by ``--model``. The digest, not the folder, identifies a
            cell.
        images: Your own images: a folder of files, a tensor, or a Hugging Face data set; set by ``--images``. Each is
            cropped to the central square.
        images_digest: Digest that the images must have; filled in when the trial is declared.
        size: Side of the images in pixels; 0 is the size that the pipeline was made for.
        guidance: Guidance weight of the prompt. Flux takes the weight as an input, and inverts images with the empty
            prompt and 0, as in the authors' code. Stable Diffusion 3 uses the weight for classifier-free guidance.
        dtype: Data type of the networks: bfloat16, float32 or float64. Latents and images are float32.
        offload: What waits on the CPU between its calls: "text_encoders", "none", each network ("model") or each layer
            ("sequential"). Results do not change.
    """

    gpus: ClassVar = 1.0
    at_once: ClassVar = 1
    _takes_batches: ClassVar = True
    pilot: ClassVar = {"steps": 2}
    methods: ClassVar[Sequence[str]] = tuple(name for name in TAKES if name not in ("nearest", "null_text"))
    later_parameters: ClassVar = ("offload",)
    naming_parameters: ClassVar = ("offload",)
    families: ClassVar = ("flux", "stable_diffusion_3")
    headline: ClassVar = ("similarity",)
    task: ClassVar = ("prompt", "size", "guidance")

    def __init__(
        self,
        *,
        method: str = "rf_inversion",
        prompt: str = "an oil painting",
        steps: int = 28,
        options: Mapping[str, Any] | None = None,
        model: str = "",
        weights: str = "",
        images: str = "",
        images_digest: str = "",
        size: int = 0,
        guidance: float = 3.5,
        dtype: str = "bfloat16",
        offload: str = "text_encoders",
    ) -> None:
        super().__init__(method, steps, options)
        if method == "rf_inversion":
            self.options = {"grid": "official", **self.options}  # as in the pipeline that the authors point to
        checks.whole("size", size, 0, MAX_SIDE)
        checks.at_least("guidance", guidance, 0, most=checks.HUGE)
        checks.choice("dtype", dtype, ("bfloat16", "float32", "float64"))
        for name, value in (("model", model), ("weights", weights), ("prompt", prompt)):
            checks.text(name, value)
        if not model:
            raise ValueError("model is required: give the folder of a Flux or Stable Diffusion 3 pipeline with --model")

        self.prompt = prompt
        self.model = model
        self.weights = weights
        self._show(images, images_digest)
        self.size = size
        self.guidance = guidance
        self.dtype = dtype
        self.offload = checks.choice("offload", offload, OFFLOADS)

    def _declare_verdict_rules(self) -> VerdictRules:
        remark = "No verdict, because no metric reads the prompt, and an unedited copy has the highest similarity"
        return VerdictRules(can_judge=False, remark=f"{remark}: look at the images in the report")

    def check(self) -> None:
        """Check that the pipeline exists, is usable, has the declared digest and supports the image size."""
        from bandits.neural.pipelines.pretrained import examine

        examine(self.model, self.weights, self.families).side_of(self.size)
        self.check_images()

    def _fit_batch(self, gpu_bytes: float) -> int:
        from bandits.neural.pipelines.batch_sizes import count_pipeline_images

        return count_pipeline_images(gpu_bytes, self.model, self.size)

    def run(self, batch: Batch) -> None:
        """Log similarity and the network evaluations; keep the images before and after."""
        import torch

        from bandits.neural.methods.diffusion.flows.editing import METHODS
        from bandits.neural.methods.diffusion.flows.flow import Flow
        from bandits.neural.methods.diffusion.inverse.image_metrics import ssim
        from bandits.neural.pipelines.pretrained import examine

        side = examine(self.model).side_of(self.size)
        pipeline = batch.pretrained(self.model, self.weights, family="flow", dtype=self.dtype, offload=self.offload)
        image = self._load_images(batch, side)

        options = dict(self.options)
        noise = batch.noise("sampling")
        conditions = pipeline.conditions(self.prompt, self.guidance)
        if "scale" in options:
            conditions["scale"] = options.pop("scale")
        flow = Flow(pipeline, pipeline.times(self.steps, side), **conditions)
        edited = image
        if self.method != "copy":
            with torch.no_grad():
                latents = METHODS[self.method](flow, pipeline.encode(image), noise, **options)
                edited = pipeline.decode(latents).clamp(-1, 1)

        batch.log(self.steps, "similarity", ssim(edited, image))
        batch.log(self.steps, "nfe_forward", float(flow.forward))
        batch.keep("given", picture(image))
        batch.keep("edited", picture(edited))
        save_kept_images(batch, given=image, edited=edited)
