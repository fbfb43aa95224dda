"""The record of the user's code in a run folder: fingerprints, copies of the source files, and their commit.

run.json lists the files under ``sources``. Under ``user_code`` it has an entry for each state of each of the user's
definitions, such as an agent or a trial: its fingerprint, the hashes of its files, and the cells that it has played.
The copies are there to be read. Nothing imports them.
"""

from __future__ import annotations

import hashlib
import os
import subprocess
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path, PurePosixPath
from typing import Any

from ..io.plugins.files import plugins
from ..io.plugins.sources import Source
from ..io.store.run_folder import RunFolder
from ..scheduler.declaration import Declaration
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell
from ..simulation.definitions import Name, definitions_of, specs_of
from .code_state import NOTEBOOK, CodeState, code_states_of, distinct, read_sources


@dataclass(frozen=True)
class PresentCode:
    """The user's code as it is now.

    Attributes:
        states: The state of each of the user's agents and environments in an experiment.
        sources: Their files, the plug-ins, and the file of the study.
    """

    states: Mapping[Name, CodeState]
    sources: Sequence[Source]

    @classmethod
    def of(cls, experiment: Declaration, apart: IsolatedCall, files: Sequence[Path] = ()) -> PresentCode:
        """Take the fingerprints, in a process like those that will play. Call it before anything is constructed.

        Args:
            experiment: The experiment.
            apart: Runs user code in another process.
            files: Further files that declare the experiment.
        """
        states = code_states_of(experiment, apart)
        sources = [source for plugin in plugins() for source in plugin.sources]
        sources += [source for state in states.values() for source in state.sources]
        for file in files:
            sources += read_sources(file.resolve())
        return cls(states, distinct(sources))

    def entries(self, cells: Sequence[AnyCell]) -> list[dict[str, Any]]:
        """Return the entries ``user_code`` of run.json for cells that this code plays."""
        keys = defaultdict(list)
        for cell in cells if self.states else ():
            for name in definitions_of(cell):
                keys[name].append(cell.key)
        return [
            {
                "kind": kind,
                "name": name,
                "fingerprint": state.fingerprint,
                "sources": [source.sha256 for source in state.sources],
                "cells": keys[kind, name],
            }
            for (kind, name), state in self.states.items()
            if keys[kind, name]
        ]

    def described(self, place: str | Path, known: Sequence[Mapping[str, Any]] = ()) -> list[dict[str, Any]]:
        """Return the entries ``sources`` of run.json. Files that are all among the ``known`` ones keep their copies."""
        copies = {(entry["path"], entry["sha256"]): entry["copy"] for entry in known if _is_copy(entry["copy"])}
        wanted = [(_path_of(source), source.sha256) for source in self.sources]
        if not set(wanted) <= copies.keys():
            copies = dict(zip(wanted, _copy_names(self.sources), strict=True))
        commits = _commits(self.sources)
        return [
            {
                "path": path,
                "from_run": _from_run(path, place),
                "sha256": sha256,
                "copy": copies[path, sha256],
                "commit": commits.get(source.folder),
            }
            for source, (path, sha256) in zip(self.sources, wanted, strict=True)
        ]

    def write_copies(self, folder: RunFolder, facts: Mapping[str, Any]) -> None:
        """Write the copies that run.json names, as far as they are of this code."""
        texts = {source.sha256: source.text for source in self.sources}
        for entry in facts.get("sources", ()):
            if entry["sha256"] in texts and _is_copy(entry["copy"]):
                folder.write(entry["copy"], texts[entry["sha256"]])

    def add_to(self, facts: dict[str, Any], folder: RunFolder, cells: Sequence[AnyCell]) -> None:
        """Record that this code goes on with some cells of a run. Earlier code stays on record for what it has played.

        A run of a release that kept no record gets none: nothing is known of its finished replications.
        """
        if "sources" not in facts:
            return
        logged = {key for key in folder.logged_cells() if folder.listed(key)}
        merged: dict[Any, dict[str, Any]] = {}
        earlier = [entry | {"cells": sorted(logged.intersection(entry["cells"]))} for entry in facts["user_code"]]
        for entry in [*earlier, *self.entries(cells)]:
            if entry["cells"]:
                same = merged.setdefault((entry["kind"], entry["name"], entry["fingerprint"], *entry["sources"]), entry)
                same["cells"] = sorted({*same["cells"], *entry["cells"]})
        unused = _hashes(facts["user_code"]) - _hashes(merged.values())
        sources = [source for source in facts["sources"] if logged and source["sha256"] not in unused]
        sources += self.described(folder.place, facts["sources"])
        facts["sources"] = list({(source["path"], source["sha256"]): source for source in sources}.values())
        facts["user_code"] = list(merged.values())
        self.write_copies(folder, facts)


class StoredCode:
    """The record of a run, for comparing with the present code.

    Args:
        facts: The entries of its run.json.
    """

    def __init__(self, facts: Mapping[str, Any]) -> None:
        self._entries: dict[tuple[str, str, str], list[Mapping[str, Any]]] = defaultdict(list)
        self._is_search = "tuned" in facts  # which adds cells as it goes: each entry then stands for all
        for entry in facts.get("user_code", ()):
            for key in [""] if self._is_search else entry["cells"]:
                self._entries[key, entry["kind"], entry["name"]].append(entry)

    def change(self, cell: AnyCell, present: PresentCode, *, resuming: bool = False) -> str | None:
        """Return the reason why other code may have played a cell; None if it was the present code.

        For ``resuming``, it is enough that the present code has played some of the cell: a replay has admitted it.
        """
        specs = specs_of(cell)
        registered = [(entry.kind, entry.name) for spec in specs for entry in spec.entries]
        for kind, name in dict.fromkeys([*registered, *definitions_of(cell)]):
            entries = self._entries.get(("" if self._is_search else cell.key, kind, name), [])
            state = present.states.get((kind, name))
            if state is None:
                if entries:
                    return f"{name} is the built-in one now"
            elif not entries:
                return f"no record of the code of {name}"
            elif state.fingerprint is None:
                return f"{name} refers to an object that cannot be compared"
            elif others := [entry for entry in entries if entry["fingerprint"] != state.fingerprint]:
                if resuming and len(others) < len(entries):
                    continue
                then = others[0]["sources"]
                files = [source.name for source in state.sources if source.folder and source.sha256 not in then]
                return f"{', '.join(files) or name} changed"
        return None


def copy_sources(source: RunFolder, target: RunFolder) -> None:
    """Copy the copies of the user's files from one run to another, as far as they are there."""
    for entry in source.facts().get("sources", ()):
        if _is_copy(entry["copy"]):
            with suppress(FileNotFoundError):
                target.write(entry["copy"], source.read(entry["copy"]))


def _path_of(source: Source) -> str | None:
    return None if source.folder == NOTEBOOK else source.path


def _from_run(path: str | None, place: str | Path) -> str | None:
    """Return the path of a file as seen from a local run folder."""
    if path is None or "://" in str(place):
        return None
    with suppress(ValueError):  # on another drive
        return Path(os.path.relpath(path, Path(place).resolve())).as_posix()
    return None


def _copy_names(sources: Sequence[Source]) -> list[str]:
    """Name a new folder for copies, in which files lie side by side as they are imported."""
    state = hashlib.sha256("".join(source.sha256 for source in sources).encode()).hexdigest()[:8]
    folder = f"sources/{datetime.now(UTC):%Y%m%dT%H%M%SZ}-{state}"
    names: dict[str, None] = {}
    for number, source in enumerate(sources):
        name = f"{folder}/{source.name}"
        if name in names:  # two plug-ins of one name
            name = f"{folder}/{number}/{source.name}"
        names[name] = None
    return list(names)


def _is_copy(name: str) -> bool:
    """Whether a name from run.json, which may come from anybody, stays in the folder of copies."""
    return name.startswith("sources/") and ".." not in PurePosixPath(name.replace("\\", "/")).parts


def _hashes(entries: Iterable[Mapping[str, Any]]) -> set[str]:
    return {sha256 for entry in entries for sha256 in entry["sources"]}


def _commits(sources: Sequence[Source]) -> dict[str, str | None]:
    """Return the commit of each folder from which files are imported."""
    names = defaultdict(list)
    for source in sources:
        if source.folder != NOTEBOOK:
            names[source.folder].append(source.name.partition("/")[0])
    return {folder: _commit(Path(folder), set(files)) for folder, files in names.items()}


def _commit(folder: Path, files: Collection[str]) -> str | None:
    """Return the commit of a folder, with "-dirty" if some of these files differ from it; None outside of git."""
    if not any(above.joinpath(".git").exists() for above in (folder, *folder.parents)):
        return None

    def git(*words: str) -> str:
        command = ["git", "--no-optional-locks", "-C", str(folder), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=10, check=True).stdout.strip()

    try:
        commit = git("rev-parse", "HEAD")
        status = git("status", "--porcelain", "--ignored", "--", *sorted(files))
    except (OSError, subprocess.SubprocessError):
        return None
    differing = [line for line in status.splitlines() if "__pycache__" not in line]
    return f"{commit}-dirty" if differing else commit
