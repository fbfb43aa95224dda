"""Results that leave a run: full-size images, weights, and the pooled perplexity."""

import math

import numpy as np
import pytest
import snippets
import torch
from safetensors.torch import load_file
from tiny_pipelines import tiny_pixels

from bandits import NeuralExperiment, load, register_trial, trial
from bandits.analysis.results.trials.perplexity import linearise_perplexity
from bandits.neural.batch import Batch
from bandits.neural.images import load_image
from bandits.neural.methods.diffusion.inverse.image_metrics import psnr
from bandits.neural.methods.language.learning import load_language_model
from bandits.runs import start

pytestmark = pytest.mark.usefixtures("no_workers", "unmeasured")


def test_linearised_perplexities_have_the_pooled_mean():
    assert linearise_perplexity(np.array([2.0, 32.0]), np.array([30.0, 10.0])).mean() == pytest.approx(4)


@pytest.mark.slow
def test_tables_pool_the_perplexity_over_tokens(tmp_path):
    @register_trial("passages")
    class Passages:
        at_once = 3

        def run(self, batch):
            batch.log(0, "perplexity", np.array([2.0, 16.0, 128.0]))
            batch.log(0, "perplexity_tokens", np.array([50, 30, 10]))

    start(NeuralExperiment(name="text", trials=[trial("passages")], replications=3), out=tmp_path / "run")
    (row,) = load(tmp_path / "run").summary(metric="perplexity").to_dict("records")

    bits = (50 * 1 + 30 * 4 + 10 * 7) / 90
    standard_error = math.hypot(50 * (1 - bits), 30 * (4 - bits), 10 * (7 - bits)) / 30 / math.sqrt(2 * 3)  # of a ratio
    assert (row["mean"], row["median"]) == pytest.approx((2**bits, 16))
    assert row["high"] == pytest.approx(2**bits * (1 + 4.3027 * math.log(2) * standard_error), rel=1e-4)


@pytest.mark.slow
def test_kept_images_have_full_size_and_the_logged_quality(bandits, tmp_path):
    tiny_pixels().save_pretrained(tmp_path / "model")
    command = ["run", "inverse_problems", "--model", "model", "--agents", "zero_fill, box", "--backend", "serial"]
    command += ["--replications", 4, "--keep", 3, "--out", "run"]

    bandits(*command, "--set", "*.size=16")
    result = bandits(*command, "--set", "*.size=320")

    assert "run/files/" in result.out, result.err
    folders = sorted(tmp_path.glob("run/files/*/*"))
    assert [folder.name for folder in folders] == ["0", "1", "2"], "the replaced trial has left no files"
    for folder, logged in zip(folders, load("run").to_pandas("psnr")["value"], strict=False):
        restored, truth = load_image(folder / "restored.png"), load_image(folder / "truth.png")
        assert restored.shape == (1, 3, 320, 320)
        assert psnr(restored, truth).item() == pytest.approx(logged, abs=0.03)  # the file has 8 bits


@pytest.mark.slow
def test_plain_peft_reproduces_the_logged_accuracy(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "text").mkdir()
    words = np.random.default_rng(0).integers(0, 40, (6, 2000)) + 12 * np.arange(6)[:, None]
    for topic, numbers in enumerate(words):
        (tmp_path / f"text/{topic}.txt").write_text(" ".join(f"w{number}" for number in numbers))
    sizes = {"readers": 2, "retraining": 8, "new": 2, "steps": 20, "rates": [0.01], "retraining_rates": [0.001]}
    spec = trial("meta_lora_text", method="lora_ml", text="text", tune=False, **sizes)
    start(NeuralExperiment(name="lora", trials=[spec], replications=1), out="results/lora")
    (example,) = [b for b in snippets.blocks(snippets.ROOT / "docs/language-models.md") if "user_*" in b.text]

    exec(example.text, {})

    (logged,) = load("results/lora").to_pandas("accuracy")["value"]
    assert 0.55 < logged < 1
    assert float(capsys.readouterr().out.split()[-1]) == pytest.approx(logged)


@pytest.mark.parametrize("method", ["adlm", "autoregressive"])
def test_saved_language_model_is_the_trained_network(method, monkeypatch):
    from bandits.neural.methods.language import learning

    logits = []

    def record(method, nets, test, masks):
        logits.append(nets[1](test[1]))
        return torch.zeros(3)

    monkeypatch.setattr(learning, "evaluate_nll", record)
    batch = Batch(1, [4, 5, 6], torch.device("cpu"), n_kept=6)
    trial("language_model", method=method, steps=2, texts=4, width=8, length=4).build().run(batch)

    test = load_file(batch.folder(5) / "test.safetensors")["input_ids"]
    torch.testing.assert_close(load_language_model(batch.folder(5))(test), logits[0])
    assert not list(batch.folder(6).iterdir())
