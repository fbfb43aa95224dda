"""The first example of docs/diffusion.md, and the samplers' steps, with the real DDPM of CIFAR-10."""

from __future__ import annotations

import re

import numpy as np
import pytest
import snippets
import torch
from neural_models import Drawn, noise
from tiny_pipelines import diffusers

from bandits import load, trial
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.methods.diffusion.models.sampler import Diffusion
from bandits.neural.pipelines.pixels import PixelDiffusion

DDPM = "google/ddpm-cifar10-32"
PAGE = snippets.ROOT / "docs/diffusion.md"
METHODS = ("zero_fill", "tikhonov", "ddrm")


def test_default_run_reproduces_the_psnr_table_of_the_guide(fetch, bandits, tmp_path):
    fetch(DDPM)
    download, command, *_ = snippets.blocks(PAGE)[0].text.splitlines()
    assert download == f"hf download {DDPM}"
    assert command == f"bandits run inverse_problems --model {DDPM} --out results/ddpm --report"

    result = bandits(*command.split()[1:])

    assert result.code == 0, result.err
    log = load(tmp_path / "results/ddpm")
    psnr = {
        (facts.parameters["operator"], facts.parameters["method"]): log.values(facts, "psnr")[2] for facts in log.trials
    }
    gains = psnr["random", "ddrm"] - psnr["random", "zero_fill"]
    assert len(gains) == 10
    assert gains.mean() - 2.262 * gains.std(ddof=1) / np.sqrt(10) > 2.5, "the lower end of Student's 95 % interval"
    assert gains.mean() > 3
    assert (psnr["random", "ddrm"] - psnr["random", "tikhonov"]).mean() > -1, "as good as interpolation"

    table = re.findall(r"^\| `(\w+)`[^|]*\| ([\d.]+) \| ([\d.]+) \| ([\d.]+) \|", PAGE.read_text(), flags=re.M)
    assert len(table) == 5
    for operator, *means in table:
        assert [psnr[operator, method].mean() for method in METHODS] == pytest.approx(list(map(float, means)), abs=0.1)


@pytest.mark.parametrize(
    ("method", "options"), [("ddrm", {"eta": 1.0, "spacing": "quadratic"}), ("dps", {"eta_d": 1.0, "omega": 0.5})]
)
def test_denoiser_of_the_guide_restores_like_its_pipeline(fetch, method, options):
    """A denoiser's noise levels have the pipeline's extremes, and differ by less than 1 % between them."""
    fetch(DDPM)
    (example,) = (block.text for block in snippets.blocks(PAGE) if "def my_ddpm" in block.text)
    exec(example, {"__name__": "my_phase"})

    psnr = []
    for model in (DDPM, "my_ddpm"):
        spec = trial("restore_photographs", method=method, operator="random", options=options, steps=20, model=model)
        batch = Batch(4, [0, 1], torch.device("cpu"))
        spec.build().run(batch)
        psnr += [values for _, metric, values in batch.rows if metric == "psnr"]

    print(psnr)
    assert psnr[1] == pytest.approx(psnr[0], abs=0.02)


@pytest.mark.parametrize("t", [999, 500, 20, 0])
def test_ancestral_step_matches_diffusers_with_the_posterior_variance(fetch, t):
    """This is the step of DPS and MCG before guidance: schedule, clipping and variance."""
    model = PixelDiffusion.load(fetch(DDPM))
    scheduler = diffusers.DDPMScheduler.from_config(model.pipeline.scheduler.config, variance_type="fixed_small")
    z = scheduler.add_noise(load_photographs([2], 32), noise(0).normal(3, 32, 32).float(), torch.tensor([t]))
    expected = scheduler.step(model.unet(z, t).sample, t, z, generator=torch.manual_seed(1)).prev_sample
    step_noise = torch.randn(z.shape, generator=torch.manual_seed(1))

    ours = Diffusion(model, model.schedule, Drawn(step_noise), steps=1000, eta_d=1.0, clip=True)
    eps, clean = ours.denoise(z, t)

    assert torch.allclose(ours.step(clean, eps, t, t - 1), expected, atol=1e-3)


def test_network_predicts_the_noise_added_to_loaded_photographs(fetch):
    model = PixelDiffusion.load(fetch(DDPM))
    truth = load_photographs(range(4), 32)
    assert model.image_shape == (3, 32, 32)

    alpha = model.schedule.alpha(100)
    added = noise(0, 1, 2, 3).normal(3, 32, 32).float()
    noised = alpha**0.5 * truth + (1 - alpha) ** 0.5 * added
    predicted = model.eps(noised, torch.full((4,), 100))

    assert (predicted - added).square().mean() < 0.15, "predicting zero has an error of 1"
