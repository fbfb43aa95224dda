"""Columns of numbers as labels: 2.1 and 2.10 are one number, but two versions."""

from __future__ import annotations

from typing import Any

import numpy as np

# What a number spells again. pandas writes 7 as 7.0 beside an empty cell.
SPELT_BY_NUMBER = r"-?(?:0|[1-9][0-9]{0,14})(?:\.[0-9]*[1-9]|\.0+)?"


def labels_of(numbers: Any, cells: Any) -> Any:
    """The cells as texts if their numbers would lose something, as of 007 or 2.10; else the numbers."""
    import pandas as pd

    codes, different = pd.factorize(cells.where(numbers.notna().to_numpy()))
    texts = pd.Series(different).astype(str).str.strip()
    exact = SPELT_BY_NUMBER if numbers.dtype.kind == "f" else rf"{SPELT_BY_NUMBER}|-?[1-9][0-9]*"
    if texts.str.fullmatch(f"(?:{exact})").all():
        return numbers
    return pd.Series(np.array([*texts, None], object)[codes], numbers.index, name=numbers.name).infer_objects()
