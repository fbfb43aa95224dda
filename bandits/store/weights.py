"""References to trained weights: a safetensors file, either stand-alone or saved by a trial in a run folder.

    policy.safetensors             a file
    results/training               the only such file of a run
    results/training/wide/2        the file of the trial "wide" in replication 2
    results/search/best            the file of the winner of a search; front/2 for a trial of its Pareto front
    results/training@3fa1c2d4e5f6  the same, as long as its content has this digest

The run folder may be followed, in any order, by the trial (label, name or key), the replication and the file's name.
Give enough of the three to select a single file.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from ..errors import BadParameter
from .driver_files import read_on_driver

if TYPE_CHECKING:
    from .run_folder import RunFolder

_SUFFIX = ".safetensors"
_DIGEST_LENGTH = 12
_PINNED = re.compile(rf"(?P<location>.+)@(?P<digest>[0-9a-f]{{{_DIGEST_LENGTH}}})")
_MAX_EXAMPLES = 3  # files that an error message lists


class _SavedFile(NamedTuple):
    """A file of weights in a run folder."""

    cell: str
    label: str
    trial_name: str
    replication: str
    name: str

    def matches(self, parts: Sequence[str]) -> bool:
        return set(parts) <= {*self, *self.label.split("/"), *self.name.split("/")}


def pin_weights(reference: str) -> str:
    """Append the content's digest to a reference, so that a cell's key changes with the weights."""
    if _PINNED.fullmatch(reference):
        return reference
    return f"{reference.rstrip('/')}@{_hash_content(_read_file(reference))}"


def read_weights(reference: str) -> bytes:
    """Return the content of the file. On a cluster, the driver's file is read.

    Raises:
        BadParameter: The reference names no file or several, or the content no longer has the pinned digest.
    """
    pinned = _PINNED.fullmatch(reference)
    if pinned is None:
        return _read_file(reference)
    return _read_unchanged(pinned["location"], pinned["digest"])


@lru_cache(maxsize=2)  # every batch builds its agent anew
def _read_unchanged(location: str, digest: str) -> bytes:
    content = _read_file(location)
    if _hash_content(content) != digest:
        raise BadParameter(
            f"the weights at {location} have changed: their digest is {_hash_content(content)}, expected {digest}. "
            "Restore them, or declare the agent anew"
        )
    return content


def _hash_content(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:_DIGEST_LENGTH]


@read_on_driver
def _read_file(location: str) -> bytes:
    from .run_folder import RunFolder  # here, so that agents can be listed without pyarrow

    path = Path(location).expanduser()
    try:
        if path.is_file() and path.suffix != _SUFFIX:
            raise BadParameter(f"{location} is no {_SUFFIX} file: write the weights with safetensors.torch.save_model")
        if path.is_file():
            return path.read_bytes()
        for folder in (path, *path.parents):
            if (run := RunFolder(folder)).is_run():
                return _read_from_run(run, path.relative_to(folder).parts)
    except OSError as error:
        raise BadParameter(f"cannot read {location}: {error.strerror or error}") from error
    raise BadParameter(f"there are no weights at {location}: give the run folder of a trial, or a {_SUFFIX} file")


def _read_from_run(run: RunFolder, parts: Sequence[str]) -> bytes:
    """Return the one file of a run that the parts of a path select."""
    selectors = _resolve_winner(run, parts)
    all_files = []
    selected = []
    selected_content = b""
    for file, content in _iter_saved_files(run):
        all_files.append(file)
        if file.matches(selectors):
            selected.append(file)
            selected_content = content

    if len(selected) == 1:
        return selected_content
    if not all_files:
        raise BadParameter(f"{run.place} holds no weights: let a trial write a {_SUFFIX} file into batch.folder()")
    if not selected:
        raise BadParameter(
            f"{run.place} holds no weights of '{'/'.join(parts)}'. It has {_format_examples(run, all_files)}"
        )
    raise BadParameter(
        f"{run.place} holds {len(selected)} files of weights. Which one? {_format_examples(run, selected)}"
    )


def _resolve_winner(run: RunFolder, parts: Sequence[str]) -> Sequence[str]:
    """Replace ``best`` or ``front/N`` by the key of that trial of a search. The default replication is 0."""
    search = run.read_record().search
    winners: dict[tuple[str, ...], str | None] = {("best",): search.get("best")}
    winners |= {("front", str(n)): key for n, key in enumerate(search.get("front", ()), 1)}
    for name, key in winners.items():
        if key is not None and tuple(parts[: len(name)]) == name:
            rest = parts[len(name) :]
            if any(map(str.isdecimal, rest)):
                return [key, *rest]
            return [key, "0", *rest]
    return parts


def _iter_saved_files(run: RunFolder) -> Iterator[tuple[_SavedFile, bytes]]:
    for cell in run.cells().to_pylist():
        for table in run.tensors(cell["cell"]):
            if "file" not in table.column_names:
                continue
            for row in table.select(["replication", "name", "file"]).to_pylist():
                if row["file"] is not None and row["name"].endswith(_SUFFIX):
                    trial = cell["cell"], cell["trial"], cell["trial_name"]
                    yield _SavedFile(*trial, str(row["replication"]), row["name"]), row["file"]


def _format_examples(run: RunFolder, files: Sequence[_SavedFile]) -> str:
    """Return references to some of the files, of different trials first."""
    several_names = len({file.name for file in files}) > 1
    references = []
    for file in sorted(files, key=lambda file: int(file.replication))[:_MAX_EXAMPLES]:
        reference = f"{run.place}/{file.label}/{file.replication}"
        if several_names:
            reference += f"/{file.name}"
        references.append(reference)
    if len(files) > _MAX_EXAMPLES:
        references.append("...")
    return ", ".join(references)
