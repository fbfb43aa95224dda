"""ARFF, the format of Weka and OpenML: declared attributes, and below them rows as in CSV, or sparse ones.

pandas parses the rows. ``scipy.io.arff`` is not used, for it rejects string attributes, sparse rows, and quotes that
the first row does not have, all of which are common on OpenML.
"""

from __future__ import annotations

import io
import re
from typing import Any, NamedTuple

from .layout import unique
from .size import check_size

QUOTED = r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*\""""
START = re.compile(rb"(?:\s*%[^\n]*\n)*+\s*@relation\s", re.IGNORECASE)
DATA = re.compile(r"^[ \t]*@data\b.*", re.IGNORECASE | re.MULTILINE)
ATTRIBUTE = re.compile(rf"^[ \t]*@attribute\s+({QUOTED}|[^\s{{]+)\s*(.*)", re.IGNORECASE | re.MULTILINE)
FIRST_VALUE = re.compile(rf"\{{\s*({QUOTED}|[^,}}]*)")
SPARSE_CELL = re.compile(rf"(\d+)\s+({QUOTED}|[^,}}]+)")
QUOTED_CELL = re.compile(rf"(?:^|(?<=,))\s*({QUOTED})")
ESCAPES = {"n": "\n", "r": "\r", "t": "\t"}


class Attribute(NamedTuple):
    """A declared column: its name, and its type as written, such as ``numeric`` or ``{red,blue}``."""

    name: str
    type: str

    @property
    def is_numeric(self) -> bool:
        """Whether it holds quantities."""
        return self.type.lower().startswith(("numeric", "real", "integer"))

    @property
    def is_nominal(self) -> bool:
        """Whether it holds categories."""
        return self.type.startswith("{")

    @property
    def default(self) -> str:
        """The cell that a sparse row omits: 0, or the first category."""
        if first := FIRST_VALUE.match(self.type):
            return first[1]
        return "0" if self.is_numeric else "?"


def is_arff(content: bytes) -> bool:
    """Whether a file begins with ``@relation``, perhaps below comments."""
    return START.match(content) is not None


def frame_of_arff(content: bytes) -> tuple[Any, list[str]]:
    """Read a file in UTF-8, and return its table and the names of its nominal columns.

    Raises:
        ValueError: The header is incomplete, or a row does not fit it.
    """
    import pandas as pd

    header, *body = DATA.split(content.decode(), maxsplit=1)
    attributes = [Attribute(_unquoted(name).strip(), kind) for name, kind in ATTRIBUTE.findall(header)]
    if not body or not attributes:
        raise ValueError("it begins as an ARFF file, but lacks the lines @attribute or @data: check that it is whole")
    if any(attribute.type.lower().startswith("relational") for attribute in attributes):
        raise ValueError("it is an ARFF file with a relational attribute: flatten it to one row for each example")
    names = unique([attribute.name for attribute in attributes])
    lines = [line for line in map(str.strip, body[0].split("\n")) if line and not line.startswith("%")]
    check_size(len(content), len(lines) * len(names))

    defaults = [attribute.default for attribute in attributes]
    rows = [_as_csv(line, defaults, number) for number, line in enumerate(lines, start=1)]
    texts = {name: str for name, attribute in zip(names, attributes, strict=True) if not attribute.is_numeric}
    frame = pd.read_csv(
        io.StringIO("\n".join(rows)),
        names=names,
        dtype=texts,
        skipinitialspace=True,
        keep_default_na=False,
        na_values=["?"],
        low_memory=False,
    )
    return frame, [name for name, attribute in zip(names, attributes, strict=True) if attribute.is_nominal]


def _as_csv(line: str, defaults: list[str], number: int) -> str:
    """Rewrite a row with a cell for each attribute, quoted as in CSV; ``number`` is the row's, for messages."""
    if line.startswith("{"):
        given = {int(index): cell for index, cell in SPARSE_CELL.findall(line)}
        if max(given, default=0) >= len(defaults):
            raise ValueError(f"ARFF row {number} has the index {max(given)}, expected 0 to {len(defaults) - 1}")
        line = ",".join(given.get(index, default) for index, default in enumerate(defaults))
    n_cells = QUOTED_CELL.sub("", line).count(",") + 1
    if n_cells != len(defaults):
        raise ValueError(
            f"ARFF row {number} has {n_cells} cells, expected one for each of the {len(defaults)} attributes, with "
            "commas between them and no weight"
        )
    return QUOTED_CELL.sub(lambda cell: '"' + _unquoted(cell[1]).replace('"', '""') + '"', line)


def _unquoted(text: str) -> str:
    if not text.startswith(("'", '"')):
        return text
    return re.sub(r"\\(.)", lambda escape: ESCAPES.get(escape[1], escape[1]), text[1:-1])
