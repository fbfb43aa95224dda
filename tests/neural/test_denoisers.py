"""Pipelines of other families as noise models: what they predict leads where the library's own call leads."""

from __future__ import annotations

import json
import re
import shutil

import numpy as np
import pytest
import torch
from tiny_pipelines import SCALED_LINEAR, diffusers, saved, tiny_3, tiny_pixels, tiny_xl

from bandits import load as open_log
from bandits.experiments.diffusion.edit_photographs import EditPhotographs
from bandits.experiments.diffusion.inverse_problems import EXPERIMENT as INVERSE_PROBLEMS
from bandits.experiments.diffusion.photographs import RestorePhotographs
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.flows.flow import Flow
from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
from bandits.neural.noise import Noise
from bandits.neural.pipelines import denoisers
from bandits.neural.pipelines.pixels import PixelDiffusion
from bandits.neural.pipelines.pretrained import examine
from bandits.neural.pipelines.stable_diffusion_3 import StableDiffusion3
from bandits.neural.pipelines.stable_diffusion_xl import StableDiffusionXL, Words
from bandits.neural.trials.sizes import choose_size
from bandits.scheduler.settings import Settings

pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


@pytest.fixture(scope="module")
def xl(tmp_path_factory):
    """Folder of a tiny Stable Diffusion XL, with the scheduler that real ones come with."""
    scheduler = diffusers.EulerDiscreteScheduler(**SCALED_LINEAR)
    return saved(tmp_path_factory.mktemp("xl") / "model", tiny_xl, scheduler=scheduler)


@pytest.fixture(scope="module")
def third(tmp_path_factory):
    """Folder of a tiny Stable Diffusion 3."""
    return saved(tmp_path_factory.mktemp("third") / "model", tiny_3)


def drawn(*shape: int) -> torch.Tensor:
    return Noise(2, [0, 1]).normal(*shape)


def sampled(model, z, steps, cond, **guidance):
    """Plain sampling by this project's steps."""
    run = Diffusion(
        model, model.schedule, Noise(0, [0, 1]), steps=steps, offset=model.first(steps), cond=cond, **guidance
    )

    def update(z, t, earlier):
        eps, clean = run.denoise(z, t)
        return run.step(clean, eps, t, earlier)

    with torch.no_grad():
        return play(run, z, update)


def test_stable_diffusion_xl_samples_as_the_library_does():
    pipeline, z = tiny_xl(), drawn(4, 8, 8)
    cond, empty = (Words(Noise(seed, [0]).normal(5, 64), Noise(seed, [1]).normal(32)) for seed in (1, 3))
    options = {"prompt_embeds": cond.words, "pooled_prompt_embeds": cond.pooled}
    options |= {"negative_prompt_embeds": empty.words, "negative_pooled_prompt_embeds": empty.pooled}
    options = {name: value.expand(2, *value.shape[1:]) for name, value in options.items()}
    theirs = pipeline(**options, latents=z, num_inference_steps=5, guidance_scale=4.0, output_type="latent").images
    ours = sampled(StableDiffusionXL(pipeline), z, 5, cond, uncond=empty, scale=4.0)
    assert torch.allclose(ours, theirs, atol=1e-3 * float(theirs.abs().max()))
    other = sampled(StableDiffusionXL(pipeline), z, 5, Words(cond.words, empty.pooled), uncond=empty, scale=4.0)
    assert not torch.allclose(ours, other, atol=0.01), "the pooled text matters"


def test_stable_diffusion_3_samples_as_the_library_does_at_the_same_times():
    """A step of DDIM is Euler's step of the flow, in other coordinates."""
    pipeline, z = tiny_3(), drawn(4, 8, 8)
    cond = Words(Noise(1, [0]).normal(5, 64), Noise(1, [1]).normal(64))
    model = denoisers.FlowDenoiser(StableDiffusion3(pipeline))
    alphas = np.array([model.schedule.alpha(t) for t, _ in model.schedule.steps(5, model.first(5))])
    size = np.sqrt(alphas) + np.sqrt(1 - alphas)
    times = np.sqrt(1 - alphas) / size
    theirs = pipeline(
        prompt_embeds=cond.words.expand(2, -1, -1), pooled_prompt_embeds=cond.pooled.expand(2, -1), guidance_scale=1.0,
        sigmas=(times / (3 - 2 * times)).tolist(), num_inference_steps=5, latents=z / size[0], output_type="latent",
    ).images  # fmt: skip  # the library's arguments in rows; it shifts the times by 3
    assert torch.allclose(sampled(model, z, 5, cond), theirs, atol=1e-4)
    assert not torch.allclose(theirs, z, atol=0.1)


def test_stable_diffusion_3_is_a_flow_at_the_librarys_times():
    pipeline, z = tiny_3(), drawn(4, 8, 8)
    cond, empty = (Words(Noise(seed, [0]).normal(5, 64), Noise(seed, [1]).normal(64)) for seed in (1, 3))
    options = {"prompt_embeds": cond.words, "pooled_prompt_embeds": cond.pooled}
    options |= {"negative_prompt_embeds": empty.words, "negative_pooled_prompt_embeds": empty.pooled}
    options = {name: value.expand(2, *value.shape[1:]) for name, value in options.items()}
    theirs = pipeline(**options, latents=z, num_inference_steps=4, guidance_scale=3.0, output_type="latent").images
    model = StableDiffusion3(pipeline)
    with torch.no_grad():
        ours = Flow(model, model.times(4, 16), cond=cond, uncond=empty, scale=3.0).sample(z)
    assert torch.allclose(ours, theirs, atol=1e-5)


@pytest.mark.parametrize("prediction", ["epsilon", "v_prediction", "sample"])
def test_a_pipeline_on_pixels_samples_as_the_library_does(prediction):
    pipeline = tiny_pixels(diffusers.DDIMScheduler(clip_sample=False, beta_end=1e-3, prediction_type=prediction))
    theirs = pipeline(
        batch_size=2, generator=torch.manual_seed(5), num_inference_steps=5, output_type="np", eta=0.0
    ).images
    z = torch.randn(2, 3, 8, 8, generator=torch.manual_seed(5))
    ours = (sampled(PixelDiffusion(pipeline), z, 5, None) / 2 + 0.5).clamp(0, 1)
    assert np.allclose(ours.permute(0, 2, 3, 1), theirs, atol=1e-5)
    assert np.mean((theirs > 0) & (theirs < 1)) > 0.5, "else little is compared"


@pytest.mark.slow
@pytest.mark.parametrize("flat", [False, True])
def test_an_image_is_restored_on_pixels_by_every_method(bandits, tmp_path, flat):
    model, run = tmp_path / "model", tmp_path / "run"
    diffusers.DDPMPipeline(**tiny_pixels(channels=1).components).save_pretrained(model)
    if flat:  # as the oldest ones on the hub are
        for file in (*model.glob("unet/*"), *model.glob("scheduler/*")):
            file.rename(model / file.name)
        (model / "unet").rmdir(), (model / "scheduler").rmdir()
    full = INVERSE_PROBLEMS.with_model(str(model))
    declared = full.smoked()
    steps = [{spec.parameters["method"]: spec.parameters["steps"] for spec in one.trials} for one in (declared, full)]
    assert steps[0] == {"zero_fill": 1, "tikhonov": 1, "ddrm": 20}
    assert steps[1] == steps[0] | {"dps": 1000, "mcg": 1000}
    again = INVERSE_PROBLEMS.options_for(declared.as_json())
    assert again == {"model": str(model), "smoke": True, "replications": 10, "seed": 4}
    for spec in full.override("*.steps", 2).trials[:5]:
        batch, one = Batch(1, [0, 1], torch.device("cpu")), spec.build()
        one.check()
        one.run(batch)
        assert batch.tensors["restored"].shape == (2, 1, 8, 8)
    if not flat:
        for name in ("stsl", "rf_inversion", "rb_modulation", "psld"):
            refused = bandits("run", name, "--model", model, "--out", run)
            assert refused.code == 2
            (line,) = refused.err.splitlines()
            assert line.endswith(f"Try: bandits run inverse_problems --model {model}")
        assert re.search("psld.*codec_ceiling .*latents.*dps, mcg, ddrm", line)
        assert "without method=mcg or dps (--full" in choose_size(full, Settings(device="cpu"))[1]
        assert "use --full" in bandits("run", "inverse_problems", "--model", model, "--only", "dps", "--smoke").err
    next(model.rglob("*.safetensors")).unlink()
    (line,) = bandits("run", "inverse_problems", "--model", model, "--out", run).err.splitlines()
    assert re.search("no weights for its unet.*hf download", line)
    assert not run.exists()


def test_prompts_are_the_librarys(xl, third):
    first, second = denoisers.load(xl), denoisers.load(third)
    words, _, pooled, _ = first.pipeline.encode_prompt("abc", do_classifier_free_guidance=False)
    assert torch.equal(first.prompt("abc").words, words)
    assert torch.equal(first.prompt("abc").pooled, pooled)
    assert not first.prompt("").words.any(), "this family knows no prompt as zeros"
    words, _, pooled, _ = second.pipeline.pipeline.encode_prompt("abc", None, None, do_classifier_free_guidance=False)
    assert torch.equal(second.prompt("abc").words, words)
    assert torch.equal(second.prompt("abc").pooled, pooled)
    assert second.prompt("").words.any()


def test_weights_may_be_there_in_half_precision_alone(xl, tmp_path):
    copy = shutil.copytree(xl, tmp_path / "model")
    for file in copy.glob("unet/*.safetensors"):
        file.rename(file.with_suffix(".fp16.safetensors"))
    whole, renamed = denoisers.load(xl), denoisers.load(copy)
    assert torch.equal(whole.unet.conv_in.weight, renamed.unet.conv_in.weight)


def test_an_own_tensor_is_restored_by_stable_diffusion_xl(bandits, xl, alone, unmeasured, tmp_path):
    images = np.random.default_rng(0).integers(0, 256, (3, 16, 16, 3), dtype=np.uint8)
    file, run = tmp_path / "images.npy", tmp_path / "run"
    np.save(file, images)
    options = ("--model", xl, "--images", file, "--backend", "serial", "--device", "cpu")
    ran = bandits("run", alone, *options, "--replications", 1, "--out", run)
    assert ran.code == 0, ran.err
    opened = open_log(run)
    assert {facts.parameters["weights"] for facts in opened.trials} == {examine(str(xl)).digest}
    truth = opened.tensors(opened.trials[0].trial, "truth")[0]
    assert np.array_equal(((truth + 1) * 127.5).round().astype(np.uint8).transpose(1, 2, 0), images[0])
    np.save(file, 255 - images)
    for command in (("verify", run), ("resume", run, "--replications", 2)):
        refused = bandits(*command)
        assert (refused.code, len(refused.err.strip().splitlines())) == (2, 1)
        assert "have changed" in refused.err


@pytest.mark.parametrize("method", ["psld", "stsl"])
def test_stable_diffusion_3_restores_photographs(third, method):
    batch = Batch(1, [0, 1], torch.device("cpu"))
    options = {"inner": 1} if method == "stsl" else {}
    one = RestorePhotographs(
        model=str(third), method=method, operator="box", steps=2, options=options, checkpointing=True
    )
    one.check()
    one.run(batch)
    assert batch.tensors["restored"].shape == (2, 3, 16, 16)
    logged = {metric: values for _, metric, values in batch.rows}
    assert np.isfinite(logged["psnr"]).all()
    assert logged["nfe_backward"][0] > 0


def test_stable_diffusion_3_edits_photographs(third):
    batch = Batch(1, [0], torch.device("cpu"))
    one = EditPhotographs(model=str(third), prompt="abc", steps=2, dtype="float32")
    one.check()
    one.run(batch)
    assert batch.tensors["edited"].shape == (1, 3, 16, 16)
    assert {metric: values[0] for _, metric, values in batch.rows}["nfe_forward"] == 6, (
        "two to invert, and two for each"
    )


def changed(folder, copy, part, **settings):
    """A copy of a pipeline with other settings of a part."""
    shutil.copytree(folder, copy)
    file = copy / part / ("scheduler_config.json" if part == "scheduler" else "config.json")
    file.write_text(json.dumps(json.loads(file.read_text()) | settings))
    return str(copy)


def test_pipelines_that_do_not_fit_are_refused_before_they_are_loaded(xl, third, tmp_path):
    for folder, part, settings, says in (
        (xl, "unet", {"in_channels": 9}, "text-to-image"),
        (xl, "unet", {"projection_class_embeddings_input_dim": 72}, "refiners are not supported"),
        (xl, "vae", {"latents_mean": [0.0] * 4}, "scales its latents"),
        (xl, "scheduler", {"prediction_type": "flow"}, "prediction_type 'flow' is not supported"),
        (
            third,
            "transformer",
            {"in_channels": 16},
            "16 channels.*VAE with 4",
        ),
    ):
        with pytest.raises(AdapterError, match=says):
            examine(changed(folder, tmp_path / f"{part}-{len(says)}", part, **settings))
    cut = shutil.copytree(third, tmp_path / "pointer")
    (cut / "vae/diffusion_pytorch_model.safetensors").write_text("version https://git-lfs.github.com/spec/v1")
    with pytest.raises(AdapterError, match="holds incomplete or corrupt weights"):
        examine(str(cut))


def test_a_network_ends_somewhere(third):
    with pytest.raises(AdapterError, match=r"size .*48.*got 64"):
        examine(str(third)).side_of(64)
