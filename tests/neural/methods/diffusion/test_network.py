"""The counted network of samplers, and the schedulers of diffusers around it."""

import math

import numpy as np
import pytest
import torch
from tiny_pipelines import SCALED_LINEAR, diffusers, tiny, tiny_pixels

from bandits.errors import BadParameter
from bandits.neural.methods.diffusion.inverse.cosine_mixture import ClassMixture
from bandits.neural.methods.diffusion.models.analytic import GaussianEps
from bandits.neural.methods.diffusion.models.network import Network, run_scheduler, solve_finely
from bandits.neural.methods.diffusion.samplers import SPACINGS, load_schedulers
from bandits.neural.noise import Noise
from bandits.neural.pipelines.pixels import PixelDiffusion
from bandits.neural.pipelines.schedule import interpolate_alphas, linear
from bandits.neural.pipelines.stable_diffusion import StableDiffusion

MIXTURE = ClassMixture()
Z = Noise(0, [0], dtype=torch.float64).normal(64, 8)[0]


def build_network(scale=0.0, spacing="trailing"):
    network = Network(MIXTURE, MIXTURE.schedule, scale, True, False)
    network.spacing = spacing
    return network


def test_fine_solution_equals_the_closed_form_for_a_gaussian():
    mean, sd, schedule = 0.7, 0.4, linear()
    model = GaussianEps(torch.tensor([mean]).double(), torch.tensor([[sd**2]]).double(), schedule)
    low, high = (math.sqrt(1 / alpha - 1) for alpha in (schedule.alphas[0], schedule.alphas[-1]))
    offset = (Z[:, :1] * math.hypot(1, high) - mean) * math.hypot(sd, low) / math.hypot(sd, high)

    solution = solve_finely(Network(model, schedule), Z[:, :1], 161)

    assert torch.allclose(solution, mean + offset * sd**2 / (sd**2 + low**2), atol=1e-4)


@pytest.mark.parametrize(
    ("name", "spacing", "order"),
    [
        ("DDIMScheduler", "trailing", 1),
        ("HeunDiscreteScheduler", "karras", 2),
        pytest.param("EulerDiscreteScheduler", "karras", 1, marks=pytest.mark.slow),
        pytest.param("DPMSolverMultistepScheduler", "karras", 2, marks=pytest.mark.slow),
    ],
)
def test_error_falls_with_the_order_of_the_scheduler(name, spacing, order):
    network = build_network(spacing=spacing)
    solution = solve_finely(network, Z, 241)

    coarse, fine = ((run_scheduler(name, network, Z, calls=n) - solution).norm(dim=1).median() for n in (50, 200))

    assert math.log(coarse / fine, 4) == pytest.approx(order, abs=0.2)


@pytest.mark.filterwarnings("ignore:__array:DeprecationWarning")
@pytest.mark.parametrize(
    ("name", "options"),
    [
        ("DDIMScheduler", {"timestep_spacing": "leading", "clip_sample": True}),
        ("DDPMScheduler", {"timestep_spacing": "trailing", "clip_sample": False, "variance_type": "fixed_large"}),
        ("DPMSolverMultistepScheduler", {"timestep_spacing": "linspace", "solver_order": 3}),
    ],
)
def test_images_equal_those_of_the_pipeline_on_pixels(name, options):
    adapter = PixelDiffusion(tiny_pixels())
    pipeline = diffusers.DDPMPipeline(adapter.unet, getattr(diffusers, name)(**options))
    pipeline.set_progress_bar_config(disable=True)
    expected = pipeline(2, torch.Generator().manual_seed(1), num_inference_steps=5, output_type="np").images

    torch.manual_seed(1)
    x = run_scheduler(name, Network(adapter, adapter.schedule), torch.randn(2, 3, 8, 8), calls=5, **options)

    assert np.allclose((x / 2 + 0.5).clamp(0, 1).permute(0, 2, 3, 1), expected, atol=1e-3)


@pytest.mark.filterwarnings("ignore:__array:DeprecationWarning")
@pytest.mark.parametrize(
    ("name", "calls", "prediction"),
    [("HeunDiscreteScheduler", 7, "v_prediction"), ("UniPCMultistepScheduler", 4, "epsilon")],
)
def test_guided_latents_equal_those_of_stable_diffusion(name, calls, prediction):
    options = {"timestep_spacing": "linspace", "use_karras_sigmas": True}
    pipeline = tiny(getattr(diffusers, name)(**SCALED_LINEAR, **options, prediction_type=prediction))
    cond, uncond, z = torch.randn(1, 3, 32), torch.randn(1, 3, 32), torch.randn(1, 4, 8, 8)
    prompts = {"prompt_embeds": cond, "negative_prompt_embeds": uncond, "guidance_scale": 2.5}
    expected = pipeline(**prompts, latents=z, num_inference_steps=4, output_type="latent").images

    adapter = StableDiffusion(pipeline)
    network = Network(adapter, adapter.schedule, 2.5, cond, uncond)

    assert torch.allclose(run_scheduler(name, network, z, calls=calls, **options), expected, atol=2e-3)
    assert network.evaluated == 2 * calls


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(load_schedulers().keys() - {"LCMScheduler"}))
def test_every_scheduler_samples_a_gaussian_within_its_budget(name):
    model = GaussianEps(torch.tensor([0.7]), torch.tensor([[0.25]]), linear())
    network = Network(model, linear())
    calls = 49 if name == "PNDMScheduler" else 50  # PNDM then takes 40 steps, which divide the 1000 levels
    torch.manual_seed(0)

    x = run_scheduler(name, network, torch.randn(2000, 1, 1, 1), calls=calls)

    assert 48 * 2000 <= network.evaluated <= calls * 2000
    assert (float(x.mean()), float(x.std())) == pytest.approx((0.7, 0.5), abs=0.08)


@pytest.mark.parametrize("spacing", SPACINGS)
def test_noise_levels_are_those_of_the_euler_scheduler(spacing):
    levels = []
    network = build_network(spacing=spacing)

    run_scheduler("EulerDiscreteScheduler", network, Z, calls=7, predict=lambda x, sigma: levels.append(sigma) or x)

    assert network.sigmas(7) == pytest.approx([*levels, 0], rel=1e-3)


def test_fractional_index_has_the_geometric_mean_of_the_noise_levels():
    alphas = 1 / (1 + torch.tensor([1.0, 2.0, 32.0]) ** 2)

    assert interpolate_alphas(alphas, torch.tensor([1.25, 2.0])).tolist() == pytest.approx([1 / 17, 1 / 1025])


def differentiate(function, x, times):
    x = x.clone().requires_grad_()
    y = function(x)
    for _ in range(times):
        (y,) = torch.autograd.grad(y.square().sum(), x, create_graph=True)


@pytest.mark.parametrize(
    ("scale", "use", "evaluations"),
    [
        (1.0, lambda network: network(Z, 2.0), 1),
        (3.0, lambda network: network(Z, 2.0), 2),
        (3.0, lambda network: network.pair(Z[:16], 2.0), 0.5),
        (0.0, lambda network: network.eps(Z, torch.tensor([5])), 1),
        (0.0, lambda network: differentiate(lambda x: network(x, 2.0), Z, 0), 1),
        (3.0, lambda network: differentiate(lambda x: network(x, 2.0), Z, 1), 4),
        (0.0, lambda network: differentiate(lambda x: network(x, 2.0), Z, 2), 3),
        (0.0, lambda network: differentiate(lambda x: x * network(x, 2.0).detach(), Z, 1), 1),
        (0.0, lambda network: torch.func.grad(lambda x: network(x, 2.0).sum())(Z), 2),
        (0.0, lambda network: torch.func.jvp(lambda x: network(x, 2.0), (Z,), (Z,)), 2),
        (0.0, lambda network: torch.vmap(lambda x: network(x[None], 2.0))(Z), 1),
    ],
)
def test_every_pass_is_counted(scale, use, evaluations):
    network = build_network(scale)

    use(network)

    assert network.evaluated == evaluations * len(Z)


def test_guided_law_is_the_class_at_scale_one_and_the_mixture_at_zero():
    law = MIXTURE._whole.law
    for scale, weights in ((0, [0.4, 0.3, 0.2, 0.1]), (1, [0, 0.75, 0, 0.25])):
        x = MIXTURE.draw_guided(Noise(0, [0], dtype=torch.float64), 4000, scale)

        assert torch.cdist(x, law.means).argmin(1).bincount().div(4000).tolist() == pytest.approx(weights, abs=0.025)


def test_ddim_warns_where_it_misses_its_levels():
    with pytest.warns(UserWarning, match="misses its next noise levels, because it rounds each step down to 16 of"):
        run_scheduler("DDIMScheduler", build_network(), Z, calls=60)


def test_noise_level_beyond_the_schedule_is_refused():
    with pytest.raises(BadParameter, match=r"from 0\.01 to 157\.4, got 0$"):
        build_network()(Z, 0.0)
