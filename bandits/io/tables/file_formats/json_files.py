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


# The group is a number that JSON lacks. The part before the group skips texts and all other values.
_UP_TO_SPECIAL_NUMBER = re.compile(rb'(?:[^"IN-]++|"(?:[^"\\]++|\\.)*+"|-(?![IN]))*+(-?Inf(?:inity)?|-?NaN)')
_PYTHON_SPELLINGS = {b"Inf": b"Infinity", b"-Inf": b"-Infinity", b"-NaN": b"NaN"}
# Arrow reads only finite numbers, so these stand in for the others while it parses. No measurement has such a value.
_STAND_INS = {
    b"Infinity": b"1.7976931348603e308",
    b"-Infinity": b"-1.7976931348603e308",
    b"NaN": b"1.7976931348602e308",
}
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
    if re.search(rb"Inf\s*[,\]}]", content) or b"-NaN" in content:
        content = _respell_numbers(content, _PYTHON_SPELLINGS)
    try:
        data = _parse_json(content, 1, options)
    except _SeveralValues:
        if not (whole or verbatim):
            with suppress(ArrowInvalid):  # such as a line with null, or a column that mixes words and numbers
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


def _respell_numbers(content: bytes, spellings: dict[bytes, bytes]) -> bytes:
    """Replace the spellings of NaN and infinity outside texts."""
    parts = []
    end = 0
    while match := _UP_TO_SPECIAL_NUMBER.match(content, end):
        parts += [content[end : match.start(1)], spellings.get(match[1], match[1])]
        end = match.end()
    return b"".join([*parts, content[end:]])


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

    has_stand_ins = any(word in content for word in _STAND_INS)
    if has_stand_ins:
        content = _respell_numbers(content, _STAND_INS)

    table = read_json(pa.BufferReader(content))
    schema = pa.schema(convert_fields(table.schema))
    if schema != table.schema:
        table = read_json(pa.BufferReader(content), parse_options=ParseOptions(explicit_schema=schema))
    if has_stand_ins:
        table = pa.Table.from_batches(
            pa.RecordBatch.from_struct_array(_restore_numbers(batch.to_struct_array())) for batch in table.to_batches()
        )
    return table.flatten().to_pandas()


def _restore_numbers(array: Any) -> Any:
    """Return an Arrow array with NaN and infinity in place of their stand-ins, also in its records and lists."""
    import pyarrow as pa
    import pyarrow.compute as pc

    if pa.types.is_struct(array.type) and array.type.num_fields:
        fields = [_restore_numbers(field) for field in array.flatten()]
        return pa.StructArray.from_arrays(fields, fields=list(array.type), mask=array.is_null())
    if pa.types.is_list(array.type):
        return pa.ListArray.from_arrays(array.offsets, _restore_numbers(array.values), mask=array.is_null())
    if pa.types.is_floating(array.type):
        for word, stand_in in _STAND_INS.items():
            array = pc.if_else(pc.equal(array, float(stand_in)), float(word), array)
    return array
