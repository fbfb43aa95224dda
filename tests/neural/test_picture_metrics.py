"""Kernel inception distance (KID) of the images that a run kept."""

from __future__ import annotations

import json

import numpy as np
import pytest
import torch
import transformers
from PIL import Image

from bandits import load
from bandits.neural.picture_metrics import kid_parts

STUDY = """
from bandits import NeuralExperiment, trial

methods = [trial("restore_mixture", method=name, steps=1, chains=2) for name in ("zero_fill", "exact")]
EXPERIMENT = NeuralExperiment(name="kept", trials=methods, replications=6)
"""
pytestmark = pytest.mark.usefixtures("offline")  # nothing is downloaded


def compute_reference_kid(x, y):
    """Return the unbiased squared MMD under the cubic polynomial kernel."""

    def k(a, b):
        return (sum(a * b) / len(a) + 1) ** 3

    pairs = [(i, j) for i in range(len(x)) for j in range(len(x)) if i != j]
    return np.mean([k(x[i], x[j]) + k(y[i], y[j]) - k(x[i], y[j]) - k(x[j], y[i]) for i, j in pairs])


def test_kid_parts_are_jackknife_pseudo_values():
    rng = np.random.default_rng(0)
    x = rng.normal(size=(6, 3))
    y = rng.normal(0.5, size=(6, 3))

    parts = kid_parts(x, y)
    kid = compute_reference_kid(x, y)

    assert parts.mean() == pytest.approx(kid)

    left_out = [compute_reference_kid(np.delete(x, i, 0), np.delete(y, i, 0)) for i in range(6)]
    assert parts == pytest.approx(6 * kid - 5 * np.array(left_out))


@pytest.fixture(scope="module")
def folder_with_run(shared):
    """A run that kept five pictures of each trial, and a tiny image model."""
    with shared() as here:
        file = here.plugin(STUDY)
        ran = here.bandits("run", file, "--replications", 6, "--keep", 5, "--backend", "serial", "--out", "run")
        assert ran.code == 0, ran.err
        folder = here.path

    torch.manual_seed(0)
    sizes = {"hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 1, "image_size": 14, "patch_size": 7}
    transformers.Dinov2Model(transformers.Dinov2Config(**sizes)).save_pretrained(folder / "model")
    size = {"height": 14, "width": 14}
    transformers.ViTImageProcessor(size=size).save_pretrained(folder / "model")
    return folder


def test_judge_option_reports_kid_on_image_model_features(bandits, folder_with_run):
    result = bandits("show", folder_with_run / "run", "--judge", folder_with_run / "model", "--json")
    assert result.code == 0, result.err

    rows = {row["trial"]: row for row in json.loads(result.out)}
    model = transformers.Dinov2Model.from_pretrained(folder_with_run / "model")

    def extract_features(pictures):  # 8 x 8 grey pixels in [-1, 1]
        levels = [np.clip(np.rint((image[0] + 1) * 127.5), 0, 255).astype(np.uint8) for image in pictures.values()]
        resized = [np.asarray(Image.fromarray(image).resize((14, 14), Image.Resampling.BILINEAR)) for image in levels]
        x = torch.tensor(np.stack(resized), dtype=torch.float32)[:, None].expand(-1, 3, -1, -1) / 127.5 - 1
        return model(x).pooler_output.detach().double().numpy()

    log = load(folder_with_run / "run")
    for facts in log.trials:
        row = rows[facts.trial]
        pictures = log.kept(facts)
        assert (row["metric"], row["pictures"], len(pictures["restored"])) == ("kid", 5, 5)
        assert row["low"] < row["mean"] < row["high"]
        expected = compute_reference_kid(extract_features(pictures["restored"]), extract_features(pictures["truth"]))
        assert row["mean"] == pytest.approx(expected, rel=1e-3)

    assert "95 % interval" in bandits("show", folder_with_run / "run", "--judge", folder_with_run / "model").out


@pytest.mark.parametrize(
    ("judge", "message"), [("nowhere", "no pre-trained model at 'nowhere'"), ("lpips", "--judge lpips needs ")]
)
def test_missing_judge_is_rejected_in_one_line(bandits, folder_with_run, monkeypatch, judge, message):
    monkeypatch.setenv("TORCH_HOME", str(folder_with_run))  # without weights

    result = bandits("show", folder_with_run / "run", "--judge", judge)

    assert (result.code, len(result.err.strip().splitlines())) == (2, 1)
    assert message in result.err
