"""The trial that restores photographs with a pre-trained pipeline: its models, batches, images, weights and operators.

Pipelines are tiny random ones of the real classes. With a folder of a real one in BANDITS_STABLE_DIFFUSION a published
example of each method runs on it, too: that takes minutes on a GPU.
"""

from __future__ import annotations

import os
from importlib.resources import files
from importlib.util import find_spec
from unittest import mock

import numpy as np
import pytest
import torch
from neural_models import noise
from tiny_pipelines import diffusers

from bandits import trial
from bandits.errors import UsageError
from bandits.experiments.diffusion.photographs import (
    LATENT,
    RestorePhotographs,
    declare_photograph_trial,
    get_loss_weights,
)
from bandits.experiments.diffusion.psld_study import EXPERIMENT as PSLD
from bandits.experiments.diffusion.stsl_study import EXPERIMENT as STSL
from bandits.neural.batch import Batch
from bandits.neural.experiment import TrialCell
from bandits.neural.methods.diffusion.inverse import degradations, restoration
from bandits.neural.methods.diffusion.inverse.restoration import photograph_operator
from bandits.neural.methods.diffusion.models.data import PHOTOGRAPHS, photographs
from bandits.neural.methods.diffusion.models.own_images import load_photographs
from bandits.neural.pipelines import pretrained
from bandits.neural.pipelines.stable_diffusion import StableDiffusion
from bandits.neural.trials.job import TrialJob
from bandits.neural.trials.model_cache import ModelCache

MODELS = ModelCache(2**28)
REAL = os.environ.get("BANDITS_STABLE_DIFFUSION")
pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


def restore_images(trial_, replications):
    """Images that a trial restores, before they are made small for the report."""
    runs = []
    restore = restoration.restore

    def record_restore(*arguments, **parameters):
        runs.append(restore(*arguments, **parameters))
        return runs[-1]

    with mock.patch.object(restoration, "restore", record_restore):
        trial_.run(Batch(1, replications, torch.device("cpu"), MODELS))
    return runs[0].x


@pytest.mark.slow
@pytest.mark.parametrize("method", LATENT)
def test_restored_image_does_not_depend_on_the_batch(pipeline, method):
    """STSL starts from noise: its inversion through a random network takes rounding to about 2e-5."""
    options = {"start_from": "gaussian"} if method.startswith("stsl") else {}
    options |= {"inner": 2} if method == "stsl" else {}
    restorer = RestorePhotographs(model=str(pipeline), method=method, operator="motion_blur", steps=2, options=options)
    together = restore_images(restorer, [4, 5, 6])

    assert together.shape == (3, 3, 16, 16)
    alone = restore_images(restorer, [5])
    assert float((together[1] - alone[0]).abs().max()) < 1e-5 * max(1.0, float(alone.abs().max()))


@pytest.mark.slow
@pytest.mark.parametrize("method", ["psld", "stsl"])
def test_in_float64_the_batch_does_not_matter_wherever_a_method_starts(pipeline, method):
    restorer = RestorePhotographs(model=str(pipeline), method=method, operator="motion_blur", steps=2, dtype="float64")
    together = restore_images(restorer, range(3))

    assert together.dtype == torch.float64
    assert float((together[2] - restore_images(restorer, [2])[0]).abs().max()) < 1e-9


@pytest.mark.slow
def test_final_alpha_offset_and_empty_prompt_come_from_the_pipeline(pipeline, monkeypatch):
    received = {}

    def spy(method, operator, y, noise, schedule, **parameters):
        received.update(parameters, schedule=schedule)
        return restore(method, operator, y, noise, schedule, **parameters)

    restore = restoration.restore
    monkeypatch.setattr(restoration, "restore", spy)
    batch = Batch(1, [0], torch.device("cpu"))
    RestorePhotographs(model=str(pipeline), steps=5, prompt="abc", scale=3.0).run(batch)

    adapter = StableDiffusion.load(pipeline)

    assert received["schedule"].final_alpha == adapter.schedule.final_alpha < 1
    assert received["offset"] == 1
    assert torch.equal(received["cond"], adapter.prompt("abc"))
    assert torch.equal(received["uncond"], adapter.prompt(""))
    assert received["scale"] == 3.0


def test_offset_is_dropped_if_every_timestep_is_used(pipeline):
    """With an offset of 1, diffusers asks for the index 1000, which does not exist."""
    adapter = StableDiffusion.load(pipeline)
    scheduler = diffusers.DDIMScheduler.from_config(adapter.pipeline.scheduler.config)
    scheduler.set_timesteps(1000)

    assert int(scheduler.timesteps[0]) == 1000
    assert [adapter.first(steps) for steps in (5, 50, 999, 1000)] == [1, 1, 1, 0]

    times = adapter.schedule.steps(1000, adapter.first(1000))
    assert (times[0], times[-1]) == ((999, 998), (0, -1))


@pytest.mark.slow
@pytest.mark.parametrize("changes", [{"dtype": "bfloat16"}, {"dtype": "float64"}, {"checkpointing": True}])
def test_number_format_and_checkpointing_change_little(pipeline, changes):
    parameters = {"model": str(pipeline), "operator": "box", "steps": 3}
    plain = restore_images(RestorePhotographs(**parameters), [0])
    other = restore_images(RestorePhotographs(**parameters, **changes), [0])
    tolerance = 0.2 if changes.get("dtype") == "bfloat16" else 1e-5

    assert float((plain - other).abs().max()) < tolerance * float(plain.abs().max())
    assert ("dtype" in changes) is not torch.equal(plain, other)


@pytest.mark.slow
def test_batch_that_does_not_fit_is_halved(pipeline, monkeypatch):
    def restore_at_most_one(method, operator, y, *rest, restore=restoration.restore, **parameters):
        if len(y) > 1:
            raise torch.cuda.OutOfMemoryError("CUDA out of memory")
        return restore(method, operator, y, *rest, **parameters)

    cell = TrialCell(trial("restore_photographs", model=str(pipeline), steps=2, operator="box"), 0, 4)
    expected = TrialJob(cell, batch=1).run(0, 4)
    monkeypatch.setattr(restoration, "restore", restore_at_most_one)

    output = TrialJob(cell).run(0, 4)

    (note,) = output.list_notes()
    assert cell.label in note
    assert "out of memory with 2" in note
    assert output.rows.equals(expected.rows)


def test_pictures_for_the_report_are_small_and_coarse(pipeline):
    x = noise(0, 1).uniform(3, 512, 512) * 4 - 2
    small = RestorePhotographs(model=str(pipeline)).picture(x)

    assert small.shape == (2, 3, 256, 256)
    assert small.abs().max() <= 1
    assert len(((small + 1) * 127.5).unique()) <= 256
    assert torch.allclose(small[0, 0, 0, 0], x[0, 0, :2, :2].mean().clamp(-1, 1), atol=1 / 255)


def test_one_line_says_that_a_large_pipeline_is_slow_on_the_cpu(pipeline):
    from bandits.scheduler.settings import Settings

    declared = PSLD.with_model(str(pipeline))

    assert pretrained.describe_cpu_slowness(declared.trials, Settings()) is None
    large = declared.override("*.size", 512)
    assert "images of 512 pixels on the CPU" in pretrained.describe_cpu_slowness(large.trials, Settings(device="cpu"))


# --- photographs, weights and operators ---


def test_photographs_lie_inside_the_packages_and_are_cut_from_the_middle():
    from PIL import Image

    images = load_photographs(range(len(PHOTOGRAPHS)), 32)

    assert images.shape == (10, 3, 32, 32)
    assert -1 <= float(images.min()) < -0.8
    assert 0.8 < float(images.max()) <= 1
    assert len({image.numpy().tobytes() for image in images}) == 10

    coffee = np.array(Image.open(files("skimage") / "data/coffee.png"))  # 400 x 600
    number = PHOTOGRAPHS.index(("skimage", "data/coffee.png"))
    whole = ((load_photographs([number], 400)[0] + 1) * 127.5).round().byte().permute(1, 2, 0).numpy()
    assert np.array_equal(whole, coffee[:, 100:500])


def test_missing_photograph_names_the_package_to_install(monkeypatch):
    photographs.cache_clear()  # another test may have found them
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None if name == "skimage" else find_spec(name))

    with pytest.raises(UsageError, match=r'needs the package scikit-image: pip install .*\[neural\]"'):
        load_photographs([PHOTOGRAPHS.index(("skimage", "data/coffee.png"))], 32)


def test_box_loss_weights_match_the_authors_code():
    assert get_loss_weights("psld", "box") == {"omega": 0.1, "gamma": 0.01}
    assert get_loss_weights("latent_dps", "box") == {"omega": 0.1}
    assert get_loss_weights("psld", "random") == {}
    assert get_loss_weights("stsl", "box") == {}
    assert get_loss_weights("zero_fill", "box") == {}

    overridden = declare_photograph_trial("psld", "box", 10, options={"gamma": 0.5})
    assert overridden.given["options"] == {"omega": 0.1, "gamma": 0.5}


@pytest.mark.parametrize(("side", "size"), [(512, 121), (256, 61), (768, 183), (16, 5)])
def test_kernels_have_the_sizes_of_the_authors_code(side, size, monkeypatch):
    kernels = []
    monkeypatch.setattr(degradations, "Blur", lambda kernel, shape: kernels.append(kernel))

    for name in ("gaussian_blur", "motion_blur"):
        photograph_operator(name, (3, side, side), noise(0))

    assert [kernel.shape for kernel in kernels] == [(1, size, size)] * 2
    offsets = torch.arange(size) - size // 2
    if side > 16:  # there the kernel is cut off before its tails end
        kernel_sd = float((kernels[0][0].sum(1) * offsets**2).sum().sqrt())
        assert kernel_sd == pytest.approx(3.0, rel=1e-3)
    assert photograph_operator("pool", (3, side, side), noise(0), 4).out_shape == (3, side // 4, side // 4)


def test_pipeline_experiments_have_full_and_smoke_sizes(pipeline):
    for experiment in (PSLD, STSL):
        declared = experiment.with_model(str(pipeline))
        full = declared.cells()
        small = declared.smoked().cells()
        assert len(full) == len(small) >= 10
        assert max(cell.trial.parameters["steps"] for cell in full) == 1000
        assert max(cell.trial.parameters["steps"] for cell in small) <= 3
        assert {cell.gpus for cell in full} == {1.0}


# --- a real pipeline, where there is one ---


@pytest.mark.skipif(not REAL, reason="BANDITS_STABLE_DIFFUSION names no folder of a real pipeline")
@pytest.mark.parametrize(("method", "operator", "steps"), [("psld", "box", 1000), ("stsl", "pool", 50)])
def test_psnr_on_a_real_pipeline_lies_between_zero_fill_and_the_codec_ceiling(method, operator, steps):
    """A published example of each method, with the published loss weights, on one photograph."""
    device = torch.device("cuda" if torch.cuda.is_available() else "cpu")
    by_method = {}

    for name in (method, "codec_ceiling", "zero_fill"):
        parameters = {"options": get_loss_weights(name, operator), "factor": 8}
        batch = Batch(1, [0], device)
        RestorePhotographs(method=name, operator=operator, steps=steps, model=REAL, **parameters).run(batch)
        by_method[name] = {metric: float(value[0]) for _, metric, value in batch.rows}

    assert by_method["zero_fill"]["psnr"] < by_method[method]["psnr"] < by_method["codec_ceiling"]["psnr"]
