"""A checkpoint of CSD loads with its training state, and runs no code."""

import argparse
import os
from pathlib import Path

import numpy as np
import pytest
import torch
from transformers import CLIPVisionConfig

from bandits.neural.errors import AdapterError
from bandits.neural.pipelines.style_networks import load_csd

STYLE = torch.arange(32.0).reshape(8, 4)


def save_and_load(file, **arguments):
    shapes = {"class_embedding": (8,), "positional_embedding": (2, 8), "conv1.weight": (8, 3, 8, 8)}
    shapes |= {f"{norm}.{part}": (8,) for norm in ("ln_pre", "ln_post") for part in ("weight", "bias")}
    weights = {f"backbone.{name}": torch.ones(shape) for name, shape in shapes.items()} | {"last_layer_style": STYLE}
    torch.save({"model_state_dict": weights, "args": argparse.Namespace(**arguments)}, file)
    sizes = {"hidden_size": 8, "image_size": 8, "patch_size": 8, "projection_dim": 4}
    return load_csd(file, CLIPVisionConfig(num_hidden_layers=0, num_attention_heads=1, **sizes))


def test_training_state_is_skipped(tmp_path):
    network = save_and_load(tmp_path / "csd.pth", lr=np.float64(0.1), schedule=np.ones(3), out=Path("runs"))

    assert torch.equal(network.visual_projection.weight, STYLE.T)


def test_call_inside_the_arguments_is_refused(tmp_path):
    class MakesFolder:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "made"),)

    with pytest.raises(AdapterError, match="not a checkpoint"):
        save_and_load(tmp_path / "csd.pth", hook=MakesFolder())
    assert not (tmp_path / "made").exists()
