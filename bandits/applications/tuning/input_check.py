"""Detect changes to a search's inputs, so that tries on old and new data are not ranked together."""

from __future__ import annotations

import ast
import json
import os
import warnings
from collections.abc import Callable
from itertools import islice
from pathlib import Path

from ...errors import RunFolderError
from ...io.plugins.inputs import hash_value, read_stamp, read_state
from ...io.plugins.secret_digests import are_digests_equal
from ...io.store.run_folder import RunFolder
from .mentions import Mentions, list_matches, parse_python

INPUTS = "inputs.json"  # separate from run.json, so that a user can remove the file after a harmless change
_MAX_FOLDERS = 100  # folders compared per directory tree


class InputCheck:
    """The inputs of a search. A file that the first try changes, or an object that any try changes, is an output.

    Args:
        folder: The run folder, locked.
        find_mentions: Returns the objective's current static dependencies.
        has_tries: Whether the folder has stored tries.

    Raises:
        RunFolderError: An input of these tries has changed.
    """

    def __init__(self, folder: RunFolder, find_mentions: Callable[[], Mentions], *, has_tries: bool) -> None:
        self._folder = folder
        self._find_mentions = find_mentions
        self._stamps: dict[str, object] = {}  # by path, to detect the files that the first try writes
        mentions = find_mentions()
        stored = self._read() if has_tries else None
        paths = stored["paths"] if stored else sorted(mentions.paths)
        self._states: dict[str, dict[str, str | None]] = {
            "paths": {name: _hash_paths(name) for name in paths},
            "variables": {name: read_state("variable", name) for name in sorted(mentions.variables)},
            "objects": mentions.objects,
        }
        if stored is None:
            self._stamps = {name: _list_stamps(name) for name in mentions.paths}
            self._is_new = True
            return

        for kind, current in self._states.items():
            if changed := [name for name, previous in stored[kind].items() if _has_changed(current, name, previous)]:
                raise RunFolderError(
                    f"{changed[0]} has changed since the search in {folder.place} began, so old and new tries cannot "
                    f"be ranked together: choose a new folder. If no value changes, remove {folder.place}/{INPUTS}"
                )
        self._states = stored
        self._is_new = False

    def note_success(self) -> None:
        """Write the record once the first try has worked, without the files that have changed meanwhile."""
        if self._is_new:
            self._is_new = False
            for name, stamps in self._stamps.items():
                if _list_stamps(name) != stamps:
                    del self._states["paths"][name]
            self._write()

    def close(self) -> None:
        """Stop tracking objects that the search has changed, and warn of files that were edited during the search."""
        if self._is_new:
            return
        self._write()
        if changed := [name for name, previous in self._states["paths"].items() if _hash_paths(name) != previous]:
            warnings.warn(
                f"{changed[0]} has changed during the search. If the objective reads it, old and new tries are ranked "
                "together: search again in a new folder",
                stacklevel=2,
            )

    def _read(self) -> dict[str, dict[str, str | None]] | None:
        try:
            stored = json.loads(self._folder.read(INPUTS))
            return {kind: dict(stored[kind]) for kind in ("paths", "variables", "objects")}
        except FileNotFoundError:
            return None
        except (ValueError, KeyError, TypeError) as error:
            raise RunFolderError(f"{self._folder.place}/{INPUTS} is damaged: remove it to go on unchecked") from error

    def _write(self) -> None:
        current = self._find_mentions().objects
        kept = self._states["objects"].items()
        self._states["objects"] = {
            name: old for name, old in kept if name in current and not _has_changed(current, name, old)
        }
        self._folder.write(INPUTS, json.dumps(self._states, indent=1).encode())


def _has_changed(current: dict[str, str | None], name: str, previous: str | None) -> bool:
    """Return whether an input has another state. A secret that another user has recorded cannot be compared."""
    return are_digests_equal(previous, current.get(name, previous)) is False


def _hash_paths(pattern: str) -> str | None:
    return hash_value([_describe_path(path) for path in list_matches(pattern)])


def _list_stamps(pattern: str) -> list[object]:
    """Return a value for each matching path that changes when the path is written."""
    return [_describe_path(path) if path.is_dir() else read_stamp(path) for path in list_matches(pattern)]


def _describe_path(path: Path) -> object:
    """Return the state of a folder or a file. For Python source, ignore comments and layout."""
    if path.is_dir():
        folders = sorted(folder for folder, _, _ in islice(os.walk(path), _MAX_FOLDERS) if "__pycache__" not in folder)
        return [read_state("folder", folder) for folder in folders]
    if path.suffix == ".py" and (tree := parse_python(path.read_bytes())):
        return ast.unparse(tree)
    return read_state("file", str(path), raw=True)
