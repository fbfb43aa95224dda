"""Folders of pre-trained pipelines: location, contents and digest. Nothing is ever downloaded."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from ...errors import in_one_line
from ...io.model_loading import weights_only
from ..errors import AdapterError, WeightsNotFound

INDEX = "model_index.json"  # of a pipeline of diffusers; a model of transformers has config.json
LIBRARIES = ("diffusers", "transformers", "stable_diffusion", None)  # that parts of a pipeline may come from


@dataclass(frozen=True)
class Pipeline:
    """Metadata of a pipeline that has been inspected.

    Attributes:
        digest: Hash of its weights and settings.
        family: A key of `bandits.neural.pipelines.pretrained.FAMILIES`. An "encoder" has no images.
        side: Pixels on a side of the images that it was made for.
        reduction: The number that sides are multiples of.
        indices: Number of noise levels at which it is asked.
        most: The longest side of images that its network can take; 0 for any.
    """

    digest: str
    family: str
    side: int = 0
    reduction: int = 1
    indices: int = 1000
    most: int = 0

    def side_of(self, size: int) -> int:
        """Side of images of the size asked for; 0 asks for the pipeline's own.

        Raises:
            AdapterError: Its latents cannot have that size.
        """
        if size % self.reduction:
            raise AdapterError(f"size must be a multiple of {self.reduction} for this pipeline, got {size}")
        if self.most and size > self.most:
            raise AdapterError(f"size must be at most {self.most}, the limit of the pipeline's network, got {size}")
        return size or self.side


def locate(model: str | Path, index: str = INDEX) -> Path:
    """The folder of a model, as `find` finds it.

    Raises:
        WeightsNotFound: There is none. No download is tried.
    """
    folder = find(model, index)
    name = str(model)
    if folder is not None:
        return folder
    if name.count("/") == 1 and not name.startswith((".", "/", "~")) and not Path(name).exists():
        raise WeightsNotFound(
            f"no pre-trained model at '{name}': there is no such folder, and nothing is downloaded automatically. If "
            f"it is a name on the Hugging Face Hub, run 'hf download {name}'"
        )
    raise WeightsNotFound(
        f"no pre-trained model at '{name}': give a folder that save_pretrained has written, or the name of a model "
        "that 'hf download' has fetched from the hub"
    )


def find(model: str | Path, index: str = INDEX) -> Path | None:
    """The folder given, or that of a hub name in the local cache of the hub, if it has the file ``index``."""
    folder = Path(model).expanduser()
    if not folder.is_dir():
        from huggingface_hub import try_to_load_from_cache
        from huggingface_hub.errors import HFValidationError

        try:
            cached = try_to_load_from_cache(str(model), index)
        except HFValidationError:  # no name that the hub could have
            cached = None
        folder = Path(cached).parent if isinstance(cached, str) else folder
    return folder if (folder / index).is_file() else None


def check_parts(folder: Path, parts: Sequence[str]) -> None:
    """Refuse a folder that lacks a part of a pipeline, or wants code that is not the libraries', and name it."""
    index = settings_of(folder / INDEX)
    for part, made_of in index.items():
        if isinstance(made_of, list) and (
            part == "_class_name" or any(name not in LIBRARIES for name in made_of[:1]) or _asks(folder / part, made_of)
        ):
            raise AdapterError(f"the pipeline at '{folder}' has a {part} with custom code, which is never run")
    for part in parts:
        if not any(index.get(part) or ()) or not _files_of(folder, part):
            raise AdapterError(f"the pipeline at '{folder}' has no {part}: it needs {', '.join(parts)}")
        files = _files_of(folder, part)
        if any(file.name == "config.json" for file in files) and all(file.suffix == ".json" for file in files):
            raise WeightsNotFound(
                f"the pipeline at '{folder}' has no weights for its {part}: if its download was interrupted, repeat "
                "'hf download'"
            )


def _asks(folder: Path, made_of: Sequence[Any]) -> bool:
    """Whether transformers would ask before it loads a part, because it has code of its own."""
    automatic = made_of[0] == "transformers" and str(made_of[-1]).startswith("Auto")
    return automatic and any("auto_map" in settings_of(file) for file in folder.glob("*config.json"))


def home_of(folder: Path, part: str) -> Path:
    """The folder with a part of a pipeline: its own, or that of the pipeline, as in old ones on pixels."""
    return folder / part if (folder / part).is_dir() else folder


def _files_of(folder: Path, part: str) -> list[Path]:
    """The files of a part of a pipeline, in order; a part may be a file itself."""
    if (folder / part).is_dir():
        return sorted(path for path in (folder / part).rglob("*") if path.is_file())
    if (folder / part).is_file():
        return [folder / part]
    patterns = {"unet": ("config.json", "diffusion_pytorch_model*"), "scheduler": ("scheduler_config.json",)}
    return sorted(path for pattern in patterns.get(part, ()) for path in folder.glob(pattern))


def settings_of(file: Path) -> dict[str, Any]:
    """Read a settings file of a pipeline.

    Raises:
        AdapterError: It cannot be read.
    """
    try:
        settings: dict[str, Any] = json.loads(file.read_text(encoding="utf-8"))
        return settings
    except (OSError, ValueError) as error:
        raise AdapterError(f"{file} cannot be read: {in_one_line(error)}") from error


def from_transformers(kind: str, folder: str | Path, **options: Any) -> Any:
    """Load a folder with a class of transformers, such as ``AutoModel``.

    Code that lies there is not run. Unless it is told so, the library asks, and a worker cannot reply.

    Raises:
        AdapterError: The model cannot be loaded without its own code.
    """
    import transformers

    load = getattr(transformers, kind).from_pretrained
    try:
        with weights_only():
            return load(str(folder), local_files_only=True, trust_remote_code=False, **options)
    except ValueError as error:
        if "trust_remote_code" not in str(error):
            raise
        raise AdapterError(
            f"the model in {folder} needs custom code, which is never run: give a model that transformers supports"
        ) from error


def open_pipeline(kind: str, folder: Path, **options: Any) -> Any:
    """Load a folder with the diffusers class of that name; ``options`` are for ``from_pretrained``."""
    with loading(f"the pipeline at '{folder}'"):
        import diffusers

        load = getattr(diffusers, kind).from_pretrained
        return load(str(folder), local_files_only=True, trust_remote_code=False, variant=variant_in(folder), **options)


@contextmanager
def loading(what: str) -> Iterator[None]:
    """Load quietly and safely, and turn whatever the libraries raise into an `AdapterError`."""
    with quiet(), weights_only():
        try:
            yield
        except Exception as error:
            raise AdapterError(f"{what} cannot be loaded: {in_one_line(error, 300)}") from error


def variant_in(folder: Path, part: str = "*") -> str | None:
    """The word "fp16" or "bf16" where a part has its weights in half precision alone, as many downloads do."""
    parts: dict[Path, list[str]] = {}
    for path in folder.glob(f"{part}/*.safetensors"):
        parts.setdefault(path.parent, []).append(path.name)
    halves = ("fp16", "bf16")
    return next((half for half in halves if any(all(f".{half}" in n for n in names) for names in parts.values())), None)


def digest_of(folder: Path, parts: Sequence[str]) -> str:
    """Hash of a pipeline's files, wherever they lie: weights as they are stored, which are too large to load for it.

    Raises:
        AdapterError: A file of weights is cut off, or is a pointer to one that was not fetched.
    """
    from safetensors import SafetensorError, safe_open

    digest = hashlib.sha256()
    for path in (path for part in sorted(parts) for path in _files_of(folder, part)):
        digest.update(json.dumps(str(path.relative_to(folder))).encode())
        try:
            if path.suffix == ".safetensors":
                safe_open(path, "pt")
        except SafetensorError as error:
            raise AdapterError(f"{path} holds incomplete or corrupt weights: {in_one_line(error, 150)}") from error
        with path.open("rb") as file:
            digest.update(hashlib.file_digest(file, "sha256").digest())
    return digest.hexdigest()[:16]


def expect(model: str, digest: str, expected: str) -> None:
    """Refuse a model with another digest than the expected one; an empty one stands for any."""
    if expected and digest != expected:
        raise WeightsNotFound(
            f"the pipeline at '{model}' differs from the run's: its digest is {digest}, expected {expected}. Give the "
            "run's pipeline with --model, or start a new run"
        )


@contextmanager
def quiet() -> Iterator[None]:
    """Keep the libraries from writing progress bars and advice between our lines."""
    from diffusers.utils import logging as of_diffusers
    from transformers.utils import logging as of_transformers

    before = [(log, log.get_verbosity(), log.is_progress_bar_enabled()) for log in (of_diffusers, of_transformers)]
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
