"""The Stable Diffusion adapter against diffusers' sampler, on tiny random networks of the real classes.

With a folder of a real pipeline in the environment variable BANDITS_STABLE_DIFFUSION the same tests run on it too.
"""

from __future__ import annotations

import os

import pytest
import torch
from tiny_pipelines import SCALED_LINEAR, diffusers, make_ddim_scheduler, make_text_encoder, tiny

from bandits.neural.errors import AdapterError, NumericalError, WeightsNotFound
from bandits.neural.methods.diffusion.inverse.degradations import box_mask
from bandits.neural.methods.diffusion.inverse.latent_dps import latent_dps
from bandits.neural.methods.diffusion.inverse.operators import Inpainting, measure
from bandits.neural.methods.diffusion.inverse.psld import psld
from bandits.neural.methods.diffusion.inverse.stsl import stsl
from bandits.neural.methods.diffusion.models.sampler import Diffusion, play
from bandits.neural.noise import Noise
from bandits.neural.pipelines.schedule import tweedie
from bandits.neural.pipelines.stable_diffusion import StableDiffusion

pytestmark = pytest.mark.slow

REAL_PIPELINE = os.environ.get("BANDITS_STABLE_DIFFUSION")


@pytest.fixture(scope="module", params=["tiny", "real"])
def model(request):
    if request.param == "tiny":
        return StableDiffusion(tiny())
    if not REAL_PIPELINE:
        pytest.skip("BANDITS_STABLE_DIFFUSION names no folder of a real pipeline")
    adapter = StableDiffusion.load(REAL_PIPELINE)
    adapter.pipeline.set_progress_bar_config(disable=True)
    adapter.pipeline.scheduler = diffusers.DDIMScheduler.from_config(
        adapter.pipeline.scheduler.config, clip_sample=False
    )
    return adapter


@pytest.fixture
def condition(model):
    return Noise(1, [0]).normal(5, model.unet.config.cross_attention_dim)


@pytest.fixture
def z(model):
    side = model.unet.config.sample_size
    return Noise(2, [0]).normal(model.unet.config.in_channels, side, side)


def sample_ddim(model, z, condition, steps, **guidance):
    """Sample with this package's DDIM steps."""
    run = Diffusion(model, model.schedule, Noise(0, [0]), steps=steps, offset=model.offset, cond=condition, **guidance)

    def update(z, t, earlier):
        eps, clean = run.denoise(z, t)
        return run.step(clean, eps, t, earlier)

    with torch.no_grad():
        return play(run, z, update)


def sample_with_diffusers(model, z, condition, steps, **guidance):
    parameters = {"guidance_scale": 1.0, "output_type": "latent", **guidance}
    return model.pipeline(prompt_embeds=condition, latents=z, num_inference_steps=steps, **parameters).images


@pytest.mark.parametrize("steps", [5, 20])
def test_sampling_matches_diffusers_bit_for_bit(model, z, condition, steps):
    actual = sample_ddim(model, z, condition, steps)
    expected = sample_with_diffusers(model, z, condition, steps)

    assert float((actual - expected).abs().max()) == 0.0


def test_timesteps_match_diffusers(model):
    model.pipeline.scheduler.set_timesteps(5)

    assert [t for t, _ in model.schedule.steps(5, model.offset)] == model.pipeline.scheduler.timesteps.tolist()
    assert [t for t, _ in model.schedule.steps(5, 1)] == [801, 601, 401, 201, 1]
    assert model.schedule.final_alpha == float(model.pipeline.scheduler.final_alpha_cumprod)


def test_classifier_free_guidance_matches_diffusers(model, z, condition):
    empty = Noise(3, [0]).normal(*condition.shape[1:])

    actual = sample_ddim(model, z, condition, 5, uncond=empty, scale=4.0)
    expected = sample_with_diffusers(model, z, condition, 5, negative_prompt_embeds=empty, guidance_scale=4.0)

    assert torch.allclose(actual, expected, atol=1e-3 * float(expected.abs().max()))
    assert not torch.allclose(actual, sample_ddim(model, z, condition, 5), atol=0.1)


@pytest.mark.parametrize("prediction", ["epsilon", "v_prediction", "sample"])
def test_clean_estimate_matches_diffusers_for_each_prediction_type(prediction):
    scheduler = make_ddim_scheduler(prediction_type=prediction)
    adapter = StableDiffusion(tiny(scheduler))
    z = Noise(2, [0, 1]).normal(4, 8, 8)
    condition = Noise(1, [0]).normal(5, 32)
    scheduler.set_timesteps(5)

    with torch.no_grad():
        for t in (1, 401, 801):
            index = torch.full((2,), t)
            out = adapter.unet(z, index, encoder_hidden_states=condition.expand(2, -1, -1)).sample
            expected = scheduler.step(out, t, z)
            eps = adapter.eps(z, index, condition)
            clean = tweedie(z, eps, adapter.schedule.alpha(t))
            assert torch.allclose(clean, expected.pred_original_sample, atol=1e-4, rtol=1e-4)


@pytest.mark.parametrize("spacing", ["leading", "trailing"])
def test_zero_terminal_snr_sampling_matches_diffusers(z, spacing):
    """Lin et al. (2024): the last alpha is 0, and sampling begins there where steps are counted from the end."""
    scheduler = make_ddim_scheduler(
        prediction_type="v_prediction", rescale_betas_zero_snr=True, timestep_spacing=spacing
    )
    assert scheduler.alphas_cumprod[-1] == 0

    pipeline = tiny(scheduler)
    condition = Noise(1, [0]).normal(5, 32)
    adapter = StableDiffusion(pipeline)
    expected = sample_with_diffusers(adapter, z, condition, 5)
    times = adapter.schedule.steps(5, adapter.first(5))
    assert [t for t, _ in times] == scheduler.timesteps.tolist()

    run = Diffusion(adapter, adapter.schedule, Noise(0, [0]), steps=5, offset=adapter.first(5), cond=condition)
    with torch.no_grad():
        actual = play(run, z, lambda z, t, earlier: run.step(*reversed(run.denoise(z, t)), t, earlier))
    assert torch.allclose(actual, expected, atol=1e-3 * float(expected.abs().max()))


def test_samples_of_a_batch_may_be_at_different_times():
    adapter = StableDiffusion(tiny(make_ddim_scheduler(prediction_type="v_prediction")))
    z = Noise(2, [0, 1]).normal(4, 8, 8)
    condition = Noise(1, [0]).normal(5, 32)
    t = torch.tensor([10, 900])

    with torch.no_grad():
        both = adapter.eps(z, t, condition)
        alone = [adapter.eps(z[i : i + 1], t[i : i + 1], condition) for i in range(2)]

    assert torch.allclose(both, torch.cat(alone), atol=1e-5)


def test_final_alpha_follows_scheduler():
    scheduler = diffusers.DDIMScheduler(**SCALED_LINEAR, set_alpha_to_one=True, clip_sample=False)

    assert StableDiffusion(tiny(scheduler)).schedule.final_alpha == 1.0
    assert StableDiffusion(tiny()).schedule.final_alpha == StableDiffusion(tiny()).schedule.alpha(0)


def test_pndm_scheduler_gives_same_schedule_as_ddim():
    pndm = diffusers.PNDMScheduler(**SCALED_LINEAR, set_alpha_to_one=False, skip_prk_steps=True)

    adapter = StableDiffusion(tiny(pndm))

    assert adapter.schedule == StableDiffusion(tiny()).schedule
    assert adapter.offset == 1


def test_codec_is_the_scaled_mode_of_the_vae(model):
    x = Noise(4, [0, 1]).uniform(*model.image_shape) * 2 - 1
    factor = model.vae.config.scaling_factor

    with torch.no_grad():
        z = model.encode(x)
        assert torch.equal(z, model.vae.encode(x).latent_dist.mean * factor)
        assert torch.equal(model.encode(x), z), "encoding is deterministic"
        assert torch.equal(model.decode(z), model.vae.decode(z / factor).sample)


def make_inpainting_problem(model, samples):
    shape = model.image_shape
    operator = Inpainting(box_mask(shape, shape[1] // 2), shape)
    x = Noise(5, samples).uniform(*shape) * 2 - 1
    return operator, measure(operator, x, 0.05, Noise(6, samples))


def test_gradient_of_the_full_loss_reaches_the_latents_and_no_parameter(model, z, condition):
    operator, y = make_inpainting_problem(model, [0])
    z = z.requires_grad_()
    index = torch.tensor([401])

    clean = tweedie(z, model.eps(z, index, condition), model.schedule.alpha(401))
    x = model.decode(clean)
    glued = model.encode(operator.At(y) + x - operator.At(operator.A(x)))
    loss = (operator.A(x) - y).norm() + 0.1 * (clean - glued).norm()
    loss.backward()

    assert loss.isfinite()
    assert z.grad.isfinite().all()
    assert float(z.grad.norm()) > 1e-4
    for network in (model.unet, model.vae):
        assert all(not p.requires_grad and p.grad is None for p in network.parameters())
        assert not network.training


@pytest.mark.parametrize("method", [psld, latent_dps, stsl])
def test_methods_on_adapter_do_not_depend_on_batch(model, condition, method):
    def run(samples):
        operator, y = make_inpainting_problem(model, samples)
        parameters = {"cond": condition, "steps": 2, "offset": 1}
        if method is stsl:  # inversion through a random network multiplies rounding by more than the tolerance
            parameters |= {"start_from": "gaussian", "inner": 2}
        return method(model, model, operator, y, Noise(0, samples), model.schedule, **parameters)

    batched = run([0, 1, 2])
    single = run([1])

    assert batched.x.shape == (3, *model.image_shape)
    assert batched.x.isfinite().all()
    assert torch.allclose(batched.x[1:2], single.x, atol=1e-5 * max(1, float(single.x.abs().max())))
    assert batched.backward > 0


def test_checkpointing_changes_no_gradient():
    gradients = []
    for checkpointing in (False, True):
        adapter = StableDiffusion(tiny(), checkpointing=checkpointing)
        z = Noise(2, [0]).normal(4, 8, 8).requires_grad_()
        eps = adapter.eps(z, torch.tensor([401]), Noise(1, [0]).normal(5, 32))
        loss = eps.square().sum() + adapter.encode(adapter.decode(z)).square().sum()
        gradients.append(torch.autograd.grad(loss, z)[0])

    assert torch.allclose(*gradients, atol=1e-6, rtol=1e-5)


def test_networks_in_bfloat16_are_fed_and_read_in_float32():
    adapter = StableDiffusion(tiny().to(torch.bfloat16))
    operator, y = make_inpainting_problem(adapter, [0])
    condition = Noise(1, [0]).normal(5, 32)
    parameters = {"cond": condition, "steps": 3}

    run = psld(adapter, adapter, operator, y, Noise(0, [0]), adapter.schedule, **parameters)

    assert run.x.dtype == run.z.dtype == torch.float32

    exact = StableDiffusion(tiny())
    exact_run = psld(exact, exact, operator, y, Noise(0, [0]), exact.schedule, **parameters)
    assert torch.allclose(run.z, exact_run.z, atol=0.1 * float(exact_run.z.abs().max()))


# --- loading and refusing ---


def test_pipeline_loads_from_folder_offline(tmp_path, offline):
    encoder, tokenizer = make_text_encoder(tmp_path)
    pipeline = tiny(text_encoder=encoder, tokenizer=tokenizer)
    pipeline.save_pretrained(tmp_path / "model")

    adapter = StableDiffusion.load(tmp_path / "model")

    z = Noise(2, [0]).normal(4, 8, 8)
    empty = adapter.prompt("")
    assert empty.shape == (1, 8, 32)
    assert not torch.equal(empty, adapter.prompt("abc"))

    expected = pipeline.unet(z, torch.tensor(401), encoder_hidden_states=empty).sample
    assert torch.allclose(adapter.eps(z, torch.tensor([401]), empty), expected, atol=1e-6)


def test_missing_weights_raise_error_with_remedy_and_no_download(tmp_path, offline):
    remedies = {
        tmp_path / "nowhere": "give a folder",
        tmp_path: "give a folder",
        "some-owner/some-model": "'hf download some-owner/some-model'",
    }

    for path, remedy in remedies.items():
        with pytest.raises(WeightsNotFound, match=remedy):
            StableDiffusion.load(path)


def test_unusable_pipelines_are_rejected():
    with pytest.raises(AdapterError, match="'flow_prediction' is not supported"):
        broken = make_ddim_scheduler()
        broken.register_to_config(prediction_type="flow_prediction")
        StableDiffusion(tiny(broken))

    with pytest.raises(AdapterError, match="FlowMatchEulerDiscreteScheduler has no alphas_cumprod"):
        StableDiffusion(tiny(diffusers.FlowMatchEulerDiscreteScheduler()))

    with pytest.raises(AdapterError, match="cannot be used: the alphas"):
        StableDiffusion(tiny(make_ddim_scheduler(trained_betas=[0.1, 0.0, 0.1])))

    with pytest.raises(AdapterError, match=r"float16.*bfloat16 or float32"):
        pipeline = tiny()
        pipeline.vae.half()
        StableDiffusion(pipeline)

    with pytest.raises(AdapterError, match="no tokenizer, which every prompt needs"):
        StableDiffusion(tiny()).prompt("abc")

    with pytest.raises(AdapterError, match="needs a condition"):
        StableDiffusion(tiny()).eps(torch.zeros(1, 4, 8, 8), torch.tensor([0]))


def test_latents_that_are_scaled_twice_are_rejected():
    pipeline = tiny()
    pipeline.vae.register_to_config(scaling_factor=100.0)

    with pytest.raises(AdapterError, match=r"standard deviation of .* applied twice"):
        StableDiffusion(pipeline).encode(Noise(0, [0]).normal(3, 16, 16))


def test_network_overflow_error_names_step(condition):
    pipeline = tiny()
    with torch.no_grad():
        pipeline.unet.conv_out.weight.fill_(float("inf"))
    adapter = StableDiffusion(pipeline)
    operator, y = make_inpainting_problem(adapter, [0])

    with pytest.raises(NumericalError, match=r"noise .*step 1 of 4 \(index 750\)"):
        psld(adapter, adapter, operator, y, Noise(0, [0]), adapter.schedule, cond=condition, steps=4)
