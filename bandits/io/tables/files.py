"""Reading of input tables, from a path or a data frame, in the same way for all commands.

table = read_table("visits.csv")
table.frame      # a pandas frame with clean names and values
table.remarks    # what was assumed, a sentence each
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ...errors import BadParameter, in_one_line
from .columns import cleaned, with_plain_types
from .formats import Raw, raw_table, unpacked
from .frames import digest_of, is_frame, keep, pandas_frame, path_in_cache
from .layout import numbers_rows, unique, without_foot
from .size import check_size
from .table import Table

__all__ = ["content_of", "is_file", "read_table", "with_digest"]


def is_file(data: Any) -> bool:
    """Whether the name is that of a table, not of a built-in set."""
    return isinstance(data, str) and any(mark in data for mark in "./\\")


def with_digest(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Fill in the digest of a file where an environment is declared: the ``resolve`` of its class.

    A data frame is kept in the cache, and declared by the name that it has there.
    """
    data = parameters.get("data")
    if is_frame(data):
        name, digest = keep(data)
        return {**parameters, "data": name, "digest": digest}
    data = str(data) if isinstance(data, Path) else data
    if not is_file(data) or parameters.get("digest") is not None:
        return {**parameters, "data": data} if "data" in parameters else dict(parameters)
    return {**parameters, "data": data, "digest": digest_of(content_of(str(data)))}


def content_of(path: str) -> bytes:
    """The bytes of a file, or of a frame that was kept under this name; BadParameter if they cannot be read."""
    file = Path(path).expanduser()
    if path_in_cache(path).is_file() and not file.exists():
        file = path_in_cache(path)
    try:
        check_size(file.stat().st_size)
        return file.read_bytes()
    except OSError as error:
        raise BadParameter(f"cannot read {path}: {error.strerror or error}") from error
    except ValueError as error:
        raise BadParameter(f"cannot read {path}: {error}") from error


def read_table(data: Any, digest: str | None = None, decimal: str | None = None) -> Table:
    """Read a table: a data frame, or a file of text, a spreadsheet, JSON, Parquet or Feather, packed or not.

    Args:
        data: A frame of pandas, polars or Arrow, or the path of a file.
        digest: The hash that the file's content must have, as `with_digest` fills it in.
        decimal: The decimal mark, where a number such as 1,250 does not show it.

    Raises:
        BadParameter: It cannot be read, has no rows, or its digest is another one.
    """
    if decimal not in (None, ",", "."):
        raise BadParameter(f"decimal must be ',' or '.', got {decimal!r}")
    table = (
        _table("the table", Raw(pandas_frame(data)), decimal) if is_frame(data) else _read(str(data), digest, decimal)
    )
    if not len(table):
        raise BadParameter(f"{table.name} has no rows below its header")
    return table


def _read(path: str, digest: str | None, decimal: str | None) -> Table:
    content = content_of(path)
    if digest is not None and digest_of(content) != digest:
        raise BadParameter(
            f"{path} has changed: its digest is {digest_of(content)}, expected {digest}; restore the file, or declare "
            "the environment again"
        )
    if not content[:1000].strip() and not content.strip():
        raise BadParameter(f"{path} is empty")
    try:
        return _table(path, raw_table(unpacked(content), decimal), decimal)
    except Exception as error:
        raise BadParameter(f"cannot read {path}: {in_one_line(error)}") from error


def _table(name: str, raw: Raw, decimal: str | None) -> Table:
    """A clean table from the rows of a file."""
    frame, head, separator, remarks = raw
    names = [str(column).strip() for column in frame.columns] if head is None else head.names
    frame = frame.set_axis(unique([*names, *[""] * (frame.shape[1] - len(names))]), axis=1)
    frame, foot = without_foot(frame)
    empty = [column for column in frame.columns if len(frame) and frame[column].isna().all()]
    if names[:1] == [""] and numbers_rows(frame.iloc[:, 0]):
        empty.append(frame.columns[0])
    frame = with_plain_types(frame.drop(columns=empty))
    frame, written, assumed = cleaned(frame, decimal, separator, typed=head is None)
    return Table(
        name,
        frame,
        remarks=(*remarks, *(head.remarks if head else ()), *foot, *assumed),
        written=written,
        empty=tuple(column for column in empty if column in names),
        named=head is None or head.named,
    )
