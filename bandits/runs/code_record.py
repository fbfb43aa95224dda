"""The record of the user's code in a run folder: fingerprints, copies of the source files, and their commit.

run.json lists the files under ``sources``. Under ``user_code`` it has an entry for each state of each agent or
environment that is not the package's: its fingerprint, the hashes of its files, and the cells that it has played.
The copies are there to be read. Nothing imports them.
"""

from __future__ import annotations

import hashlib
import importlib
import linecache
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path, PurePosixPath
from typing import Any

from ..errors import PlayError, PluginError, UsageError
from ..io.plugins.files import plugins
from ..io.plugins.fingerprint import Fingerprint, fingerprint
from ..io.plugins.sources import Source, is_installed, loaded_modules, local_sources, module_sources
from ..io.store.run_folder import RunFolder
from ..registry import Kind, find, lookup
from ..scheduler.declaration import Declaration
from ..scheduler.isolated_call import IsolatedCall
from ..scheduler.jobs import AnyCell
from ..simulation.specs import Spec

Name = tuple[Kind, str]  # of a registered agent, environment or trial

_NOTEBOOK = ""  # the folder of code that lies in no file


@dataclass(frozen=True)
class CodeState:
    """The state of one of the user's agents or environments.

    Attributes:
        fingerprint: Hash of its code; None if that is unknown, so that it never counts as unchanged.
        sources: The files that define it, with their local imports.
    """

    fingerprint: str | None
    sources: Sequence[Source]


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
        names = _declared_names(experiment)
        prints = [Fingerprint(None, [], [])] * len(names)
        if names:
            with suppress(PlayError):  # planning says what ends the process
                prints = apart("reading the code of agents and environments", _fingerprints, names)
        states = {name: _state(name, found) for name, found in zip(names, prints, strict=True)}
        sources = [source for plugin in plugins() for source in plugin.sources]
        sources += [source for state in states.values() for source in state.sources]
        for file in files:
            sources += _read(file.resolve())
        return cls(states, _distinct(sources))

    def entries(self, cells: Sequence[AnyCell]) -> list[dict[str, Any]]:
        """Return the entries ``user_code`` of run.json for cells that this code plays."""
        keys = defaultdict(list)
        for cell in cells if self.states else ():
            for name in user_names(cell):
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
        for entry in facts.get("user_code", ()):
            for key in entry["cells"]:
                self._entries[key, entry["kind"], entry["name"]].append(entry)

    def change(self, cell: AnyCell, present: PresentCode) -> str | None:
        """Return the reason why other code may have played a cell; None if it was the present code."""
        names = dict.fromkeys((entry.kind, entry.name) for spec in specs_of(cell) for entry in spec.entries)
        for kind, name in names:
            entries = self._entries.get((cell.key, kind, name), [])
            state = present.states.get((kind, name))
            if state is None:
                if entries:
                    return f"{name} is the built-in one now"
            elif not entries:
                return f"no record of the code of {name}"
            elif state.fingerprint is None:
                return f"{name} refers to an object that cannot be compared"
            elif others := [entry for entry in entries if entry["fingerprint"] != state.fingerprint]:
                then = others[0]["sources"]
                files = [source.name for source in state.sources if source.folder and source.sha256 not in then]
                return f"{', '.join(files) or name} changed"
        return None


def modules_unlike_their_files(experiment: Declaration, apart: IsolatedCall) -> list[str]:
    """Return the user's modules that an experiment needs, and that a worker would not find as they are here.

    A worker imports a module from its file. So it sees an edit before a reload, and no variable that was set from
    outside.
    """
    used = {module for found in _fingerprints(_declared_names(experiment)) for module in found.modules}
    modules = sorted(used & {source.module for source in loaded_modules()})
    if not modules:
        return []
    there = apart("importing your modules", _module_digests, modules)
    return [module for module, digest in _module_digests(modules).items() if digest != there[module]]


def _module_digests(modules: Sequence[str]) -> dict[str, str | None]:
    return {module: fingerprint(importlib.import_module(module)).digest for module in modules}


def copy_sources(source: RunFolder, target: RunFolder) -> None:
    """Copy the copies of the user's files from one run to another, as far as they are there."""
    for entry in source.facts().get("sources", ()):
        if _is_copy(entry["copy"]):
            with suppress(FileNotFoundError):
                target.write(entry["copy"], source.read(entry["copy"]))


def specs_of(cell: AnyCell) -> list[Spec]:
    """Return the agent and the environment of a cell, or its trial."""
    return [part for part in vars(cell).values() if isinstance(part, Spec)]


def user_names(cell: AnyCell) -> list[Name]:
    """Return the agents and environments of a cell that do not come with the package."""
    return _user_names(specs_of(cell))


def _declared_names(experiment: Declaration) -> list[Name]:
    return _user_names([*getattr(experiment, "agents", ()), *getattr(experiment, "environments", ())])


def _user_names(specs: Iterable[Spec]) -> list[Name]:
    """Those that are not registered are left to the plan, which names the mistake."""
    names: dict[Name, None] = {}
    for spec in specs:
        entry = find(spec.kind, spec.name)
        if entry is None:
            continue
        entries = [entry]
        with suppress(UsageError):
            entries = spec.entries
        names |= {(entry.kind, entry.name): None for entry in entries if not entry.built_in}
    return list(names)


def _fingerprints(names: Sequence[Name]) -> list[Fingerprint]:
    """Take the fingerprints of registered classes, for the other process."""
    return [fingerprint(lookup(kind, name).target) for kind, name in names]


def _state(name: Name, found: Fingerprint) -> CodeState:
    """Find the files of a registered class. Where it has no fingerprint, these stand in, if they are all of it."""
    origin = lookup(*name).origin
    sources = [source for module in dict.fromkeys([origin, *found.modules]) for source in _sources_of(module)]
    cells = [cell for file in found.files if (cell := _notebook_cell(file))]
    digest = found.digest
    is_plugin = any(origin in (plugin.module, *(each.module for each in plugin.sources)) for plugin in plugins())
    if digest is None and is_plugin:
        texts = [source.sha256 for plugin in plugins() for source in plugin.sources]
        digest = hashlib.sha256("".join(sorted(texts)).encode()).hexdigest()
    return CodeState(digest, _distinct([*sources, *cells]))


def _sources_of(module: str) -> Sequence[Source]:
    """Return the file of a plug-in, a script or a local module, with its local imports."""
    for plugin in plugins():
        if plugin.module == module:
            return plugin.sources
    if module in ("__main__", "__mp_main__"):
        script = getattr(sys.modules["__main__"], "__file__", None)
        return _read(Path(script).resolve()) if script else ()
    if not module or is_installed(module):
        return ()
    with suppress(OSError, PluginError):
        return module_sources(module)
    return ()


def _read(file: Path) -> Sequence[Source]:
    """Read a file with its local imports; nothing if it cannot be read, as a script from a pipe."""
    with suppress(OSError, PluginError):
        return local_sources(file)
    return ()


def _notebook_cell(file: str) -> Source | None:
    """Return the text of a notebook's cell, which Python keeps for tracebacks; None for a file on disk."""
    text = "" if Path(file).is_file() else "".join(linecache.getlines(file))
    if not text:
        return None
    return Source(_NOTEBOOK, f"notebook_cell_{hashlib.sha256(text.encode()).hexdigest()[:8]}.py", text.encode())


def _distinct(sources: Iterable[Source]) -> list[Source]:
    """Return each file once, without compiled extensions."""
    return [source for source in {source.path: source for source in sources}.values() if b"\0" not in source.text]


def _path_of(source: Source) -> str | None:
    return None if source.folder == _NOTEBOOK else source.path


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
        if source.folder != _NOTEBOOK:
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
