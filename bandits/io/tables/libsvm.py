"""LIBSVM (svmlight) files, read by scikit-learn: each line is a label, then ``index:value`` for nonzero features."""

from __future__ import annotations

import io
import re
from typing import Any

import numpy as np

from ...text.installing import install_command
from .size import check_size

LABEL = "label"  # name of the column of labels; feature 7 is called x7
SAMPLE = 1 << 16  # bytes that show the format
NUMBER = r"[-+]?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?"
LINE = re.compile(rf"{NUMBER}(?:,{NUMBER})*(?:\s+qid:\d+)?(?P<features>(?:\s+(?:0|[1-9]\d*):{NUMBER})*+)")


def is_libsvm(content: bytes) -> bool:
    """Whether the first lines have this format, one of them with several features: ``5 12:30`` may hold a time."""
    sample = content[:SAMPLE].decode(errors="replace")
    if len(content) > SAMPLE:
        sample = sample.rpartition(" ")[0]  # its last word may be cut
    lines = [line.partition("#")[0].strip() for line in sample.splitlines()]
    most_features = 0
    for line in filter(None, lines):
        if (match := LINE.fullmatch(line)) is None:
            return False
        most_features = max(most_features, match["features"].count(":"))
    return most_features > 1


def matrix_of_libsvm(content: bytes) -> tuple[Any, Any]:
    """Return the features as a matrix of SciPy, whose columns are the file's indices, and the labels.

    Raises:
        ValueError: scikit-learn is missing, or a line is broken.
    """
    try:
        from sklearn.datasets import load_svmlight_file
    except ImportError as error:
        raise ValueError(f"it is a LIBSVM file, which needs scikit-learn: {install_command('data')}") from error
    if re.search(rb"^[^\s#]*,", content, re.MULTILINE):
        raise ValueError("it is a LIBSVM file with several labels in a row: keep one label for each row")
    try:
        features, labels = load_svmlight_file(io.BytesIO(content), zero_based=True)  # keeps the file's indices
    except ValueError as error:
        raise ValueError(f"it is a LIBSVM file with a broken line: {error}") from error
    are_classes = (labels % 1 == 0).all() and np.abs(labels).max() < 2**53
    return features, labels.astype(np.int64) if are_classes else labels


def frame_of_libsvm(content: bytes) -> Any:
    """Return a dense table: the `LABEL`, and a column for each feature that occurs.

    Raises:
        ValueError: It cannot be read, or the table does not fit into the memory.
    """
    import pandas as pd

    features, labels = matrix_of_libsvm(content)
    used = np.unique(features.indices)
    check_size(len(content), len(labels) * len(used))
    frame = pd.DataFrame(features[:, used].toarray(), columns=[f"x{index}" for index in used])
    frame.insert(0, LABEL, labels)
    return frame
