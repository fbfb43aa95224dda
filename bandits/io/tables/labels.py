"""Recover the original text of numeric labels: the versions 2.1 and 2.10 differ, although the numbers are equal."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import pandas as pd

# Text that can be recovered from its numeric value. pandas writes 7 as 7.0 in a column with an empty cell.
LOSSLESS_NUMBER = r"-?(?:0|[1-9][0-9]{0,14})(?:\.[0-9]*[1-9]|\.0+)?"


def recover_labels(numbers: pd.Series, cells: pd.Series) -> pd.Series:
    """Return the cells as text if conversion to numbers loses information, as for 007 or 2.10; else the numbers."""
    import pandas as pd

    codes, distinct = pd.factorize(cells.where(numbers.notna().to_numpy()))
    texts = pd.Series(distinct).astype(str).str.strip()
    pattern = LOSSLESS_NUMBER
    if numbers.dtype.kind != "f":  # an integer column keeps all digits
        pattern += r"|-?[1-9][0-9]*"
    if texts.str.fullmatch(f"(?:{pattern})").all():
        return numbers
    return pd.Series(np.array([*texts, None], object)[codes], numbers.index, name=numbers.name).infer_objects()
