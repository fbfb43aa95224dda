"""Stable Diffusion 1 and 2, latent diffusion models, behind the interfaces of samplers."""

import gc
import hashlib
import json
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from ..devices import number_type
from ..errors import AdapterError, ScheduleError
from ..training.model_files import hash_weights
from .adapter import Adapter
from .folder import INDEX, Pipeline, check_parts, locate_part, open_pipeline, read_settings, silence_libraries
from .schedule import PREDICTIONS, Schedule, interpolate_alphas, noise_of, respace

PARTS = ("unet", "vae", "scheduler", "text_encoder", "tokenizer")
CONFIGS = ("unet/config.json", "vae/config.json", "text_encoder/config.json", "scheduler/scheduler_config.json")
UNHASHED_KEYS = ("architectures", "dtype", "torch_dtype", "transformers_version")  # keys that the digest ignores

_PURE_NOISE = 2.0**-24  # the alpha that the library's Euler scheduler has in place of 0


class StableDiffusion(Adapter):
    """Noise model and codec made of a ``StableDiffusionPipeline``.

    Attributes:
        schedule: alphas of the pipeline's scheduler, with its ``final_alpha_cumprod`` and ``timestep_spacing``.
        offset: The scheduler's ``steps_offset``, or None if the scheduler counts from the noisiest index. Samplers
            should use `first`.

    Raises:
        AdapterError: An unknown kind of prediction, a scheduler without alphas, or a VAE in float16.
    """

    shift = 0.0  # diffusers ignores the VAE's shift factor here

    def __init__(self, pipeline: Any, *, checkpointing: bool = False, digest: str = "") -> None:
        super().__init__(pipeline, checkpointing=checkpointing, digest=digest)
        self.unet = pipeline.unet
        self.schedule, self.offset, self.prediction = read_scheduler(pipeline.scheduler)
        if number_type(self.vae) == torch.float16:
            raise AdapterError("the VAE is in float16, which overflows in gradients: load it in bfloat16 or float32")
        if hasattr(self.vae, "disable_tiling"):
            self.vae.disable_tiling()
        self._alphas = torch.tensor(self.schedule.alphas, dtype=torch.float64, device=self.device)

    @classmethod
    def look_at(cls, folder: Path) -> Pipeline:
        """Return the pipeline's metadata. This loads the pipeline on the CPU, to hash it and to try a prompt."""
        loaded = cls.load(folder)
        loaded.prompt("")
        side = loaded.image_shape[-1]
        indices = len(loaded.schedule)
        metadata = Pipeline(loaded.digest, "stable_diffusion", side=side, reduction=loaded.reduction, indices=indices)

        del loaded
        gc.collect()  # reference cycles hold gigabytes
        return metadata

    @classmethod
    def open(cls, folder: Path, dtype: torch.dtype) -> tuple[Any, str]:
        """Load the diffusers pipeline without its safety checker. Also return the digest, computed in float32."""
        check_parts(folder, PARTS)
        unused = dict.fromkeys(("safety_checker", "feature_extractor", "image_encoder"))
        pipeline = open_pipeline("StableDiffusionPipeline", folder, **unused, requires_safety_checker=False)
        _check_networks(pipeline, folder)

        with silence_libraries():  # the library warns of every cast
            digest = _hash_pipeline(folder, pipeline.to(torch.float32))
            pipeline.unet.to(dtype)
            pipeline.vae.to(dtype)
        return pipeline, digest

    @property
    def image_shape(self) -> tuple[int, int, int]:
        """Shape (C, H, W) of the images that the network was made for."""
        side = self.unet.config.sample_size * self.reduction
        return self.vae.config.in_channels, side, side

    def first(self, steps: int) -> int:
        """Return diffusers' schedule offset, reduced if ``steps`` steps would otherwise leave the schedule.

        diffusers fails in that case: 1000 steps of 1000 with an offset of 1 need the index 1000.
        """
        return self.schedule.offset(steps, self.offset)

    @torch.no_grad()
    def prompt(self, text: str = "") -> Any:
        """Encode a text as a condition (1, tokens, width)."""
        alternative = ", or in Python pass embeddings (1 or B, tokens, width) as the condition"
        self._need_for_prompts("tokenizer", "text_encoder", otherwise=alternative)
        return self.pipeline.encode_prompt(text, self.device, 1, False)[0]

    def eps(self, z: Tensor, t: Tensor, cond: Any = None) -> Tensor:
        """Predict the noise in latents z (B, C, h, w) at indices t (B,), given ``cond`` (1 or B, tokens, width)."""
        if cond is None:
            raise AdapterError("a Stable Diffusion network needs a condition: prompt('') makes the empty one")
        inputs = self._inputs(cond, z)
        out: Tensor = self.unet(z.to(number_type(self.unet)), t, **inputs, return_dict=False)[0].to(z.dtype)
        return noise_of(self.prediction, out, z, interpolate_alphas(self._alphas, t))

    def _inputs(self, cond: Any, z: Tensor) -> dict[str, Any]:
        """Return the network's keyword arguments for a condition and a batch of latents z."""
        return {"encoder_hidden_states": cond.to(number_type(self.unet)).expand(len(z), -1, -1)}

    def encode(self, x: Tensor) -> Tensor:
        """Encode images as latents, and raise `AdapterError` if their spread shows that the scaling is wrong."""
        z = super().encode(x)
        if not z.requires_grad and float(z.std()) > 3:
            raise AdapterError(
                f"latents have a standard deviation of {float(z.std()):.3g}, expected about 1: check that the VAE's "
                f"scaling factor {self.vae.config.scaling_factor:g} is the one that it was trained with, and is not "
                "applied twice"
            )
        return z


def load_scheduler(folder: Path) -> Any:
    """Load only the scheduler of a pipeline."""
    import diffusers

    kind = read_settings(folder / INDEX)["scheduler"][1]
    cls = getattr(diffusers, str(kind), None)
    if not isinstance(cls, type) or not issubclass(cls, diffusers.SchedulerMixin):  # a pipeline would load any part
        raise AdapterError(f"the pipeline at '{folder}' has a scheduler {kind} that diffusers does not know")
    return getattr(diffusers, str(kind)).from_pretrained(locate_part(folder, "scheduler"))


def read_scheduler(scheduler: Any) -> tuple[Schedule, int | None, str]:
    """Return a scheduler's own alphas as a schedule, with its offset and its prediction type.

    The spacing, the offset and the final alpha are as ``DDIMScheduler`` interprets the configuration.

    Where the last index is pure noise, its alpha of 0 becomes 2^-24, as in the library's Euler scheduler: samplers here
    divide by sqrt(alpha). In float32, that value loses the least precision.
    """
    from diffusers import DDIMScheduler

    prediction = scheduler.config.get("prediction_type", "epsilon")
    if prediction not in PREDICTIONS:
        raise AdapterError(f"prediction_type {prediction!r} is not supported: expected one of {', '.join(PREDICTIONS)}")
    if not hasattr(scheduler, "alphas_cumprod"):
        raise AdapterError(
            f"{type(scheduler).__name__} has no alphas_cumprod: use the scheduler of a variance-preserving diffusion"
        )

    ddim: Any = DDIMScheduler.from_config(scheduler.config, beta_schedule="linear")  # its betas are not used
    alphas = scheduler.alphas_cumprod.tolist()
    if alphas[-1] in (0, _PURE_NOISE):
        alphas[-1] = min([_PURE_NOISE, *(alpha / 4 for alpha in alphas[-2:-1])])
    try:
        schedule = Schedule(tuple(alphas), 1.0 if ddim.config.set_alpha_to_one else alphas[0])
    except ScheduleError as error:
        raise AdapterError(f"the alphas of {type(scheduler).__name__} cannot be used: {error}") from error

    trailing = ddim.config.timestep_spacing == "trailing"
    offset = None if trailing else int(ddim.config.steps_offset)
    return respace(schedule, ddim.config.timestep_spacing), offset, prediction


def _check_networks(pipeline: Any, folder: Path) -> None:
    """Refuse pipelines whose networks need other inputs than latents, a time step and text embeddings."""
    name = f"the pipeline at '{folder}'"
    unet, vae = pipeline.unet.config, pipeline.vae.config
    if unet.in_channels != vae.latent_channels or unet.out_channels != vae.latent_channels:
        raise AdapterError(
            f"{name} has a UNet that takes {unet.in_channels} channels and gives {unet.out_channels}, and a VAE with "
            f"{vae.latent_channels}: use a text-to-image pipeline, not one for inpainting, depth or upscaling"
        )
    for key in ("addition_embed_type", "class_embed_type"):
        if unet.get(key) is not None:
            raise AdapterError(f"{name} has a UNet with {key} {unet[key]!r}: expected Stable Diffusion 1 or 2")
    if not isinstance(unet.sample_size, int):
        raise AdapterError(f"{name} has a UNet without sample_size, which is needed for the image size")


def _hash_pipeline(folder: Path, pipeline: Any) -> str:
    """Hash a pipeline's weights, settings and tokenisation, independently of location and file format."""
    content: list[Any] = []
    for name in CONFIGS:
        settings = read_settings(folder / name)
        content.append({key: v for key, v in settings.items() if key[:1] != "_" and key not in UNHASHED_KEYS})
    content += [hash_weights(network) for network in (pipeline.unet, pipeline.vae, pipeline.text_encoder)]
    truncation = {"truncation": True, "max_length": pipeline.tokenizer.model_max_length}
    content.append(pipeline.tokenizer("a photograph of 2 cats, blurred!", **truncation)["input_ids"])
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:16]
