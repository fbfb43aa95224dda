"""Tiny random pipelines of the real classes of diffusers and transformers."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import torch

diffusers = pytest.importorskip("diffusers", reason="diffusers is not installed: the extra neural has it")
SCALED_LINEAR = {"beta_start": 0.00085, "beta_end": 0.012, "beta_schedule": "scaled_linear", "steps_offset": 1}


def tiny(scheduler=None, text_encoder=None, tokenizer=None, **unet_changes):
    """A pipeline of random networks: few blocks, latents 4 x 8 x 8, images 3 x 16 x 16."""
    torch.manual_seed(0)
    settings = {
        "sample_size": 8,
        "in_channels": 4,
        "out_channels": 4,
        "block_out_channels": (8, 16),
        "layers_per_block": 1,
        "cross_attention_dim": 32,
        "attention_head_dim": 4,
        "norm_num_groups": 4,
        "down_block_types": ("CrossAttnDownBlock2D", "DownBlock2D"),
        "mid_block_type": None,
        "up_block_types": ("UpBlock2D", "UpBlock2D"),
    }
    unet = diffusers.UNet2DConditionModel(**settings | unet_changes)
    vae = diffusers.AutoencoderKL(
        latent_channels=4,
        block_out_channels=(8, 16),
        norm_num_groups=4,
        mid_block_add_attention=False,
        down_block_types=("DownEncoderBlock2D",) * 2,
        up_block_types=("UpDecoderBlock2D",) * 2,
    )
    pipeline = diffusers.StableDiffusionPipeline(
        vae=vae,
        unet=unet,
        text_encoder=text_encoder,
        tokenizer=tokenizer,
        scheduler=scheduler or make_ddim_scheduler(),
        safety_checker=None,
        feature_extractor=None,
        requires_safety_checker=False,
    )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def make_ddim_scheduler(**changes):
    return diffusers.DDIMScheduler(**SCALED_LINEAR, set_alpha_to_one=False, clip_sample=False, **changes)


def make_text_encoder(folder):
    """A random CLIP text model and a tokenizer of single letters."""
    transformers = pytest.importorskip("transformers", reason="transformers is not installed: the extra neural has it")
    words = ["<|startoftext|>", "<|endoftext|>", *"abc", *(f"{letter}</w>" for letter in "abc")]
    (folder / "vocab.json").write_text(json.dumps({word: i for i, word in enumerate(words)}))
    (folder / "merges.txt").write_text("#version: 0.2\n")
    tokenizer = transformers.CLIPTokenizer(str(folder / "vocab.json"), str(folder / "merges.txt"), model_max_length=8)
    config = transformers.CLIPTextConfig(
        vocab_size=len(words), hidden_size=32, intermediate_size=32, num_hidden_layers=1, num_attention_heads=2,
        max_position_embeddings=8, bos_token_id=0, eos_token_id=1, pad_token_id=1,
    )  # fmt: skip  # the library's settings in rows
    return transformers.CLIPTextModel(config), tokenizer


def save_pipeline(folder: Path, make=tiny, **parts) -> Path:
    """Save a complete tiny pipeline, and return the folder."""
    folder.mkdir(parents=True)
    encoder, tokenizer = make_text_encoder(folder)
    for file in folder.iterdir():
        file.unlink()
    make(**{"text_encoder": encoder, "tokenizer": tokenizer, **parts}).save_pretrained(folder)
    return folder


def tiny_xl(scheduler=None, text_encoder=None, tokenizer=None, **unet_changes):
    """A pipeline of Stable Diffusion XL, otherwise as `tiny`; both text encoders are alike."""
    added = {"addition_embed_type": "text_time", "addition_time_embed_dim": 8}
    added |= {"projection_class_embeddings_input_dim": 6 * 8 + 32, "cross_attention_dim": 64}
    parts = tiny(**added | unet_changes)
    pipeline = diffusers.StableDiffusionXLPipeline(
        vae=parts.vae,
        unet=parts.unet,
        text_encoder=text_encoder,
        text_encoder_2=text_encoder and add_projection(text_encoder),
        tokenizer=tokenizer,
        tokenizer_2=tokenizer,
        scheduler=scheduler or make_ddim_scheduler(),
        add_watermarker=False,
    )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def tiny_3(text_encoder=None, tokenizer=None):
    """A pipeline of Stable Diffusion 3 without its third text encoder: latents 4 x 8 x 8, images 3 x 16 x 16."""
    torch.manual_seed(0)
    transformer = diffusers.SD3Transformer2DModel(
        sample_size=8, in_channels=4, out_channels=4, num_layers=1, attention_head_dim=8, num_attention_heads=2,
        joint_attention_dim=64, caption_projection_dim=16, pooled_projection_dim=64, pos_embed_max_size=12,
    )  # fmt: skip  # the library's settings in rows
    vae = diffusers.AutoencoderKL(
        latent_channels=4, block_out_channels=(8, 8), norm_num_groups=4, shift_factor=0.1, scaling_factor=0.3,
        down_block_types=("DownEncoderBlock2D",) * 2, up_block_types=("UpDecoderBlock2D",) * 2,
    )  # fmt: skip  # the library's settings in rows
    encoder = text_encoder and add_projection(text_encoder)
    pipeline = diffusers.StableDiffusion3Pipeline(
        transformer=transformer,
        vae=vae,
        scheduler=diffusers.FlowMatchEulerDiscreteScheduler(shift=3.0),
        text_encoder=encoder,
        text_encoder_2=encoder,
        text_encoder_3=None,
        tokenizer=tokenizer,
        tokenizer_2=tokenizer,
        tokenizer_3=None,
    )
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def tiny_pixels(scheduler=None, channels=3, **unet_changes):
    """A pipeline on pixels: images 3 x 8 x 8."""
    torch.manual_seed(0)
    settings = {"sample_size": 8, "in_channels": channels, "out_channels": channels, "block_out_channels": (8, 16)}
    settings |= {"layers_per_block": 1, "norm_num_groups": 4, "attention_head_dim": 8}
    blocks = {"down_block_types": ("DownBlock2D", "AttnDownBlock2D"), "up_block_types": ("AttnUpBlock2D", "UpBlock2D")}
    unet = diffusers.UNet2DModel(**settings | blocks | unet_changes)
    pipeline = diffusers.DDIMPipeline(unet=unet, scheduler=scheduler or diffusers.DDIMScheduler(clip_sample=False))
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def add_projection(encoder):
    """Return a text encoder of the same size that also gives a pooled embedding."""
    import transformers

    encoder.config.projection_dim = encoder.config.hidden_size
    return transformers.CLIPTextModelWithProjection(encoder.config)
