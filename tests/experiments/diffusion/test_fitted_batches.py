"""On a GPU, a batch follows from the sizes of the images, the model and the GPU. Each image keeps its result."""

from pathlib import Path

import numpy as np
import pytest
import torch
import transformers
from stand_in_cuda import strict_cuda
from tiny_pipelines import save_pipeline, tiny, tiny_pixels

from bandits import NeuralExperiment, trial
from bandits.neural.methods.diffusion.samplers import load_schedulers
from bandits.neural.pipelines.batch_sizes import _read_unet_side, count_images
from bandits.neural.pipelines.pretrained import examine
from bandits.neural.plugins import register_sampler
from bandits.neural.trials.cells import TrialCell
from bandits.neural.trials.job import TOLERANCE, TrialJob
from bandits.neural.trials.model_cache import forget_models
from bandits.scheduler.replay import compare_rows

H200 = 140 * 2**30
SMALL_CARD = 16 * 2**30


@pytest.fixture(scope="module")
def pixels(tmp_path_factory):
    tiny_pixels().save_pretrained(folder := tmp_path_factory.mktemp("pixels"))
    return str(folder)


@pytest.fixture(scope="module")
def latents(tmp_path_factory):
    return str(save_pipeline(tmp_path_factory.mktemp("latents"), tiny))


@pytest.fixture(autouse=True)
def no_cached_models():
    yield
    forget_models()


def restoration(model, **more):
    return trial("restore_photographs", model=model, method="dps", steps=2, **more)


def sampling(model, **more):
    return trial("sample_pipeline", **{"model": model, "evaluations": 4, "fine": 5, "judge": "", **more})


def choose(spec, card, taken=0, device="cuda", gpus=1.0, **options):
    with strict_cuda(memory=card) as cuda:
        cuda.taken = taken
        return TrialJob(TrialCell(spec, 1, 1000), device, gpus, **options).choose_batch_size()


def test_batch_follows_from_the_images_and_the_total_memory(pixels):
    small, large = restoration(pixels, size=32), restoration(pixels, size=512)

    assert choose(small, H200) == choose(small, H200, taken=H200 - 2**30) == 128
    assert choose(small, 4 * 2**30) == choose(small, SMALL_CARD, gpus=0.25) == 16
    assert choose(small, H200, gpus=1 / 64, may_share=True) == 128
    assert (choose(large, H200), choose(large, SMALL_CARD)) == (4, 2)
    assert choose(small, H200, device="cpu") == 2
    assert choose(small, H200, batch=3) == 3


def test_large_model_leaves_room_for_fewer_images():
    assert [count_images(SMALL_CARD, 64, size * 10**9) for size in (0, 8, 20)] == [16, 8, 1]


@pytest.mark.parametrize("name", ["edit_photographs", "style_photographs"])
def test_edits_and_styles_take_batches_only_on_a_large_card(name, pixels):
    spec = trial(name, model=pixels, size=512)

    assert (choose(spec, H200), choose(spec, SMALL_CARD)) == (4, 1)


def test_side_in_the_settings_is_that_of_the_loaded_pipeline(pixels, latents):
    for model in (pixels, latents):
        assert _read_unet_side(Path(model)) == examine(model).side


def test_sampling_joins_replications_only_for_samplers_whose_images_cannot_interact(pixels):
    @register_sampler
    def centred(network, z, noise, *, calls):
        return z - z.mean(0)

    assert choose(sampling(pixels, size=32), H200) == 256 // 16
    assert choose(sampling(pixels, size=32, samples=1000), H200) == 1
    assert choose(sampling(pixels, size=512), SMALL_CARD) == 1
    assert choose(sampling(pixels, size=32), H200, device="cpu") == 1
    assert choose(sampling(pixels, size=32, method="centred"), H200, batch=4) == 1


@pytest.mark.slow
def test_tasks_are_cut_at_the_batch_of_the_gpu_which_is_halved_if_another_program_has_the_memory(pixels):
    job = TrialJob(TrialCell(restoration(pixels, sigma_y=0.0123), 1, 16), "cuda", 1.0)

    with strict_cuda(memory=2**27) as cuda:
        assert job.estimate().grain == 8
        assert job.run(0, 16).facts["batches"] == [[0, 8], [8, 8]]
        cuda.taken = cuda.memory - int(0.8 * cuda.peak[0])
        assert job.run(0, 8).facts["batches"] == [[0, 4], [4, 4]]


def assert_same_in_any_batch(spec):
    alone, together = (TrialJob(TrialCell(spec, 1, 4, keep=4), batch=size).run(1, 3) for size in (1, 4))

    assert together.facts["batches"] == [[1, 3]]
    assert compare_rows(alone.rows, together.rows, TOLERANCE).same
    names = ["replication", "name", "shape"]
    assert together.tensors.select(names).equals(alone.tensors.select(names))
    images = [np.concatenate(output.tensors["values"].drop_null().to_pylist()) for output in (alone, together)]
    np.testing.assert_allclose(*images, atol=1.01 / 127.5)  # a pixel may round to the next of 256 levels


def test_restored_image_is_the_same_in_any_batch(pixels):
    assert_same_in_any_batch(restoration(pixels, options={"eta_d": 1.0}))


@pytest.mark.parametrize("method", ["ddpm", "unipc"])
def test_sample_is_the_same_in_any_batch(method, pixels):
    assert_same_in_any_batch(sampling(pixels, method=method, samples=4))


def test_control_without_any_metric_is_left_out(pixels):
    study = NeuralExperiment(
        name="study", trials=[sampling(pixels, method=name) for name in ("converged", "ddim")], replications=1
    )

    with pytest.warns(UserWarning, match="without a judge"):
        (cell,), (left_out,) = study.plan()

    assert cell.trial.parameters["method"] == "ddim"
    assert "nothing to measure" in left_out.reason


@pytest.mark.parametrize(
    ("method", "has_real_images"), [("classifier_free", False), pytest.param("converged", True, marks=pytest.mark.slow)]
)
def test_prompts_kid_and_files_stay_with_their_replication(method, has_real_images, latents, tmp_path):
    torch.manual_seed(0)
    config = transformers.ResNetConfig(embedding_size=8, hidden_sizes=[8], depths=[1])
    transformers.ResNetModel(config).save_pretrained(tmp_path)
    transformers.ViTImageProcessor(do_resize=False).save_pretrained(tmp_path)
    np.save(tmp_path / "real.npy", np.random.default_rng(0).integers(0, 256, (9, 3, 16, 16), np.uint8))
    task = {"judge": str(tmp_path), "images": str(tmp_path / "real.npy") if has_real_images else ""}

    assert_same_in_any_batch(
        sampling(latents, method=method, samples=4, prompts=list("abcde"), keep_samples=True, **task)
    )


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")
def test_every_scheduler_that_joins_replications_gives_each_its_own_samples(pixels):
    specs = [sampling(pixels, method=name, samples=4, evaluations=20, fine=0) for name in load_schedulers()]

    for spec in (spec for spec in specs if TrialCell(spec, 1, 1).takes_batches):
        assert_same_in_any_batch(spec)


def test_gpu_samples_replications_together_with_the_noise_of_the_cpu(gpu, pixels):
    cell = TrialCell(sampling(pixels, method="ddpm", samples=4), 1, 2, keep=2)

    on_cpu, on_gpu = TrialJob(cell).run(0, 2), TrialJob(cell, "cuda", 1.0).run(0, 2)

    assert (on_cpu.facts["batches"], on_gpu.facts["batches"]) == ([[0, 1], [1, 1]], [[0, 2]])
    images = [np.concatenate(output.tensors["values"].drop_null().to_pylist()) for output in (on_cpu, on_gpu)]
    np.testing.assert_allclose(*images, atol=1.01 / 127.5)
