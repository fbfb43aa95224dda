"""Versioning of table parsing: a file that is parsed differently than in release 0.4.0 gets another cell key.

A cell's key holds the digest of the data file, not of the parsed table. So the digest of a file whose reading may have
been corrected ends in `REVISED`. An older declaration has the bare digest, and the readers then get ``former=True``:

- Numbered classes and actions of ARFF and Vowpal Wabbit are sorted as text: 1, 10, 2.
- ARFF's comments at the end of a row are part of the row, sparse rows are made dense, and undeclared values are read.
- Vowpal Wabbit's features without a name are one feature, and any space of Unicode ends a word.
- A first row of different whole numbers is a header, and "::" is two separators.

Tables whose identifiers are left out of the features, or are refused as arms, are marked, too. For all other files both
readings are the same, and the cell keys are unchanged. A file whose columns the user calls by a first row of whole
numbers has the bare digest: see `first_line`.

In the same way, `MULTI_HOT` is appended for a table with a column such as "comedy|drama", whose labels become features.
`UNQUOTED` comes before both marks, for a tab-separated file whose quotation marks belong to its texts. Without that
mark, the readers get ``always_quoted=True``, and join lines as release 0.10.0 did.
"""

from __future__ import annotations

import re
from contextlib import suppress

from .file_formats.arff import is_arff, read_arff
from .file_formats.detection import decompress, read_headers
from .file_formats.logs import is_log
from .file_formats.text_encodings import recode_to_utf8
from .file_formats.unquoted import is_unquoted
from .file_formats.wabbit_labels import is_labelled
from .file_formats.workbooks import is_workbook
from .frames import compute_digest

REVISED = "-2"
MULTI_HOT = "-m"
UNQUOTED = "-q"

_LONG_NUMBER = r"(?<![\w.])\d\d++(?![\w.])"  # such numbers sort differently as text
_AFFECTED_ARFF = re.compile(
    rf"^[ \t]*+(?:\{{|[^%\n][^\n]*%|@attribute[^{{\n]*+\{{.*{_LONG_NUMBER})".encode(), re.I | re.M
)
_AFFECTED_WABBIT = re.compile(rf"{_LONG_NUMBER}|[ \t]:|[^\S \t\r\n]")


def compute_revised_digest(content: bytes) -> str:
    """Return the digest with which a file is declared today."""
    try:
        is_revised = _may_be_revised(decompress(content))
    except Exception:  # an unreadable file is reported later, when the environment is built
        is_revised = True
    return compute_marked_digest(content) + REVISED * is_revised


def compute_marked_digest(content: bytes) -> str:
    """Return the digest of a file, with the mark `UNQUOTED` if the file needs it."""
    with suppress(Exception):  # an unreadable or binary file
        if is_unquoted(recode_to_utf8(decompress(content))[0]):
            return compute_digest(content) + UNQUOTED
    return compute_digest(content)


def is_always_quoted(digest: str | None) -> bool:
    """Return whether a declaration with this digest takes every leading quotation mark for the start of a cell."""
    return digest is not None and UNQUOTED not in digest


def is_former(digest: str | None) -> bool:
    """Return whether a declaration with this digest is read as it was up to release 0.4.0."""
    return digest is not None and not digest.removesuffix(MULTI_HOT).endswith(REVISED)


def _may_be_revised(content: bytes) -> bool:
    if not is_workbook(content):
        if content.startswith((b"PAR1", b"ARROW1", b"FEA1", b"PK", b"\x93")) and b"\0" in content[:1000]:
            return False  # binary formats name their columns
        content = recode_to_utf8(content)[0]
        if is_arff(content):
            if _AFFECTED_ARFF.search(content):
                return True
            read_arff(content)  # raises for undeclared values
            return False
        if (is_log(content) or is_labelled(content)) and _AFFECTED_WABBIT.search(content.decode()):
            return True
    return read_headers(content, former=True) != read_headers(content, former=False)
