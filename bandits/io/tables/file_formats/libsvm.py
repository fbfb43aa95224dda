"""LIBSVM (svmlight) files: each line is a label, then ``index:value`` for the features that are not 0.

Tests compare with scikit-learn's reader, which is not used here because it rejects indices of 2**31 or more.
"""

from __future__ import annotations

import re
from array import array
from itertools import pairwise
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from ....numerics.arrays import IntArray
from ....numerics.sparse_rows import MAX_FEATURES, SparseRows
from ..cells import DECIMAL, quote_cell
from ..size import check_size

if TYPE_CHECKING:
    import pandas as pd

LABEL = "label"  # name of the column of labels; feature 7 is called x7
SEVERAL_LABELS = "its rows have several labels: play it with the environment 'scored', and name no columns"
SAMPLE_BYTES = 1 << 16  # bytes used to detect the format
SAMPLE_LINES = 20  # after this many valid lines, a broken line is reported as an error in a LIBSVM file
LABELS = rf"{DECIMAL}(?:,{DECIMAL})*+"
LINE = re.compile(rf"(?:{LABELS}(?!\S))?(?:\s*+qid:\d++)?(?P<features>(?:\s*+(?<!\S)(?:0|[1-9]\d*+):{DECIMAL})*+)")
TIME_OF_DAY = re.compile(r"\s*\d\d?:\d\d")


class Libsvm(NamedTuple):
    """The n rows of a file.

    Attributes:
        rows: The features, with the file's indices.
        labels: The labels (n,) if each row has exactly one label; else a list of lists.
        indices: The indices that occur, in ascending order.
    """

    rows: SparseRows
    labels: Any
    indices: IntArray


def is_libsvm(content: bytes, *, expected: bool = False) -> bool:
    """Return whether the first lines are LIBSVM. Some line must have several features: ``5 12:30`` may hold a time.

    If LIBSVM is ``expected``, as when no label column is named, one feature that does not look like a time is enough.
    """
    sample = content[:SAMPLE_BYTES].decode(errors="replace")
    if len(content) > SAMPLE_BYTES:
        sample = sample.rpartition(" ")[0]  # the last word may be cut
    lines = [line.partition("#")[0].strip() for line in sample.splitlines()]

    is_certain = False
    has_labels = False
    for number, line in enumerate(filter(None, lines)):
        if (match := LINE.fullmatch(line)) is None:
            return is_certain and has_labels and (expected or number >= SAMPLE_LINES)
        features = match["features"]
        has_labels |= ":" not in line.split(maxsplit=1)[0]
        is_certain |= features.count(":") > 1 or (expected and bool(features) and not TIME_OF_DAY.fullmatch(features))
    return is_certain and has_labels


def read_libsvm(content: bytes) -> Libsvm:
    """Read a file, in time and memory proportional to its non-zeros.

    Raises:
        ValueError: A line is broken.
    """
    labels = []
    lengths = []
    indices = array("q")
    values = array("d")
    for number, line in enumerate(content.splitlines(), start=1):
        words = line.partition(b"#")[0].split()
        if not words:
            continue
        try:
            line_labels, line_indices, line_values = _parse_line(words)
        except ValueError:
            raise ValueError(
                f"line {number} of this LIBSVM file is {quote_cell(line.decode(errors='replace'))}, expected a label "
                "and index:value with rising indices below 2**32: correct it, or remove it"
            ) from None
        labels.append(line_labels)
        lengths.append(len(line_indices))
        indices.extend(line_indices)
        values.extend(line_values)

    distinct_indices = np.unique(indices)
    shape = (len(labels), int(distinct_indices.max(initial=0)) + 1)
    rows = SparseRows.of_entries(shape, np.repeat(np.arange(len(labels)), lengths), indices, values)
    return Libsvm(rows, _convert_labels(labels), distinct_indices)


def _parse_line(words: list[bytes]) -> tuple[list[float], list[int], list[float]]:
    """Return the labels, the indices and the values of a line; a bare ValueError for a broken line."""
    labels = []
    if b":" not in words[0]:
        labels = [float(label) for label in words.pop(0).split(b",")]
    if words and words[0].startswith(b"qid:"):
        del words[0]

    indices = []
    values = []
    for word in words:
        index, value = word.split(b":")
        indices.append(int(index))
        values.append(float(value))
    if not all(left < right for left, right in pairwise([-1, *indices, MAX_FEATURES])):
        raise ValueError
    return labels, indices, values


def _convert_labels(labels: list[list[float]]) -> Any:
    """Return the labels, as integers if all are whole numbers, and as an array if each row has exactly one label."""
    flat = np.array([label for row in labels for label in row])
    are_classes = bool((np.abs(flat) < 2**53).all() and (flat % 1 == 0).all())
    if all(len(row) == 1 for row in labels):
        return flat.astype(np.int64) if are_classes else flat
    if are_classes:
        return [[int(label) for label in row] for row in labels]
    return labels


def read_dense_libsvm(content: bytes) -> pd.DataFrame:
    """Return a dense table: the `LABEL`, and a column for each feature that occurs.

    Raises:
        ValueError: The file cannot be read, or the table does not fit into the memory.
    """
    import pandas as pd

    rows, labels, indices = read_libsvm(content)
    if isinstance(labels, list):
        raise ValueError(SEVERAL_LABELS)
    check_size(len(content), len(labels) * len(indices))
    frame = pd.DataFrame(rows.dense(indices), columns=[f"x{index}" for index in indices])
    frame.insert(0, LABEL, labels)
    return frame
