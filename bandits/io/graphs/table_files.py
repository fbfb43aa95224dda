"""Split a tabular graph file into comments, a header and rows."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from ..tables.matrices import Cells, Line, is_text, is_word, read_file_cells, split_labels_off
from ..tables.text_encodings import recode_to_utf8
from .archives import check_edges
from .edge_lists import find_end_columns, is_konect, parse_networkx_lines
from .graph import Nodes, to_label

_COMMENT = re.compile(rb"^[ \t]*[#%][^\r\n]*", re.MULTILINE)
_COMMENT_AMONG_HASHTAGS = re.compile(rb"^[ \t]*(?:%|#(?!\w))[^\r\n]*", re.MULTILINE)
_HASHTAG = re.compile(rb"[,;\t]#\w")  # as the target of an edge
_NETWORKX_EDGE = re.compile(rb"\s*\S+ \S+ \{")  # 0 1 {'weight': 2}
_NUMBERS_AND_BLANKS = re.compile(rb"[-+.\deE\s]*")
_TITLE_ROWS = 10  # the header is searched for in this many rows


def parse_table(content: bytes, path: str) -> Cells:
    """Parse an unpacked file into rows and comments."""
    if not is_text(content):
        return read_file_cells(content, path)

    check_edges(content.count(b"\n"))
    content = recode_to_utf8(content)[0]
    comment = _COMMENT_AMONG_HASHTAGS if _HASHTAG.search(content) else _COMMENT
    comments = [line.decode().strip() for line in comment.findall(content)]
    content = comment.sub(b"", content)  # empty lines stay, so that messages have the right row numbers

    if _NETWORKX_EDGE.match(content):
        return parse_networkx_lines(content.decode().splitlines(), comments, path)
    if is_konect(comments):  # KONECT fixes the separator, so a damaged line cannot mislead the detection
        lines = [(r, line.split()) for r, line in enumerate(content.decode().splitlines(), start=1) if line.strip()]
        return Cells(path, lines, in_file=True, comments=comments)
    if _NUMBERS_AND_BLANKS.fullmatch(content) and re.search(rb"\d +\d|\d \r?\n", content):  # spaces, and maybe tabs
        content = content.replace(b"\t", b" ")
    return read_file_cells(content, path, skip_comments=False)._replace(comments=comments)


def split_off_header(table: Cells, nodes: Nodes) -> Cells:
    """Take the header and the index, if any, from the rows of a file.

    Raises:
        ValueError: A first row of names may be the header or an edge.
    """
    if not table.in_file or is_konect(table.comments):
        return table

    nonempty_lines = [(r, row) for r, row in table.lines if any(map(to_label, row))]
    for k, (_, row) in enumerate(nonempty_lines[:_TITLE_ROWS]):
        if find_end_columns(row) is not None:
            return table._replace(lines=nonempty_lines[k + 1 :], header=[to_label(cell) for cell in row])
    if not has_named_ends(nonempty_lines[1:] or nonempty_lines):
        return split_labels_off(table, nodes.n)

    (_, first_row), *later_lines = nonempty_lines
    header = [to_label(cell) for cell in first_row]
    endpoints = {to_label(cell) for _, row in later_lines for cell in row[:2]}
    if not later_lines or endpoints & set(header[:2]) or any(map(_is_number, header)):
        return table._replace(lines=nonempty_lines)
    if any(_is_number(cell) for _, row in later_lines for cell in row[2:3]):  # weights below a word
        return table._replace(lines=later_lines, header=header)
    raise ValueError(
        f"{table.name}: the first row ({', '.join(header)}) may be a header or an edge. Name the columns source and "
        "target."
    )


def has_named_ends(lines: Sequence[Line]) -> bool:
    """Return whether the first two columns both contain words. A matrix has words in its first column at most."""
    pairs = [row[:2] for _, row in lines[:1000] if len(row) > 1]
    return all(any(is_word(to_label(pair[c])) for pair in pairs) for c in (0, 1))


def _is_number(cell: Any) -> bool:
    text = to_label(cell)
    return bool(text) and not is_word(text)
