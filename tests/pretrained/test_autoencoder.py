"""The codec and PSLD with the real autoencoder of Stable Diffusion. No trained latent denoiser is checked."""

from __future__ import annotations

import pytest
import torch
from neural_models import noise
from tiny_pipelines import diffusers, tiny

from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.inverse.degradations import box_mask
from bandits.neural.methods.diffusion.inverse.operators import Inpainting
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.noise import Noise
from bandits.neural.pipelines.pretrained import examine
from bandits.neural.pipelines.stable_diffusion import StableDiffusion

VAE = "stabilityai/sd-vae-ft-mse"
FILES = ("config.json", "diffusion_pytorch_model.safetensors")
SHAPE = (3, 32, 32)


@pytest.fixture(scope="module")
def codec(fetch):
    """Our adapter around a pipeline whose VAE is the real one."""
    parts = tiny().components | {"vae": diffusers.AutoencoderKL.from_pretrained(fetch(VAE, FILES))}
    return StableDiffusion(diffusers.StableDiffusionPipeline(**parts, requires_safety_checker=False))


class StandardNormalEps:
    """The exact noise prediction for latents that are standard normal."""

    def __init__(self, schedule):
        self.alphas = torch.tensor(schedule.alphas)

    def eps(self, z, t, cond=None):
        return (1 - self.alphas[t]).sqrt().reshape(-1, 1, 1, 1) * z


def test_codec_matches_diffusers_with_the_scaling_of_stable_diffusion(codec):
    image = load_photographs([2], 64)
    latents = codec.vae.encode(image).latent_dist.mode()

    torch.testing.assert_close(codec.encode(image), 0.18215 * latents, atol=1e-4, rtol=0)

    decoded = codec.decode(0.18215 * latents)
    torch.testing.assert_close(decoded, codec.vae.decode(latents).sample, atol=1e-4, rtol=0)
    assert (decoded - image).square().mean() < 0.5 * image.var(), "trained weights reconstruct the image"


def test_psld_fits_the_measurement_through_the_real_decoder_and_encoder(codec):
    operator = Inpainting(box_mask(SHAPE, 8), SHAPE)
    y = operator.A(load_photographs([2], 32))

    def misfit(omega, gamma):
        options = {"omega": omega, "gamma": gamma, "steps": 5, "init": noise(0).normal(4, 4, 4).float()}
        restored = psld(StandardNormalEps(codec.schedule), codec, operator, y, Noise(0, [0]), codec.schedule, **options)
        return float((operator.A(restored.x) - y).norm())

    assert misfit(omega=0.3, gamma=0.1) < 0.75 * misfit(omega=0.0, gamma=0.0)


def test_autoencoder_without_a_pipeline_is_rejected(fetch):
    with pytest.raises(AdapterError, match="holds a lone AutoencoderKL, one part of a pipeline"):
        examine(str(fetch(VAE, FILES)), families=("stable_diffusion",))
