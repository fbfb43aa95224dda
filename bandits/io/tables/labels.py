"""Columns of numbers as labels: 2.1 and 2.10 are one number, but two versions."""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np

if TYPE_CHECKING:
    import pandas as pd

# Text that can be recovered from its numeric value. pandas writes 7 as 7.0 in a column with an empty cell.
SPELT_BY_NUMBER = r"-?(?:0|[1-9][0-9]{0,14})(?:\.[0-9]*[1-9]|\.0+)?"


def recover_labels(numbers: pd.Series, cells: pd.Series) -> pd.Series:
    """Return the cells as text if conversion to numbers loses information, as for 007 or 2.10; else the numbers."""
    import pandas as pd

    codes, distinct = pd.factorize(cells.where(numbers.notna().to_numpy()))
    texts = pd.Series(distinct).astype(str).str.strip()
    exact = SPELT_BY_NUMBER if numbers.dtype.kind == "f" else rf"{SPELT_BY_NUMBER}|-?[1-9][0-9]*"
    if texts.str.fullmatch(f"(?:{exact})").all():
        return numbers
    return pd.Series(np.array([*texts, None], object)[codes], numbers.index, name=numbers.name).infer_objects()
