"""Log parts: self-describing Parquet files, each with a range of finished replications of one cell.

The metadata of its schema has the key ``bandits``: JSON that names the cell and has a checksum of each column. Both are
checked whenever a part is read. Files of version 0.1.0 say nothing of the kind, and are read in runs of that time.

Decoding a column takes about as long as playing a cheap agent. So a large part also holds the `Outline` of its regret,
as a small Parquet file between its rows and its footer, where other readers do not look:

    rows | outline | length of the outline, 4 bytes | b"OUTL" | footer

It has checksums and names its part, as every file does. Its reader does not read the rows, which may be gigabytes on
another machine: damage to them shows when they are read, and `bandits verify` reads all.
"""

from __future__ import annotations

import io
import json
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np
import pyarrow as pa
import pyarrow.parquet as pq

from .checksums import as_numpy, column_crc32, in_one_piece, verified, with_checksum
from .outline import Outline

UNREADABLE = (OSError, pa.ArrowException, ValueError, KeyError, TypeError)  # what reading a damaged file may raise
# Columns that earlier releases did not log, in cells with the same keys: one cell can have parts with and without them.
LATER_COLUMNS = frozenset(
    {"optimal", "optimal_sd", "optimal_quantile", "simple_regret"}
    | {"worst_regret", "worst_regret_sd", "worst_regret_quantile"}
    | {"messages", "messages_sd", "messages_quantile", "bits", "bits_sd", "bits_quantile"}  # of users' environments
)

_FEW_VALUES = {"replication", "t", "step", "metric", "name", "optimal"}
_FACTS_KEY = b"bandits"
_FINITE = frozenset({"regret", "reward"})  # columns that the loop checks before it logs them
_OUTLINE_MARK = b"OUTL"
_OUTLINED_FROM = 2**16  # rows: fewer are decoded in a millisecond
_NAME = re.compile(r"replications-(\d+)-(\d+)\.parquet")


@dataclass(frozen=True, order=True)
class Part:
    """Finished replications ``first .. last`` of a cell, and the log file that holds them.

    The file may hold replications before ``first`` that another part has, too: see `without_overlaps`.
    """

    first: int
    last: int
    path: str

    @classmethod
    def named(cls, folder: str, name: str) -> Part | None:
        """The part that a file in the folder of a cell's log is; None if it is none."""
        match = _NAME.fullmatch(name)
        return cls(int(match[1]), int(match[2]), f"{folder}/{name}") if match else None

    @property
    def count(self) -> int:
        """Number of replications."""
        return self.last - self.first + 1

    @property
    def cell(self) -> str:
        """Key of its cell."""
        return self.path.split("/")[-2].removeprefix("cell=")

    @property
    def file_first(self) -> int:
        """First replication of the file."""
        return int(self.path.split("-")[-2])


def column(values: np.ndarray[Any, Any]) -> pa.Array:
    """Numbers as a column, in the same memory; `pyarrow.array` would import pandas first, in every worker."""
    if values.dtype.kind not in "iuf":
        return pa.array(values)
    return pa.Array.from_buffers(pa.from_numpy_dtype(values.dtype), values.size, [None, pa.py_buffer(values)])


def part_name(folder: str, cell: str, first: int, count: int) -> str:
    """Path in the run folder of a part, or of what belongs to it."""
    return f"{folder}/cell={cell}/replications-{first:06d}-{first + count - 1:06d}.parquet"


def without_overlaps(parts: Iterable[Part]) -> list[Part]:
    """Parts of a cell in order, each without the replications that one before it has.

    They only overlap where two processes wrote to one run and no lock kept them from it. A replication is a function
    of the seed and its number, so both wrote the same rows.
    """
    disjoint: list[Part] = []
    for part in sorted(parts):
        following = disjoint[-1].last + 1 if disjoint else 0
        if part.last >= following:
            disjoint.append(replace(part, first=max(part.first, following)))
    return disjoint


def missing_ranges(replications: int, parts: Sequence[Part], first: int = 0) -> list[tuple[int, int]]:
    """Return the ranges of replications that no part holds, as (first, count) pairs in order.

    Args:
        replications: End of the wanted range, exclusive.
        parts: The finished parts.
        first: Start of the wanted range.
    """
    missing = []
    position = first
    for part in sorted(parts):
        if part.first > position:
            missing.append((position, min(part.first, replications) - position))
        position = max(position, part.last + 1)
    if position < replications:
        missing.append((position, replications - position))
    return [(first, count) for first, count in missing if count > 0]


def identity(cell: str, first: int, count: int) -> dict[str, Any]:
    """Return the metadata by which a part, or its tensors, names its cell and replications."""
    return {"cell": cell, "replications": [first, first + count - 1]}


def encode(table: pa.Table, facts: Mapping[str, Any] | None = None) -> bytes:
    """Encode rows as Parquet: zstd, dictionaries for columns of few values, byte-stream split for floats.

    Args:
        table: The rows.
        facts: Metadata to keep beside them, for `facts_of`; of a part its `identity`, too.
    """
    sums = {name: column_crc32(table[name]) for name in table.column_names}
    table = table.replace_schema_metadata({_FACTS_KEY: json.dumps(with_checksum({**(facts or {}), "columns": sums}))})
    floats = [f.name for f in table.schema if pa.types.is_floating(f.type)]
    sink = io.BytesIO()
    pq.write_table(
        table,
        sink,
        compression="zstd",
        use_dictionary=[name for name in table.column_names if name in _FEW_VALUES and name not in floats],
        column_encoding=dict.fromkeys(floats, "BYTE_STREAM_SPLIT"),
        write_page_checksum=True,
    )
    return _with_outline(sink.getvalue(), table, facts or {})


def _with_outline(data: bytes, table: pa.Table, facts: Mapping[str, Any]) -> bytes:
    """The file of a part with the outline of its regret, or else its reward, where that saves time."""
    names = table.column_names
    name = "regret" if "regret" in names else "reward"
    if table.num_rows < _OUTLINED_FROM or "cell" not in facts or "learner" in names or not {name, "t"} <= set(names):
        return data
    t = flat(table["t"])
    t = t[: t.argmax() + 1]  # the checkpoints of the first replication
    replications, rest = divmod(table.num_rows, t.size)
    first, last = facts["replications"]
    if rest or replications != last - first + 1 or 8 * (replications + 2 * t.size) > table.num_rows:
        return data  # rows are blocks of replications, or the outline would hardly be smaller than the column
    outline = Outline.of(t, flat(table[name]).reshape(-1, t.size))
    small = encode(pa.table({name: column(np.concatenate([outline.mean, outline.squares, outline.last]))}), facts)
    footer = _footer_start(pa.BufferReader(data))
    return b"".join([data[:footer], small, len(small).to_bytes(4, "little"), _OUTLINE_MARK, data[footer:]])


def stored_outline(source: pa.NativeFile, part: Part, name: str) -> Outline | None:
    """The outline of a column, if the file of a part has one.

    Args:
        source: The file.
        part: The part that it should be.
        name: Name of the column.

    Raises:
        ValueError: It is damaged, or of another part. Arrow has other errors: see `UNREADABLE`.
    """
    footer = _footer_start(source)
    end = source.read_at(8, footer - 8)
    size = int.from_bytes(end[:4], "little")
    if end[4:] != _OUTLINE_MARK or size > footer - 8:
        return None
    rows = Rows(pa.BufferReader(source.read_at(size, footer - 8 - size)), part, checksummed=True)
    if rows.names != [name]:
        return None
    numbers = flat(rows.read()[name])
    return Outline(numbers[-part.count :], *np.split(numbers[: -part.count], 2))


def _footer_start(source: pa.NativeFile) -> int:
    """Return the offset of the footer. A Parquet file ends with it, the length of that in 4 bytes, and b"PAR1"."""
    end: int = source.size() - 8
    return end - int.from_bytes(source.read_at(4, end), "little")


def facts_of(table: pa.Table) -> dict[str, Any]:
    """The facts that `encode` kept beside the rows; empty if there are none."""
    return _facts(table.schema.metadata)


class Rows:
    """The rows of a file that `encode` wrote, checked as they are read.

    Statistics in the file are not looked at: where they are damaged, Arrow ends the process.

    Args:
        source: The file.
        part: The part that it should be, or belong to; None for files that are of no cell.
        checksummed: Whether it must have checksums: all files of its run have them.

    Attributes:
        names: Its columns.
        schema: Their types and metadata.
        facts: The metadata that `encode` kept.
        checksummed: Whether it has checksums.

    Raises:
        ValueError: It is another part, or was changed. Arrow has other errors: see `UNREADABLE`.
    """

    def __init__(self, source: pa.NativeFile, part: Part | None, checksummed: bool) -> None:
        self._file = pq.ParquetFile(source, page_checksum_verification=True)
        self.schema: pa.Schema = self._file.schema_arrow
        self.names: list[str] = self.schema.names
        self.facts = facts = _facts(self._file.metadata.metadata)
        self._sums: dict[str, int] | None = facts.get("columns")
        self.checksummed = self._sums is not None
        if self._sums is None:
            if checksummed:
                raise ValueError("it has no checksums, unlike the other files of the run")
            there = part is None or self._span() <= set(range(part.file_first, part.last + 1))
        else:
            if set(self._sums) != set(self.names):
                raise ValueError("its columns are not those that were written")
            if part is not None and facts.get("cell") != part.cell:
                raise ValueError("it belongs to another cell")
            there = part is None or facts.get("replications") == [part.file_first, part.last]
        if not there:
            raise ValueError("its replications do not match its file name")

    def read(self, columns: Sequence[str] | None = None) -> pa.Table:
        """Some columns, by default all, on one thread: for many small files that is several times as fast as on more.

        Raises:
            ValueError: A column is not what was written; or, where no checksum can tell, has a regret or reward that
                is not finite, which the engine never logs.
        """
        table = self._file.read(columns=None if columns is None else list(columns), use_threads=False)
        for name in table.column_names:
            if self._sums is None:
                if name in _FINITE and not np.isfinite(table[name].to_numpy()).all():
                    raise ValueError(f"its {name} has values that are not finite")
            elif column_crc32(table[name]) != self._sums[name]:
                raise ValueError(f"its {name} is not what was written")
        return table

    def _span(self) -> set[int]:
        """First and last replication."""
        replications = self._file.read(columns=["replication"], use_threads=False)["replication"].to_numpy()
        return {int(replications.min()), int(replications.max())}


def _facts(metadata: Mapping[bytes, bytes] | None) -> dict[str, Any]:
    text = (metadata or {}).get(_FACTS_KEY)
    return {} if text is None else verified(dict(json.loads(text)))


def flat(column: pa.ChunkedArray) -> Any:
    """The numbers of a column: those of its lists, too, which were of fixed size in the logs of version 0.1.0."""
    values = in_one_piece(column)
    return as_numpy(values.flatten() if pa.types.is_nested(values.type) else values)
