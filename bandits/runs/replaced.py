"""Replaced results: an update moves them to ``replaced/<n>``, a run folder of its own, and may take them back later."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from ..errors import RunFolderError
from ..io.store.parts import Part, encode, facts_of, identity, missing_ranges
from ..io.store.run_folder import RunFolder
from .code_record import copy_sources


def replace_cells(folder: RunFolder, facts: Mapping[str, Any], keys: Collection[str]) -> RunFolder:
    """Move the logs of some cells into a new run folder below ``replaced``, and return that.

    Each file is renamed, so at any moment it is in one of the two runs, and both open.

    Args:
        folder: The run folder, locked.
        facts: The entries of its run.json, which describe these results.
        keys: Keys of the cells.
    """
    name = f"replaced/{max(folder.replaced(), default=0) + 1}"
    cells = folder.cells()
    theirs: dict[str, Any] = {
        "role": "replaced",
        "status": "interrupted" if facts["status"] == "running" else facts["status"],
        "failures": [failure for failure in facts["failures"] if failure["cell"] in keys],
        "timing": {key: spent for key, spent in facts["timing"].items() if key in keys},
    }
    if "user_code" in facts:
        theirs["user_code"] = _only_of(facts["user_code"], keys)
    kept = {entry: value for entry, value in facts.items() if entry not in ("tuning", "cells_outdated")}
    rows = cells.filter(pc.is_in(cells["cell"], pa.array(keys, pa.string())))
    archive = RunFolder.create(folder.below(name).place, name, kept | theirs, rows)
    copy_sources(folder, archive)
    archive.settle()
    folder.write_facts({**facts, "status": "running"})
    for key in keys:
        folder.move_log(key, name)
    return archive


def _only_of(entries: Collection[Mapping[str, Any]], keys: Collection[str]) -> list[dict[str, Any]]:
    """Return the entries ``user_code`` of run.json for some of the cells."""
    narrowed = [{**entry, "cells": [key for key in entry["cells"] if key in keys]} for entry in entries]
    return [entry for entry in narrowed if entry["cells"]]


def archives(folder: RunFolder) -> Iterator[tuple[RunFolder, dict[str, Any]]]:
    """Yield the runs below ``replaced`` with the entries of their run.json, the latest first."""
    for number in reversed(folder.replaced()):
        archive = folder.below(f"replaced/{number}")
        with suppress(RunFolderError):  # a kill came before its run.json, and so before its first result
            yield archive, archive.facts()


def restore(archive: RunFolder, folder: RunFolder, key: str, replications: int) -> None:
    """Copy those of the first replications of a cell from an archive that the run lacks."""
    damaged = {part.path for part, _ in archive.unfit(key)}
    parts = [part for part in archive.parts(key) if part.path not in damaged]
    for first, count in missing_ranges(replications, folder.parts(key)):
        for part in parts:
            wanted = range(max(first, part.first), min(first + count, part.last + 1))
            if wanted and (data := _rows_of(archive, part, wanted)):
                folder.write_part(key, wanted.start, len(wanted), data)


def _rows_of(archive: RunFolder, part: Part, wanted: range) -> bytes | None:
    """Return a file with some replications of a part; None if they cannot be taken out of their batches."""
    rows = archive.read_part(part)
    facts = facts_of(rows)
    if facts and wanted == range(part.file_first, part.last + 1):
        return archive.read(part.path)
    if "batches" in facts:  # the bits of a torch agent depend on its batch
        return None
    numbers = rows["replication"]
    inside = pc.and_(pc.greater_equal(numbers, wanted.start), pc.less(numbers, wanted.stop))
    return encode(rows.filter(inside), facts | identity(part.cell, wanted.start, len(wanted)))
