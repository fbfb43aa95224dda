"""Trained weights as results of a run, in safetensors files."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from torch import Tensor

    from ..batch import Batch

WEIGHTS_FILE = "model.safetensors"


def save_tensors(tensors: Mapping[str, Tensor], file: Path) -> None:
    """Write tensors of any device to a safetensors file."""
    from safetensors.torch import save_file

    file.parent.mkdir(parents=True, exist_ok=True)
    copies = {name: tensor.detach().cpu().contiguous().clone() for name, tensor in tensors.items()}
    save_file(copies, file, metadata={"format": "pt"})


def save_kept_weights(batch: Batch, weights: Mapping[str, Tensor]) -> None:
    """Save weights (B, ...) for each of the kept replications."""
    for i, replication in enumerate(batch.kept_replications):
        save_tensors({name: weight[i] for name, weight in weights.items()}, batch.folder(replication) / WEIGHTS_FILE)
