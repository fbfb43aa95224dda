"""Folders of pre-trained pipelines: location, contents and digest. Nothing is ever downloaded."""

import hashlib
import json
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ...errors import in_one_line
from ...io.model_loading import NO_HUB_KERNELS, weights_only
from ...store.migrations.gaps import is_former_model_digest
from ...system.shell import shell_quote
from ..errors import AdapterError, WeightsNotFound

INDEX = "model_index.json"  # of a pipeline of diffusers; a model of transformers has config.json
LIBRARIES = ("diffusers", "transformers", "stable_diffusion", None)  # allowed sources of a pipeline's parts
POOLER = ("pooler",)  # the checkpoints of classifiers and masked models lack this part of their ``AutoModel``


@dataclass(frozen=True)
class Pipeline:
    """Metadata of a pipeline that has been inspected.

    Attributes:
        digest: Hash of the weights and settings.
        family: A key of `bandits.neural.pipelines.pretrained.FAMILIES`. An "encoder" has no images.
        side: Native image side, in pixels.
        reduction: Image sides must be multiples of this number.
        indices: Number of noise levels of the schedule.
        most: The largest image side that the network accepts; 0 for no limit.
    """

    digest: str
    family: str
    side: int = 0
    reduction: int = 1
    indices: int = 1000
    most: int = 0

    def side_of(self, size: int) -> int:
        """Validate a requested image side and return it. A size of 0 selects the native side.

        Raises:
            AdapterError: The pipeline does not support that size.
        """
        if size % self.reduction:
            raise AdapterError(f"size must be a multiple of {self.reduction} for this pipeline, got {size}")
        if self.most and size > self.most:
            raise AdapterError(f"size must be at most {self.most}, the limit of the pipeline's network, got {size}")
        return size or self.side


def locate(model: str | Path, index: str = INDEX) -> Path:
    """Return the folder of a model, like `find`, but raise an error if there is none.

    Raises:
        WeightsNotFound: The model is not on this machine. No download is tried.
    """
    folder = find(model, index)
    name = str(model)
    if folder is not None:
        return folder

    if find(model, "adapter_config.json") is not None:
        raise WeightsNotFound(
            f"'{name}' holds an adapter of peft, and no whole model: load the adapter with its base, and save the "
            "result of merge_and_unload() with save_pretrained"
        )
    if name.count("/") == 1 and not name.startswith((".", "/", "~")) and not Path(name).exists():
        raise WeightsNotFound(
            f"no pre-trained model at '{name}': there is no such folder, and nothing is downloaded automatically. If "
            f"it is a name on the Hugging Face Hub, run 'hf download {shell_quote(name)}'"
        )
    raise WeightsNotFound(
        f"no pre-trained model at '{name}': give a folder that save_pretrained has written, or the name of a model "
        "that 'hf download' has fetched from the hub"
    )


def find(model: str | Path, index: str = INDEX) -> Path | None:
    """Resolve a path, or a name in the hub's local cache, to a folder with the file ``index``; else return None."""
    folder = Path(model).expanduser()
    if not folder.is_dir():
        from huggingface_hub import try_to_load_from_cache
        from huggingface_hub.errors import HFValidationError

        try:
            cached = try_to_load_from_cache(str(model), index)
        except HFValidationError:  # not a valid hub name
            cached = None
        folder = Path(cached).parent if isinstance(cached, str) else folder
    return folder if (folder / index).is_file() else None


def check_parts(folder: Path, parts: Sequence[str]) -> None:
    """Check that a pipeline's folder has all ``parts`` with their weights, and needs no custom code."""
    index = read_settings(folder / INDEX)
    for part, class_path in index.items():
        if isinstance(class_path, list) and (
            part == "_class_name"
            or any(name not in LIBRARIES for name in class_path[:1])
            or _has_custom_code(folder / part, class_path)
        ):
            raise AdapterError(f"the pipeline at '{folder}' has a {part} with custom code, which is never run")

    for part in parts:
        if not any(index.get(part) or ()) or not list_part_files(folder, part):
            raise AdapterError(f"the pipeline at '{folder}' has no {part}: it needs {', '.join(parts)}")
        files = list_part_files(folder, part)
        if any(file.name == "config.json" for file in files) and all(file.suffix == ".json" for file in files):
            raise WeightsNotFound(
                f"the pipeline at '{folder}' has no weights for its {part}: if its download was interrupted, repeat "
                "'hf download'"
            )


def _has_custom_code(folder: Path, class_path: Sequence[Any]) -> bool:
    """Return whether a part has custom code, for which transformers would ask the user's permission."""
    automatic = class_path[0] == "transformers" and str(class_path[-1]).startswith("Auto")
    return automatic and any("auto_map" in read_settings(file) for file in folder.glob("*config.json"))


def locate_part(folder: Path, part: str) -> Path:
    """Return a part's subfolder, or else the pipeline's folder, where old pixel pipelines keep their parts."""
    return folder / part if (folder / part).is_dir() else folder


def list_part_files(folder: Path, part: str) -> list[Path]:
    """List the files of a part of a pipeline, in order; a part may be a file itself."""
    if (folder / part).is_dir():
        return sorted(path for path in (folder / part).rglob("*") if path.is_file())
    if (folder / part).is_file():
        return [folder / part]
    patterns = {"unet": ("config.json", "diffusion_pytorch_model*"), "scheduler": ("scheduler_config.json",)}
    return sorted(path for pattern in patterns.get(part, ()) for path in folder.glob(pattern))


def read_settings(file: Path) -> dict[str, Any]:
    """Read a settings file of a pipeline.

    Raises:
        AdapterError: The file cannot be read.
    """
    try:
        settings: dict[str, Any] = json.loads(file.read_text(encoding="utf-8"))
        return settings
    except (OSError, ValueError) as error:
        raise AdapterError(f"{file} cannot be read: {in_one_line(error)}") from error


def from_transformers(kind: str, folder: str | Path, *, unused: Collection[str] = (), **options: Any) -> Any:
    """Load a folder with a class of transformers, such as ``AutoModel``. Only the ``unused`` parts may lack weights.

    Custom code is never run. Without ``trust_remote_code=False`` the library would prompt, and a worker cannot reply.

    Raises:
        AdapterError: The model cannot be loaded without its own code, or some of its weights would be random.
    """
    import transformers

    load = getattr(transformers, kind).from_pretrained
    if is_model := kind.startswith("AutoModel") or _is_model_class(kind):
        options |= NO_HUB_KERNELS | {"output_loading_info": True}
    try:
        with weights_only():
            loaded = load(str(folder), local_files_only=True, trust_remote_code=False, **options)
    except ValueError as error:
        if "trust_remote_code" not in str(error):
            raise
        raise AdapterError(
            f"the model in {folder} needs custom code, which is never run: give a model that transformers supports"
        ) from error
    if not is_model:
        return loaded

    model, report = loaded
    _refuse_missing(folder, [name for name in report["missing_keys"] if set(name.split(".")).isdisjoint(unused)])
    return model


def _is_model_class(kind: str) -> bool:
    import transformers

    cls = getattr(transformers, kind, None)
    return isinstance(cls, type) and issubclass(cls, transformers.PreTrainedModel)


def check_loaded(network: Any, folder: Path) -> Any:
    """Return a network of diffusers, unless its files lack weights. diffusers leaves these on the device "meta"."""
    _refuse_missing(folder, [name for name, weight in network.named_parameters() if weight.is_meta])
    return network


def _refuse_missing(folder: str | Path, names: Collection[str]) -> None:
    if names:
        raise AdapterError(
            f"{len(names):,} of its weights, such as {min(names)}, are missing in {folder} and would be random: save "
            "the whole model with save_pretrained, without a wrapper such as torch.compile"
        )


def open_pipeline(kind: str, folder: Path, **options: Any) -> Any:
    """Load a folder with the diffusers class of that name; ``options`` are for ``from_pretrained``."""
    with guard_loading(f"the pipeline at '{folder}'"):
        import diffusers

        for part, class_path in read_settings(folder / INDEX).items():  # diffusers would not report missing weights
            is_transformer = isinstance(class_path, list) and class_path[0] == "transformers"
            if is_transformer and part not in options and _is_model_class(class_path[1]):
                settings = {"variant": detect_variant(folder, part), "dtype": options.get("dtype", "float32")}
                options[part] = from_transformers(class_path[1], folder / part, unused=POOLER, **settings)

        load = getattr(diffusers, kind).from_pretrained
        options |= {"local_files_only": True, "trust_remote_code": False, "variant": detect_variant(folder)}
        pipeline = load(str(folder), **options)
        for part, component in pipeline.components.items():
            if isinstance(component, diffusers.ModelMixin):
                check_loaded(component, locate_part(folder, part))
        return pipeline


@contextmanager
def guard_loading(what: str) -> Iterator[None]:
    """Load quietly and safely, and turn whatever the libraries raise into an `AdapterError`."""
    with silence_libraries(), weights_only():
        try:
            yield
        except Exception as error:
            raise AdapterError(f"{what} cannot be loaded: {in_one_line(error, 300)}") from error


def detect_variant(folder: Path, part: str = "*") -> str | None:
    """Return "fp16" or "bf16" if some part has only half-precision weights, as in many downloads; else None."""
    parts: dict[Path, list[str]] = {}
    for path in folder.glob(f"{part}/*.safetensors"):
        parts.setdefault(path.parent, []).append(path.name)

    for variant in ("fp16", "bf16"):
        if any(all(f".{variant}" in name for name in names) for names in parts.values()):
            return variant
    return None


def hash_pipeline_files(folder: Path, parts: Sequence[str]) -> str:
    """Hash a pipeline's files, whatever their location. Weights are hashed as stored, because loading is costly.

    Raises:
        AdapterError: A file of weights is truncated, or is a pointer to a file that was not fetched.
    """
    from safetensors import SafetensorError, safe_open

    digest = hashlib.sha256()
    for path in (path for part in sorted(parts) for path in list_part_files(folder, part)):
        digest.update(json.dumps(str(path.relative_to(folder))).encode())
        try:
            if path.suffix == ".safetensors":
                safe_open(path, "pt")
        except SafetensorError as error:
            raise AdapterError(f"{path} holds incomplete or corrupt weights: {in_one_line(error, 150)}") from error
        with path.open("rb") as file:
            digest.update(hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()[:16]


def check_digest(model: str, digest: str, expected: str) -> None:
    """Check that a model has the expected digest. An empty ``expected`` accepts any digest."""
    if expected and expected != digest and not is_former_model_digest(expected, digest):
        raise WeightsNotFound(
            f"the pipeline at '{model}' differs from the run's: its digest is {digest}, expected {expected}. Give the "
            "run's pipeline with --model, or start a new run"
        )


@contextmanager
def silence_libraries() -> Iterator[None]:
    """Suppress the progress bars and warnings of diffusers and transformers."""
    from diffusers.utils import logging as diffusers_logging
    from transformers.utils import logging as transformers_logging

    loggers = (diffusers_logging, transformers_logging)
    before = [(log, log.get_verbosity(), log.is_progress_bar_enabled()) for log in loggers]
    for log, _, _ in before:
        log.set_verbosity_error()
        log.disable_progress_bar()

    try:
        yield
    finally:
        for log, level, bars in before:
            log.set_verbosity(level)
            if bars:
                log.enable_progress_bar()
