"""Archives of replaced results: the run folders ``replaced/<n>``, from which a later update may restore cells."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from ..errors import RunFolderError
from ..io.store.parts import Part, encode, identify_part, missing_ranges, read_table_metadata
from ..io.store.run_folder import RunFolder
from .code_record import copy_sources


def replace_cells(folder: RunFolder, metadata: Mapping[str, Any], keys: Collection[str]) -> RunFolder:
    """Move the logs of some cells into a new run folder below ``replaced``, and return the new folder.

    Files move by renaming, so each file is always in one of the two runs, and both runs stay readable.

    Args:
        folder: The run folder, locked.
        metadata: The entries of run.json, which describe these results.
        keys: Keys of the cells.
    """
    name = f"replaced/{max(folder.list_archives(), default=0) + 1}"
    cells = folder.cells()
    archive_entries: dict[str, Any] = {
        "role": "replaced",
        "status": "interrupted" if metadata["status"] == "running" else metadata["status"],
        "failures": [failure for failure in metadata["failures"] if failure["cell"] in keys],
        "timing": {key: timing for key, timing in metadata["timing"].items() if key in keys},
    }
    if "user_code" in metadata:
        archive_entries["user_code"] = _filter_code_entries(metadata["user_code"], keys)
    copied_entries = {entry: value for entry, value in metadata.items() if entry not in ("tuning", "cells_outdated")}
    rows = cells.filter(pc.is_in(cells["cell"], pa.array(keys, pa.string())))

    archive = RunFolder.create(folder.get_subfolder(name).place, name, copied_entries | archive_entries, rows)
    copy_sources(folder, archive)
    archive.settle()

    folder.write_facts({**metadata, "status": "running"})
    for key in keys:
        folder.move_log(key, name)
    return archive


def _filter_code_entries(entries: Collection[Mapping[str, Any]], keys: Collection[str]) -> list[dict[str, Any]]:
    """Return the entries ``user_code`` of run.json for some of the cells."""
    narrowed = [{**entry, "cells": [key for key in entry["cells"] if key in keys]} for entry in entries]
    return [entry for entry in narrowed if entry["cells"]]


def iter_archives(folder: RunFolder) -> Iterator[tuple[RunFolder, dict[str, Any]]]:
    """Yield the runs below ``replaced`` with the entries of their run.json, the latest first."""
    for number in reversed(folder.list_archives()):
        archive = folder.get_subfolder(f"replaced/{number}")
        with suppress(RunFolderError):  # killed before run.json was written, so the archive is empty
            yield archive, archive.facts()


def mark_for_rerun(metadata: Mapping[str, Any], names: Collection[str]) -> dict[str, Any]:
    """Return a copy of run.json's entries that forbids reusing results of these agents, environments or trials."""
    if names:
        return {**metadata, "rerun": sorted({*metadata.get("rerun", ()), *names})}
    return dict(metadata)


def restore(archive: RunFolder, folder: RunFolder, key: str, replications: int) -> None:
    """Copy a cell's missing replications, numbered below ``replications``, from an archive into the run."""
    damaged = {part.path for part, _ in archive.unfit(key)}
    parts = [part for part in archive.parts(key) if part.path not in damaged]
    for first, count in missing_ranges(replications, folder.parts(key)):
        for part in parts:
            overlap = range(max(first, part.first), min(first + count, part.last + 1))
            if overlap:
                _copy_replications(archive, part, overlap, folder)


def _copy_replications(archive: RunFolder, part: Part, selection: range, folder: RunFolder) -> None:
    """Copy some replications of a part with their tensors, unless that could split a torch agent's batch."""
    rows = archive.read_part(part)
    is_whole = selection == range(part.file_first, part.last + 1)
    if not is_whole and "batches" in read_table_metadata(rows) and "metric" not in rows.column_names:
        return  # the actions of a torch agent depend on its batch

    def encode_selection(table: pa.Table) -> bytes:
        numbers = table["replication"]
        is_selected = pc.and_(pc.greater_equal(numbers, selection.start), pc.less(numbers, selection.stop))
        metadata = read_table_metadata(table) | identify_part(part.cell, selection.start, len(selection))
        return encode(table.filter(is_selected), metadata)

    if (tensors := archive.read_tensors(part)) is not None:
        folder.write_tensors(part.cell, selection.start, len(selection), encode_selection(tensors))
    data = archive.read(part.path) if is_whole and read_table_metadata(rows) else encode_selection(rows)
    folder.write_part(part.cell, selection.start, len(selection), data)
