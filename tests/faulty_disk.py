"""A disk that fails, or loses its power, at the n-th operation: what `bandits.io.store.disk` does is counted.

Of a power loss survives what was flushed: the data of files as of their last ``fsync``, and the names in a folder as of
the folder's. A disk may also have written names that it was not asked to flush; `FaultyDisk.survivors` has both ends.
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

__all__ = ["FaultyDisk", "PowerLoss"]


class PowerLoss(BaseException):
    """The machine is off: nothing below handles this, as nothing handles it there."""


class FaultyDisk:
    """Stands between a run folder and the disk.

    Args:
        monkeypatch: Puts it there.
        root: The folder that lies on this disk.
        at: The operation that fails, counted from 0; -1 for none.
        fault: An error number, or `PowerLoss`.

    Attributes:
        operations: What was done so far, such as "write run.json".
    """

    def __init__(self, monkeypatch: Any, root: Path, at: int = -1, fault: int | type = PowerLoss) -> None:
        self.root, self.at, self.fault = root, at, fault
        self.operations: list[str] = []
        self._files: dict[Path, dict[str, bytes]] = {}  # what each name stands for: one object for each file
        self._flushed: dict[Path, dict[str, Any]] = {}  # folders as they are on the disk: names and what they stand for
        self._opened: dict[int, Path] = {}
        for owner, name in ((Path, "open"), (Path, "mkdir"), (Path, "replace"), (Path, "unlink"), (os, "open")):
            monkeypatch.setattr(owner, name, self._between(getattr(owner, name), getattr(self, f"_{name}")))
        monkeypatch.setattr(os, "fsync", self._fsync)

    def survivors(self, into: Path, *, all_names: bool) -> Path:
        """What is there when the power is back, as a folder: with every name, or only those that were flushed."""
        self._restore(self.root, into, all_names)
        return into

    def _restore(self, folder: Path, into: Path, all_names: bool) -> None:
        into.mkdir()
        now = {path.name: file for path, file in self._files.items() if path.parent == folder}
        for name, file in (now if all_names else self._flushed.get(folder, {})).items():
            if file is None:
                self._restore(folder / name, into / name, all_names)
            else:
                (into / name).write_bytes(file.get("flushed", b""))

    def _between(self, real: Callable[..., Any], ours: Callable[..., Any]) -> Callable[..., Any]:
        def call(path: Any, *arguments: Any, **options: Any) -> Any:
            if self.root in Path(path).parents or Path(path) == self.root:
                return ours(real, Path(path), *arguments, **options)
            return real(path, *arguments, **options)

        return call

    def _step(self, what: str, path: Path) -> None:
        off = self.fault is PowerLoss and 0 <= self.at < len(self.operations)
        self.operations.append(f"{what} {path.name}")
        if off or len(self.operations) - 1 == self.at:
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

    def _fsync(self, opened: int) -> None:
        path = self._opened[opened]
        self._step("fsync", path)
        if path in self._files and self._files[path] is not None:
            self._files[path]["flushed"] = path.read_bytes()
        else:
            self._flushed[path] = {one.name: file for one, file in self._files.items() if one.parent == path}


class _File:
    """An open file that writes half and fails, when its turn has come."""

    def __init__(self, real: Any, path: Path, disk: FaultyDisk) -> None:
        self._real, self._path, self._disk = real, path, disk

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


FULL, BROKEN = errno.ENOSPC, errno.EIO
