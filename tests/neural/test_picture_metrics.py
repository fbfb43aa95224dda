"""KID of the pictures that a run kept, and what is said where it cannot be measured."""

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


def slow_kid(x, y):
    def k(a, b):
        return (sum(a * b) / len(a) + 1) ** 3

    pairs = [(i, j) for i in range(len(x)) for j in range(len(x)) if i != j]
    return np.mean([k(x[i], x[j]) + k(y[i], y[j]) - k(x[i], y[j]) - k(x[j], y[i]) for i, j in pairs])


def test_parts_of_kid_are_those_of_the_jackknife():
    draws = np.random.default_rng(0)
    x, y = draws.normal(size=(6, 3)), draws.normal(0.5, size=(6, 3))
    parts, whole = kid_parts(x, y), slow_kid(x, y)
    assert parts.mean() == pytest.approx(whole)
    left_out = [slow_kid(np.delete(x, i, 0), np.delete(y, i, 0)) for i in range(6)]
    assert parts == pytest.approx(6 * whole - 5 * np.array(left_out))


@pytest.fixture(scope="module")
def kept(shared):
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


def test_pictures_of_a_run_are_judged_by_an_image_model(bandits, kept):
    ran = bandits("show", kept / "run", "--judge", kept / "model", "--json")
    assert ran.code == 0, ran.err
    rows = {row["trial"]: row for row in json.loads(ran.out)}
    model = transformers.Dinov2Model.from_pretrained(kept / "model")

    def features(pictures):  # 8 x 8 grey pixels in [-1, 1]
        levels = [np.clip(np.rint((one[0] + 1) * 127.5), 0, 255).astype(np.uint8) for one in pictures.values()]
        resized = [np.asarray(Image.fromarray(one).resize((14, 14), Image.Resampling.BILINEAR)) for one in levels]
        x = torch.tensor(np.stack(resized), dtype=torch.float32)[:, None].expand(-1, 3, -1, -1) / 127.5 - 1
        return model(x).pooler_output.detach().double().numpy()

    for facts in (log := load(kept / "run")).trials:
        row, pictures = rows[facts.trial], log.kept(facts)
        assert (row["metric"], row["pictures"], len(pictures["restored"])) == ("kid", 5, 5)
        assert row["low"] < row["mean"] < row["high"]
        expected = slow_kid(features(pictures["restored"]), features(pictures["truth"]))
        assert row["mean"] == pytest.approx(expected, rel=1e-3)
    assert "95 % interval" in bandits("show", kept / "run", "--judge", kept / "model").out


@pytest.mark.parametrize(
    ("judge", "says"), [("nowhere", "no pre-trained model at 'nowhere'"), ("lpips", "--judge lpips needs ")]
)
def test_a_judge_that_is_not_there_is_refused_in_one_line(bandits, kept, monkeypatch, judge, says):
    monkeypatch.setenv("TORCH_HOME", str(kept))  # without weights
    ran = bandits("show", kept / "run", "--judge", judge)
    assert (ran.code, len(ran.err.strip().splitlines())) == (2, 1)
    assert says in ran.err
