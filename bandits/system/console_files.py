"""The files that get this process's printed output, which are no results of the user's code."""

import os
from contextlib import suppress
from functools import cache
from pathlib import Path


def is_console(file: Path) -> bool:
    """Return whether this process prints into a file, as under ``nohup``, or the shell's ``tee`` does."""
    with suppress(OSError):
        is_own = any(os.path.samestat(file.stat(), os.fstat(descriptor)) for descriptor in (1, 2))
        return is_own or file.resolve() in _list_files_of_starters()
    return False


@cache
def _list_files_of_starters() -> frozenset[Path]:
    """Return the open files of this process's ancestors, and of the programs that those have started before it."""
    import psutil

    own = psutil.Process()
    files: set[Path] = set()
    for parent in own.parents():
        with suppress(psutil.Error):
            for process in [parent, *parent.children()]:
                with suppress(psutil.Error):
                    if process.create_time() < own.create_time():
                        files.update(Path(file.path) for file in process.open_files())
    return frozenset(files)
