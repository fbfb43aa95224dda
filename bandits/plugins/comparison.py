"""Comparison of inputs between machines: of a cluster's node with the driver, and of the parts that are merged.

A difference in the code or the data of a cell is an error, unless the input describes the machine, as ``HOME`` does.
A difference in a credential or in the build of a library gives one warning.
"""

import os
import tempfile
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import NamedTuple

from ..system.secret_filter import is_credential_name
from ..text.wording import join_first_names
from .files import get_original
from .inputs import (
    PATH_KINDS,
    VARIABLE_KINDS,
    Input,
    describes_machine,
    has_stamp,
    is_pure_package,
    read_portable_state,
)
from .recorder import Recorder
from .secret_digests import are_digests_equal

LIBRARIES = ("numpy", "scipy", "numba")  # whose versions may change results
_NOUNS = dict.fromkeys(VARIABLE_KINDS, "$") | {
    "package": "the package ",
    "listing": "the folder ",
    "constructed": "the version of ",
    "definition": "the code of ",
    "global": "a global variable of ",
}

_read_portable_once = cache(lambda entry: read_portable_state(entry.kind, entry.name))
_is_pure_package = cache(is_pure_package)


class Read(NamedTuple):
    """An `Input` in the form in which machines compare it.

    Attributes:
        name: As for an input. A path that the code has built from the home folder begins with "~".
        state: A hash that is the same for a copy on another machine.
        is_code: Whether the input is source code that the cell has run, or a small package without compiled files.
        is_named: Whether a parameter names the path, or a folder above the path.
        on_import: Whether only the import of a module has read the input. Such an input reaches the cell through global
            variables, so it counts only if the fingerprints of the cell's code differ.
        file: The file of a module, for messages.
    """

    kind: str
    name: str
    state: str | None
    is_code: bool = False
    is_named: bool = False
    on_import: bool = False
    file: str = ""

    @property
    def identity(self) -> tuple[str, str]:
        """The kind and name under which machines look for the same input."""
        return "variable" if self.kind in VARIABLE_KINDS else self.kind, self.name

    @property
    def must_agree(self) -> bool:
        """Whether a difference makes another experiment, unlike another credential or another build of a library."""
        if self.kind in VARIABLE_KINDS:
            return not is_credential_name(self.name)
        return self.is_code or self.kind not in ("package", "version", "module")


def list_reads(recorder: Recorder, parameters: object) -> dict[Input, Read]:
    """Return the inputs of the current cell and of imports that machines compare, each with its `Read`."""
    named = {path.absolute() for path in list_paths(parameters)}
    project = [Path(get_original(file)).parent for file in recorder.code.files] if recorder.code else []
    machine_folders = (get_home(), Path(tempfile.gettempdir()))

    reads = {}
    for entry in _drop_copied_variables(recorder.list_inputs(of_imports=True), recorder):
        read = Read(*entry, on_import=recorder.is_of_import(entry))
        if entry.kind == "package":
            read = read._replace(is_code=_is_pure_package(entry.name))
        elif entry.kind in PATH_KINDS:
            path = Path(entry.name).absolute()
            if path in machine_folders:
                continue
            read = read._replace(
                name=_abbreviate_home(entry.name, [*project, *named]) if recorder.has_read_home else entry.name,
                state=_read_portable_once(entry) if has_stamp(entry.kind, path) else entry.state,
                is_code=recorder.has_run(path),
                is_named=not named.isdisjoint((path, *path.parents)),
            )
        reads[entry] = read
    return reads


def are_different(first: Read, second: Read) -> bool:
    """Return whether two machines have read different states of one input, other than by being different machines."""
    if first.kind in VARIABLE_KINDS:
        were_unset = all(read.kind == "default" or read.state is None for read in (first, second))
        if were_unset or describes_machine(first.name):
            return False
    return are_digests_equal(first.state, second.state) is False


def group_reads(reads: Iterable[Read]) -> list[list[Read]]:
    """Group inputs into one warning for each kind. A folder may hold hundreds of files that differ."""
    groups: dict[str, list[Read]] = {}
    for read in reads:
        groups.setdefault("file" if read.kind in PATH_KINDS else read.identity[0], []).append(read)
    return list(groups.values())


def name_reads(reads: Iterable[Read]) -> list[str]:
    """Return the names of inputs for a message, each once."""
    names: list[str] = []
    for read in sorted(reads, key=lambda read: read.kind == "twin"):
        if read.kind != "twin" or not any(name.endswith(os.sep + read.name) for name in names):
            names.append(read.file or _NOUNS.get(read.kind, "") + read.name)
    return list(dict.fromkeys(names))


def describe_difference(reads: Iterable[Read], first_place: str, second_place: str) -> str:
    """Say that inputs differ between two places."""
    names = name_reads(reads)
    verb = "differs" if len(names) == 1 else "differ"
    return f"{join_first_names(names, 'and')} {verb} between {first_place} and {second_place}"


def get_home() -> Path:
    """Return the user's home folder; "~" in a container that has none."""
    with suppress(RuntimeError):
        home = Path.home()
        if home != home.parent:
            return home
    return Path("~")


def _drop_copied_variables(entries: Sequence[Input], recorder: Recorder) -> Sequence[Input]:
    """Leave out the variables that the code has read only by copying the whole environment, as for a subprocess."""
    copied = {name for kind, name, _ in entries if kind == "variable" and name in os.environ}
    if len(copied) <= len(os.environ) / 2:
        return entries
    copied -= recorder.named_variables
    return [entry for entry in entries if entry.kind != "variable" or entry.name not in copied]


def _abbreviate_home(name: str, exempt: Iterable[Path]) -> str:
    """Replace the home folder by "~", except below paths that the code has in full, as on a shared disk."""
    home = get_home()
    full_paths = [folder for folder in exempt if not home.is_relative_to(folder)]
    if not Path(name).is_relative_to(home) or any(map(Path(name).is_relative_to, full_paths)):
        return name
    return f"~/{Path(name).relative_to(home).as_posix()}"


def list_paths(value: object) -> Iterator[Path]:
    """Yield each text in plain data as a path."""
    if isinstance(value, str) and value.strip("./"):
        yield Path(value)
    elif isinstance(value, dict | list | tuple):
        for item in value.values() if isinstance(value, dict) else value:
            yield from list_paths(item)
