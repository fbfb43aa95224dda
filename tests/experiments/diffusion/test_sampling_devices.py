"""Judges and text encoders of the study ``sampling`` compute on the trial's GPU, and leave the GPU afterwards."""

import numpy as np
import pytest
import torch
import transformers
from tiny_pipelines import save_pipeline, tiny, tiny_xl

from bandits import trial
from bandits.neural.batch import Batch
from bandits.neural.pipelines.offloading import encode_texts
from bandits.neural.pipelines.stable_diffusion_xl import StableDiffusionXL
from bandits.neural.plugins import register_denoiser, register_sampler


def measure(device, **parameters):
    spec = trial("sample_pipeline", samples=4, evaluations=2, fine=0, **parameters)
    batch = Batch(1, [1], torch.device(device), parameters=spec.declared)
    spec.build().run(batch)
    return {metric: values[0] for _, metric, values in batch.rows}


def test_judge_computes_the_same_kid_on_the_gpu(gpu, tmp_path):
    @register_denoiser(shape=(3, 4, 4))
    def grey(x, sigma):
        return x * (0.1 / (0.1 + sigma**2))[:, None, None, None]

    def record(module, inputs):
        if isinstance(module, torch.nn.MaxPool2d):
            devices.append(inputs[0].device.type)
        weights.extend(module.parameters())

    torch.manual_seed(0)
    config = transformers.ResNetConfig(embedding_size=8, hidden_sizes=[8], depths=[1])
    transformers.ResNetModel(config).save_pretrained(tmp_path)
    transformers.ViTImageProcessor(do_resize=False).save_pretrained(tmp_path)
    np.save(tmp_path / "real.npy", np.random.default_rng(0).integers(0, 256, (9, 3, 4, 4), np.uint8))
    task = {"model": "grey", "judge": str(tmp_path), "images": str(tmp_path / "real.npy")}
    devices, weights = [], []

    with torch.nn.modules.module.register_module_forward_pre_hook(record):
        kid = measure(gpu, **task)["kid"]

    assert devices == ["cuda", "cuda"], "the real images, and the samples"
    assert {weight.device.type for weight in weights} == {"cpu"}
    assert kid == pytest.approx(measure("cpu", **task)["kid"], rel=0.01)


@pytest.mark.parametrize(("make", "n_encoders"), [(tiny, 1), pytest.param(tiny_xl, 2, marks=pytest.mark.slow)])
def test_text_encoder_visits_the_gpu_once_before_the_sampling(make, n_encoders, gpu, tmp_path, monkeypatch):
    visitors = []

    def move(module, *target):
        before = module.device.type
        torch.nn.Module.to(module, *target)
        if (before, module.device.type) == ("cpu", "cuda"):
            visitors.append(module)
        return module

    @register_sampler(setup=lambda network, z, noise: None)
    def idle(network, z, noise, *, calls):
        network.log("waiting", sum(encoder.device.type == "cpu" for encoder in visitors))
        return z

    model = str(save_pipeline(tmp_path / "model", make))
    monkeypatch.setattr(transformers.CLIPPreTrainedModel, "to", move)

    metrics = measure(gpu, model=model, method="idle", judge="", prompts=list("abcdef"))

    assert metrics["waiting"] == len(visitors) == n_encoders


@pytest.mark.slow
def test_text_encoders_that_do_not_fit_together_take_turns(stand_in, tmp_path):
    pipeline = StableDiffusionXL.load(save_pipeline(tmp_path / "model", tiny_xl), device="cuda")
    expected = {text: pipeline.prompt(text).words.cpu() for text in ("a", "b c")}
    together = encode_texts(pipeline.prompt, list(expected))

    def refuse_second(*_):
        if pipeline.pipeline.text_encoder.device.type == "cuda":
            raise torch.OutOfMemoryError

    pipeline.pipeline.text_encoder_2.register_forward_pre_hook(refuse_second)
    in_turn = encode_texts(pipeline.prompt, list(expected))

    for text, words in expected.items():
        assert torch.equal(together[text].words.cpu(), words)
        assert torch.equal(in_turn[text].words.cpu(), words)
