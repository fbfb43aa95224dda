"""User code for worker processes: plug-in files, and definitions from notebooks and scripts.

A notebook, a script or a local module may register an agent. A worker cannot find such an agent by name, so the
definition is pickled here, and unpickled on demand in the worker.
"""

import hashlib
import linecache
import logging
import os
import pickle
import sys
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

from ..errors import PluginError, UnknownName, in_one_line
from ..registry import PLUGIN_MODULE, Entry, Kind, list_loaded_entries, register_lazily
from ..system.secret_filter import get_noted_secrets, note_secret, note_secrets
from .callables import Reference, list_declared_code, pack_declared_code, receive_code
from .files import Plugin, load_plugin, make_importable, plugins
from .fingerprint import fingerprint
from .module_values import ModuleValues
from .sources import Source, is_installed, read_loaded_modules
from .subprocesses import (
    pickle_with_script_classes,
    prepare_subprocesses,
    read_start_method,
    unpickle_with_script_classes,
)

_log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Definition:
    """A registry entry, pickled for another process.

    Attributes:
        kind, name: The entry's kind and registered name.
        data: The pickled entry; empty if pickling failed.
        pickling_error: The reason why pickling failed; else empty.
    """

    kind: Kind
    name: str
    data: bytes
    pickling_error: str = ""

    def unpickle(self) -> Entry:
        """Unpickle the entry in the receiving process.

        Raises:
            UnknownName: The entry could not be pickled.
        """
        if self.pickling_error:
            raise UnknownName(
                f"the {self.kind} '{self.name}' cannot be sent to another process ({self.pickling_error}): define it "
                "in a file that you load with --plugin or load_plugin, or use simulate, which needs no other process"
            )
        loads = unpickle_with_script_classes if self.kind == "trial" else pickle.loads
        entry: Entry = loads(self.data)
        return entry


@dataclass(frozen=True)
class UserCode:
    """The user's code, packed for a worker.

    Attributes:
        plugins: Plug-in files.
        definitions: Entries that were registered without a plug-in file.
        modules: Local modules that definitions may need.
        folder: The current folder, where relative names of files begin.
        optional: Paths of the plug-ins that register only experiments or nothing, such as the file of a study.
        callables: The functions and classes among parameters, pickled.
        start_method: The start method that the user has chosen for multiprocessing; None for the default.
        secrets: The secrets in the code and in parameters, which the worker must hide, too.
        arguments: The driver's command line, which a module may read on import.
        values: The driver's values of the variables in plug-ins and local modules.
    """

    plugins: tuple[Plugin, ...] = ()
    definitions: tuple[Definition, ...] = ()
    modules: tuple[Source, ...] = ()
    folder: str = "."
    optional: frozenset[str] = frozenset()
    callables: tuple[tuple[Reference, bytes], ...] = ()
    start_method: str | None = None
    secrets: frozenset[str] = field(default=frozenset(), repr=False)
    arguments: tuple[str, ...] = field(default=(), repr=False)
    values: ModuleValues = field(default_factory=ModuleValues, compare=False)

    def __bool__(self) -> bool:
        """Return whether there is any user code."""
        return bool(self.plugins or self.definitions or self.callables)

    @property
    def travels(self) -> bool:
        """Whether all of the code can be sent to another process."""
        return not any(definition.pickling_error for definition in self.definitions)

    @property
    def state(self) -> str:
        """Hash of the code; empty if there is no user code."""
        parts = [plugin.module for plugin in self.plugins] + [repr(definition) for definition in self.definitions]
        parts += map(repr, self.callables)
        if not parts:
            return ""
        return hashlib.sha256("".join(parts).encode()).hexdigest()

    def load(self) -> None:
        """Load the code in this process, unless already loaded.

        Raises:
            PluginError: A plug-in does not load here.
        """
        global _loaded
        if self == _loaded:
            return

        for secret in self.secrets:
            note_secret(secret)
        sys.argv[:] = self.arguments or sys.argv
        with suppress(OSError):  # on another machine
            os.chdir(self.folder)
        for plugin in self.plugins:
            try:
                load_plugin(plugin)
            except PluginError as error:
                # A study may read a data frame from the driver's disk. The tasks still carry the cells.
                if plugin.path not in self.optional:
                    raise
                _log.info("going on without a plug-in that registers nothing to play: %s", error)

        make_importable(self.modules)
        receive_code(self.callables)
        prepare_subprocesses(self.start_method, [plugin.module for plugin in self.plugins])
        # A pool's worker runs the script that defines these entries, too.
        registered = {(entry.kind, entry.name) for entry in list_loaded_entries() if not entry.built_in}
        for definition in self.definitions:
            if definition.data or (definition.kind, definition.name) not in registered:
                register_lazily(definition.kind, definition.name, definition.unpickle)
        self.values.assign()
        _loaded = self


NOTHING = UserCode()
_loaded = NOTHING


def user_code() -> UserCode:
    """Collect the plug-ins and definitions of this process, for its workers."""
    packed_definitions = tuple(_pack_entry(entry) for entry in definitions())
    callables = pack_declared_code()
    modules = read_loaded_modules() if packed_definitions or callables else ()
    optional = frozenset(plugin.path for plugin in plugins() if not _registers_more_than_experiments(plugin))
    played = [entry for entry in list_loaded_entries() if entry.kind != "experiment" and not entry.built_in]
    _note_global_secrets(["__main__", *(plugin.module for plugin in plugins()), *(file.module for file in modules)])
    return UserCode(
        plugins(),
        packed_definitions,
        modules,
        str(Path.cwd()),
        optional,
        callables,
        read_start_method(),
        get_noted_secrets(),
        tuple(sys.argv),
        ModuleValues([*(entry.target for entry in played), *list_declared_code()]),
    )


def _note_global_secrets(modules: Iterable[str]) -> None:
    """Remember the secrets in global variables, such as a key that a script has read from a file into ``API_KEY``."""
    for module in filter(None, map(sys.modules.get, modules)):
        note_secrets({name: value for name, value in vars(module).items() if type(value) is str})


def _registers_more_than_experiments(plugin: Plugin) -> bool:
    """Return whether a plug-in, or a local module that it imports, has registered anything but experiments."""
    modules = {plugin.module, *(source.module for source in plugin.sources)}
    return any(entry.kind != "experiment" and entry.origin in modules for entry in list_loaded_entries())


def definitions() -> list[Entry]:
    """Return the entries that notebooks and scripts registered, excluding packages, plug-ins and their imports."""
    imported = {source.module for plugin in plugins() for source in plugin.sources}
    return [
        entry
        for entry in list_loaded_entries()
        if entry.kind != "experiment"
        and not entry.origin.startswith(("bandits.", PLUGIN_MODULE))
        and entry.origin not in imported
        and not is_installed(entry.origin)
    ]


def _pack_entry(entry: Entry) -> Definition:
    if entry.compiled:
        files = fingerprint(entry.target).files
        entry = replace(entry, sources=tuple((file, "".join(linecache.getlines(file))) for file in files))
    try:
        return Definition(entry.kind, entry.name, pickle_with_script_classes(entry))
    except Exception as error:  # pickling may raise anything
        return Definition(entry.kind, entry.name, b"", in_one_line(error, 120))
