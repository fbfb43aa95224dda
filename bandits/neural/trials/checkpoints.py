"""Checkpoints inside a trial: a batch whose process was killed resumes from the last checkpoint.

Checkpoints stay in the cache folder, `bandits.io.store.cache.cache_folder`, until their batch is finished. A batch
finds only what the same trial, with the same code and data, left on the same kind of device with the same torch.
"""

from __future__ import annotations

import hashlib
import inspect
import io
import shutil
import time
import warnings
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from typing import Any

import torch

from ...errors import BadParameter, in_one_line
from ...io.plugins.files import plugins
from ...io.plugins.inputs import find_change
from ...io.plugins.recorder import get_recorder
from ...io.plugins.user_code import user_code
from ...io.store.cache import cache_folder, write_whole
from ...registry import lookup
from ...scheduler.gpus import DEFAULT_KERNELS, Kernels
from ..devices import describe
from ..placement import tensors_in
from ..randomness import get_generator_states, restore_generators
from .cells import TrialCell
from .early_stopping import Until

EVERY_S = 10.0  # least time between two checkpoints
_MAX_TIME_SHARE = 0.05  # largest fraction of the run time that is spent on checkpoints
_STALE_S = 30 * 86_400.0  # age at which an abandoned checkpoint is removed


class Checkpoint:
    """The checkpoint of one batch.

    Args:
        cell: The trial's cell.
        first: First replication of the batch.
        size: Number of replications.
        device: The torch device.
        until: The batch's early-stopping rule. A checkpoint that has already reached the stop, as another
            hyperparameter search may leave behind, is ignored.
        kernels: The choice of kernels on a GPU.

    Attributes:
        folder: A folder for the checkpoints that a library writes itself. The folder is removed with the checkpoint.
    """

    def __init__(
        self,
        cell: TrialCell,
        first: int,
        size: int,
        device: torch.device,
        until: Until | None = None,
        kernels: Kernels = DEFAULT_KERNELS,
    ) -> None:
        identity: list[Any] = [cell.key, first, size, describe(device), torch.__version__, _read_trial_code(cell)]
        identity += kernels.as_metadata().values()
        name = hashlib.sha256(repr(identity).encode()).hexdigest()[:16]
        self._path = cache_folder() / "trials" / f"{cell.key}-{name}.checkpoint"
        self.folder = self._path.with_suffix(".files")

        self._device = device
        self._due_at = 0.0
        self._is_read_back = False
        self._until = until

    @property
    def due(self) -> bool:
        """Whether it is time for another checkpoint."""
        return time.monotonic() >= self._due_at

    def save(self, state: dict[str, Any], files: str = "") -> None:
        """Write plain data and tensors, with the state of the global generators; warn if writing fails.

        Args:
            state: The data.
            files: The name of a file or folder in `folder` without which the checkpoint is void.

        Raises:
            BadParameter: The state holds other types.
        """
        start_time = time.monotonic()
        generators, other_generators = get_generator_states(self._device)
        devices = [tensor.get_device() for tensor in tensors_in(state)]
        state = state | {
            "generators": generators,
            "other_generators": other_generators,
            "devices": devices,
            "files": files,
        }
        if recorder := get_recorder():
            state["inputs"] = [list(entry) for entry in recorder.list_inputs()]
            state["all_inputs"] = [list(entry) for entry in recorder.list_inputs(of_all_code=True)]

        buffer = io.BytesIO()
        try:
            torch.save(state, buffer)
            if not self._is_read_back:  # detect an unreadable state now, not when resuming
                _read(io.BytesIO(buffer.getvalue()))
        except Exception as error:
            raise BadParameter(
                "a checkpoint can hold only tensors, numbers, text, and lists and dicts of these, such as what "
                f"state_dict() returns: {in_one_line(error, 120)}"
            ) from error
        self._is_read_back = True

        try:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            write_whole(self._path, buffer.getvalue())
        except OSError as error:
            warnings.warn(f"no checkpoint was written to {self._path.parent}: {error.strerror}", stacklevel=3)

        now = time.monotonic()
        self._due_at = now + max(EVERY_S, (now - start_time) / _MAX_TIME_SHARE)

    def load(self) -> dict[str, Any] | None:
        """Return the last checkpoint, and restore the global generators; None if there is none.

        Each tensor returns to its original device, or to the batch's device if this process has fewer GPUs.
        """
        if not self._path.is_file():
            return None

        state: dict[str, Any] = _read(self._path)
        if self._until is not None and any(self._until.is_reached(*row) for row in state["rows"]):
            return None
        if (files := state.pop("files", "")) and not (self.folder / files).exists():
            return None
        if (change := find_change(state.pop("all_inputs", ()))) and change.is_new_data:
            _remove(self.folder)
            return None

        inputs = state.pop("inputs", ())
        if recorder := get_recorder():
            recorder.adopt(inputs)
        restore_generators(state.pop("generators"), state.pop("other_generators", None))
        for tensor, index in zip(tensors_in(state), state.pop("devices", ()), strict=False):
            if index >= 0:  # through ``.data``, so that a parameter stays a leaf
                tensor.data = tensor.data.to(f"cuda:{index}" if index < torch.cuda.device_count() else self._device)
        return state

    def remove(self) -> None:
        """Remove this checkpoint and any abandoned checkpoints."""
        _remove(self._path)
        _remove(self.folder)
        for other in _list_checkpoints():
            with suppress(OSError):  # another process may have removed it
                if time.time() - other.stat().st_mtime > _STALE_S:
                    _remove(other)


def remove_checkpoints(keys: Collection[str]) -> None:
    """Remove the checkpoints that these cells have on this machine."""
    for path in _list_checkpoints():
        if path.name.partition("-")[0] in keys:
            _remove(path)


def _list_checkpoints() -> list[Path]:
    """Return the checkpoints on this machine, and their folders."""
    try:
        return [path for path in (cache_folder() / "trials").iterdir() if path.suffix in (".checkpoint", ".files")]
    except OSError:
        return []


def _remove(path: Path) -> None:
    with suppress(OSError):
        if path.is_dir():
            shutil.rmtree(path)
        else:
            path.unlink(missing_ok=True)


def _read(file: Path | io.BytesIO) -> Any:
    return torch.load(file, map_location="cpu", weights_only=True)


def _read_trial_code(cell: TrialCell) -> str:
    """Return a text that identifies the trial's code.

    The text consists of the trial's file and the hashes of the plug-ins. A trial without a file gets the hash of all
    user code.
    """
    target = lookup("trial", cell.trial.name).target
    try:
        return Path(inspect.getfile(target)).read_text(encoding="utf-8") + "".join(
            plugin.module for plugin in plugins()
        )
    except (OSError, TypeError):
        return user_code().state
