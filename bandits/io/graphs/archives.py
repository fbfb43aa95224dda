"""Unpack a graph's file, and refuse a huge file before it fills the memory."""

from __future__ import annotations

import io
import re
import tarfile
import zipfile
from collections.abc import Sequence
from pathlib import Path, PurePosixPath
from typing import IO

from ..tables.file_formats.detection import PACKED, SPREADSHEET
from ..tables.file_formats.workbooks import ZIP
from .graph import MAX_EDGES

ENDINGS = (".gml", ".graphml", ".gexf", ".net", ".paj", ".mtx", ".edges", ".edgelist")
MAX_BYTES = 1 << 28

_MAX_LINES = 6 * MAX_EDGES  # GML takes up to six lines for an edge
_CHUNK_BYTES = 1 << 22  # bytes that are read at once


def read_graph_bytes(path: str) -> bytes:
    """Return the bytes of a graph's file, which may be compressed, or lie in an archive beside its documentation."""
    with Path(path).expanduser().open("rb") as file:
        start = file.read(16)
        file.seek(0)
        if start.startswith(ZIP):
            archive = zipfile.ZipFile(file)
            if not SPREADSHEET & set(archive.namelist()):
                return _read_with_limit(archive.open(_choose_graph_file(archive.namelist())))
            file.seek(0)
        unpack = next((opener for signature, opener in PACKED.items() if re.match(signature, start)), None)
        stream = file if unpack is None else unpack(file)
        content = _read_with_limit(stream)

    if content[257:262] != b"ustar":  # the signature of a tar archive
        return content
    with tarfile.open(fileobj=io.BytesIO(content)) as tar:
        name = _choose_graph_file([member.name for member in tar if member.isfile()])
        return _read_with_limit(tar.extractfile(name) or io.BytesIO())


def check_edges(n_edges: int) -> None:
    """Refuse a file with more edges than the limit."""
    if n_edges > MAX_EDGES:
        raise ValueError(f"it has about {n_edges:,} edges, but the limit is {MAX_EDGES:,}: use a subgraph")


def _read_with_limit(file: IO[bytes]) -> bytes:
    """Read a file in parts, and stop as soon as it is too large for any format."""
    content = bytearray()
    n_lines = 0
    while chunk := file.read(_CHUNK_BYTES):
        content += chunk
        n_lines += chunk.count(b"\n")
        if len(content) > MAX_BYTES or n_lines > _MAX_LINES:
            raise ValueError(f"the limit is {MAX_EDGES:,} edges and {MAX_BYTES >> 20} MB, unpacked: use a subgraph")
    return bytes(content)


def _choose_graph_file(names: Sequence[str]) -> str:
    """Choose an archive's only file, or its only file named like a graph. KONECT's names begin with "out."."""
    files = [name for name in names if not name.endswith("/") and "__MACOSX" not in name]
    graphs = [name for name in files if name.lower().endswith(ENDINGS) or PurePosixPath(name).name.startswith("out.")]
    if len(graphs or files) != 1:
        raise ValueError(f"the archive holds {len(files)} files, expected one: unpack it, and give one of them")
    return (graphs or files)[0]
