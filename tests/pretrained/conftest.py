"""Checks with real pre-trained weights: `make models` runs them, and `make test` does not."""

from __future__ import annotations

from functools import cache
from pathlib import Path

import pytest

from bandits.errors import in_one_line

OTHER_FORMATS = ["onnx/*", "openvino/*", "*.h5", "*.msgpack", "*.ot", "*.onnx", "*.png"]


@cache
def _download(name: str, files: tuple[str, ...]) -> Path | str:
    """Return the folder of a model, or the error message."""
    from huggingface_hub import snapshot_download

    try:
        if files:
            return Path(snapshot_download(name, allow_patterns=list(files)))
        folder = Path(snapshot_download(name, ignore_patterns=[*OTHER_FORMATS, "*.bin"]))
        has_weights = any(folder.rglob("*.safetensors"))
        return folder if has_weights else Path(snapshot_download(name, ignore_patterns=OTHER_FORMATS))
    except Exception as error:  # the hub's client raises exceptions of several libraries
        return in_one_line(error, 200)


@pytest.fixture(scope="session")
def fetch():
    """Download a model of the hub, or some of its files, and return its folder. Without it, the test is skipped."""

    def fetch_model(name: str, files: tuple[str, ...] = ()) -> Path:
        if isinstance(found := _download(name, files), str):
            pytest.skip(f"NOT CHECKED: {name} cannot be fetched ({found})")
        return found

    return fetch_model
