"""Flux pipelines: sampling against diffusers, editing, and ``--model`` on the command line."""

from __future__ import annotations

import json
import re

import pytest
import torch
from neural_models import noise
from tiny_pipelines import make_tiny_flux, save_tiny_flux

from bandits import load as open_log
from bandits import trial
from bandits.experiments.diffusion.photographs import RestorePhotographs
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.flows.flow import Flow
from bandits.neural.methods.diffusion.flows.rf_inversion import rf_inversion
from bandits.neural.noise import Noise
from bandits.neural.pipelines.flux import Flux, Prompt

pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


@pytest.fixture(scope="module")
def flux_folder(tmp_path_factory):
    return save_tiny_flux(tmp_path_factory.mktemp("flux"))


def make_prompt(value: float, guidance: float = 3.5) -> Prompt:
    return Prompt(torch.full((1, 5, 32), value), torch.full((1, 32), value), guidance)


def test_flux_sampling_matches_diffusers_bit_for_bit():
    pipeline = make_tiny_flux()
    flux = Flux(pipeline)
    cond = make_prompt(0.3)
    z = noise(0, 1).normal(4, 8, 8).float()
    packed = pipeline._pack_latents(z, 2, 4, 8, 8)

    with torch.no_grad():
        expected = pipeline(
            prompt_embeds=cond.words.expand(2, -1, -1), pooled_prompt_embeds=cond.pooled.expand(2, -1), latents=packed,
            num_inference_steps=4, height=64, width=64, output_type="latent",
        ).images  # fmt: skip  # the library's arguments in rows
        actual = Flow(flux, flux.times(4, 64), cond=cond).sample(z)

    assert torch.equal(pipeline._pack_latents(actual, 2, 4, 8, 8), expected)
    assert not torch.allclose(actual, z, atol=0.1)


@pytest.mark.slow
@pytest.mark.parametrize("dtype", [torch.float32, torch.float16, torch.bfloat16])
def test_flux_transformer_receives_same_timesteps_as_in_diffusers(dtype):
    pipeline = make_tiny_flux().to(dtype)
    flux = Flux(pipeline)
    cond = make_prompt(0.3)
    timesteps = []
    pipeline.transformer.register_forward_pre_hook(
        lambda network, args, kwargs: timesteps.append(kwargs["timestep"]), with_kwargs=True
    )

    pipeline(
        prompt_embeds=cond.words.to(dtype), pooled_prompt_embeds=cond.pooled.to(dtype), num_inference_steps=20,
        height=64, width=64, output_type="latent",
    )  # fmt: skip  # the library's arguments in rows
    expected = torch.cat(timesteps)
    times = flux.times(20, 64)[:-1]

    timesteps.clear()
    with torch.no_grad():
        for time in times:
            flux.u(torch.zeros(1, 4, 8, 8, dtype=dtype), torch.tensor([time]), cond)

    assert torch.equal(torch.cat(timesteps), expected)


def test_rf_inversion_at_full_strength_reconstructs_image():
    flux = Flux(make_tiny_flux())
    image = noise(0).normal(4, 8, 8).float()
    flow = Flow(flux, flux.times(4, 64), cond=make_prompt(0.3), uncond=make_prompt(0.0, 0.0))

    with torch.no_grad():
        assert torch.allclose(rf_inversion(flow, image, Noise(1, [0]), eta=1.0, stop=1.0), image, atol=1e-5)


def test_codec_is_the_shifted_and_scaled_vae():
    flux = Flux(make_tiny_flux())
    x = noise(0).uniform(3, 64, 64).float()

    z = flux.encode(x)

    assert torch.allclose(z, (flux.vae.encode(x).latent_dist.mode() - 0.1) * 0.3)
    assert torch.equal(flux.decode(z), flux.vae.decode(z / 0.3 + 0.1).sample)


@pytest.mark.slow
def test_flux_edits_photographs_from_command_line(bandits, flux_folder, tmp_path, unmeasured):
    options = ("--model", flux_folder, "--set", "*.size=64", "--backend", "serial", "--device", "cpu")

    result = bandits("run", "rf_inversion", *options, "--replications", 1, "--out", tmp_path / "run", "--report")

    assert result.code == 0, result.err

    log = open_log(tmp_path / "run")
    methods = [facts.parameters["method"] for facts in log.trials]
    assert methods == ["copy", "sdedit", "ode_inversion", "rf_inversion"]
    assert {facts.parameters["weights"] for facts in log.trials} == {Flux.load(flux_folder).digest}
    assert all(set(log.kept(facts)) == {"given", "edited"} for facts in log.trials)


def test_flux_restores_photographs(flux_folder):
    batch = Batch(1, [0], torch.device("cpu"))
    restoration = RestorePhotographs(model=str(flux_folder), operator="box", size=64, steps=2)

    restoration.check()
    restoration.run(batch)

    assert batch.tensors["restored"].shape == (1, 3, 64, 64)
    assert {metric: values[0] for _, metric, values in batch.rows}["nfe_backward"] == 2


def test_wrong_model_family_is_rejected(bandits, pipeline):
    refused = bandits("run", "rf_inversion", "--model", pipeline)
    assert re.search("Stable Diffusion.* needs .*Flux", refused.err)

    refused = bandits("run", "psld", "--model", pipeline / "text_encoder")
    assert re.search("model of text.* needs .*Stable Diffusion", refused.err)


def test_channel_mismatch_between_transformer_and_vae_is_rejected(bandits, flux_folder, tmp_path):
    import shutil

    copy = shutil.copytree(flux_folder, tmp_path / "model")
    config = json.loads((copy / "transformer/config.json").read_text())
    (copy / "transformer/config.json").write_text(json.dumps(config | {"in_channels": 64}))

    refused = bandits("run", "rf_inversion", "--model", copy)

    assert (refused.code, len(refused.err.strip().splitlines())) == (2, 1)
    assert "takes 64 channels, and a VAE with 4" in refused.err


def test_missing_prompt_or_tokenizer_is_rejected():
    with pytest.raises(AdapterError, match="needs a prompt"):
        Flux(make_tiny_flux()).u(torch.zeros(1, 4, 8, 8), torch.ones(1))
    with pytest.raises(AdapterError, match="no tokenizer, which every prompt needs"):
        Flux(make_tiny_flux()).prompt("a cat")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("offload", "after_step", "after_prompt"),
    [
        ("text_encoders", {"transformer", "vae"}, {"transformer", "vae"}),
        ("model", {"transformer"}, {"text_encoder_2"}),
        ("sequential", set(), set()),
    ],
)
def test_offloading_frees_the_device_and_keeps_the_numbers(flux_folder, gpu, offload, after_step, after_prompt):
    def list_on_device(flux):
        networks = {name: part for name, part in flux.pipeline.components.items() if isinstance(part, torch.nn.Module)}
        return {name for name, network in networks.items() if any(weight.is_cuda for weight in network.parameters())}

    batches = {mode: Batch(1, [0], gpu) for mode in ("none", offload)}
    for mode, batch in batches.items():
        settings = {"model": str(flux_folder), "size": 16, "steps": 2, "dtype": "float32", "offload": mode}
        trial("edit_photographs", method="sdedit", **settings).build().run(batch)
    assert (batches["none"].tensors["edited"] == batches[offload].tensors["edited"]).all()

    flux = batches[offload].pretrained(str(flux_folder), family="flow", offload=offload)
    flux.u(torch.ones(1, 4, 2, 2, device=gpu), torch.ones(1, device=gpu), flux.prompt("a"))
    assert list_on_device(flux) == after_step
    flux.prompt("")
    assert list_on_device(flux) == after_prompt


@pytest.mark.slow
def test_gradients_pass_through_offloaded_layers(pipeline, gpu):
    batches = {mode: Batch(1, [0], gpu) for mode in ("text_encoders", "sequential")}
    for mode, batch in batches.items():
        RestorePhotographs(model=str(pipeline), steps=1, offload=mode).run(batch)

    assert (batches["text_encoders"].tensors["restored"] == batches["sequential"].tensors["restored"]).all()


def test_unsupported_pipeline_is_named(tmp_path):
    (tmp_path / "model_index.json").write_text(json.dumps({"_class_name": "PixArtAlphaPipeline"}))

    with pytest.raises(AdapterError, match=r"PixArtAlphaPipeline, which is not supported: .*FluxPipeline"):
        RestorePhotographs(model=str(tmp_path)).check()
