"""The file of ``bandits predict --out``: the user's table, cell for cell, with a further column of predictions."""

from __future__ import annotations

import json
import os
import re
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ..errors import BadParameter
from ..io.tables.layout import make_names_unique
from ..io.tables.table import as_text
from .export import choose_format, write_file

if TYPE_CHECKING:
    import pandas as pd

    from ..applications.active_learning.predict import Prediction

_DECIMAL_COMMA = re.compile(r"-?\d+,\d+")
_FORMULA = re.compile(r"[=@]|[+-].*[(|!]", re.DOTALL)  # but not a number such as -3 or +49 30 1234
_FORMATS = ("csv", "tsv", "json", "jsonl", "parquet")


def choose_table_format(out: Path) -> str:
    """Return the format that a file's name says.

    Raises:
        BadParameter: The format cannot be written, or would change the cells.
    """
    with suppress(BadParameter):
        if (format_ := choose_format(None, out)) in _FORMATS:
            return format_
    raise BadParameter(f"cannot write {out}: let --out end in .csv, which spreadsheets open, .tsv, .json or .parquet")


def write_predictions(result: Prediction, cells: pd.DataFrame, separator: str, out: Path, format_: str) -> None:
    """Write the ``cells`` of `read_original_cells`, with the predictions in a further column."""
    assert result.predicted is not None
    name = result.frame.columns[-1]

    if format_ in ("csv", "tsv"):
        predictions = [*map(repr, result.predicted.tolist())]
        if separator not in ("", ",") and any(_DECIMAL_COMMA.fullmatch(str(cell)) for cell in cells.to_numpy().flat):
            predictions = [text.replace(".", ",") for text in predictions]  # the table has decimal commas
        cells.insert(cells.shape[1], name, predictions, allow_duplicates=True)
        if not separator:
            cells = cells.astype(object).map(_format_typed_cell, na_action="ignore").rename(columns=_format_typed_cell)
        separator = "\t" if format_ == "tsv" else ";" if separator == ";" else ","
        write_file([cells.to_csv(index=False, sep=separator, lineterminator=os.linesep).encode()], out)
        return

    cells = cells.set_axis(make_names_unique([*map(str, cells.columns)]), axis=1)
    table = cells.assign(**{key: _parse_plain_numbers(cells[key]) for key in cells}) if separator else cells
    table[name] = result.predicted
    write_file([_encode_parquet(table) if format_ == "parquet" else _encode_json(table, format_)], out)


def _format_typed_cell(cell: object) -> str:
    """Convert a cell to text. A text such as =1+1 was no formula in a typed file, and gets an apostrophe."""
    return f"'{cell}" if isinstance(cell, str) and _FORMULA.match(cell) else as_text(cell)


def _parse_plain_numbers(texts: pd.Series) -> pd.Series:
    """Return a column of texts as numbers, unless that would change a cell such as 0007 or 1.10."""
    import pandas as pd

    with suppress(ValueError):
        numbers = pd.Series([*map(json.loads, texts.fillna("null"))], texts.index, dtype=object)
        pairs = zip(texts, numbers, strict=True)
        if all(x is None or (isinstance(x, int | float) and text in (str(x), as_text(x))) for text, x in pairs):
            return numbers
    return texts


def _encode_parquet(table: pd.DataFrame) -> bytes:
    """Encode a table as Parquet. A column that mixes types, as in a spreadsheet, becomes text."""
    import pyarrow as pa

    for name, column in table.items():
        try:
            pa.array(column, from_pandas=True)
        except pa.ArrowException, OverflowError:
            table[name] = column.map(as_text, na_action="ignore")
    return bytes(table.to_parquet(index=False))


def _encode_json(table: pd.DataFrame, format_: str) -> str:
    def convert(cell: Any) -> Any:
        return cell.tolist() if hasattr(cell, "tolist") else str(cell)  # an array, or a time

    records = table.astype(object).where(table.notna(), None).to_dict("records")
    values = [records] if format_ == "json" else records
    return "".join(json.dumps(value, default=convert, ensure_ascii=False) + "\n" for value in values)
