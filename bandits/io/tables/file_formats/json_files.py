"""Tables in JSON: a list of records, one record on each line, or a dict of columns."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Any

from ....errors import BadParameter
from ..cells import quote_cell

if TYPE_CHECKING:
    import pandas as pd


# Some programs write Inf and -NaN, which Python does not read. The first branch skips the texts.
_OTHER_NUMBER = re.compile(rb'"(?:[^"\\]|\\.)*"|Inf\b|-NaN')
_PYTHON_NUMBERS = {b"Inf": b"Infinity", b"-NaN": b"NaN"}
_VALUE_START = re.compile(r"[^\s\ufeff]")


class _SeveralValues(BadParameter):
    """A text goes on after its first value, as JSON lines do."""


def read_json_table(content: bytes, *, verbatim: bool = False, whole: bool = False) -> tuple[pd.DataFrame, list[str]]:
    """Read the table in a JSON file. Return the frame, and a remark if the file has further tables.

    With ``verbatim``, numbers stay the texts that the file has. With ``whole``, nested records are not flattened.

    Raises:
        ValueError: The file is not valid JSON, or holds no table.
    """
    import pandas as pd
    from pyarrow import ArrowInvalid

    options = {"parse_int": str, "parse_float": str} if verbatim else {}
    if re.search(rb"Inf\b", content) or b"-NaN" in content:
        content = _OTHER_NUMBER.sub(lambda match: _PYTHON_NUMBERS.get(match[0], match[0]), content)
    try:
        data = _parse_json(content, 1, options)
    except _SeveralValues:
        if not (whole or verbatim):
            with suppress(ArrowInvalid):  # such as NaN, a line with null, or a column that mixes words and numbers
                return _read_json_lines(content), []
        data = [*_parse_json_records(content.decode(errors="replace"), options)]

    remarks = []
    if isinstance(data, dict):  # the table may be one entry beside metadata
        tables = [name for name, part in data.items() if isinstance(part, list) and part and isinstance(part[0], dict)]
        if len(tables) > 1:
            other_tables = ", ".join(map(quote_cell, tables[1:]))
            remarks.append(f"read the list {quote_cell(tables[0])}, and left out {other_tables}")
        if tables:
            data = data[tables[0]]

    if not isinstance(data, list):
        try:
            return pd.DataFrame(data), remarks
        except ValueError:
            raise ValueError("it holds no list of records, and no columns of one length: write one of these") from None
    if not all(isinstance(record, dict) for record in data):
        raise ValueError('its list holds other things than records: write each row as {"name": value, ...}')
    return pd.DataFrame(data, dtype=object) if whole else pd.json_normalize(data), remarks


def _parse_json(text: bytes, first_line: int, options: dict[str, Any]) -> Any:
    try:
        return json.loads(text, **options)
    except json.JSONDecodeError as error:
        error_type = _SeveralValues if error.msg == "Extra data" else ValueError
        position = f"line {first_line + error.lineno - 1}, column {error.colno}"
        raise error_type(f"{position} is no JSON ({error.msg}): correct it, or check that the file is whole") from None
    except ValueError, RecursionError:
        raise ValueError(
            "its JSON has thousands of digits in a number, or of lists in each other: remove them"
        ) from None


def _parse_json_records(text: str, options: dict[str, Any]) -> Iterator[Any]:
    """Yield the values of a text, which may share a line or span several lines. A null is an empty record."""
    decoder = json.JSONDecoder(**options)
    end = 0
    while first := _VALUE_START.search(text, end):
        start = first.start()
        try:
            record, end = decoder.raw_decode(text, start)
        except ValueError, RecursionError:  # the decoder may have gone on to the next line, so name this one
            line = text[text.rfind("\n", 0, start) + 1 :].partition("\n")[0]
            _parse_json(line.encode(), text.count("\n", 0, start) + 1, options)
            raise
        yield {} if record is None else record


def _read_json_lines(content: bytes) -> pd.DataFrame:
    """Read JSON lines. Times stay text, because Arrow would convert them to UTC."""
    import pyarrow as pa
    from pyarrow.json import ParseOptions, read_json

    def convert_fields(fields: Any) -> list[tuple[str, Any]]:
        return [(field.name, replace_timestamp_type(field.type)) for field in fields]

    def replace_timestamp_type(kind: Any) -> Any:
        if pa.types.is_struct(kind):
            return pa.struct(convert_fields(kind))
        return pa.string() if pa.types.is_timestamp(kind) else kind

    table = read_json(pa.BufferReader(content))
    schema = pa.schema(convert_fields(table.schema))
    if schema != table.schema:
        table = read_json(pa.BufferReader(content), parse_options=ParseOptions(explicit_schema=schema))
    return table.flatten().to_pandas()
