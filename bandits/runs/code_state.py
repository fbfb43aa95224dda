"""The state of the user's code in an experiment: the definitions that it plays, their fingerprints and their files."""

from __future__ import annotations

import hashlib
import importlib
import linecache
import sys
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import cast

from ..errors import PlayError, PluginError
from ..io.plugins.files import plugins
from ..io.plugins.fingerprint import Fingerprint, fingerprint
from ..io.plugins.sources import Source, is_installed, loaded_modules, local_sources, module_sources
from ..registry import Kind, find
from ..scheduler.declaration import Declaration
from ..scheduler.isolated_call import IsolatedCall
from ..simulation.definitions import CLASS, Name, definitions_in, list_declared_specs

NOTEBOOK = ""  # the folder of code that lies in no file
_UNKNOWN = Fingerprint(None, [], [])


@dataclass(frozen=True)
class CodeState:
    """The state of one of the user's definitions.

    Attributes:
        fingerprint: Hash of its code; None if that is unknown, so that it never counts as unchanged.
        sources: The files that define it, with their local imports.
    """

    fingerprint: str | None
    sources: Sequence[Source]


def code_states_of(experiment: Declaration, apart: IsolatedCall) -> dict[Name, CodeState]:
    """Return the state of each of the user's definitions in an experiment; registered ones as a worker finds them."""
    definitions = definitions_in(list_declared_specs(experiment))
    prints = {name: fingerprint(found.target) for name, found in definitions.items() if name[0] == CLASS}
    if registered := [name for name in definitions if name not in prints]:
        with suppress(PlayError):  # planning says what ends the process
            prints |= apart("reading the code of agents and environments", _fingerprints, registered)
    return {name: _state(found.origin, prints.get(name, _UNKNOWN)) for name, found in definitions.items()}


def modules_unlike_their_files(experiment: Declaration, apart: IsolatedCall) -> list[str]:
    """Return the user's modules that an experiment needs, and that a worker would not find as they are here.

    A worker imports a module from its file. So it sees an edit before a reload, and no variable that was set from
    outside.
    """
    definitions = definitions_in(list_declared_specs(experiment)).values()
    used = {module for found in definitions for module in fingerprint(found.target).modules}
    modules = [source.module for source in loaded_modules() if source.module in used] if used else []
    if not modules:
        return []
    there = apart("importing your modules", _module_digests, modules)
    return [module for module, digest in _module_digests(modules).items() if digest != there[module]]


def _fingerprints(names: Sequence[Name]) -> dict[Name, Fingerprint]:
    """Take the fingerprints of registered classes, for the other process. An edit may have removed some."""
    entries = {(kind, name): find(cast(Kind, kind), name) for kind, name in names}
    return {name: fingerprint(entry.target) for name, entry in entries.items() if entry is not None}


def _module_digests(modules: Sequence[str]) -> dict[str, str | None]:
    return {module: fingerprint(importlib.import_module(module)).digest for module in modules}


def _state(origin: str, found: Fingerprint) -> CodeState:
    """Find the files of a definition. Where a plug-in's has no fingerprint, the hash of all plug-ins stands in."""
    sources = [source for module in dict.fromkeys([origin, *found.modules]) for source in _sources_of(module)]
    cells = [cell for file in found.files if (cell := _notebook_cell(file))]
    digest = found.digest
    is_plugin = any(origin in (plugin.module, *(each.module for each in plugin.sources)) for plugin in plugins())
    if digest is None and is_plugin:
        hashes = [source.sha256 for plugin in plugins() for source in plugin.sources]
        digest = hashlib.sha256("".join(sorted(hashes)).encode()).hexdigest()
    return CodeState(digest, distinct([*sources, *cells]))


def _sources_of(module: str) -> Sequence[Source]:
    """Return the file of a plug-in, a script or a local module, with its local imports."""
    for plugin in plugins():
        if plugin.module == module:
            return plugin.sources
    if module in ("__main__", "__mp_main__"):
        script = getattr(sys.modules["__main__"], "__file__", None)
        return read_sources(Path(script).resolve()) if script else ()
    if not module or is_installed(module):
        return ()
    with suppress(OSError, PluginError):
        return module_sources(module)
    return ()


def read_sources(file: Path) -> Sequence[Source]:
    """Read a file with its local imports; nothing if it cannot be read, as a script from a pipe."""
    with suppress(OSError, PluginError):
        return local_sources(file)
    return ()


def _notebook_cell(file: str) -> Source | None:
    """Return the text of a notebook's cell, which Python keeps for tracebacks; None for a file on disk."""
    text = "" if Path(file).is_file() else "".join(linecache.getlines(file))
    if not text:
        return None
    return Source(NOTEBOOK, f"notebook_cell_{hashlib.sha256(text.encode()).hexdigest()[:8]}.py", text.encode())


def distinct(sources: Iterable[Source]) -> list[Source]:
    """Return each file once, without compiled extensions."""
    return [source for source in {source.path: source for source in sources}.values() if b"\0" not in source.text]
