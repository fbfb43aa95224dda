"""The record of the user's code in a run folder: fingerprints, copies of the source files, and their commit.

run.json lists the files under ``sources``. The list ``user_code`` has an entry for each state of each of the user's
definitions, such as an agent or a trial: a fingerprint, file hashes, and the cells played in that state.
The copies are there to be read. Nothing imports them, and their secrets are hidden.
"""

import hashlib
import os
import subprocess
import uuid
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Any

from ...plugins.files import plugins
from ...plugins.secret_digests import are_digests_equal, key_digest
from ...plugins.sources import Source, hash_code
from ...scheduler.declaration import Declaration
from ...scheduler.isolated_call import IsolatedCall
from ...scheduler.jobs import AnyCell
from ...simulation.specs.definitions import Name, find_cell_definitions, list_cell_specs
from ...store.run_entries import DefinitionEntry, SourceEntry
from ...store.run_folder import RunFolder
from ...store.run_record import RunRecord
from ...system.secret_filter import hide_secrets_in_source
from ...system.version import __version__
from .code_state import NOTEBOOK, CodeState, deduplicate_sources, read_code_states, read_sources
from .provenance import list_engine_hashes


@dataclass(frozen=True)
class PresentCode:
    """The user's code as it is now.

    Attributes:
        states: The state of each of the user's agents and environments in an experiment.
        sources: The files that hold these definitions, the plug-ins, and the file of the study.
        id: A random text, which stands for the state of code without a fingerprint.
    """

    states: Mapping[Name, CodeState]
    sources: Sequence[Source]
    id: str = field(default_factory=lambda: uuid.uuid4().hex)

    @cached_property
    def engine(self) -> list[str]:
        """The hashes of the package and its libraries."""
        return list_engine_hashes()

    @classmethod
    def of(cls, experiment: Declaration, call_isolated: IsolatedCall, files: Sequence[Path] = ()) -> PresentCode:
        """Fingerprint the user's code in a worker process. Call this before any agent or environment is built.

        Args:
            experiment: The experiment.
            call_isolated: Runs user code in another process.
            files: Further files that declare the experiment.
        """
        states = read_code_states(experiment, call_isolated)
        sources = [source for plugin in plugins() for source in plugin.sources]
        sources += [source for state in states.values() for source in state.sources]
        for file in files:
            sources += read_sources(file.resolve())
        return cls(states, deduplicate_sources(sources))

    def describe_definitions(self, cells: Sequence[AnyCell]) -> list[DefinitionEntry]:
        """Return the entries ``user_code`` of run.json for cells that this code plays."""
        if not self.states:
            return []

        keys = defaultdict(list)
        for cell in cells:
            for name in find_cell_definitions(cell):
                keys[name].append(cell.key)
        return [
            {
                "kind": kind,
                "name": name,
                "fingerprint": key_digest(state.fingerprint) if state.has_secret else state.fingerprint,
                "redacted": state.redacted,
                "sources": [source.sha256 for source in state.sources],
                "cells": keys[kind, name],
            }
            for (kind, name), state in self.states.items()
            if keys[kind, name]
        ]

    def describe_sources(self, run_path: str | Path, recorded: Sequence[SourceEntry] = ()) -> list[SourceEntry]:
        """Return the entry ``sources`` of run.json. Copies are reused if ``recorded`` lists all files."""
        copies = {(entry["path"], entry["sha256"]): entry["copy"] for entry in recorded if _is_copy(entry["copy"])}
        files = [(None if source.folder == NOTEBOOK else source.path, source.sha256) for source in self.sources]
        if not set(files) <= copies.keys():
            copies = dict(zip(files, _name_copies(self.sources), strict=True))

        commits = _read_commits(self.sources)
        return [
            {
                "path": path,
                "from_run": _make_relative_to_run(path, run_path),
                "sha256": sha256,
                "copy": copies[path, sha256],
                "commit": commits.get(source.folder),
            }
            for source, (path, sha256) in zip(self.sources, files, strict=True)
        ]

    def write_copies(self, folder: RunFolder, record: RunRecord) -> None:
        """Write the source copies that run.json lists, except for copies of earlier code."""
        texts = {source.sha256: source.text for source in self.sources}
        for entry in record.sources:
            if entry["sha256"] in texts and _is_copy(entry["copy"]):
                folder.write(entry["copy"], _filter_source(texts[entry["sha256"]]))

    def add_to(self, record: RunRecord, folder: RunFolder, cells: Sequence[AnyCell]) -> None:
        """Record that this code resumes some cells of a run. Earlier code stays on record for the cells that it played.

        A run from a release without code records gets no record: the code of its finished replications is unknown.
        """
        if not record.has_code_record:
            return

        logged_keys = {key for key in folder.logged_cells() if folder.listed(key)}
        merged: dict[Any, DefinitionEntry] = {}
        earlier = [entry | {"cells": sorted(logged_keys.intersection(entry["cells"]))} for entry in record.user_code]
        for entry in [*earlier, *self.describe_definitions(cells)]:
            if entry["cells"]:
                identity = (entry["kind"], entry["name"], entry["fingerprint"], *entry["sources"])
                merged_entry = merged.setdefault(identity, entry)
                merged_entry["cells"] = sorted({*merged_entry["cells"], *entry["cells"]})

        unused_hashes = _collect_hashes(record.user_code) - _collect_hashes(merged.values())
        sources = [source for source in record.sources if logged_keys and source["sha256"] not in unused_hashes]
        sources += self.describe_sources(folder.place, record.sources)
        record.sources = list({(source["path"], source["sha256"]): source for source in sources}.values())
        record.user_code = list(merged.values())
        self.write_copies(folder, record)


class StoredCode:
    """The record of a run, for comparing with the present code.

    Args:
        record: The entries of run.json.
    """

    def __init__(self, record: RunRecord) -> None:
        self._entries: dict[tuple[str, str, str], list[DefinitionEntry]] = defaultdict(list)
        self._release = record.first_release
        self._is_search = record.is_search  # a search adds cells as it goes, so each entry applies to all cells
        for entry in record.user_code:
            cell_keys = [""] if self._is_search else entry["cells"]
            for key in cell_keys:
                self._entries[key, entry["kind"], entry["name"]].append(entry)

    def find_change(self, cell: AnyCell, present: PresentCode, *, resuming: bool = False) -> str | None:
        """Return the reason why other code may have played a cell; None if the present code played the cell.

        With ``resuming``, playing part of the cell is enough, since an earlier replay then accepted the present code.
        """
        specs = list_cell_specs(cell)
        registered = [(entry.kind, entry.name) for spec in specs for entry in spec.entries]
        for kind, name in dict.fromkeys([*registered, *find_cell_definitions(cell)]):
            entries = self._get_entries(cell, (kind, name))
            state = present.states.get((kind, name))
            if state is None:
                if entries:
                    return f"{name} is the built-in one now"
            elif not entries:
                return f"no record of the code of {name}"
            elif state.fingerprint is None:
                return f"{name} refers to an object that cannot be compared"
            elif differing := [entry for entry in entries if not self._is_same_code(entry, state, cell)]:
                if resuming and len(differing) < len(entries):
                    continue
                recorded_hashes = differing[0]["sources"]
                files = [
                    source.name for source in state.sources if source.folder and source.sha256 not in recorded_hashes
                ]
                return f"{', '.join(files) or name} changed"
        return None

    def list_unknown(self, cell: AnyCell, present: PresentCode) -> list[DefinitionEntry]:
        """Return the records of a cell's definitions whose fingerprints were keyed with another signing key."""
        return [
            entry
            for name, state in present.states.items()
            for entry in self._get_entries(cell, name)
            if are_digests_equal(entry["fingerprint"], state.fingerprint) is None
        ]

    def _get_entries(self, cell: AnyCell, name: Name) -> list[DefinitionEntry]:
        return self._entries.get(("" if self._is_search else cell.key, *name), [])

    def _is_same_code(self, entry: DefinitionEntry, state: CodeState, cell: AnyCell) -> bool:
        """Compare a record with the present code of a class.

        Fingerprints may differ between releases. For an agent or environment of another release the files decide, and
        then the replay that every part of such a run gets. Under another signing key, the fingerprint without secrets
        decides, or else the files. The fingerprint without secrets also decides after an access key was renewed.
        """
        is_same = are_digests_equal(entry["fingerprint"], state.fingerprint)
        if (is_same is None or (not is_same and state.has_only_keys)) and entry.get("redacted"):
            is_same = entry["redacted"] == state.redacted
        elif is_same is None:
            is_same = set(entry["sources"]) == {source.sha256 for source in state.sources}
        if is_same:
            return True

        files = {source.sha256 for source in state.sources if source.folder != NOTEBOOK}
        is_replayed = entry["kind"] in ("agent", "environment") and self._release != __version__
        return is_replayed and not getattr(cell, "output", None) and bool(files) and files == set(entry["sources"])


def copy_sources(source: RunFolder, target: RunFolder) -> None:
    """Copy the stored source files from one run to another, skipping missing files."""
    for entry in source.read_record().sources:
        if _is_copy(entry["copy"]):
            with suppress(FileNotFoundError):
                target.write(entry["copy"], _filter_source(source.read(entry["copy"])))


def hash_copies(folder: RunFolder, record: RunRecord) -> dict[str, str]:
    """Return the `hash_code` of the stored sources that have the line endings of Windows, by their hash in run.json."""
    hashes = {}
    for entry in record.sources:
        if _is_copy(entry["copy"]):
            with suppress(FileNotFoundError):
                if b"\r\n" in (text := folder.read(entry["copy"])):
                    hashes[entry["sha256"]] = hash_code(text)
    return hashes


def _filter_source(text: bytes) -> bytes:
    """Return a source file without its secrets. All other bytes stay, whatever the file's encoding."""
    return hide_secrets_in_source(text.decode(errors="surrogateescape")).encode(errors="surrogateescape")


def _make_relative_to_run(path: str | None, run_path: str | Path) -> str | None:
    """Return the path of a file as seen from a local run folder."""
    if path is None or "://" in str(run_path):
        return None
    with suppress(ValueError):  # on another drive
        return Path(os.path.relpath(path, Path(run_path).resolve())).as_posix()
    return None


def _name_copies(sources: Sequence[Source]) -> list[str]:
    """Return a path in a new folder for the copy of each source, keeping the layout that imports need."""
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
    """Return whether an untrusted path from run.json stays inside the folder ``sources``."""
    return name.startswith("sources/") and ".." not in PurePosixPath(name.replace("\\", "/")).parts


def _collect_hashes(entries: Iterable[DefinitionEntry]) -> set[str]:
    return {sha256 for entry in entries for sha256 in entry["sources"]}


def _read_commits(sources: Sequence[Source]) -> dict[str, str | None]:
    """Return the commit of each folder from which files are imported."""
    names = defaultdict(list)
    for source in sources:
        if source.folder != NOTEBOOK:
            names[source.folder].append(source.name.partition("/")[0])
    return {folder: _read_commit(Path(folder), set(files)) for folder, files in names.items()}


def _read_commit(folder: Path, files: Collection[str]) -> str | None:
    """Return the commit of a folder, with "-dirty" if any of the files has uncommitted changes; None outside of git."""
    if not any(parent.joinpath(".git").exists() for parent in (folder, *folder.parents)):
        return None

    def git(*words: str) -> str:
        command = ["git", "--no-optional-locks", "-C", str(folder), *words]
        return subprocess.run(command, capture_output=True, text=True, timeout=10, check=True).stdout.strip()

    try:
        commit = git("rev-parse", "HEAD")
        status = git("status", "--porcelain", "--ignored", "--", *sorted(files))
    except OSError, subprocess.SubprocessError:
        return None
    differing = [line for line in status.splitlines() if "__pycache__" not in line]
    return f"{commit}-dirty" if differing else commit
