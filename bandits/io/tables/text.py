"""Delimited text files, with detection of the separator and the encoding."""

from __future__ import annotations

import codecs
import csv
import io
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from .layout import MORE_CELLS, Head, head_of

__all__ = ["frame_of_text", "in_utf8", "rows_of_text"]

SAMPLE = 1 << 16  # characters that show how a file is written
MOST_ROWS = 100  # of this sample
SEPARATORS = ("\t", ";", "|", ",", "\x01", "^", "~", ":", " ")  # of equals, the first
IN_WORDS = "^~: "  # separators that also stand in texts: they must cut every line
NO_DECIMAL = "\x02"  # as the decimal mark it tells pandas to leave 1.250 as it is


def in_utf8(content: bytes) -> tuple[bytes, str | None]:
    """The same text in UTF-8 without a mark at the beginning, and the encoding that it had if that was a guess.

    Raises:
        ValueError: It is no text.
    """
    if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return content.decode("utf-16").encode(), None
    content = content.removeprefix(codecs.BOM_UTF8)
    if content.isascii() and b"\0" not in content[:SAMPLE]:
        return content, None
    try:
        decoder = codecs.getincrementaldecoder("utf-8")()
        for begin in range(0, len(content), 1 << 20):
            decoder.decode(content[begin : begin + (1 << 20)])
        if b"\0" not in content[:SAMPLE]:
            return content, None
    except UnicodeDecodeError:
        pass
    import chardet

    usual = chardet.EncodingEra.MODERN_WEB | chardet.EncodingEra.LEGACY_ISO | chardet.EncodingEra.LEGACY_MAC
    guess = chardet.detect(content, encoding_era=usual)
    if (encoding := guess["encoding"]) is None:
        raise ValueError(
            f"its format ({guess['mime_type']}) is not supported: give text, a spreadsheet, JSON, Parquet or Feather"
        )
    return content.decode(encoding, errors="replace").encode(), encoding


def frame_of_text(content: bytes, decimal: str | None) -> tuple[Any, Head, str]:
    """Read a table in UTF-8: a frame whose columns have numbers for names, what stands above it, and the separator.

    Cells are numbers where they can be nothing else. Beside commas, a point is a decimal point.

    Raises:
        ValueError: There is nothing in it, or a row has more cells than there are columns.
    """
    import pandas as pd

    hint = re.match(rb"sep=(.)\s*?\r?\n", content)  # a first line for Excel
    content = content[hint.end() :] if hint else content
    if notes := re.match(rb"(#.*\r?\n){2,}\s*", content):  # of Google Analytics: more lines than many a table has
        frame, below, separator = frame_of_text(content[notes.end() :], decimal)
        remark = f"left out {len(re.findall(rb'^#', notes[0], re.M))} lines above the table"
        return frame, replace(below, remarks=(remark, *below.remarks)), separator
    sample = content[:SAMPLE].decode(errors="ignore")
    lines = list(io.StringIO(sample, newline=""))
    lines = lines[: MOST_ROWS if len(content) <= SAMPLE else min(MOST_ROWS, max(1, len(lines) - 1))]
    quote = "'" if sample.lstrip().startswith("'") and '"' not in sample else '"'
    separator = hint[1].decode() if hint else _separator(lines, quote)
    rows, ends = _rows(lines, separator, quote)
    if _are_quoted(rows):
        return frame_of_text(_without_quotes(content), decimal)
    head = head_of(rows)
    if head is None:
        raise ValueError("it is empty")
    begin = len("".join(lines[: ends[head.first - 1] if head.first else 0]).encode())
    width = max(len(head.names), *(len(row) for row in rows[head.first :]), 0) + 1
    file = io.BytesIO(content)
    file.seek(begin)
    if not content[begin:].strip():
        return pd.DataFrame(columns=range(len(head.names))), head, separator
    try:
        frame = pd.read_csv(
            file,
            sep=r"\s+" if separator == " " else separator,
            header=None,
            names=list(range(width)),
            index_col=False,
            decimal="." if separator == "," and decimal != "," else NO_DECIMAL,
            quotechar=quote,
            skipinitialspace=True,
            keep_default_na=False,
            na_values=[""],
            low_memory=False,  # whose parts may differ: 1 here, "1" there
        )
    except pd.errors.ParserError as error:
        raise ValueError(MORE_CELLS) from error
    if frame.iloc[:, len(head.names) :].select_dtypes("number").notna().any(axis=None):
        raise ValueError(MORE_CELLS)
    return frame, head, separator


def rows_of_text(content: bytes) -> list[tuple[int, list[str]]]:
    """Cells of each line that is not blank, with the line's number."""
    lines = list(io.StringIO(content.decode(), newline=""))
    rows, ends = _rows(lines, _separator(lines[:MOST_ROWS], '"'), '"')
    return [(end, row) for end, row in zip(ends, rows, strict=True) if len(row) > 1 or any(map(str.strip, row))]


def _separator(lines: Sequence[str], quote: str) -> str:
    """What cuts most lines into the same number of cells."""

    def share(separator: str) -> float:
        widths = [len(row) for row in _rows(lines, separator, quote)[0] if any(row)]
        if separator in IN_WORDS and 1 in widths:
            return 0.0
        return max((widths.count(width) / len(widths) for width in set(widths) - {1}), default=0.0)

    best = max(SEPARATORS, key=share)
    return best if share(best) else ","


def _rows(lines: Iterable[str], separator: str, quote: str) -> tuple[list[list[str]], list[int]]:
    """Cells of each row, and the number of lines that were read after it."""
    lines = (line.strip(" ") for line in lines) if separator == " " else lines
    reader = csv.reader(lines, delimiter=separator, quotechar=quote, skipinitialspace=True)
    rows, ends = [], []
    for row in reader:
        rows.append(row)
        ends.append(reader.line_num)
    return rows, ends


def _are_quoted(rows: Sequence[Sequence[str]]) -> bool:
    """Whether most rows are one cell, in which a table stands."""
    cells = [row[0] for row in rows if len(row) == 1]
    separator = _separator(cells, '"')
    return len(cells) > len(rows) / 2 and all(separator in cell for cell in cells)


def _without_quotes(content: bytes) -> bytes:
    """Lines of which each was put in quotes as a whole, without these."""
    rows = csv.reader(io.StringIO(content.decode(), newline=""))
    return "\n".join(row[0] if len(row) == 1 else ",".join(row) for row in rows).encode()
