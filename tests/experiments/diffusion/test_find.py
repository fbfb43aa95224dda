"""The trials that optimise initial noise, and the study ``find``. Networks are hardly trained, or tiny and random."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest
import torch
from neural_fixtures import no_models_but_in
from neural_models import noise

from bandits import load
from bandits.analysis.plots.trials.quality import draw_quality
from bandits.errors import BadParameter
from bandits.experiments.diffusion import find_study
from bandits.experiments.diffusion.noise_trials import METHODS, POLICIES, NoiseDigits, NoisePipeline
from bandits.neural.batch import Batch
from bandits.neural.methods.diffusion.models.data import load_digits
from bandits.neural.methods.diffusion.noise_search import policies, rewards
from bandits.neural.methods.diffusion.noise_search.rollouts import Rollouts
from bandits.neural.noise import Noise
from bandits.neural.trials.model_cache import ModelCache

CPU = torch.device("cpu")
MODELS = ModelCache(2**28)
SMALL = {"calls": 24, "samples": 4, "steps": 2}
pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded

REWARD_PLUGIN = """
from bandits.neural.methods.diffusion.noise_search.rewards import register_reward


@register_reward
def brightness(images):
    return images.mean((1, 2, 3))


@register_reward
def broken(images):
    return images.mean((1, 2, 3)) / 0 * 0
"""


@pytest.fixture(scope="module", autouse=True)
def weights(tmp_path_factory, in_brief):
    with no_models_but_in(tmp_path_factory.mktemp("cache")):
        yield


@pytest.fixture(scope="module")
def models(tmp_path_factory):
    """A folder with a tiny pipeline on pixels, and a tiny classifier of three classes."""
    import transformers
    from tiny_pipelines import diffusers, tiny_pixels

    folder = tmp_path_factory.mktemp("models")
    tiny_pixels(diffusers.DDIMScheduler(timestep_spacing="trailing")).save_pretrained(folder / "pixels")
    classes = {0: "cat, true cat", 1: "crane", 2: "crane"}
    config = transformers.ResNetConfig(embedding_size=4, hidden_sizes=[4], depths=[1], id2label=classes)
    transformers.ResNetForImageClassification(config).save_pretrained(folder / "classifier")
    transformers.ViTImageProcessor(size={"height": 16, "width": 16}).save_pretrained(folder / "classifier")
    return folder


@pytest.mark.slow
def test_classifier_rewards_images_on_the_gpu(models, gpu):
    trial = NoisePipeline(model=str(models / "pixels"), classifier=str(models / "classifier"), label="cat", steps=2)
    batch = Batch(1, [0], gpu)

    assert trial._reward_function(batch)(torch.zeros(2, 3, 8, 8, device=gpu)).device == gpu


def run_trial(trial, replications=(0,)):
    batch = Batch(1, replications, CPU, MODELS)
    trial.run(batch)
    return {metric: values for _, metric, values in batch.rows} | batch.tensors


class IdentitySampler(NoiseDigits):
    """The sampler changes nothing, and the reward is a function of the first pixel."""

    def rollouts(self, batch, replication, noise):
        self.last_rollouts = Rollouts(lambda z: z, lambda x: x[:, 0, 0, 0].sigmoid(), (1, 8, 8), noise)
        return self.last_rollouts


@pytest.mark.parametrize("method", METHODS)
def test_every_method_gets_the_same_calls_and_the_delivered_images_count(method):
    trial = IdentitySampler(method=method, **SMALL)

    metrics = run_trial(trial)

    all_rewards = trial.last_rollouts.rewards
    assert metrics["calls"] == len(all_rewards) == (4 if method == "none" else 24)
    delivered = sorted(all_rewards)[-4:] if method == "best_of_n" else all_rewards[-4:]
    assert metrics["reward"] == pytest.approx(np.mean(delivered))
    assert metrics["best_reward"] == max(all_rewards)


@pytest.mark.parametrize("method", ["find", "best_of_n"])
def test_replication_has_the_same_bits_in_any_batch(method):
    trial = NoiseDigits(method=method, training=0.001, **SMALL)

    together = run_trial(trial, [3, 4])

    assert together["reward"][0] != together["reward"][1]
    for name, alone in run_trial(trial, [4]).items():
        assert np.array_equal(alone[0], together[name][1]), name


def test_real_digits_have_a_diversity_of_1_and_images_without_reward_do_not_count():
    digits = load_digits()

    threes = digits.train[digits.train_labels == 3]
    images = torch.cat([threes, torch.ones(5, 1, 8, 8)])
    scores = (torch.arange(len(images)) < len(threes)).double()
    assert NoiseDigits().measure(13, images, scores) == pytest.approx({"diversity": 1, "distance": 0}, abs=1e-6)
    copies = threes[:1].expand(9, 1, 8, 8)
    assert NoiseDigits().measure(13, copies, torch.ones(9).double())["diversity"] == pytest.approx(0, abs=1e-6)


def test_all_policies_are_tuned_on_equally_many_candidates_and_on_another_seed():
    assert tuple(policies.METHODS) == POLICIES

    candidates = [spec.parameters for spec in find_study.TUNING.trials]
    for spec in find_study.EXPERIMENT.trials:
        chosen = spec.parameters
        if chosen["method"] in POLICIES:
            same_method = [
                candidate
                for candidate in candidates
                if (candidate["method"], candidate["calls"]) == (chosen["method"], chosen["calls"])
            ]
            assert len(same_method) == 8
            assert chosen in same_method

    assert find_study.TUNING.seed != find_study.EXPERIMENT.seed


@pytest.mark.slow
def test_study_judges_each_budget_and_draws_reward_and_diversity_against_calls(bandits, tmp_path):
    smaller = ("--replications", 2, "--set", "*.steps=1", "--set", "*.training=0.001", "--set", "*.group_size=250")

    result = bandits("run", "find", *smaller, "--backend", "serial", "--out", "run")

    assert result.code == 0, result.err
    assert f"Claim: {find_study.CLAIM}\nThis run: " in result.out
    assert all(f"In {metric} with 150 calls" in result.out for metric in ("reward", "diversity"))

    log = load(tmp_path / "run")
    panels = draw_quality(log).axes
    assert [axes.get_ylabel() for axes in panels] == ["reward (larger is better)", "diversity (larger is better)"]
    assert [label.get_text() for label in panels[1].get_xticklabels()] == ["150", "300", "600"]

    log.cells = [replace(cell, counts=()) for cell in log.cells]
    assert [axes.get_title() for axes in draw_quality(log).axes[:3]] == ["calls 150", "calls 300", "calls 600"]


@pytest.mark.slow
def test_sampler_and_reward_match_diffusers_and_transformers(models):
    import transformers
    from tiny_pipelines import diffusers

    trial = NoisePipeline(
        model=str(models / "pixels"), classifier=str(models / "classifier"), label="true cat", steps=4
    )
    rollouts = trial.rollouts(Batch(1, [0], CPU), 0, noise())

    reference = diffusers.DDIMPipeline.from_pretrained(models / "pixels")
    reference.scheduler.set_timesteps(4)
    z = torch.randn(12, 3, 8, 8, generator=torch.manual_seed(0))
    expected = z
    with torch.no_grad():
        for t in reference.scheduler.timesteps:
            eps = reference.unet(expected, t).sample
            expected = reference.scheduler.step(eps, t, expected, use_clipped_model_output=True).prev_sample
        images = rollouts.sampler(z)
        scores = rollouts.reward(images)

    assert torch.allclose(images, expected, atol=1e-3)
    photographs = reference.numpy_to_pil((images / 2 + 0.5).permute(0, 2, 3, 1).numpy())
    predictions = transformers.pipeline("image-classification", str(models / "classifier"), device="cpu")(photographs)
    cat_probabilities = [
        entry["score"] for prediction in predictions for entry in prediction if entry["label"] == "cat, true cat"
    ]
    assert scores.exp().tolist() == pytest.approx(cat_probabilities, abs=1e-5)


@pytest.mark.slow
def test_latent_pipeline_is_searched_in_latent_space(pipeline, monkeypatch):
    @rewards.register_reward
    def brightness(images):
        return images.mean((1, 2, 3))

    trial = NoisePipeline(model=str(pipeline), reward="brightness", prompt="abc", size=8, **SMALL)

    assert trial.rollouts(Batch(1, [0], CPU, MODELS), 0, Noise(0, [0])).prior.mean.shape == (4, 4, 4)
    assert run_trial(trial)["images"].shape == (1, 3, 18, 18), "a grid of four"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"label": "true cut"}, "label 'true cut' names 0 classes .* Did you mean 'true cat'"),
        ({"label": "crane"}, "label 'crane' names 2 classes"),
        ({"classifier": "pixels/unet"}, "'pixels/unet' is not an image classifier"),
        ({"classifier": "nobody/nothing"}, "run 'hf download nobody/nothing'"),
        ({"prompt": "a cat"}, "takes no prompt"),
    ],
)
def test_label_classifier_or_prompt_that_does_not_fit_is_rejected(models, monkeypatch, changes, message):
    monkeypatch.chdir(models)

    with pytest.raises(BadParameter, match=message):
        NoisePipeline(**{"model": "pixels", "classifier": "classifier", "label": "cat"} | changes).check()


@pytest.mark.slow
def test_plug_in_gives_the_reward_and_a_bad_one_fails_the_run(bandits, plugin, models, tmp_path, monkeypatch):
    command = ("run", "find", "--model", models / "pixels", "--plugin", plugin(REWARD_PLUGIN), "--backend", "serial")

    result = bandits(*command, "--set", "*.reward=brightness", "--set", "*.steps=1", "--out", "run")

    assert result.code == 0, result.err
    assert load(tmp_path / "run").to_pandas("calls")["value"].tolist() == [24] * 8

    result = bandits(*command, "--set", "*.reward=broken", "--set", "*.steps=1", "--out", "broken")
    assert result.code != 0
    assert "the reward is nan for 10 of 10 samples: return a finite number" in result.err
    assert "Traceback" not in result.err
