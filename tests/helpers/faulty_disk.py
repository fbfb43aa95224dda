"""Fault injection for `bandits.store.disk`: an I/O error or a power loss at the n-th operation.

Only flushed state is sure to survive a power loss: a file's data and a folder's entries as of the last ``fsync``.
A disk may also have written other entries. `FaultyDisk.survivors` gives both extremes.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

__all__ = ["FaultyDisk", "PowerLoss"]


class PowerLoss(BaseException):
    """A simulated power loss. ``except Exception`` does not catch a power loss."""


class FaultyDisk:
    """Intercepts the file operations below a folder.

    Args:
        monkeypatch: The fixture that installs the interception.
        root: The folder on this disk.
        at: The operation that fails, counted from 0; -1 for none.
        fault: An error number, or `PowerLoss`.

    Attributes:
        operations: The operations so far, such as "write run.json".
    """

    def __init__(self, monkeypatch: Any, root: Path, at: int = -1, fault: int | type = PowerLoss) -> None:
        self.root = root
        self.at = at
        self.fault = fault
        self.operations: list[str] = []
        self._files: dict[Path, dict[str, bytes]] = {}  # a record for each file, which follows renames
        self._flushed: dict[Path, dict[str, Any]] = {}  # the entries of each folder at the last fsync
        self._opened: dict[int, Path] = {}
        for owner, name in ((Path, "open"), (Path, "mkdir"), (Path, "replace"), (Path, "unlink"), (os, "open")):
            monkeypatch.setattr(owner, name, self._intercept(getattr(owner, name), getattr(self, f"_{name}")))
        monkeypatch.setattr(os, "fsync", self._fsync)

    def survivors(self, into: Path, *, all_names: bool) -> Path:
        """Write the state after a power loss into a folder, with all entries or only the flushed entries."""
        self._restore(self.root, into, all_names)
        return into

    def _restore(self, folder: Path, into: Path, all_names: bool) -> None:
        into.mkdir()
        current_entries = {path.name: file for path, file in self._files.items() if path.parent == folder}
        for name, file in (current_entries if all_names else self._flushed.get(folder, {})).items():
            if file is None:
                self._restore(folder / name, into / name, all_names)
            else:
                (into / name).write_bytes(file.get("flushed", b""))

    def _intercept(self, real: Callable[..., Any], ours: Callable[..., Any]) -> Callable[..., Any]:
        def call(path: Any, *arguments: Any, **options: Any) -> Any:
            if self.root in Path(path).parents or Path(path) == self.root:
                return ours(real, Path(path), *arguments, **options)
            return real(path, *arguments, **options)

        return call

    def _step(self, operation: str, path: Path) -> None:
        is_powered_off = self.fault is PowerLoss and 0 <= self.at < len(self.operations)
        self.operations.append(f"{operation} {path.name}")
        if is_powered_off or len(self.operations) - 1 == self.at:
            if self.fault is PowerLoss:
                raise PowerLoss
            raise OSError(self.fault, os.strerror(self.fault), str(path))

    def _open(self, real: Callable[..., Any], path: Path, mode: Any = "r", *more: Any, **options: Any) -> Any:
        opened = real(path, mode, *more, **options)
        if isinstance(opened, int):  # a folder
            self._opened[opened] = path
        elif mode == "xb":
            self._files[path] = {}
            return _File(opened, path, self)
        return opened

    def _mkdir(self, real: Callable[..., Any], path: Path, *more: Any, **options: Any) -> None:
        self._step("mkdir", path)
        real(path, *more, **options)
        self._files[path] = None

    def _replace(self, real: Callable[..., Any], path: Path, target: Path) -> None:
        self._step("rename", target)
        real(path, target)
        self._files[target] = self._files.pop(path)

    def _unlink(self, real: Callable[..., Any], path: Path, *more: Any, **options: Any) -> None:
        if self.fault is PowerLoss and 0 <= self.at < len(self.operations):
            raise PowerLoss
        real(path, *more, **options)
        self._files.pop(path, None)

    def _fsync(self, descriptor: int) -> None:
        path = self._opened[descriptor]
        self._step("fsync", path)
        if path in self._files and self._files[path] is not None:
            self._files[path]["flushed"] = path.read_bytes()
        else:
            self._flushed[path] = {entry.name: file for entry, file in self._files.items() if entry.parent == path}


class _File:
    """An open file whose faulty write stops after half of the data."""

    def __init__(self, real: Any, path: Path, disk: FaultyDisk) -> None:
        self._real = real
        self._path = path
        self._disk = disk

    def __enter__(self) -> _File:
        return self

    def __exit__(self, *error: object) -> None:
        self._real.close()

    def write(self, data: bytes) -> None:
        self._real.write(data[: len(data) // 2])
        self._disk._step("write", self._path)
        self._real.write(data[len(data) // 2 :])

    def flush(self) -> None:
        self._real.flush()

    def fileno(self) -> int:
        self._disk._opened[self._real.fileno()] = self._path
        return self._real.fileno()


FULL = errno.ENOSPC
BROKEN = errno.EIO
