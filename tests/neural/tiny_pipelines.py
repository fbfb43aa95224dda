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
    folder.mkdir(parents=True, exist_ok=True)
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


def make_tiny_flux(**parts):
    """A random pipeline of the real classes: latents 4 x 8 x 8, images 3 x 64 x 64."""
    torch.manual_seed(0)
    transformer = diffusers.FluxTransformer2DModel(
        in_channels=16, num_layers=1, num_single_layers=1, attention_head_dim=16, num_attention_heads=2,
        joint_attention_dim=32, pooled_projection_dim=32, guidance_embeds=True, axes_dims_rope=(4, 4, 8),
    )  # fmt: skip  # the library's settings in rows
    vae = diffusers.AutoencoderKL(
        latent_channels=4, block_out_channels=(8, 8, 8, 8), norm_num_groups=4, shift_factor=0.1, scaling_factor=0.3,
        down_block_types=("DownEncoderBlock2D",) * 4, up_block_types=("UpDecoderBlock2D",) * 4,
    )  # fmt: skip  # the library's settings in rows
    scheduler = diffusers.FlowMatchEulerDiscreteScheduler(use_dynamic_shifting=True)
    lacking = dict.fromkeys(("text_encoder", "tokenizer", "text_encoder_2", "tokenizer_2"))
    pipeline = diffusers.FluxPipeline(transformer=transformer, vae=vae, scheduler=scheduler, **lacking | parts)
    pipeline.set_progress_bar_config(disable=True)
    return pipeline


def save_tiny_flux(path):
    """Save a whole tiny Flux pipeline, and return its folder."""
    import transformers
    from tokenizers import Tokenizer, models, pre_tokenizers

    words = path / "words"
    words.mkdir()
    encoder, tokenizer = make_text_encoder(words)

    letters = Tokenizer(models.WordLevel({"<pad>": 0, "</s>": 1, "<unk>": 2, "a": 3}, unk_token="<unk>"))
    letters.pre_tokenizer = pre_tokenizers.Whitespace()
    t5_tokenizer = transformers.PreTrainedTokenizerFast(tokenizer_object=letters, pad_token="<pad>", eos_token="</s>")
    config = transformers.T5Config(vocab_size=8, d_model=32, d_kv=8, d_ff=16, num_layers=1, num_heads=2)
    t5_encoder = transformers.T5EncoderModel(config)

    parts = {"text_encoder": encoder, "tokenizer": tokenizer, "text_encoder_2": t5_encoder, "tokenizer_2": t5_tokenizer}
    make_tiny_flux(**parts).save_pretrained(path / "model")
    return path / "model"


def make_cascade_unet(**changes):
    blocks = ("SDCascadeResBlock", "SDCascadeTimestepBlock", "SDCascadeAttnBlock")
    settings = {
        "conditioning_dim": 16, "block_out_channels": (8, 8), "num_attention_heads": (1, 1),
        "down_num_layers_per_block": (1, 1), "up_num_layers_per_block": (1, 1), "down_blocks_repeat_mappers": (1, 1),
        "up_blocks_repeat_mappers": (1, 1), "block_types_per_layer": (blocks,) * 2, "switch_level": (False,),
        "clip_text_pooled_in_channels": 32, "timestep_ratio_embedding_dim": 16, "patch_size": 1,
    }  # fmt: skip  # the library's settings in rows
    return diffusers.StableCascadeUNet(**settings | changes)


def save_tiny_cascade(path):
    """Save a whole tiny pipeline of the real classes with its previewer: latents 4 x 3 x 3, images 3 x 128 x 128."""
    import transformers
    from diffusers.pipelines.stable_cascade.pipeline_stable_cascade import PaellaVQModel
    from safetensors.torch import save_file

    from bandits.neural.pipelines.style_networks import previewer

    torch.manual_seed(0)
    encoder, tokenizer = make_text_encoder(path)
    vision_config = transformers.CLIPVisionConfig(
        hidden_size=16, intermediate_size=16, num_hidden_layers=1, num_attention_heads=2, image_size=16, patch_size=8,
        projection_dim=12,
    )  # fmt: skip  # the library's settings in rows
    prior = diffusers.StableCascadePriorPipeline(
        tokenizer=tokenizer,
        text_encoder=add_projection(encoder),
        prior=make_cascade_unet(in_channels=4, out_channels=4, clip_text_in_channels=32, clip_image_in_channels=12),
        scheduler=diffusers.DDPMWuerstchenScheduler(),
        feature_extractor=transformers.CLIPImageProcessor(size=16, crop_size=16),
        image_encoder=transformers.CLIPVisionModelWithProjection(vision_config),
    )

    model = path / "model"
    prior.save_pretrained(model)
    decoder = make_cascade_unet(in_channels=4, out_channels=4, effnet_in_channels=4, patch_size=2)
    decoder.save_pretrained(model / "decoder")
    vqgan = PaellaVQModel(bottleneck_blocks=1, embed_dim=8, latent_channels=4, num_vq_embeddings=8)
    vqgan.save_pretrained(model / "vqgan")
    save_file(previewer(4, 8).state_dict(), model / "previewer.safetensors")
    return model
