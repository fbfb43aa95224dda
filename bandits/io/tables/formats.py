"""File formats, detected by content: text, spreadsheets, JSON, Parquet and Feather, compressed or not.

Logs of other programs for bandits are tables, too: see `logs`.
"""

from __future__ import annotations

import bz2
import gzip
import io
import json
import lzma
import zipfile
from collections.abc import Sequence
from typing import Any, NamedTuple

from .layout import Head, head_of, is_empty
from .logs import frame_of_log, is_arrays
from .size import check_size
from .text import frame_of_text, in_utf8, rows_of_text

__all__ = ["Raw", "raw_table", "rows_in", "unpacked"]

PACKED: dict[bytes, Any] = {b"\x1f\x8b": gzip.open, b"BZh": bz2.open, b"\xfd7zXZ": lzma.open}
PART = 1 << 24  # bytes that are unpacked at once
CELL = 4  # bytes that a cell takes in text
BOOKS = b"PK", b"\xd0\xcf\x11\xe0"  # first bytes of a workbook: xlsx or ods, and xls
SPREADSHEET = {"[Content_Types].xml", "mimetype"}  # files in the archive that a workbook is


class Raw(NamedTuple):
    """A table as it stands in a file."""

    frame: Any
    head: Head | None = None  # what stands above its rows; None if the format names the columns itself
    separator: str = ""  # of its columns, if it is text
    remarks: Sequence[str] = ()


def unpacked(content: bytes) -> bytes:
    """What a compressed file holds; any other as it is.

    Raises:
        ValueError: An archive holds several files, or one that does not fit into the memory.
    """
    check_size(len(content))
    for mark, opened in PACKED.items():
        if content.startswith(mark):
            whole = bytearray()
            with opened(io.BytesIO(content)) as file:
                while part := file.read(PART):
                    whole += part
                    check_size(len(whole))
            return bytes(whole)
    if content.startswith(b"PK") and not is_arrays(content):
        archive = zipfile.ZipFile(io.BytesIO(content))
        names = [name for name in archive.namelist() if not name.endswith("/") and "__MACOSX" not in name]
        if not SPREADSHEET & set(names):
            if len(names) != 1:
                raise ValueError(f"the archive holds {len(names)} files, expected one: unpack it, and give one of them")
            check_size(archive.getinfo(names[0]).file_size)
            return archive.read(names[0])
    return content


def raw_table(content: bytes, decimal: str | None) -> Raw:
    """Read a file that is not packed."""
    import pandas as pd
    import pyarrow as pa
    from pyarrow import parquet

    if (log := frame_of_log(content)) is not None:
        return Raw(log[0], remarks=log[1])
    if content.startswith(b"PAR1"):
        facts = parquet.read_metadata(pa.BufferReader(content))
        check_size(facts.num_rows * facts.num_columns * CELL)
        return Raw(pd.read_parquet(pa.BufferReader(content)))  # Arrow's own file, as in `RunFolder.cells`
    if content.startswith((b"ARROW1", b"FEA1")):
        return Raw(pd.read_feather(pa.BufferReader(content)))
    if content.startswith(BOOKS):
        return _spreadsheet(content)
    content, encoding = in_utf8(content)
    remarks = [] if encoding is None else [f"read its letters as {encoding}"]
    if content[:100].lstrip()[:1] == b"<":
        raise ValueError("it is a web page: open it in a spreadsheet, and save it as a workbook or CSV")
    if content[:100].lstrip()[:1] in (b"{", b"["):
        return Raw(_json(content), remarks=remarks)
    return Raw(*frame_of_text(content, decimal), remarks)


def rows_in(content: bytes) -> list[tuple[int, list[Any]]]:
    """Cells of each row that is not blank, with its number.

    Unlike `raw_table` it looks for no names, titles or totals: in a matrix, every row is data.
    """
    content = unpacked(content)
    if content.startswith((b"PAR1", b"ARROW1", b"FEA1")):
        frame = raw_table(content, None).frame
    elif content.startswith(BOOKS):
        frame = next((sheet for sheet in _sheets(content).values() if len(sheet)), None)
    else:
        return rows_of_text(in_utf8(content)[0])
    rows = [] if frame is None else frame.astype(object).where(frame.notna(), None).to_numpy().tolist()
    return [(r, row) for r, row in enumerate(rows, start=1) if row]


def _sheets(content: bytes) -> dict[str, Any]:
    """The sheets of a workbook, without names of columns."""
    import pandas as pd

    sheets: dict[str, Any] = pd.read_excel(
        io.BytesIO(content), sheet_name=None, header=None, engine="calamine", keep_default_na=False, na_values=[""]
    )
    return sheets


def _spreadsheet(content: bytes) -> Raw:
    """The first sheet with a table; notes are no table."""
    for sheet in _sheets(content).values():
        sheet = sheet.loc[:, [not sheet[name].map(is_empty).all() for name in sheet.columns]]
        head = head_of(sheet.iloc[:100].to_numpy(dtype=object).tolist())
        if head is not None and len(head.names) > 1:
            frame = sheet.iloc[head.first :].infer_objects()
            return Raw(frame.set_axis(range(frame.shape[1]), axis=1), head)
    raise ValueError("no sheet holds a table")


def _json(content: bytes) -> Any:
    """Records, alone or in a list or a line each, or columns."""
    import pandas as pd
    from pyarrow import ArrowInvalid, BufferReader
    from pyarrow.json import read_json

    try:
        data = json.loads(content)
    except json.JSONDecodeError as error:
        if error.msg != "Extra data":
            raise
        try:  # a record in each line
            return read_json(BufferReader(content)).flatten().to_pandas()
        except ArrowInvalid:  # with words among numbers
            data = [json.loads(line) for line in content.splitlines() if line.strip()]
    if isinstance(data, dict):  # the table may stand beside facts about it
        lists = (part for part in data.values() if isinstance(part, list) and part)
        data = next((part for part in lists if isinstance(part[0], dict)), data)
    return pd.json_normalize(data) if isinstance(data, list) else pd.DataFrame(data)
