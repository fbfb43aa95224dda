"""Split a tabular graph file into comments, a header and rows."""

from __future__ import annotations

import re
import warnings
from collections.abc import Sequence
from statistics import mode
from typing import Any

from ...labels.matching import are_whole, to_label
from ...text.wording import count
from ..tables.matrices import Cells, Line, is_text, is_word, read_file_cells, split_labels_off
from ..tables.text_encodings import recode_to_utf8
from .archives import check_edges
from .edge_lists import find_end_columns, is_konect, parse_networkx_lines, parse_size_row
from .graph import Nodes

_COMMENT = re.compile(rb"^[ \t]*[#%][^\r\n]*", re.MULTILINE)
_COMMENT_AMONG_HASHTAGS = re.compile(rb"^[ \t]*(?:%|#(?!\w))[^\r\n]*", re.MULTILINE)
_HASHTAG = re.compile(rb"[,;\t]#\w")  # as the target of an edge
_NETWORKX_EDGE = re.compile(rb"\s*\S+ \S+ \{")  # 0 1 {'weight': 2}
_NUMBERS_AND_BLANKS = re.compile(rb"[-+.\deE\s]*")
_TITLE_ROWS = 10  # the header is searched for in this many rows
_SAMPLE_ROWS = 1000  # rows that decide on the form of a file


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
        return Cells(path, _split_lines(content.decode().splitlines(), None), in_file=True, comments=comments)
    if _NUMBERS_AND_BLANKS.fullmatch(content) and re.search(rb"\d +\d|\d \r?\n", content):  # spaces, and maybe tabs
        content = content.replace(b"\t", b" ")
    table = read_file_cells(content, path, skip_comments=False)
    return table._replace(lines=_correct_separator(table.lines, content.decode()), comments=comments)


def _correct_separator(lines: list[Line], text: str) -> list[Line]:
    """Split a text anew if another separator gives a better edge list.

    The detection for tables is misled by commas in the names of nodes, and by a line with one cell.
    """
    if '"' in text or any(find_end_columns(row) for _, row in lines[:_TITLE_ROWS]):
        return lines

    texts = text.splitlines()
    for separator in ("\t", ";", "|", None):
        sample = _split_lines(texts[: lines[:_SAMPLE_ROWS][-1][0]], separator) if lines else []
        if _rate_as_edges(sample) > _rate_as_edges(lines[:_SAMPLE_ROWS]):
            return _split_lines(texts, separator)
        if sample and all(len(row) > 1 for _, row in sample):  # blanks may then be part of the cells
            break
    return lines


def _split_lines(texts: Sequence[str], separator: str | None) -> list[Line]:
    return [(r, text.split(separator)) for r, text in enumerate(texts, start=1) if text.strip()]


def _rate_as_edges(lines: Sequence[Line]) -> tuple[bool, bool]:
    """Return whether some node is both a source and a target, and whether most rows are two nodes and numbers."""
    rows = [[to_label(cell) for cell in row] for _, row in lines if len(row) > 1]
    if 2 * len(rows) <= len(lines) or any(row[0].endswith(",") or row[1].startswith(",") for row in rows):
        return False, False
    has_paths = not {row[0] for row in rows}.isdisjoint(row[1] for row in rows)
    return has_paths, 2 * sum(not any(map(is_word, row[2:3])) for row in rows) > len(lines)


def split_off_header(table: Cells, nodes: Nodes) -> Cells:
    """Take the header and the index, if any, from the rows of a file.

    Raises:
        ValueError: A first row of names may be the header or an edge.
    """
    if not table.in_file or is_konect(table.comments):
        return table

    table = _drop_count_row(table, nodes)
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


def _drop_count_row(table: Cells, nodes: Nodes) -> Cells:
    """Drop a first row that counts the edges or the nodes. A count that may add isolated, numbered nodes stays."""
    if len(table.lines) < 2:
        return table
    (_, first_row), *edges = table.lines
    counts = [to_label(cell) for cell in first_row]
    if len(counts) > 2 or not are_whole(counts) or len(edges[0][1]) < 2:
        return table

    n_edges = str(len(edges))
    n_nodes = str(len({to_label(cell) for _, row in edges for cell in row[:2]}))
    if counts == [n_edges] and table._replace(lines=edges).is_square and n_nodes != n_edges:
        is_count = True  # above an adjacency matrix
    elif parse_size_row(table, nodes) is None:
        is_count = counts in ([n_nodes], [n_edges]) or (counts == [n_nodes, n_edges] and has_named_ends(edges))
    elif is_count := nodes.n is None and counts == [n_edges] != [n_nodes]:
        warnings.warn(
            f"{table.name}: took the first row ({n_edges}) for the number of edges. If it counts the nodes, pass "
            f"n_{nodes.word}s={n_edges}; if not, begin it with #.",
            stacklevel=2,
        )
    return table._replace(lines=edges) if is_count else table


def check_row_widths(table: Cells, nodes: Nodes, *, weighted: bool) -> None:
    """Refuse an edge list with a stray cell, or a row of one cell. Without weights, further cells are free."""
    lines = table.lines if parse_size_row(table, nodes) is None else table.lines[1:]
    if not table.in_file or not lines or is_konect(table.comments):
        return
    width = len(table.header or ()) or mode(len(row) for _, row in lines)
    has_edges = has_named_ends(lines) or find_end_columns(table.header or ()) or width < min(len(lines), 5)
    if width < 2 or not has_edges:
        return

    for r, row in lines:
        surplus = "".join(map(to_label, row[width:]))
        if len(row) == 1 or (weighted and surplus and not surplus.startswith(("#", "%"))):
            raise ValueError(
                f"{table.name}: line {r} has {count(len(row), 'cell')} ({' | '.join(map(to_label, row)):.60}), "
                f"expected {width}: correct the line, or quote a name that contains the separator"
            )


def has_named_ends(lines: Sequence[Line]) -> bool:
    """Return whether the first two columns both contain words. A matrix has words in its first column at most."""
    pairs = [row[:2] for _, row in lines[:_SAMPLE_ROWS] if len(row) > 1]
    return all(any(is_word(to_label(pair[c])) for pair in pairs) for c in (0, 1))


def _is_number(cell: Any) -> bool:
    text = to_label(cell)
    return bool(text) and not is_word(text)
