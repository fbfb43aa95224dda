"""The files of a kept replication, which plain peft and transformers load. Each form is loaded again as a check."""

from __future__ import annotations

import json
import math
import shutil
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch
from torch.nn.utils import parametrize

from bandits.neural.pipelines.folder import silence_libraries
from bandits.neural.training.kept_weights import save_tensors

from .loop import FineTuning

_CHECKED_ROWS = 16
_TOLERANCE = 1e-4  # of the loss: merged weights round differently


def save_results(training: FineTuning, folder: Path, part: str, most_rows: int) -> None:
    """Save the head, the evaluated rows, and an ``adapter`` for peft or else a merged ``model`` for transformers.

    Beside an adapter, ``model`` is its base, unless that is the user's own model. The training cannot go on afterwards.
    """
    task = training.task
    tuner = training.tuner
    save_tensors(
        task.make_inputs(training.select_rows(part, most_rows), torch.device("cpu")), folder / "test.safetensors"
    )
    if task.n_outputs:
        save_tensors(training.export_head(), folder / "head.safetensors")
    if task.classes:
        (folder / "classes.json").write_text(json.dumps(list(task.classes)), encoding="utf-8")
    is_own_base = bool(task.source.model) and not task.source.layers
    if is_own_base and not tuner.weights:
        return

    checked_rows = training.held_out[part][:_CHECKED_ROWS]
    expected = training.evaluate(checked_rows)["loss"]
    trained = {name: weight for name, weight in tuner.model.named_parameters() if weight.requires_grad}
    tuner.optimiser = None  # makes room for the second model
    tuner.model.zero_grad()

    def save_adapter() -> Any:
        from peft import PeftModel

        tuner.model.peft_config[tuner.model.active_adapter].base_model_name_or_path = task.source.model
        tuner.model.save_pretrained(folder / "adapter", save_embedding_layers=False)
        base = task.load_model()
        if not is_own_base:
            base.save_pretrained(folder / "model")
        return PeftModel.from_pretrained(base, folder / "adapter", torch_device="cpu")

    def save_merged() -> Any:
        model = tuner.model.merge_and_unload() if hasattr(tuner.model, "merge_and_unload") else tuner.model
        for layer in [layer for layer in model.modules() if parametrize.is_parametrized(layer)]:
            for name in list(layer.parametrizations):
                parametrize.remove_parametrizations(layer, name)
        model.save_pretrained(folder / "model")
        return task.load_model(folder / "model")

    def reloads_alike(save: Callable[[], Any]) -> bool:
        with suppress(Exception), silence_libraries(), warnings.catch_warnings(action="ignore"):  # not every form fits
            loss = training.evaluate(checked_rows, save().to(training.device))["loss"]
            if not math.isfinite(expected) or math.isclose(loss, expected, rel_tol=_TOLERANCE, abs_tol=_TOLERANCE):
                return True
        for name in ("adapter", "model"):
            shutil.rmtree(folder / name, ignore_errors=True)
        return False

    if not (reloads_alike(save_adapter) or reloads_alike(save_merged)):
        save_tensors(trained, folder / "trained.safetensors")
        warnings.warn(
            "peft and transformers cannot load this method: trained.safetensors has its weights", stacklevel=1
        )
    elif task.tokenizer is not None and (folder / "model").is_dir():
        task.tokenizer.save_pretrained(folder / "model")
