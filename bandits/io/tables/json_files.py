"""Tables in JSON: records, alone or in a list or a line each, or columns."""

from __future__ import annotations

import json
from typing import Any

from .cells import quoted


class _SeveralValues(ValueError):
    """A text goes on after its first value, as JSON lines do."""


def frame_of_json(content: bytes) -> tuple[Any, list[str]]:
    """The table, and a remark if the file holds others.

    Raises:
        ValueError: It is no JSON, or holds no table.
    """
    import pandas as pd
    from pyarrow import ArrowInvalid

    try:
        data = _parsed(content, 1)
    except _SeveralValues:
        try:
            return _lines(content), []
        except ArrowInvalid:  # with words among numbers
            data = [_parsed(line, number) for number, line in enumerate(content.splitlines(), start=1) if line.strip()]
    remarks = []
    if isinstance(data, dict):  # the table may stand beside facts about it
        tables = [name for name, part in data.items() if isinstance(part, list) and part and isinstance(part[0], dict)]
        if len(tables) > 1:
            remarks.append(f"read the list {quoted(tables[0])}, and left out {', '.join(map(quoted, tables[1:]))}")
        if tables:
            data = data[tables[0]]
    if not isinstance(data, list):
        try:
            return pd.DataFrame(data), remarks
        except ValueError:
            raise ValueError("it holds no list of records, and no columns of one length: write one of these") from None
    if not all(isinstance(record, dict) for record in data):
        raise ValueError('its list holds other things than records: write each row as {"name": value, ...}')
    return pd.json_normalize(data), remarks


def _parsed(text: bytes, first_line: int) -> Any:
    try:
        return json.loads(text)
    except json.JSONDecodeError as error:
        kind = _SeveralValues if error.msg == "Extra data" else ValueError
        where = f"line {first_line + error.lineno - 1}, column {error.colno}"
        raise kind(f"{where} is no JSON ({error.msg}): correct it, or check that the file is whole") from None
    except (ValueError, RecursionError):
        raise ValueError(
            "its JSON has thousands of digits in a number, or of lists in each other: remove them"
        ) from None


def _lines(content: bytes) -> Any:
    """A record in each line. Times stay texts: Arrow would move them to UTC."""
    import pyarrow as pa
    from pyarrow.json import ParseOptions, read_json

    def as_texts(fields: Any) -> list[tuple[str, Any]]:
        return [(field.name, as_text(field.type)) for field in fields]

    def as_text(kind: Any) -> Any:
        if pa.types.is_struct(kind):
            return pa.struct(as_texts(kind))
        return pa.string() if pa.types.is_timestamp(kind) else kind

    table = read_json(pa.BufferReader(content))
    if (schema := pa.schema(as_texts(table.schema))) != table.schema:
        table = read_json(pa.BufferReader(content), parse_options=ParseOptions(explicit_schema=schema))
    return table.flatten().to_pandas()
