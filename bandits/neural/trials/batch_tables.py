"""The metrics, tensors and files of finished batches, as the tables of a run folder."""

from __future__ import annotations

from pathlib import Path
from socket import gethostname
from typing import TYPE_CHECKING, Any

import numpy as np
import pyarrow as pa

from ...errors import PlayError
from ...store.run_folder import SCHEMA

if TYPE_CHECKING:
    from ..batch import Batch

MAX_BYTES = 2 * 10**9  # limit on the total size of a task's files: a page of Parquet holds less than 2 GiB


def build_metric_table(batches: list[Batch]) -> pa.Table:
    """Build a long table with one row per (replication, step, metric)."""
    tables = []
    for batch in batches:
        if not batch.rows:
            raise PlayError("the trial logged nothing: call batch.log(step, metric, values)")
        size = batch.size
        n = len(batch.rows)
        columns = {
            "replication": np.tile(np.asarray(batch.replications, dtype=np.int32), n),
            "step": np.repeat(np.array([step for step, _, _ in batch.rows], dtype=np.int64), size),
            "metric": [metric for _, metric, _ in batch.rows for _ in range(size)],
            "value": np.concatenate([values for _, _, values in batch.rows]),
        }
        tables.append(pa.table(columns, schema=SCHEMA))
    return pa.concat_tables(tables).sort_by([(name, "ascending") for name in ("replication", "step", "metric")])


_TENSORS = pa.schema(
    [
        ("replication", pa.int32()),
        ("name", pa.string()),
        ("shape", pa.list_(pa.int64())),
        ("values", pa.list_(pa.float64())),
        ("words", pa.list_(pa.string())),
    ]
)


def build_tensor_table(batches: list[Batch], keep: int) -> pa.Table | None:
    """Build a table with a row per tensor of each replication below ``keep``, and per file of any replication."""
    rows: list[dict[str, Any]] = []
    for batch in batches:
        for i, replication in enumerate(batch.replications):
            if replication >= keep:
                continue
            for name, tensor in batch.tensors.items():
                values = tensor[i].astype(np.float64)
                words = batch.words[name][i] if name in batch.words else None
                row = {"replication": replication, "name": name, "shape": values.shape, "values": values.ravel()}
                rows.append(row | {"words": words})

    files = [
        {"replication": replication, "name": name, "file": path.read_bytes()}
        for batch in batches
        for (replication, name), path in _list_files(batch).items()
    ]
    if files:
        schema = _TENSORS.append(pa.field("file", pa.large_binary()))
    else:
        schema = _TENSORS
    if rows or files:
        return pa.Table.from_pylist(rows + files, schema=schema)
    return None


def set_large_folders_aside(batches: list[Batch]) -> list[str]:
    """Rename the folders that are too large for the table, to prevent their deletion. Return a warning for each."""
    free_bytes = MAX_BYTES
    warnings = []
    for batch in batches:
        size = sum(path.stat().st_size for path in _list_files(batch).values())
        if batch.scratch is not None and size > free_bytes:
            kept_folder = batch.scratch.rename(f"{batch.scratch}-kept")
            warnings.append(
                f"warning: the run cannot hold more than {MAX_BYTES / 1e9:g} GB of files for a task, and replication "
                f"{batch.replications[0]} wrote {size / 1e9:.2g} GB. Fetch them from {kept_folder} on {gethostname()}"
            )
        else:
            free_bytes -= size
    return warnings


def _list_files(batch: Batch) -> dict[tuple[int, str], Path]:
    """Return the files in a batch's folder, by replication and relative path; empty if the batch was stopped."""
    if (root := batch.scratch) is None or batch.stopped:
        return {}

    files = {}
    for replication in batch.replications:
        folder = root if batch.size == 1 else root / str(replication)
        for path in filter(Path.is_file, sorted(folder.rglob("*"))):
            files[replication, path.relative_to(folder).as_posix()] = path
    return files
