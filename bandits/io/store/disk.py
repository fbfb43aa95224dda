"""Atomic, durable writes to a local disk: files survive a power loss.

A file is written under another name, its data is flushed to the disk, and only then does it get its own: a name never
stands for less than the whole file. New names themselves are safe after `Disk.settle`, which costs one flush for each
folder, not for each file.
"""

from __future__ import annotations

import errno
import os
import sys
import time
from contextlib import suppress
from pathlib import Path

from .cache import temporary_path

_PAUSES_S = (0.01, 0.05, 0.25, 1.0)


class Disk:
    """Writes files and folders, and tracks the directory entries that are not flushed yet."""

    def __init__(self) -> None:
        self._unsettled: set[Path] = set()

    def write(self, path: Path, data: bytes) -> None:
        """Write a file, or replace it: whole or not at all. Its folder must exist."""
        beside = temporary_path(path)
        try:
            with beside.open("xb") as file:
                file.write(data)
                file.flush()
                os.fsync(file.fileno())
            _replace(beside, path)
        except BaseException:
            with suppress(OSError):
                beside.unlink()
            raise
        self._unsettled.add(path.parent)

    def move(self, path: Path, new_path: Path) -> None:
        """Give a file another name. The folder of that must exist."""
        _replace(path, new_path)
        self._unsettled |= {path.parent, new_path.parent}

    def make_folder(self, path: Path) -> None:
        """Make a folder.

        Raises:
            FileExistsError: There is one; of several callers at once, one makes it.
        """
        path.mkdir()
        self._unsettled.add(path.parent)

    def settle(self) -> None:
        """Flush the folders that have new names."""
        for folder in list(self._unsettled):
            with suppress(FileNotFoundError):  # then nobody needs its names
                _flush(folder)
            self._unsettled.discard(folder)


def _replace(beside: Path, path: Path) -> None:
    """Give a file its name. Windows refuses that while a reader, such as ``bandits watch``, has the old one open."""
    pauses = _PAUSES_S if sys.platform == "win32" else ()
    for pause in pauses:
        with suppress(PermissionError):
            beside.replace(path)
            return
        time.sleep(pause)
    beside.replace(path)


def _flush(folder: Path) -> None:
    """Flush a folder, where that can be done: not on Windows, nor if we may not read it, nor on some network drives."""
    if os.name == "nt":
        return
    try:
        opened = os.open(folder, os.O_RDONLY)
        try:
            os.fsync(opened)
        finally:
            os.close(opened)
    except OSError as error:
        if error.errno not in (errno.EACCES, errno.EBADF, errno.EINVAL):
            raise
