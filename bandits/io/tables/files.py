"""Reading of input tables, from a path or a data frame, in the same way for all commands.

table = read_table("visits.csv")
table.frame      # a pandas frame with clean names and values
table.remarks    # what was assumed, a sentence each
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import cache, partial
from pathlib import Path
from typing import Any

import numpy as np

from ...errors import BadParameter, in_one_line
from ..store.driver_files import read_on_driver
from .columns import cleaned, is_number, is_words, with_plain_types
from .first_line import names_first_line
from .formats import Raw, raw_table, unpacked
from .frames import digest_of, is_frame, keep, pandas_frame, path_in_cache
from .labels import labels_of
from .layout import numbers_rows, only_rows, rows_of_data, unique
from .revisions import MULTI_HOT, REVISED, is_former, revised_digest
from .size import check_size, out_of_memory
from .table import Table, as_text


def is_file(data: Any) -> bool:
    """Whether the name is that of a table, not of a built-in set."""
    return isinstance(data, str) and any(mark in data for mark in "./\\")


def with_path(parameters: Mapping[str, Any], built_in: Collection[str]) -> dict[str, Any]:
    """Mark ``data`` as a file if one has that name, although it has no suffix, as LIBSVM's a9a."""
    data = parameters.get("data")
    if isinstance(data, str | Path) and str(data) not in built_in and not is_file(str(data)) and Path(data).is_file():
        return {**parameters, "data": f"./{data}"}
    return dict(parameters)


def with_digest(parameters: Mapping[str, Any]) -> dict[str, Any]:
    """Fill in the digest of a file where an environment is declared: the ``resolve`` of its class.

    A data frame is kept in the cache, and declared by the name that it has there.
    """
    data = parameters.get("data")
    if is_frame(data):
        name, digest = keep(data)
        return {**parameters, "data": name, "digest": digest}
    if "data" not in parameters:
        return dict(parameters)
    if isinstance(data, Path):
        data = str(data)
    if not is_file(data) or parameters.get("digest") is not None:
        return {**parameters, "data": data}
    return {**parameters, "data": data, "digest": choose_digest(data, parameters.values())}


def choose_digest(data: object, given: Iterable[object]) -> str | None:
    """Return the digest under which a file has the columns that are among the ``given`` values; None for a frame."""
    if is_frame(data):
        return None
    content = content_of(str(data))
    return digest_of(content) if names_first_line(content, given) else revised_digest(content)


@read_on_driver
def content_of(path: str) -> bytes:
    """Read a file, or a frame that was kept under this name. On a cluster, it is that of the driver.

    Raises:
        BadParameter: It cannot be read.
    """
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
    except MemoryError as error:
        raise BadParameter(f"cannot read {path}: {out_of_memory()}") from error


@contextmanager
def reading(path: str) -> Iterator[None]:
    """Turn whatever a parser raises into one line that names the file."""
    try:
        yield
    except MemoryError as error:
        raise BadParameter(f"cannot read {path}: {out_of_memory()}") from error
    except Exception as error:
        raise BadParameter(f"cannot read {path}: {in_one_line(error).removeprefix('ValueError: ')}") from error


def read_table(data: Any, digest: str | None = None, decimal: str | None = None) -> Table:
    """Read a data frame, or a file of text, a spreadsheet, JSON, Parquet, Feather, ARFF, LIBSVM or .npy, packed or not.

    Args:
        data: A frame of pandas, polars or Arrow, or the path of a file.
        digest: The hash that the file's content must have, as `with_digest` fills it in.
        decimal: The decimal mark, where a number such as 1,250 does not show it.

    Raises:
        BadParameter: It cannot be read, has no rows, or its digest is another one.
    """
    table = read_sparse_table(data, digest, decimal)
    return table.with_columns(table.sparse)


def read_log_table(data: Any, digest: str | None, decimal: str | None, named: Iterable[str] | None) -> Table:
    """Like `read_table`, but rare features of events, such as words, stay sparse unless they are ``named``."""
    table = read_sparse_table(data, digest, decimal)
    return table.with_columns(named or () if table.schema.omits_zeros else table.sparse)


def read_sparse_table(data: Any, digest: str | None = None, decimal: str | None = None) -> Table:
    """Like `read_table`, but the zeros that ARFF files and logs omit are not written out: see `Table.sparse`."""
    if decimal not in (None, ",", "."):
        raise BadParameter(f"decimal must be ',' or '.', got {decimal!r}")
    if is_frame(data):
        table = clean_table("the table", Raw(pandas_frame(data)), decimal)
    else:
        table = _read(str(data), digest, decimal)
    if not len(table):
        raise BadParameter(f"{table.name} has no rows below its header")
    return table


def checked_content(path: str, digest: str | None) -> bytes:
    """Read a file, and refuse it if it is empty or has another digest."""
    content = content_of(path)
    if digest is not None and digest_of(content) != digest.removesuffix(MULTI_HOT).removesuffix(REVISED):
        raise BadParameter(
            f"{path} has changed: its digest is {digest_of(content)}, expected {digest}; restore the file, or declare "
            "the environment again"
        )
    if not content[:1000].strip() and not content.strip():
        raise BadParameter(f"{path} is empty")
    return content


def _read(path: str, digest: str | None, decimal: str | None) -> Table:
    content = checked_content(path, digest)
    with reading(path):
        return clean_table(path, raw_table(unpacked(content), decimal, former=is_former(digest)), decimal)


def clean_table(name: str, raw: Raw, decimal: str | None) -> Table:
    """A clean table from the rows of a file."""
    frame, head = raw.frame, raw.head
    names = [str(column).strip() for column in frame.columns] if head is None else head.names
    columns = unique([*names, *[""] * (frame.shape[1] - len(names))])
    rows, foot = rows_of_data(frame)
    if raw.sparse:  # rows that look empty have their values there
        rows, foot = np.ones(len(frame), dtype=np.bool_), []
    frame = only_rows(frame.set_axis(columns, axis=1), rows)
    empty = frame.columns[frame.isna().all() & (len(frame) > 0)].tolist()
    if names[:1] == [""] and numbers_rows(frame.iloc[:, 0]):
        empty.append(frame.columns[0])
    before = with_plain_types(frame.drop(columns=empty))
    frame, written, assumed = cleaned(before.copy(deep=False), decimal, raw.separator, typed=head is None)
    labels: dict[str, Callable[[], Any]] = {}
    for c, column in enumerate(columns):
        if column not in frame.columns or column in written or not is_number(frame[column]):
            continue
        if raw.percent is not None and (percent := raw.percent[rows, c] & frame[column].notna()).any():
            written[column] = _as_percentages(frame[column], percent)
            labels[column] = written[column].copy
        elif is_words(before[column]):
            labels[column] = cache(partial(labels_of, frame[column], before[column]))
        elif raw.texts is not None and frame[column].dtype != bool:
            labels[column] = cache(partial(_read_labels, name, frame[column], partial(raw.texts, c), rows))
    headings = set(names)
    return Table(
        name,
        frame,
        remarks=(*raw.remarks, *(head.remarks if head else ()), *foot, *assumed),
        written=written,
        empty=tuple(column for column in empty if column in headings),
        named=head is None or head.named,
        labels=labels,
        schema=raw.schema,
        sparse=dict(raw.sparse),
    )


def _read_labels(name: str, numbers: Any, texts: Callable[[], Any], rows: Any) -> Any:
    with reading(name):
        return labels_of(numbers, texts()[rows])


def _as_percentages(shares: Any, percent: Any) -> Any:
    """A column of a spreadsheet as texts, 4.2% for 0.042 where ``percent`` is true."""
    texts = shares.map(as_text, na_action="ignore")
    return texts.mask(percent, shares.map(lambda share: f"{100 * share:.13g}%"))
