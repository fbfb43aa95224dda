"""Inverse problems with an operator of ``register_operator(linear=False)``."""

import math

import numpy as np
import pytest
import torch

from bandits import NeuralExperiment, trial
from bandits.cli.agent_names import choose_trials
from bandits.errors import BadParameter
from bandits.neural.batch import Batch
from bandits.neural.errors import OperatorError, UnsuitableMethod
from bandits.neural.methods.diffusion.inverse.restoration import build_operator, restore
from bandits.neural.methods.diffusion.models.analytic import IdentityCodec
from bandits.neural.methods.diffusion.models.noise_levels import PixelDenoiser
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.methods.diffusion.restorers import BUILT_IN
from bandits.neural.noise import Noise
from bandits.neural.plugins import register_denoiser, register_operator
from bandits.registry import lookup

SHAPE = (3, 8, 8)
CPU = torch.device("cpu")


def gaussian(x, sigma):
    return x / (1 + 4 * sigma.view(-1, 1, 1, 1) ** 2)


def clipped(images):
    """High dynamic range. The function works in place."""
    return images.mul_(2).clamp(-1, 1)


def phase(images):
    return torch.fft.fft2(torch.nn.functional.pad(images, (2, 2, 2, 2)), norm="ortho").abs()


@pytest.fixture
def model():
    for function in (clipped, phase):
        register_operator(linear=False)(function)
    register_denoiser(shape=SHAPE)(gaussian)
    return PixelDenoiser(lookup("denoiser", "gaussian").target)


def run_dps(operator, **parameters):
    batch = Batch(1, [0, 1], CPU)
    trial("restore_photographs", method="dps", model="gaussian", operator=operator, **parameters).build().run(batch)
    return batch


def test_dps_on_a_clipped_range_equals_a_plain_loop(model):
    batch = run_dps("clipped", steps=10, sigma_y=0.1, options={"omega": 0.7, "eta_d": 1.0})

    streams = Batch(1, [0, 1], CPU)
    truth = load_photographs([0, 1], 8)
    y = (2 * truth).clamp(-1, 1) + 0.1 * streams.noise("measurement").normal(*SHAPE)
    noise = streams.noise("sampling")
    x = noise.normal(*SHAPE)
    for t in range(900, -1, -100):
        alpha, earlier = model.schedule.alpha(t), model.schedule.alpha(t - 100)
        beta = 1 - alpha / earlier
        x.requires_grad_()
        clean = gaussian(x / math.sqrt(alpha), torch.full((2,), math.sqrt(1 / alpha - 1))).clamp(-1, 1)
        (gradient,) = torch.autograd.grad((y - (2 * clean).clamp(-1, 1)).flatten(1).norm(dim=1).sum(), x)
        mean = (math.sqrt(earlier) * beta * clean + math.sqrt(1 - beta) * (1 - earlier) * x) / (1 - alpha)
        x = (mean + math.sqrt(beta * (1 - earlier) / (1 - alpha)) * noise.normal(*SHAPE) - 0.7 * gradient).detach()

    assert batch.tensors["restored"] == pytest.approx(x.clamp(-1, 1).numpy(), abs=1.01 / 255), "kept in 8 bits"
    psnr = 10 * (4 / (x.clamp(-1, 1) - truth).square().mean((1, 2, 3))).log10()
    assert next(values for _, metric, values in batch.rows if metric == "psnr") == pytest.approx(psnr.numpy(), abs=1e-4)


@pytest.mark.parametrize(("operator", "shown"), [("clipped", {"measured"}), ("phase", set())])
def test_only_meaningful_metrics_and_images_are_logged(model, operator, shown):
    batch = run_dps(operator, steps=2)

    assert {metric for _, metric, _ in batch.rows} == {"psnr", "ssim", "nfe_forward", "nfe_backward"}
    assert batch.tensors.keys() == {"truth", "restored"} | shown


@pytest.mark.parametrize(
    ("method", "options"),
    [(name, {}) for name in BUILT_IN if name != "exact"]
    + [(name, {"start_from": "gaussian"}) for name in ("stsl", "stsl_biased")],
)
def test_exactly_the_methods_that_cannot_play_are_left_out(model, method, options):
    built = trial("restore_digits", method=method, operator="phase", steps=2, options=options).build()
    noise = Noise(0, [0])
    truth = noise.uniform(*SHAPE)
    operator = build_operator("phase", SHAPE, noise)
    inputs = {"pixel": model, "latent": model, "codec": IdentityCodec(), "truth": truth, **built.parameters}

    if method in ("dps", "red_diff", "latent_dps", "gml_dps", "codec_ceiling") or options:
        built.check()
        assert restore(method, operator, phase(truth), noise, model.schedule, **inputs).x.isfinite().all()
        return

    with pytest.raises(UnsuitableMethod, match=f"phase is nonlinear, but {method} needs"):
        built.check()
    with pytest.raises(OperatorError, match="phase is nonlinear, so it has no"):
        restore(method, operator, phase(truth), noise, model.schedule, **inputs)


def test_plan_names_the_operator_and_the_reason(model):
    trials = [trial("restore_photographs", method=m, model="gaussian", operator="phase") for m in ("dps", "ddrm")]
    trials.append(trial("restore_mixture", method="dps", operator="phase"))

    (cell,), (ddrm, mixture) = NeuralExperiment(name="phase", trials=trials, replications=1).plan()

    assert cell.trial == trials[0]
    assert ddrm.environment == mixture.environment == "the operator phase"
    assert "singular values" in ddrm.reason
    assert "posterior is known only for linear operators" in mixture.reason
    with pytest.raises(OperatorError, match="only for linear operators"):
        trials[-1].build().run(Batch(1, [0], CPU))


@pytest.mark.parametrize("shape", [SHAPE, (3, 64, 64)])
@pytest.mark.parametrize("register", [register_operator, register_operator(), register_operator(linear=True)])
def test_unmarked_operator_is_refused_with_the_mark(shape, register):
    assert register(phase) is phase

    with pytest.raises(OperatorError, match=r"phase is not linear.*@register_operator\(linear=False\)"):
        build_operator("phase", shape, Noise(0, [0]))


def test_mark_must_be_a_truth_value():
    with pytest.raises(BadParameter, match="linear"):
        register_operator(linear="no")


@pytest.mark.parametrize(
    ("function", "message"),
    [
        (lambda x: torch.fft.fft2(x**2), "complex numbers"),
        (lambda x: x.detach().numpy(), "must return a tensor .* got ndarray"),
        (lambda x: x.square().sum(), "must return a tensor"),
        (lambda x: x.square().repeat(2, 1, 1, 1), "must return a tensor .* B = 1"),
        (torch.sign, "the gradient of unusable is 0 everywhere"),
        (lambda x: (4 * x).round(), "the gradient of unusable is 0 everywhere"),
        (lambda x: x.detach() ** 2, "autograd cannot follow"),
    ],
)
def test_unusable_function_is_refused(model, function, message):
    @register_operator(linear=False)
    def unusable(images):
        return function(images)

    with pytest.raises(OperatorError, match=message):
        run_dps("unusable", steps=2)


@pytest.mark.parametrize(
    "function",
    [
        lambda x: x / x.abs().max(),
        lambda x: x.square().reshape(1, 192),
        lambda x: (x * torch.rand(())).tanh(),
        lambda x: x.tanh().flip(2 + np.random.randint(2)),
    ],
)
def test_measurement_of_an_image_does_not_depend_on_its_batch(function):
    register_operator(linear=False)(function)
    images = Noise(1, range(6)).uniform(*SHAPE) * torch.linspace(0.5, 1, 6).view(-1, 1, 1, 1)

    together = build_operator("<lambda>", SHAPE, Noise(0, range(6))).A(images)

    alone = [build_operator("<lambda>", SHAPE, Noise(0, [k])).A(images[k : k + 1]) for k in range(6)]
    assert torch.equal(together, torch.cat(alone))


def test_function_that_keeps_images_apart_gets_the_whole_batch():
    sizes = []

    @register_operator(linear=False)
    def counted(images):
        sizes.append(len(images))
        return phase(images)

    images = Noise(1, range(6)).uniform(*SHAPE)
    y = build_operator("counted", SHAPE, Noise(0, range(6))).A(images)

    assert sizes[-1] == 6
    torch.testing.assert_close(y, torch.cat([phase(image) for image in images.split(1)]))


def test_measurement_without_a_gradient_serves_a_solver_that_takes_none():
    register_operator(linear=False)(torch.sign)
    x = Noise(1, [0]).normal(*SHAPE).requires_grad_()

    (build_operator("sign", SHAPE, Noise(0, [0])).A(x).detach() * x).sum().backward()

    assert torch.equal(x.grad, x.sign())


def test_operator_can_be_set_for_one_selected_task_of_the_study(model):
    study = lookup("experiment", "inverse_problems").target.on_pixels

    changed = choose_trials(study, ["box"]).override("*.operator", "phase")

    assert [spec.given["operator"] for spec in changed.trials] == ["phase"] * 5
