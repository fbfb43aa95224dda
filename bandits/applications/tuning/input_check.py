"""Detect changes to a search's inputs, so that tries on old and new data are not ranked together.

The inputs are what the objective's source names (`Mentions`), and what the recorder has seen a function read.
"""

import ast
import json
import os
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import cast

from ...errors import RunFolderError
from ...plugins.inputs import (
    PATH_KINDS,
    VARIABLE_KINDS,
    Input,
    describes_machine,
    find_change,
    hash_value,
    holds_access_key,
    read_stamp,
    read_state,
)
from ...plugins.secret_digests import are_digests_equal
from ...store.run_folder import RunFolder
from .mentions import CODE_SUFFIXES, Mentions, is_incidental, list_matches, parse_python

INPUTS = "inputs.json"  # separate from run.json, so that a user can remove the file after a harmless change
OUTPUT = "output"  # the kind of an `Input` that stands for a file which the objective has written
_FILE_KINDS = ("file", "twin")
_MAX_FOLDERS = 100  # folders compared per directory tree


class ReadWatch:
    """Notices changes of the files that the tries of a search have read.

    Attributes:
        produced: The files that were made after the search began, and before their first read. These count as the
            output of a subprocess.
    """

    def __init__(self) -> None:
        self.produced: set[str] = set()
        self._start_ns = time.time_ns()
        self._stamps: dict[Input, object] = {}  # at which each file had the recorded content

    def find_changed(self, reads: Iterable[Input]) -> str | None:
        """Return the name of a file whose content is not the recorded one."""
        for entry in sorted(reads, key=lambda entry: (len(entry.name), entry.name)):
            if entry.kind not in _FILE_KINDS or entry.name in self.produced:
                continue
            stamp = read_stamp(Path(entry.name))
            if stamp is None or stamp == self._stamps.get(entry):
                continue
            if entry.state is not None and _select_changed([entry]):
                return entry.name
            if entry not in self._stamps and stamp[1] > self._start_ns:
                self.produced.add(entry.name)
            self._stamps[entry] = stamp
        return None


def describe_change(name: str) -> str:
    """Say why a search stops at a changed file, and how to go on."""
    return (
        f"{name} has changed during the search, so old and new tries cannot be ranked together: undo the edit and "
        "repeat the search to continue, or choose a new folder"
    )


class InputCheck:
    """The inputs of a search. A named file that the first try changes, and all that a function writes, are outputs.

    If a named file changes later, a command or a compiled library may have written it, as with a best model. That gives
    a warning. The search stops only for a script, and for a file that a function has opened and not written.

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
        self._watch = ReadWatch()
        mentions = find_mentions()
        stored, self._earlier_reads = self._read() if has_tries else (None, set())
        self._reads: set[Input] = set()  # of the tries of this process
        paths = stored["paths"] if stored else sorted(mentions.paths)
        self._outputs = mentions.paths - set(paths)  # named files that the tries write, perhaps in a subprocess
        self._stamps = {name: _list_stamps(name) for name in paths}
        self._states: dict[str, dict[str, str | None]] = {
            "paths": {name: _hash_paths(name) for name in paths},
            "variables": {name: read_state("variable", name) for name in sorted(mentions.variables)},
            "objects": mentions.objects,
        }
        if stored is None:
            self._is_new = True
            return

        changed = [
            name
            for kind, current in self._states.items()
            for name, previous in stored[kind].items()
            if _has_changed(current, name, previous) and not holds_access_key("file", name)
        ]
        if changed := changed or [entry.name for entry in _select_changed(self._earlier_reads)]:
            cause = f"{changed[0]} has changed since the search in {folder.place} began"
            python = folder.read_record().versions.get("python")
            is_other_python = python and not python.startswith(f"{sys.version_info.major}.{sys.version_info.minor}.")
            if is_other_python and stored["objects"].keys() >= set(changed):
                cause = f"the search in {folder.place} began on Python {python}, where code has other fingerprints"
            raise RunFolderError(
                f"{cause}, so old and new tries cannot be ranked together: choose a new folder. If no value changes, "
                f"remove {folder.place}/{INPUTS}"
            )
        self._states = stored
        self._is_new = False

    def note_try(self, inputs: Iterable[Input], *, has_worked: bool) -> list[str]:
        """Record what the tries have read. Leave out the named files that have changed, and return warnings of them.

        Raises:
            RunFolderError: The try that has just ended may have seen other code or data than the stored tries.
        """
        if self._is_new and not has_worked:
            return []
        entries = list(inputs)
        written = {Path(entry.name) for entry in entries if entry.kind == OUTPUT}
        previous = self._reads, len(self._states["paths"])
        unexplained = self._check_named_paths(written)

        was_new, self._is_new = self._is_new, False
        if was_new:
            self._outputs = self._find_mentions().paths - self._states["paths"].keys()
            self._forget_changed_objects()

        outputs = written | {Path(name).absolute() for name in self._outputs}
        reads = _drop_outputs(filter(_may_change_values, entries), outputs)
        self._earlier_reads = _drop_outputs(self._earlier_reads, written)  # such as a cache that had only hits so far
        if changed := self._watch.find_changed(reads):
            raise self._make_change_error(changed)
        self._reads = reads
        for name in unexplained:
            del self._states["paths"][name]
        if was_new or (self._reads, len(self._states["paths"])) != previous:
            self._write()
        return [
            f"{name} has changed during the search: if the objective reads it, search again in a new folder"
            for name in unexplained
        ]

    def close(self) -> None:
        """Stop tracking the objects, folders and files that the search itself has changed."""
        if self._is_new:
            return
        self._forget_changed_objects()
        changed = _select_changed(self._reads)
        produced = self._watch.produced
        self._reads -= {entry for entry in changed if entry.kind not in _FILE_KINDS or entry.name in produced}
        self._write()

    def _check_named_paths(self, written: set[Path]) -> list[str]:
        """Forget the named paths that the tries have written, refuse a changed script, and return other changes."""
        unexplained = []
        for name, recorded in list(self._states["paths"].items()):
            if (stamps := _list_stamps(name)) == self._stamps[name]:
                continue
            matches = [path.absolute() for path in list_matches(name)]
            if self._is_new or any(file.is_relative_to(path) for file in written for path in matches):
                del self._states["paths"][name]
            elif _hash_paths(name) != recorded and not holds_access_key("file", name):
                if name.endswith(CODE_SUFFIXES):
                    raise self._make_change_error(name)
                unexplained.append(name)
            self._stamps[name] = stamps
        return unexplained

    def _make_change_error(self, name: str) -> RunFolderError:
        return RunFolderError(f"{describe_change(name)}. If no value changes, remove {self._folder.place}/{INPUTS}")

    def _read(self) -> tuple[dict[str, dict[str, str | None]] | None, set[Input]]:
        try:
            stored = json.loads(self._folder.read(INPUTS))
            states = {kind: dict(stored[kind]) for kind in ("paths", "variables", "objects")}
            return states, {Input(*entry) for entry in stored.get("reads", ())}
        except FileNotFoundError:
            return None, set()
        except (ValueError, KeyError, TypeError) as error:
            raise RunFolderError(f"{self._folder.place}/{INPUTS} is damaged: remove it to go on unchecked") from error

    def _forget_changed_objects(self) -> None:
        current = self._find_mentions().objects
        kept = self._states["objects"].items()
        self._states["objects"] = {
            name: old for name, old in kept if name in current and not _has_changed(current, name, old)
        }

    def _write(self) -> None:
        reads = sorted(self._earlier_reads | self._reads, key=repr)
        self._folder.write(INPUTS, json.dumps({**self._states, "reads": reads}, indent=1).encode())


def _may_change_values(entry: Input) -> bool:
    """Return whether a recorded input is data. The list of the working folder changes with every new output."""
    if entry.kind in VARIABLE_KINDS:
        return not (is_incidental(entry.name) or describes_machine(entry.name))
    return entry.kind in PATH_KINDS and Path(entry.name).absolute() != Path.cwd()


def _drop_outputs(reads: Iterable[Input], outputs: set[Path]) -> set[Input]:
    return {entry for entry in reads if entry.kind not in _FILE_KINDS or Path(entry.name).absolute() not in outputs}


def _select_changed(reads: Iterable[Input]) -> list[Input]:
    """Return the inputs that have another state. A path that is gone may lie on a node, or the project has moved."""
    present = (entry for entry in reads if entry.kind in VARIABLE_KINDS or Path(entry.name).exists())
    return sorted(
        (entry for entry in present if find_change([cast("Sequence[str]", entry)])), key=lambda entry: len(entry.name)
    )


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
