"""Pre-trained pipelines for experiments: located, inspected and pinned by their digest before anything runs.

A run depends on a pipeline's digest, a hash of the weights and settings, and not on the pipeline's location. So a run
can resume with a copy in another folder, and a different model in the same folder is detected.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

from ...registry import entries, lookup
from ...system.shell import shell_quote
from ..devices import choose_device, need_packages
from ..errors import AdapterError
from .folder import Pipeline, check_digest, find, locate, read_settings

if TYPE_CHECKING:
    from collections.abc import Sequence

    from ...scheduler.settings import Settings
    from ...simulation.specs import Spec


LARGE = 256  # from this image side on, a CPU is slow
FAMILIES = {
    "stable_diffusion": "Stable Diffusion pipeline",
    "stable_diffusion_xl": "Stable Diffusion XL pipeline",
    "stable_diffusion_3": "Stable Diffusion 3 pipeline",
    "flux": "Flux pipeline",
    "stable_cascade": "Stable Cascade pipeline",
    "pixels": "pipeline on pixels",
    "encoder": "model of text",
}

_examined: dict[tuple[Any, ...], Pipeline] = {}


def examine(model: str, weights: str = "", families: Sequence[str] = tuple(FAMILIES)) -> Pipeline:
    """Inspect a model, and return its metadata. The result is cached in the process until the files change.

    Args:
        model: Folder, or name in the local cache of the hub.
        weights: The expected digest; empty to accept any.
        families: The families that are accepted.

    Raises:
        UsageError: A package is not installed.
        WeightsNotFound: There is no such model, or one with another digest. No download is tried.
        AdapterError: The model is there and cannot be used, or is of another family.
    """
    need_packages("a pre-trained pipeline", "torch", "diffusers", "transformers")
    from . import encoder

    pipeline_folder = find(model)
    folder = pipeline_folder or locate(model, encoder.INDEX)
    needed = " or ".join(f"a {FAMILIES[family]}" for family in families)
    if not pipeline_folder:
        part = read_settings(folder / encoder.INDEX).get("_class_name")  # only diffusers writes this key
        if part:
            raise AdapterError(
                f"'{model}' holds a lone {part}, one part of a pipeline, and this experiment needs {needed}"
            )

    stats = [(path, path.stat()) for path in sorted(folder.rglob("*")) if path.is_file()]
    file_stats = tuple((path, stat.st_size, stat.st_mtime_ns) for path, stat in stats)
    if file_stats not in _examined:
        if pipeline_folder:
            _examined[file_stats] = _inspect_pipeline(folder)
        else:
            _examined[file_stats] = Pipeline(encoder.hash_model_files(folder), "encoder")

    pipeline = _examined[file_stats]
    if pipeline.family not in families:
        hint = suggest_experiments(model, pipeline.family)
        raise AdapterError(f"'{model}' holds a {FAMILIES[pipeline.family]}, and this experiment needs {needed}{hint}")
    check_digest(model, pipeline.digest, weights)
    return pipeline


def suggest_experiments(model: str, family: str) -> str:
    """Return a hint for an error message that names the experiments which accept this family; empty if none does."""
    attribute = "on_pixels" if family == "pixels" else "pretrained"
    names = []
    for entry in entries("experiment"):
        version = getattr(entry.target, attribute, None)
        if version and all(family in getattr(lookup("trial", s.name).target, "families", ()) for s in version.trials):
            names.append(entry.name)

    if not names:
        return ""
    others = f" (or {', '.join(names[1:])})" if names[1:] else ""
    return f". Try: bandits run {shell_quote(names[0])} --model {shell_quote(model)}{others}"


def _inspect_pipeline(folder: Path) -> Pipeline:
    from .denoisers import find_adapter_class

    try:
        pipeline: Pipeline = find_adapter_class(folder).look_at(folder)
        return pipeline
    except KeyError as error:
        raise AdapterError(f"the configuration of the pipeline at '{folder}' lacks the key {error}") from error


def resolve_model_path(model: str) -> str:
    """Return a folder's absolute path, so that workers can find it. A hub name is returned unchanged."""
    folder = Path(model).expanduser()
    return str(folder.resolve()) if folder.is_dir() else model


def describe_cpu_slowness(trials: Sequence[Spec], settings: Settings) -> str | None:
    """Return a warning if the trials would process large images on the CPU, else None."""
    used = [spec.parameters for spec in trials if spec.parameters.get("weights") and spec.takes("size")]
    side = max((examine(values["model"]).side_of(values["size"]) for values in used), default=0)
    if side < LARGE or choose_device(settings, 1.0) != "cpu":
        return None
    return (
        f'images of {side} pixels on the CPU: a real pipeline takes long for every step; --set "*.size={side // 2}", '
        "fewer --replications or '*.steps' make it less"
    )
