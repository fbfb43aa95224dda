"""Comparison of nodes with the driver: a node plays the driver's code and data, or the run names the difference.

The node lists the inputs of each task (`Node`), and the driver compares them with its own (`NodeCheck`). A difference
in the cell's own code, or in a file that its parameters name, fails the cell. Any other difference gives one warning.
Only hashes travel, since variables may hold secrets.

The driver hashes its modules when the run starts. A node lists only those that differ, for there are hundreds.
"""

from __future__ import annotations

import os
import socket
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import NamedTuple

from ..checkout import FOLDERS
from ..errors import BanditsError
from ..io.plugins.inputs import (
    PATH_KINDS,
    Input,
    describes_machine,
    has_stamp,
    hash_value,
    read_portable_state,
    read_state,
)
from ..io.plugins.recorder import NEURAL_LIBRARY, Recorder, get_recorder
from ..io.plugins.sources import hash_package, is_module_file, list_imported_modules, locate_module
from ..io.plugins.user_code import UserCode
from ..registry import list_loaded_entries
from .jobs import Job

_LIBRARIES = ("numpy", "scipy", "numba")  # whose versions may change results
_CATALOGUE = tuple(f"bandits.{folder}" for folder in FOLDERS)  # a worker imports all of these, and plays a few
_ALGORITHMS = (*_CATALOGUE, NEURAL_LIBRARY)  # the rest of the package is the engine
_REMEDIES = {
    "module": "install the driver's code on the node",
    "package": "install the driver's version on the node",
    "version": "install the driver's version on the node",
    "variable": "set the variable before 'ray start' on the node, or make its value a parameter",
}
_FILE_REMEDY = "copy the driver's data to the node, or read files with bandits.io.tables.files.content_of"

_read_once = cache(read_state)  # a process keeps the code that it has imported
_read_portable_once = cache(lambda entry: read_portable_state(entry.kind, entry.name))
_checked: set[str] = set()  # keys of the jobs whose declared data this process has checked


class DriverSetup(NamedTuple):
    """The driver's home folder, and the states of its modules and libraries by kind and name."""

    home: Path
    states: Mapping[tuple[str, str], str | None]


class NodeRead(NamedTuple):
    """An input of a task, with a state that is the same for a copy on another machine.

    Attributes:
        is_own: Whether the input is the cell's own code or declared data.
        file: The file of a module on the node.
    """

    kind: str
    name: str
    state: str | None
    is_own: bool = False
    file: str = ""


class NodeRecord(NamedTuple):
    """The name of the node that has run a task, and the task's inputs."""

    node: str
    reads: Sequence[NodeRead]


@dataclass(frozen=True)
class Node:
    """The node's side of the comparison, for one task. Its methods need the recorder of that task.

    Attributes:
        driver: The driver's setup.
        fingerprint: The driver's fingerprint of the job's `Job.user_code`.
    """

    driver: DriverSetup
    fingerprint: str | None = None

    def check_data(self, job: Job) -> None:
        """Raise a `BanditsError` if the node's data lack the digests that the job declares."""
        if job.key in _checked:
            return
        try:
            job.check_data()
        except BanditsError as error:
            raise BanditsError(f"{error}; copy the driver's data to the node") from error
        _checked.add(job.key)

    def list_inputs(self, job: Job, *, has_played: bool = True) -> dict[Input, NodeRead | None]:
        """Return each input for the log, with the form in which the driver compares it, if at all."""
        recorder = get_recorder() if has_played and job.user_code else None
        inputs: dict[Input, NodeRead | None] = {}
        for read in self._list_other_code(job, recorder):
            inputs[Input(read.kind, read.name, read.state)] = read
        if recorder is None or recorder.code is None:
            return inputs

        # What a module reads on import reaches the cell through global variables, which the fingerprint covers.
        entries = recorder.list_inputs(of_imports=recorder.code.digest != self.fingerprint)
        variables = {name for kind, name, _ in entries if kind == "variable"}
        copies_variables = len(variables.intersection(os.environ)) > len(os.environ) / 2  # as for a subprocess
        declared = set(_list_paths(job.user_parameters))

        for entry in entries:
            kind, name, state = entry
            if kind == "variable":
                state = read_state(kind, name) or state  # the driver has any default that the code has set, too
                inputs[Input(kind, name, state)] = None if copies_variables and state else NodeRead(kind, name, state)
            elif kind not in PATH_KINDS:
                inputs[entry] = NodeRead(*entry)
            else:
                path = Path(name).absolute()
                is_named = path.suffix == ".py" or not declared.isdisjoint((path, *path.parents))
                is_own = is_named and kind != "listing" and recorder.has_read(path)
                name = self._translate_home(name)
                read = NodeRead(kind, name, _read_portable_once(entry) if has_stamp(kind, path) else state, is_own)
                inputs[Input(kind, name, state)] = None if recorder.is_delivered(path) else read
        return inputs

    def _list_other_code(self, job: Job, recorder: Recorder | None) -> Iterator[NodeRead]:
        """Yield the libraries and the imported modules that are not the driver's, and that the job may have run."""
        own_modules = cache(lambda: self._list_own_modules(job, recorder))
        for (kind, name), expected in self.driver.states.items():
            if name not in sys.modules or (state := _read_once(kind, name)) in (expected, None):
                continue
            if kind == "version":
                yield NodeRead(kind, name, state)
            elif name in own_modules() or (_is_built_in(name) and not name.startswith(_CATALOGUE)):
                yield NodeRead(kind, name, state, name in own_modules(), str(locate_module(name)))

    def _list_own_modules(self, job: Job, recorder: Recorder | None) -> set[str]:
        """Return the modules of the job's classes with all their imports, except for the engine and libraries."""

        def is_algorithm(name: str) -> bool:
            return ("module", name) in self.driver.states and (name.startswith(_ALGORITHMS) or not _is_built_in(name))

        pending = []
        with suppress(BanditsError):  # the node lacks a class, as the task's error says
            pending = [name for name in job.modules if is_algorithm(name) or not _is_built_in(name)]
        if recorder is not None and recorder.code is not None:
            pending += filter(is_algorithm, [*recorder.code.modules, *recorder.code.installed])

        modules = set()
        while pending:
            if (name := pending.pop()) not in modules:
                modules.add(name)
                pending += filter(is_algorithm, list_imported_modules(name))
        return modules

    def _translate_home(self, name: str) -> str:
        """Return the driver's name of a path: a file in the node's home folder stands for one in the driver's."""
        path = Path(name)
        if path.is_relative_to(_get_home()) and not path.is_relative_to(self.driver.home):
            return str(self.driver.home / path.relative_to(_get_home()))
        return name


class NodeCheck:
    """The driver's side of the comparison, for one run.

    Args:
        code: The user's code that the nodes get.

    Attributes:
        setup: The driver's setup, for the nodes.
    """

    def __init__(self, code: UserCode) -> None:
        sources = [*(source for plugin in code.plugins for source in plugin.sources[1:]), *code.modules]
        packages = {entry.origin.partition(".")[0] for entry in list_loaded_entries()} | {"bandits"}
        hashes = {module: sha256 for package in packages for module, sha256 in hash_package(package).items()}
        hashes |= {source.module: source.sha256 for source in sources if is_module_file(source.name)}
        states = {("module", module): hash_value(sha256) for module, sha256 in hashes.items()}
        states |= {("version", library): read_state("version", library) for library in _LIBRARIES}
        self.setup = DriverSetup(_get_home(), states)

        sources += [plugin.sources[0] for plugin in code.plugins]
        self._sent_files = {source.path for source in sources}  # the nodes play these as they were at the start
        self._project = {Path(code.folder), *(Path(plugin.path).parent for plugin in code.plugins)}
        self._differs = cache(self._compare)
        self._reported: set[str] = set()

    def find_failure(self, record: NodeRecord) -> str | None:
        """Return the reason why the task's cell must fail; None if the node has the cell's own code and data."""
        for read in record.reads:
            if read.is_own and self._differs(read):
                return f"{_describe(read, record.node)}: {_REMEDIES.get(read.kind, _FILE_REMEDY)}"
        return None

    def list_warnings(self, record: NodeRecord) -> list[str]:
        """Return a warning for each difference that no earlier task had."""
        warnings = []
        for read in filter(self._differs, record.reads):
            identity = str(Path(read.name).absolute()) if read.kind in PATH_KINDS else f"{read.kind} {read.name}"
            if identity not in self._reported:
                self._reported.add(identity)
                remedy = _REMEDIES.get(read.kind, _FILE_REMEDY)
                warnings.append(
                    f"{_describe(read, record.node)}, so results may differ: {remedy}. Then run the study again with "
                    "the same --out, which plays the affected cells again"
                )
        return warnings

    def _compare(self, read: NodeRead) -> bool:
        """Return whether an input differs from the driver's, other than by belonging to the node."""
        if (read.kind, read.name) in self.setup.states:
            return read.state != self.setup.states[read.kind, read.name]
        if read.kind == "variable":
            return not describes_machine(read.name) and read.state != read_state(read.kind, read.name)
        path = Path(read.name)
        if read.name in self._sent_files or path in (self.setup.home, Path(tempfile.gettempdir())):
            return False

        state = read_portable_state(read.kind, read.name)
        if state is None:  # as for data on the node's scratch disk, or a package for GPUs
            is_in_project = not self._project.isdisjoint(path.absolute().parents)
            return read.state is not None and read.kind not in ("package", "twin") and is_in_project and not read.is_own
        return state != read.state


def make_record(inputs: Mapping[Input, NodeRead | None]) -> NodeRecord:
    """Return the record of this node for the result of `Node.list_inputs`."""
    return NodeRecord(socket.gethostname(), [read for read in inputs.values() if read is not None])


def _describe(read: NodeRead, node: str) -> str:
    """Say how an input of a node differs from the driver's."""
    nouns = {"variable": f"${read.name}", "package": f"the package {read.name}", "listing": f"the folder {read.name}"}
    subject = read.file or nouns.get(read.kind, read.name)
    if read.state is None:
        return f"the node {node} lacks {subject}, which the driver has"
    return f"{subject} differs between the node {node} and the driver"


def _is_built_in(module: str) -> bool:
    return module.partition(".")[0] == "bandits"


def _list_paths(value: object) -> Iterator[Path]:
    """Yield each text in plain data as an absolute path."""
    if isinstance(value, str) and value.strip("."):
        yield Path(os.path.expanduser(value)).absolute()  # noqa: PTH111 - Path raises for an unknown user
    elif isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from _list_paths(item)


def _get_home() -> Path:
    with suppress(RuntimeError):
        home = Path.home()
        if home != home.parent:
            return home
    return Path("~")  # a container without a home folder
