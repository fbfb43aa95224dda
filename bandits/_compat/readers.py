"""Readers of rows as releases 0.2.0 and 0.3.0 exported them, without the separator."""

from __future__ import annotations

from typing import Any

from ..io.tables.file_formats.detection import split_raw_rows
from ..io.tables.file_formats.text import split_text_rows


def rows_in(content: bytes) -> list[tuple[int, list[Any]]]:
    return split_raw_rows(content)[0]


def rows_of_text(content: bytes) -> list[tuple[int, list[str]]]:
    return split_text_rows(content)[0]
