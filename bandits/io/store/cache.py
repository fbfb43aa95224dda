"""The cache folder, for files that can be recomputed, such as trained weights."""

from __future__ import annotations

import glob
import os
import re
import socket
import sys
import time
import uuid
from contextlib import suppress
from pathlib import Path

STALE_S = 86_400.0


def cache_folder() -> Path:
    """``BANDITS_CACHE``, or ``bandits`` in the platform's folder for caches."""
    if path := os.environ.get("BANDITS_CACHE"):
        return Path(path)
    if sys.platform == "win32":
        return Path(os.environ.get("LOCALAPPDATA", Path.home() / "AppData/Local")) / "bandits"
    if sys.platform == "darwin":
        return Path.home() / "Library/Caches/bandits"
    return Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "bandits"


def write_whole(path: Path, data: bytes) -> None:
    """Write a file whole or not at all, and remove what writers that were killed have left beside it."""
    remove_leftovers(path.parent)
    beside = temporary_path(path)
    try:
        beside.write_bytes(data)
        beside.replace(path)
    finally:
        with suppress(OSError):
            beside.unlink(missing_ok=True)


def temporary_path(path: Path) -> Path:
    """A hidden name beside a file, under which to write it; `remove_leftovers` reads the writer from it."""
    return path.with_name(f".{path.name}.{uuid.uuid4().hex[:8]}.{_host()}-{os.getpid()}.tmp")


def remove_leftovers(folder: Path, name: str | None = None) -> None:
    """Remove half-written files whose writer is gone, or that are older than a day; all, or those of one name.

    A file's name says which process of which machine writes it. Of other machines, that share the folder, nothing is
    known but the age of the file.
    """
    pattern = ".*.tmp"
    if name is not None:
        pattern = f".{glob.escape(name)}.{'[0-9a-f]' * 8}*.tmp"
    for path in folder.glob(pattern):
        with suppress(OSError):  # another process may be as quick, or the folder not ours
            old = time.time() - path.stat().st_mtime > STALE_S
            if old or _writer_is_gone(path.name):
                path.unlink(missing_ok=True)


def _writer_is_gone(name: str) -> bool:
    match = re.search(r"\.([^.]*)-(\d+)\.tmp$", name)
    if match is None or match[1] != _host() or sys.platform == "win32":  # there asking would end the process
        return False
    try:
        os.kill(int(match[2]), 0)
    except ProcessLookupError:
        return True
    except (OSError, OverflowError):  # it lives, and is another user's; or no number of a process
        return False
    return False


def _host() -> str:
    return re.sub(r"[^\w-]", "_", socket.gethostname())
