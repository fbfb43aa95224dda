"""Revisions of the readers: a file that is read otherwise than in an earlier release gets another key.

A cell's key holds the digest of its file, not what was read from it. So the digest of a file whose reading may have
been corrected ends in `REVISED`. An older declaration has the bare digest, and the readers then get ``former=True``:

- Numbered classes and actions of ARFF and Vowpal Wabbit are sorted as text: 1, 10, 2.
- ARFF's comments at the end of a row are part of it, its sparse rows are written out, and undeclared values are read.
- Vowpal Wabbit's features without a name are one feature, and any space of Unicode ends a word.
- A first row of different whole numbers is a header, and "::" is two separators.

Tables whose identifiers are left out of the features, or are refused as arms, are marked, too. For all other files both
readings are the same, and their cells keep their keys. A file whose columns the user calls by a first row of whole
numbers has the bare digest: see `first_line`.

`MULTI_HOT` follows, in the same way, for a table with a column such as "comedy|drama", whose labels become features.
"""

from __future__ import annotations

import re

from .arff import is_arff, read_arff
from .formats import headers_in, unpacked
from .frames import digest_of
from .logs import is_log
from .text_encodings import in_utf8
from .wabbit_labels import is_labelled
from .workbooks import is_workbook

REVISED = "-2"
MULTI_HOT = "-m"

_LONG_NUMBER = r"(?<![\w.])\d\d++(?![\w.])"  # which text and numbers sort otherwise
_IN_ARFF = re.compile(rf"^[ \t]*+(?:\{{|[^%\n][^\n]*%|@attribute[^{{\n]*+\{{.*{_LONG_NUMBER})".encode(), re.I | re.M)
_IN_WABBIT = re.compile(rf"{_LONG_NUMBER}|[ \t]:|[^\S \t\r\n]")


def revised_digest(content: bytes) -> str:
    """Return the digest with which a file is declared today."""
    try:
        is_revised = _may_be_revised(unpacked(content))
    except Exception:  # it cannot be read, which is reported when it is played
        is_revised = True
    return digest_of(content) + REVISED * is_revised


def is_former(digest: str | None) -> bool:
    """Whether a declaration with this digest is read as it was up to release 0.4.0."""
    return digest is not None and not digest.removesuffix(MULTI_HOT).endswith(REVISED)


def _may_be_revised(content: bytes) -> bool:
    if not is_workbook(content):
        if content.startswith((b"PAR1", b"ARROW1", b"FEA1", b"PK", b"\x93")) and b"\0" in content[:1000]:
            return False  # binary formats name their columns
        content = in_utf8(content)[0]
        if is_arff(content):
            if _IN_ARFF.search(content):
                return True
            read_arff(content)  # it refuses undeclared values
            return False
        if (is_log(content) or is_labelled(content)) and _IN_WABBIT.search(content.decode()):
            return True
    return headers_in(content, former=True) != headers_in(content, former=False)
