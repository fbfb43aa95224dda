"""Pipelines of the Flux family: sampling as the library samples, editing, and ``--model`` from the command line."""

from __future__ import annotations

import json
import re

import pytest
import torch
from neural_models import noise
from tiny_pipelines import diffusers, text_encoder

from bandits import load as open_log
from bandits.experiments.diffusion.photographs import RestorePhotographs
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.flows.flow import Flow
from bandits.neural.methods.diffusion.flows.rf_inversion import rf_inversion
from bandits.neural.noise import Noise
from bandits.neural.pipelines.flux import Flux, Prompt

pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


def tiny(**parts):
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


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """A whole tiny pipeline, as save_pretrained writes it."""
    import transformers
    from tokenizers import Tokenizer, models, pre_tokenizers

    path = tmp_path_factory.mktemp("flux")
    words = path / "words"
    words.mkdir()
    encoder, tokenizer = text_encoder(words)
    letters = Tokenizer(models.WordLevel({"<pad>": 0, "</s>": 1, "<unk>": 2, "a": 3}, unk_token="<unk>"))
    letters.pre_tokenizer = pre_tokenizers.Whitespace()
    other = transformers.PreTrainedTokenizerFast(tokenizer_object=letters, pad_token="<pad>", eos_token="</s>")
    config = transformers.T5Config(vocab_size=8, d_model=32, d_kv=8, d_ff=16, num_layers=1, num_heads=2)
    second = transformers.T5EncoderModel(config)
    parts = {"text_encoder": encoder, "tokenizer": tokenizer, "text_encoder_2": second, "tokenizer_2": other}
    tiny(**parts).save_pretrained(path / "model")
    return path / "model"


def prompt(value: float, guidance: float = 3.5) -> Prompt:
    return Prompt(torch.full((1, 5, 32), value), torch.full((1, 32), value), guidance)


def test_sampling_is_the_librarys_to_the_bit():
    pipeline = tiny()
    flux, cond = Flux(pipeline), prompt(0.3)
    z = noise(0, 1).normal(4, 8, 8).float()
    packed = pipeline._pack_latents(z, 2, 4, 8, 8)
    with torch.no_grad():
        theirs = pipeline(
            prompt_embeds=cond.words.expand(2, -1, -1), pooled_prompt_embeds=cond.pooled.expand(2, -1), latents=packed,
            num_inference_steps=4, height=64, width=64, output_type="latent",
        ).images  # fmt: skip  # the library's arguments in rows
        ours = Flow(flux, flux.times(4, 64), cond=cond).sample(z)
    assert torch.equal(pipeline._pack_latents(ours, 2, 4, 8, 8), theirs)
    assert not torch.allclose(ours, z, atol=0.1)


@pytest.mark.slow
@pytest.mark.parametrize("dtype", [torch.float32, torch.float16, torch.bfloat16])
def test_a_network_is_told_the_times_that_the_library_tells_it(dtype):
    pipeline = tiny().to(dtype)
    flux, cond, heard = Flux(pipeline), prompt(0.3), []
    pipeline.transformer.register_forward_pre_hook(
        lambda network, unnamed, named: heard.append(named["timestep"]), with_kwargs=True
    )
    pipeline(
        prompt_embeds=cond.words.to(dtype), pooled_prompt_embeds=cond.pooled.to(dtype), num_inference_steps=20,
        height=64, width=64, output_type="latent",
    )  # fmt: skip  # the library's arguments in rows
    theirs, times = torch.cat(heard), flux.times(20, 64)[:-1]
    heard.clear()
    with torch.no_grad():
        for time in times:
            flux.u(torch.zeros(1, 4, 8, 8, dtype=dtype), torch.tensor([time]), cond)
    assert torch.equal(torch.cat(heard), theirs)


def test_a_full_pull_returns_the_image():
    flux, image = Flux(tiny()), noise(0).normal(4, 8, 8).float()
    flow = Flow(flux, flux.times(4, 64), cond=prompt(0.3), uncond=prompt(0.0, 0.0))
    with torch.no_grad():
        assert torch.allclose(rf_inversion(flow, image, Noise(1, [0]), eta=1.0, stop=1.0), image, atol=1e-5)


def test_codec_is_the_shifted_and_scaled_vae():
    flux, x = Flux(tiny()), noise(0).uniform(3, 64, 64).float()
    z = flux.encode(x)
    assert torch.allclose(z, (flux.vae.encode(x).latent_dist.mode() - 0.1) * 0.3)
    assert torch.equal(flux.decode(z), flux.vae.decode(z / 0.3 + 0.1).sample)


@pytest.mark.slow
def test_photographs_are_edited_by_a_pipeline(bandits, folder, tmp_path, unmeasured):
    options = ("--model", folder, "--set", "*.size=64", "--backend", "serial", "--device", "cpu")
    ran = bandits("run", "rf_inversion", *options, "--replications", 1, "--out", tmp_path / "run", "--report")
    assert ran.code == 0, ran.err
    opened = open_log(tmp_path / "run")
    assert [facts.parameters["method"] for facts in opened.trials] == [
        "copy",
        "sdedit",
        "ode_inversion",
        "rf_inversion",
    ]
    assert {facts.parameters["weights"] for facts in opened.trials} == {Flux.load(folder).digest}
    assert all(set(opened.kept(facts)) == {"given", "edited"} for facts in opened.trials)


def test_photographs_are_restored_by_a_pipeline(folder):
    batch = Batch(1, [0], torch.device("cpu"))
    one = RestorePhotographs(model=str(folder), operator="box", size=64, steps=2)
    one.check()
    one.run(batch)
    assert batch.tensors["restored"].shape == (1, 3, 64, 64)
    assert {metric: values[0] for _, metric, values in batch.rows}["nfe_backward"] == 2


def test_the_wrong_family_is_refused_in_one_line(bandits, pipeline):
    refused = bandits("run", "rf_inversion", "--model", pipeline)
    assert re.search("Stable Diffusion.* needs .*Flux", refused.err)
    refused = bandits("run", "psld", "--model", pipeline / "text_encoder")
    assert re.search("model of text.* needs .*Stable Diffusion", refused.err)


def test_a_pipeline_whose_networks_do_not_fit_is_refused(bandits, folder, tmp_path):
    import shutil

    copy = shutil.copytree(folder, tmp_path / "model")
    config = json.loads((copy / "transformer/config.json").read_text())
    (copy / "transformer/config.json").write_text(json.dumps(config | {"in_channels": 64}))
    refused = bandits("run", "rf_inversion", "--model", copy)
    assert (refused.code, len(refused.err.strip().splitlines())) == (2, 1)
    assert "takes 64 channels, and a VAE with 4" in refused.err


def test_a_network_needs_a_prompt():
    with pytest.raises(AdapterError, match="needs a prompt"):
        Flux(tiny()).u(torch.zeros(1, 4, 8, 8), torch.ones(1))
    with pytest.raises(AdapterError, match="no tokenizer, which every prompt needs"):
        Flux(tiny()).prompt("a cat")


def test_a_pipeline_is_loaded_as_in_the_first_release(folder):
    from bandits.neural.pipelines import flux
    from bandits.neural.pipelines.flow_pipeline import FlowPipeline
    from bandits.neural.pipelines.folder import family_of

    loaded = flux.load(folder)
    assert (family_of(folder), loaded.transformer) == ("flux", loaded.pipeline.transformer)
    assert loaded.reduction == flux.look_at(folder).reduction == FlowPipeline(loaded.pipeline).reduction
