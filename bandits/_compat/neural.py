"""Adapters for pipelines, training and neural experiments. Importing them does not need torch."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ..errors import BadParameter, did_you_mean
from ..io.store.cache import cache_folder
from ..neural.errors import WeightsNotFound
from ..neural.pipelines import folder as folders
from ..neural.pipelines.pretrained import examine
from ..registry import lookup
from . import located


def memory_limit(share: float) -> float | None:
    return share if 0 < share < 1 else None


def expect_family(found: Any, model: str, *families: str) -> None:
    examine(model, families=families)


def find_encoder(model: str | Path) -> Path | None:
    return folders.find(model, "config.json")


def nothing_at(model: str | Path) -> WeightsNotFound:
    return WeightsNotFound(f"no pre-trained model at '{model}': give its folder, or fetch it with 'hf download'")


def family_of(folder: Path) -> Any:
    return located("neural.pipelines.denoisers:find_adapter_class")(folder).__module__.rpartition(".")[2]


def check_parts(place: Path, folder: str | Path, parts: Sequence[str]) -> None:
    folders.check_parts(place, parts)


def open_pipeline(kind: str, folder: Path, model: str | Path, **given: Any) -> Any:
    return folders.open_pipeline(kind, folder, **given)


def load_flow(model: str | Path, **given: Any) -> Any:
    return located("neural.pipelines.denoisers:load")(model, "flow", **given)


def load_encoder(model: str | Path, **given: Any) -> Any:
    return located("neural.pipelines.encoder:load")(
        model, **{key: given[key] for key in given.keys() & {"device", "dtype"}}
    )


def transformer(self: Any) -> Any:
    return self.pipeline.transformer


def with_changes(recipe: str, settings: Mapping[str, Any], changes: Mapping[str, Any]) -> dict[str, Any]:
    for name in changes:
        if name not in settings:
            hint = f"{did_you_mean(str(name), settings)} It has: {', '.join(settings)}"
            raise BadParameter(f"recipe '{recipe}' has no setting '{name}'.{hint}")
    return {**settings, **changes}


def recipe_of(name: str) -> Any:
    return lookup("recipe", name).target.load()


def place_of(recipe: Any, settings: Mapping[str, Any], seed: int, data: Any) -> Path:
    key = located("neural.training.trained:_content_key")(recipe, settings, seed, data)
    return cache_folder() / "weights" / f"{recipe.name}-{key}"


def is_kept(place: Path) -> bool:
    return place.with_suffix(".json").is_file() and place.with_suffix(".safetensors").is_file()


def letters(self: Any) -> str:
    return "".join(self.spell(range(self.tokens - 1)))


def anchored_loss(
    logits: Any, y: Any, z: Any, x: Any, weight: Any, anchors: Any, gamma: float, *, hidden_only: bool = True
) -> Any:
    """Call the current loss without z, which is redundant: the weight is 0 where z shows a token."""
    today = located("neural.methods.language.anchored:anchored_loss")
    return today(logits, y, x, weight, anchors, gamma, hidden_only=hidden_only)
