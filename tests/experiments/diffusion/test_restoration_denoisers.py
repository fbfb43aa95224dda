"""Inverse problems with a model of ``register_denoiser``."""

import numpy as np
import pytest
import torch
from tiny_pipelines import tiny_pixels

from bandits import NeuralExperiment, load, trial
from bandits.errors import BadParameter
from bandits.experiments.diffusion.inverse_problems import EXPERIMENT, ON_PIXELS
from bandits.experiments.diffusion.psld_study import EXPERIMENT as PSLD
from bandits.neural.batch import Batch
from bandits.neural.errors import AdapterError
from bandits.neural.methods.diffusion.models.noise_levels import PixelDenoiser
from bandits.neural.plugins import register_denoiser
from bandits.registry import lookup

SHAPE = (3, 8, 8)
PLUGIN = """
from bandits.neural.plugins import register_denoiser

@register_denoiser(shape=(1, 8, 8))
def mine(x, sigma):
    return x / (1 + FACTOR * sigma.view(-1, 1, 1, 1) ** 2)
"""


def gaussian(x, sigma):
    return x / (1 + 4 * sigma.view(-1, 1, 1, 1) ** 2)


def restore(model, method="dps", **parameters):
    built = trial("restore_photographs", model=model, method=method, steps=4, **parameters).build()
    built.check()
    batch = Batch(1, [0, 1], torch.device("cpu"))
    built.run(batch)
    return {metric: values for _, metric, values in batch.rows}


@pytest.mark.parametrize("method", ["dps", "mcg", "ddrm"])
def test_denoiser_restores_like_a_pipeline_with_its_network_and_noise_levels(tmp_path, method):
    @register_denoiser(shape=SHAPE, sigma_min=0.01, sigma_max=20)
    def wrapped(x, sigma):
        t = (sigma[:, None] - (1 / alphas - 1).sqrt()).abs().argmin(1)
        sigma = sigma.view(-1, 1, 1, 1)
        return x - sigma * pipeline.unet(x / (1 + sigma**2).sqrt(), t).sample

    levels = PixelDenoiser(lookup("denoiser", "wrapped").target).schedule.alphas
    alphas = torch.tensor(levels, dtype=torch.float64)
    pipeline = tiny_pixels()
    pipeline.scheduler.register_to_config(trained_betas=(1 - np.divide(levels, [1, *levels[:-1]])).tolist())
    pipeline.save_pretrained(tmp_path)

    logged, expected = restore("wrapped", method), restore(str(tmp_path), method)

    assert logged.keys() == expected.keys()
    for metric, values in expected.items():
        assert logged[metric] == pytest.approx(values, abs=2e-3), metric
    assert all(weight.requires_grad and weight.grad is None for weight in pipeline.unet.parameters())


def test_name_of_both_a_denoiser_and_a_pipeline_is_refused(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    register_denoiser(shape=SHAPE)(gaussian)
    tiny_pixels().save_pretrained("gaussian")

    with pytest.raises(BadParameter, match="names both a pipeline and a registered denoiser"):
        restore("gaussian")


def test_model_option_selects_the_study_on_pixels():
    register_denoiser(shape=SHAPE)(gaussian)

    cells, left_out = EXPERIMENT.with_model("gaussian").plan()

    assert [cell.label for cell in cells] == [spec.label for spec in ON_PIXELS.trials]
    assert not left_out


@pytest.mark.parametrize(("name", "method"), [("restore_photographs", "dps"), ("sample_pipeline", "ddim")])
def test_model_option_gives_the_denoiser_to_a_study_of_the_user(name, method):
    register_denoiser(shape=SHAPE)(gaussian)
    study = NeuralExperiment(name="mine", trials=[trial(name, method=method, weights="former")], replications=1)

    (spec,) = study.with_model("gaussian").trials

    assert (spec.parameters["model"], spec.parameters["weights"]) == ("gaussian", "")


def test_solvers_on_latents_are_left_out():
    register_denoiser(shape=SHAPE)(gaussian)

    cells, left_out = PSLD.with_model("gaussian").plan()

    assert {cell.trial.parameters["method"] for cell in cells} == {"zero_fill"}
    assert len(left_out) == 8
    assert all("without latents" in pair.reason for pair in left_out)


@pytest.mark.parametrize(
    ("registered", "parameters", "message"),
    [
        ({"shape": (16,)}, {}, "need square images"),
        ({"shape": (3, 8, 16)}, {}, "need square images"),
        ({"shape": SHAPE, "decode": torch.tanh}, {}, "need an encoder"),
        ({"shape": SHAPE}, {"size": 16}, "for pipelines"),
        ({"shape": SHAPE}, {"dtype": "float64"}, "for pipelines"),
        ({"shape": SHAPE}, {"checkpointing": True}, "for pipelines"),
        ({"shape": SHAPE}, {"prompt": "a cat"}, "takes no prompt"),
        ({"shape": SHAPE}, {"operator": "pool", "factor": 3}, "do not tile"),
    ],
)
def test_unsuitable_denoiser_or_parameter_is_refused(registered, parameters, message):
    register_denoiser(**registered)(gaussian)

    with pytest.raises(BadParameter, match=message):
        restore("gaussian", **parameters)


@pytest.mark.parametrize(
    ("parameters", "expected"),
    [({}, [None]), ({"prompt": "3"}, [[3, 3]]), ({"prompt": "3", "scale": 2.0}, [[3, 3], None])],
)
def test_conditional_denoiser_gets_the_prompt(parameters, expected):
    seen = []

    @register_denoiser(shape=SHAPE, condition="class")
    def conditional(x, sigma, classes):
        seen.append(None if classes is None else classes.tolist())
        return gaussian(x, sigma)

    restore("conditional", **parameters)

    assert seen == expected * 4
    assert restore("conditional", "zero_fill", **parameters)["nfe_forward"].max() == 0


@pytest.mark.parametrize("mode", [torch.no_grad, torch.inference_mode, torch.enable_grad])
def test_denoiser_without_gradients_is_refused_only_if_the_solver_takes_them(mode):
    layer = torch.nn.Conv2d(3, 3, 1)

    @register_denoiser(shape=SHAPE)
    def blocked(x, sigma):
        with mode():
            return layer(gaussian(x.detach(), sigma))

    assert np.isfinite(restore("blocked", "ddrm")["psnr"]).all()
    with pytest.raises(AdapterError, match="needs gradients through blocked"):
        restore("blocked", "dps")


@pytest.mark.parametrize("differentiate", [torch.func.jacrev, torch.func.jacfwd])
def test_solver_gets_the_jacobian_of_the_denoiser(differentiate):
    register_denoiser(shape=(1, 1, 1))(gaussian)
    model = PixelDenoiser(lookup("denoiser", "gaussian").target)
    alpha = model.schedule.alpha(300)

    slope = differentiate(model.eps)(torch.ones(1, 1, 1, 1), torch.tensor([300]))

    assert slope.item() == pytest.approx((1 - alpha) ** 0.5 / (alpha / 4 + 1 - alpha), rel=1e-4)


@pytest.mark.slow
def test_edited_denoiser_is_played_again(bandits, tmp_path):
    command = ["run", "inverse_problems", "--plugin", "mine.py", "--model", "mine", "--agents", "ddrm, box"]
    psnr = []
    for factor in ("4", "40"):
        (tmp_path / "mine.py").write_text(PLUGIN.replace("FACTOR", factor))
        result = bandits(*command, "--replications", 2, "--workers", 1, "--out", "run")
        assert result.code == 0, result.err
        psnr += list(load("run").summary(metric="psnr")["mean"])

    assert psnr[0] != psnr[1]
