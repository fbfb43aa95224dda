"""Images and weights of built-in trials, unpacked from the log to ``RUN/files/TRIAL/REPLICATION/``.

The log holds the checksummed originals, which also arrive from a cluster. The unpacked copies are for other programs.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import PurePosixPath

from ..errors import RunFolderError
from ..io.store.run_folder import RunFolder

ALL_SAMPLES = "samples"  # the replications of a trial share this subfolder, because FID tools read one flat folder
_MAX_LABEL = 60  # characters of a trial's label in the name of its folder; Windows limits the length of paths


def unpack_result_files(folder: RunFolder, trials: Mapping[str, str], earlier: Sequence[str]) -> list[str]:
    """Write the files of the trials, and return their paths below ``files/``.

    Args:
        folder: The run folder.
        trials: The labels of the run's trials, by key.
        earlier: The paths of the last unpacking. Files that the log no longer has are removed.
    """
    paths = []
    for key, label in trials.items():
        for path, content in _read_files(folder, key, label):
            folder.write(_locate(folder, path), content)
            paths.append(path)

    for path in set(earlier) - set(paths):
        folder.remove(_locate(folder, path))
    folder.settle()
    return paths


def _read_files(folder: RunFolder, key: str, label: str) -> Iterator[tuple[str, bytes]]:
    """Yield the path and the content of each file of a cell, one part of the log at a time."""
    words = re.findall(r"[A-Za-z0-9_]+", label.replace("(method=", " "))
    trial_folder = f"{'-'.join(words)[:_MAX_LABEL].rstrip('-')}-{key[:8]}"

    for part in folder.parts(key):
        if not folder.read_part_metadata(part).get("result_files"):
            continue
        table = folder.read_tensors(part)
        if table is None or "file" not in table.column_names:
            continue
        for replication, name, content in zip(table["replication"], table["name"], table["file"], strict=True):
            if content.is_valid:
                is_shared = name.as_py().startswith(f"{ALL_SAMPLES}/")
                yield f"{trial_folder}/{name}" if is_shared else f"{trial_folder}/{replication}/{name}", content.as_py()


def _locate(folder: RunFolder, path: str) -> str:
    if ".." in PurePosixPath(path).parts or "\\" in path:  # a run folder is untrusted input
        raise RunFolderError(f"{folder.place} has a file that lies outside its folder, {path}: start a new run")
    return f"files/{path}"
